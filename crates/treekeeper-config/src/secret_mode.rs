//! The warning about a secret file that other users can read. Its advice must leave the file readable to the service.

use std::collections::BTreeSet;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::Mutex;

use rustix::process::{getegid, geteuid};
use treekeeper_model::{printable, shell_word};
use treekeeper_process::progress::NOTE;
use treekeeper_process::system::Accounts;

const ROOT: u32 = 0;
/// The user and the group of the packaged daemon.
const SERVICE: &str = "treekeeper";

/// A user and a group.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Identity {
    user: u32,
    group: u32,
}

/// The change that closes a file to other users.
#[derive(Debug, PartialEq, Eq)]
enum Cure {
    OwnerOnly,
    OwnerAndGroup,
    /// The reader has access only as one of the other users, so the file needs its group first.
    ReadersGroup,
}

/// Warns if other users can read a file with a secret.
pub(super) fn warn_of_readers(path: &Path) {
    let Ok(file) = std::fs::metadata(path) else { return };
    let owner = Identity {
        user: file.uid(),
        group: file.gid(),
    };
    let reader = reader();
    let Some(cure) = cure(file.mode(), owner, reader) else {
        return;
    };

    let may_change = [ROOT, owner.user].contains(&geteuid().as_raw());
    let needs_sudo = !may_change || std::env::var_os("SUDO_USER").is_some();
    let sudo = if needs_sudo { "sudo " } else { "" };
    let path = path.to_string_lossy();
    let path = printable(&path);
    let word = shell_word(&path);
    let command = match cure {
        Cure::OwnerOnly => format!("{sudo}chmod 600 {word}"),
        Cure::OwnerAndGroup => format!("{sudo}chmod 640 {word}"),
        Cure::ReadersGroup => {
            let group = Accounts::groups().name(reader.group);
            let group = group.unwrap_or_else(|| reader.group.to_string());
            format!("{sudo}chgrp {group} {word} && {sudo}chmod 640 {word}")
        }
    };
    warn_once(format!(
        "{path} contains a secret and is readable by other users: run `{command}`"
    ));
}

/// Prints a warning about a secret, unless this process has printed it: a command can read one secret several times.
pub(super) fn warn_once(message: String) {
    static REPORTED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    if REPORTED
        .lock()
        .is_ok_and(|mut reported| !reported.insert(message.clone()))
    {
        return;
    }
    tracing::warn!(target: NOTE, "{message}");
}

/// Returns the identity that must keep its access: this process's, or for root that of the packaged daemon.
fn reader() -> Identity {
    let own = Identity {
        user: geteuid().as_raw(),
        group: getegid().as_raw(),
    };
    if own.user == ROOT
        && let Some(user) = Accounts::users().id(SERVICE)
        && let Some(group) = Accounts::groups().id(SERVICE)
    {
        return Identity { user, group };
    }
    own
}

fn cure(mode: u32, owner: Identity, reader: Identity) -> Option<Cure> {
    if owner == reader {
        return (mode & 0o077 != 0).then_some(Cure::OwnerOnly);
    }
    // A service reads another user's file through its group, as a pod reads a Secret.
    if mode & 0o037 == 0 {
        return None;
    }
    if [ROOT, owner.user].contains(&reader.user) || reader.group == owner.group {
        return Some(Cure::OwnerAndGroup);
    }
    Some(Cure::ReadersGroup)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn advised_mode_leaves_the_file_readable_to_the_service() {
        let [root, service, shared, ada] =
            [(0, 0), (7, 7), (0, 7), (1000, 1000)].map(|(user, group)| Identity { user, group });
        for (mode, owner, reader, expected) in [
            (0o600, service, service, None),
            (0o640, service, service, Some(Cure::OwnerOnly)),
            (0o644, root, root, Some(Cure::OwnerOnly)),
            (0o440, shared, service, None),
            (0o640, shared, root, None),
            (0o660, shared, service, Some(Cure::OwnerAndGroup)),
            (0o644, shared, root, Some(Cure::OwnerAndGroup)),
            (0o644, root, service, Some(Cure::ReadersGroup)),
            (0o644, ada, service, Some(Cure::ReadersGroup)),
        ] {
            assert_eq!(cure(mode, owner, reader), expected, "{mode:o} of {}", owner.user);
        }
    }
}
