//! A SolrCloud with logins, ZooKeeper ACLs and client certificates.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use treekeeper_testkit::launcher::free_ports;
use treekeeper_testkit::waiting::wait;

use super::Shop;
use crate::parts::nginx;
use crate::solr_cloud::SolrNode;
use crate::support::keys::Keys;
use crate::support::other_client::{OtherClient, with_digest};
use crate::support::server::Server;

/// Makes Solr protect its znodes for two digest users.
const DIGEST_ACLS: &str = "-DzkACLProvider=org.apache.solr.common.cloud.DigestZkACLProvider \
    -DzkCredentialsProvider=org.apache.solr.common.cloud.DigestZkCredentialsProvider \
    -DzkCredentialsInjector=org.apache.solr.common.cloud.VMParamsZkCredentialsInjector \
    -DzkDigestUsername=admin -DzkDigestPassword=all -DzkDigestReadonlyUsername=reader -DzkDigestReadonlyPassword=some";

/// Returns a `security.json` in which `treekeeper` has only the permissions that the page names.
fn security() -> String {
    let hashed = |password: &str| {
        let hash = Sha256::digest(Sha256::digest(format!("salt{password}")));
        format!("{} {}", STANDARD.encode(hash), STANDARD.encode("salt"))
    };
    let named = [
        "collection-admin-read",
        "collection-admin-edit",
        "core-admin-read",
        "core-admin-edit",
        "config-read",
    ];
    let mut permissions = named
        .map(|name| json!({"name": name, "role": ["admin", "deploy"]}))
        .to_vec();
    permissions.push(json!({"name": "all", "role": "admin"}));
    let credentials = json!({"solr": hashed("SolrRocks"), "treekeeper": hashed("deploys")});
    json!({
        "authentication": {"class": "solr.BasicAuthPlugin", "credentials": credentials},
        "authorization": {
            "class": "solr.RuleBasedAuthorizationPlugin",
            "permissions": permissions,
            "user-role": {"solr": "admin", "treekeeper": "deploy"},
        },
    })
    .to_string()
}

#[test]
fn a_secured_cloud_is_reloaded_while_one_of_two_nodes_is_down() {
    let connect = Server::shared().chroot();
    OtherClient::connect(&connect).create("/security.json", security().as_bytes());
    let (one, mut two) = (
        SolrNode::start(&connect, DIGEST_ACLS),
        SolrNode::start(&connect, DIGEST_ACLS),
    );
    one.open_shop(2);
    let shop = Shop::adopt(&connect, |treekeeper| {
        let (digest, login) = (
            treekeeper.file("digest", "admin:all"),
            treekeeper.file("login", "treekeeper:deploys"),
        );
        let urls = [two.url(), one.url()];
        format!("auth.digest.file = {digest:?}\n[solr]\nurl = {urls:?}\ncredentials.file = {login:?}\n")
    });
    let doctor = shop.treekeeper.run(&["doctor"]).stdout;
    assert_eq!(doctor.matches("accepts the login").count(), 2, "{doctor}");

    one.ask("admin/configs?action=CREATE&name=later&baseConfigSet=shop", "");
    shop.treekeeper
        .run_in(&shop.repository.path(), &["capture"])
        .expect(0);
    shop.edit("new.txt", |_| "new".to_owned());
    shop.commit_and_sync().expect(0);
    let reader = OtherClient::with(with_digest(&connect, "reader:some"));
    assert_eq!(reader.text("/configs/shop/new.txt"), "new");

    two.stop();
    wait("the other node alone", || {
        reader.children("/live_nodes").len() == 1 && one.hits("sofa") == Some(1)
    });
    shop.edit("synonyms.txt", |text| text + "\ncouch, sofa\n");
    shop.treekeeper.file("login", "treekeeper:guesses");
    assert!(shop.commit_and_sync().expect(8).stderr.contains("401"));
    shop.treekeeper.file("login", "treekeeper:deploys");
    let said = shop.treekeeper.run(&["sync"]).expect(0).stderr;
    assert!(said.contains("whose node is not live"), "{said}");
    assert_eq!(one.hits("couch"), Some(1));

    shop.edit("managed-schema.xml", |text| {
        text.replace("name=\"lowercase\"/>", "name=\"lowcase\"/>")
    });
    let said = shop.commit_and_sync().expect(9).stderr;
    assert!(said.contains("lowcase") && said.contains("Rolled back"), "{said}");
    assert_eq!(
        one.ask("admin/cores?action=STATUS", "")["initFailures"],
        json!({})
    );
}

#[test]
fn doctor_reports_missing_permissions_and_the_health_check_authenticates() {
    let connect = Server::shared().chroot();
    let session = OtherClient::connect(&connect);
    session.create("/zookeeper-operator", b"");
    session.create("/zookeeper-operator/ensemble", b"CLUSTER_SIZE=3");

    // As the Solr operator does, give the path of the Collections API to one role.
    let mut rules: Value = serde_json::from_str(&security()).unwrap();
    let first = [
        json!({"name": "status", "role": "k8s", "collection": null, "path": "/admin/collections"}),
        json!({"name": "read", "role": ["admin", "users"]}),
    ];
    rules["authorization"]["permissions"]
        .as_array_mut()
        .unwrap()
        .splice(..0, first);
    rules["authorization"]["user-role"]["solr"] = json!(["admin", "k8s"]);
    session.create("/security.json", rules.to_string().as_bytes());
    let solr = SolrNode::start(&connect, "");
    solr.open_shop(1);

    let (keys, port) = (Keys::make(), free_ports(1)[0]);
    let (ca, (certificate, key)) = (keys.ca_file(), keys.client_files());
    let server = format!(
        "server {{ listen 127.0.0.1:{port} ssl; ssl_certificate {certificate:?}; ssl_certificate_key {key:?}; \
         ssl_client_certificate {ca:?}; ssl_verify_client on; location /solr {{ proxy_pass {}; }} }}",
        solr.url()
    );
    let _proxy = nginx(ca.parent().unwrap(), port, &server);
    let shop = Shop::adopt(&connect, |treekeeper| {
        let (login, url) = (
            treekeeper.file("login", "treekeeper:deploys"),
            format!("https://localhost:{port}/solr"),
        );
        format!(
            "[solr]\nurl = '{url}'\ncredentials.file = {login:?}\nca = {ca:?}\ncertificate = {certificate:?}\n\
             key = {key:?}\n[health]\nurl = '{url}/products/select?q=*:*'\nperiod = '0s'\nfailures = 1\n"
        )
    });
    session.set("/zookeeper-operator/ensemble", b"CLUSTER_SIZE=5");
    shop.treekeeper.run(&["diff", "--exit-code"]).expect(0);

    let doctor = || shop.treekeeper.run(&["doctor"]).stdout;
    let said = doctor();
    assert!(
        said.contains("the Collections API") && said.contains("`k8s`") && said.contains("`read`"),
        "{said}"
    );

    rules["authorization"]["user-role"]["treekeeper"] = json!(["admin", "k8s"]);
    session.set("/security.json", rules.to_string().as_bytes());
    wait("the new roles", || !doctor().contains("with 403"));
    shop.edit("synonyms.txt", |text| text + "\ncouch, sofa\n");
    shop.commit();
    shop.treekeeper.run(&["sync", "--wait"]).expect(0);
    assert_eq!(solr.hits("couch"), Some(1));
}
