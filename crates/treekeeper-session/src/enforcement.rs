//! Asks the server whether it enforces ACLs: an anonymous session lists a znode that its ACL closes. No data is read.

use std::collections::BTreeMap;

use treekeeper_model::acl::{Acl, READ};
use treekeeper_model::{ZnodePath, printable};
use treekeeper_report::enforcement::Enforcement;

use super::{Session, SessionOptions, ZkError, child_names, identities, read_acls, top_level};

/// The most top-level znodes whose ACLs are read to find a closed one.
const TOPS_MAX: usize = 200;

/// Tries one closed znode among `acls`, or else among the top-level znodes.
///
/// # Errors
/// Fails if `session` is lost. A failure of the anonymous session is a result.
pub async fn enforcement(
    session: &Session,
    options: &SessionOptions,
    mut acls: BTreeMap<ZnodePath, Acl>,
) -> Result<Enforcement, ZkError> {
    let may_be_closed = |acl: &Acl| acl.granted_to(&[]) & READ == 0;
    if !acls.values().any(may_be_closed) {
        let tops = top_level(session).await.unwrap_or_default();
        let tops: Vec<_> = tops
            .iter()
            .take(TOPS_MAX)
            .map(|name| ZnodePath::root().join(name))
            .collect();
        acls = read_acls(session, &tops).await?;
    }
    acls.retain(|_, acl| may_be_closed(acl));
    if acls.is_empty() {
        return Ok(Enforcement::NothingToTry);
    }

    let anonymous = match Session::open(&options.anonymous().for_reading()).await {
        Ok(anonymous) => anonymous,
        Err(error) => return Ok(not_checked(&error)),
    };
    let result = try_listing(&anonymous, &acls).await;
    anonymous.close().await;
    Ok(result)
}

async fn try_listing(anonymous: &Session, acls: &BTreeMap<ZnodePath, Acl>) -> Enforcement {
    // An `ip` entry can admit the session, and only servers since 3.7 tell which address they see.
    let admits_addresses = |acl: &Acl| {
        acl.having(READ)
            .grants()
            .any(|(identity, _)| identity.scheme == "ip")
    };
    let mut closed = acls
        .iter()
        .find(|(_, acl)| !admits_addresses(acl) && acl.possibly_granted_to(&[]) & READ == 0);
    if closed.is_none() {
        let Some(own) = identities(anonymous).await else {
            return Enforcement::NotChecked("the server does not report which `ip` entries apply".to_owned());
        };
        closed = acls
            .iter()
            .find(|(_, acl)| acl.possibly_granted_to(&own) & READ == 0);
    }
    let Some((path, _)) = closed else {
        return Enforcement::NotChecked("the ACLs grant this machine access without credentials".to_owned());
    };

    match child_names(anonymous, path).await {
        Ok(_) => Enforcement::NotEnforced(path.clone()),
        Err(ZkError::Denied { .. }) => Enforcement::Enforced,
        Err(error) => not_checked(&error),
    }
}

fn not_checked(error: &ZkError) -> Enforcement {
    Enforcement::NotChecked(format!(
        "an anonymous session failed ({})",
        printable(&error.to_string())
    ))
}
