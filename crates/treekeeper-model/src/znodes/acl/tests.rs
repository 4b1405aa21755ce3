//! Tests of the comparison of ACLs and identities.

use super::*;

/// Parses entries such as `sasl:a:rw`, separated by spaces.
pub fn acl(entries: &str) -> Acl {
    let entry = |text: &str| {
        let ((scheme, id), letters) = text
            .rsplit_once(':')
            .map(|(who, it)| (who.split_once(':').unwrap(), it))
            .unwrap();
        AclEntry {
            scheme: scheme.to_owned(),
            id: id.to_owned(),
            permissions: permissions(letters).unwrap(),
        }
    };
    Acl(entries.split(' ').map(entry).collect())
}

#[test]
fn ip_addresses_match_only_their_own_network() {
    for (address, network, expected) in [
        ("127.0.0.1", "127.0.0.1", Some(true)),
        ("10.1.2.3", "10.0.0.0/8", Some(true)),
        ("11.1.2.3", "10.0.0.0/8", Some(false)),
        ("10.1.2.3", "10.1.2.4/31", Some(false)),
        ("::1", "::1", Some(true)),
        ("127.0.0.1", "::1", Some(false)),
        ("127.0.0.1", "what is this", None),
    ] {
        assert_eq!(
            is_in_network(address, network),
            expected,
            "{address} in {network}"
        );
    }
}

#[test]
fn acls_are_compared_by_effective_permissions() {
    assert!(acl("sasl:a:r sasl:b:w sasl:a:w").is_same_as(&acl("sasl:b:w sasl:a:rw")));
    assert!(acl("digest:a:x:r").is_same_as(&acl("digest:a:hash=:r")));
    assert!(!acl("digest:a:else=:r").is_same_as(&acl("digest:a:hash=:r")));
    assert!(!acl("sasl:a:r").is_same_as(&acl("sasl:a:rw")));
}

#[test]
fn acl_intersection_accounts_for_world_permissions() {
    let shared = acl("world:anyone:r sasl:old:rw").intersect(&acl("sasl:new:rw sasl:old:w"));
    assert_eq!(shared.labels(), ["sasl:new:r", "sasl:old:w"]);
}

#[test]
fn saved_acl_replaces_the_old_digest_with_the_current_digest() {
    let session = [Identity::new("digest", "tk:new=")];
    let admitting = |saved| acl(saved).admitting(&session);
    assert_eq!(
        admitting("digest:tk:old=:rw sasl:a:r"),
        acl("digest:tk:new=:rw sasl:a:r")
    );
    assert_eq!(admitting("sasl:a:r"), acl("digest:tk:new=:cdrwa sasl:a:r"));
    assert_eq!(admitting("world:anyone:r"), acl("world:anyone:r"));
}

#[test]
fn invalid_identities_and_unhashed_digests_are_rejected() {
    for wrong in [
        "digest:solr:password",
        "digest:solr:x",
        "digest:solr",
        "digets:solr:qUqP5cyxm6YcTAhz05Hph5gvu9M=",
        "auth:me",
        "world:all",
        "solr",
        "sasl:",
    ] {
        assert!(Identity::parse(wrong).is_err(), "{wrong}");
    }
    let identity = Identity::parse("digest:solr:qUqP5cyxm6YcTAhz05Hph5gvu9M=").unwrap();
    assert_eq!(format!("{identity:?}"), "digest:solr");
}

#[test]
fn entries_only_the_server_can_evaluate_count_as_possibly_granted() {
    let session = [Identity::new("sasl", "tk/ops"), Identity::new("ip", "10.0.0.1")];
    let possible = |entries| letters(acl(entries).possibly_granted_to(&session));
    assert_eq!(possible("sasl:tk:r custom:a:w x509:tk:c"), "rw");
    assert_eq!(
        possible("ip:10.0.0.0/8:r ip:10.0.0.2:w digest:tk:x:c auth::d"),
        "r"
    );
}

#[test]
fn two_masked_digests_of_one_user_are_two_entries() {
    let rotating = acl("digest:a:x:r digest:a:x:r");
    assert_eq!(rotating.labels(), ["digest:a:r", "digest:a:r"]);
    assert!(!rotating.satisfies(&acl("digest:a:new=:r")));
    assert!(rotating.satisfies(&acl("digest:a:new=:r digest:a:old=:r")));
    assert!(
        !rotating
            .completed(&[Identity::new("digest", "a:new=")])
            .is_complete()
    );
}
