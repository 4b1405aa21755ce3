//! The leader election: the replica with the first candidate below `/treekeeper/leader` leads.
//!
//! A candidate is ephemeral, so it disappears with the session of its replica. Leadership grants no rights: each
//! transaction is still protected by the lock and its fence.

use serde_json::Value;

use super::Role;

/// The parent of the candidates.
pub const LEADER_PATH: &str = "/treekeeper/leader";
/// This program's release, which a daemon writes into its candidate as `release`.
pub const RELEASE: &str = env!("CARGO_PKG_VERSION");
/// The number of digits in the server's sequence number.
const DIGITS: usize = 10;

/// Returns the name of a session's candidate, without the sequence number.
pub(crate) fn candidate(session: i64) -> String {
    format!("{session:016x}-")
}

/// Returns whether a candidate's data name this release.
pub(crate) fn is_of_this_release(data: &[u8]) -> bool {
    serde_json::from_slice::<Value>(data).is_ok_and(|candidate| candidate["release"] == RELEASE)
}

/// Returns the first of these candidates.
pub(crate) fn first(names: &[String]) -> Option<&str> {
    let numbered = names.iter().filter_map(|name| Some((number(name)?, name)));
    numbered.min().map(|(_, name)| name.as_str())
}

/// Returns the role of a session; `None` if it has no candidate.
pub(crate) fn role(names: &[String], session: i64) -> Option<Role> {
    let own = candidate(session);
    let is_own = |name: &&str| name.starts_with(&own);
    // A lost reply may have left a second candidate. All candidates of a session count as one.
    names.iter().map(String::as_str).find(is_own)?;
    Some(if first(names).is_some_and(|first| is_own(&first)) {
        Role::Leader
    } else {
        Role::Standby
    })
}

/// Returns the sequence number in the name of a candidate; `None` for a znode that is not a candidate.
fn number(name: &str) -> Option<&str> {
    let (_, number) = name.rsplit_once('-')?;
    let is_number = number.len() == DIGITS && number.bytes().all(|byte| byte.is_ascii_digit());
    is_number.then_some(number)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lowest_numbered_candidate_leads_and_other_znodes_are_ignored() {
        let name = |session, number: &str| format!("{}{number}", candidate(session));
        let names = [
            name(1, "0000000012"),
            name(2, "0000000007"),
            "0-by hand".to_owned(),
            name(2, "0000000013"),
        ];
        assert_eq!(first(&names), Some(names[1].as_str()));
        assert_eq!(role(&names, 1), Some(Role::Standby));
        assert_eq!(role(&names, 2), Some(Role::Leader));
        assert_eq!(role(&names, 3), None);
        assert_eq!(first(&[]), None);
    }
}
