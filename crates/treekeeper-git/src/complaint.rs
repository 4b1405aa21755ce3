//! Classifies git's error messages: whether a retry can help, and which hint to give the user.
//!
//! Git runs with `LC_ALL=C`, so its messages are never translated. An unknown error may be transient, so it is retried.

/// Messages that say that the host has asked for a credential, and git has none.
const NO_CREDENTIAL: &[&str] = &["could not read Username", "could not read Password"];

/// Messages that say that the host has denied access, with or without a credential.
const CREDENTIALS: &[&str] = &[
    "uthentication fail",
    "ermission denied (",
    "ccess denied",
    "nvalid credentials",
    "key has expired",
    "token has expired",
    "returned error: 401",
    "returned error: 403",
];

/// Messages of a network or a host that is down or overloaded.
const OUTAGES: &[&str] = &[
    "onnection refused",
    "onnection reset",
    "onnection closed",
    "ailed to connect",
    "ouldn't connect",
    "imed out",
    "ould not resolve host",
    "etwork is unreachable",
    "No route to host",
    "Empty reply",
    "returned error: 429",
    "returned error: 5",
];

/// Git's messages for a file of the mirror that it cannot write.
const UNWRITABLE: &[&str] = &[
    "Read-only file system",
    "insufficient permission for adding an object",
    "nable to create",
    "cannot open 'FETCH_HEAD'",
    "cannot open FETCH_HEAD",
];

/// The advice for a failed fetch about which nothing more is known.
pub(super) const UNKNOWN_FIX: &str = "fix the cause of the failed fetch";

/// The hint for every file error of the mirror.
pub(super) const MOVE_MIRROR: &str = "move the mirror with --tree-directory";

/// Messages of permanent errors, from git, ssh, curl and the well-known forges.
const LASTING: &[&str] = &[
    // The repository, or the request to it.
    "does not appear to be a git repository",
    "not a git repository",
    "epository not found",
    "repository does not exist",
    "' not found",
    "could not be found",
    "couldn't find remote ref",
    "dubious ownership",
    // Credentials and rights.
    "terminal prompts disabled",
    "ermission denied",
    "returned error: 40",
    // Host keys.
    "ost key verification failed",
    "REMOTE HOST IDENTIFICATION HAS CHANGED",
    // This machine and its configuration.
    "transport '",
    "unable to find remote helper",
    "is not a git command",
    "bad config",
    "bad number in",
    "missing config key",
    "bogus count",
];
/// Git's messages for an object that it rejects or that the remote lacks.
const OBJECTS: &[&str] = &[
    "fsck error",
    "fsckObjects",
    "invalid index-pack output",
    "did not send all necessary objects",
    "cannot lock ref",
    "unable to update local ref",
];
/// The messages of git, curl and the system for a full file system.
const FULL: &[&str] = &["No space left on device", "Disk quota exceeded", "isk full"];

/// Returns whether another attempt would fail in the same way.
pub(super) fn is_permanent(detail: &str) -> bool {
    is_disk_full(detail)
        || is_object_error(detail)
        || is_about_credential(detail)
        || is_about_certificate(detail)
        || has_any(detail, LASTING)
}

/// Returns whether the error is known to pass by itself. An unknown one is retried, but nobody is told to wait for it.
pub(super) fn is_outage(detail: &str) -> bool {
    !is_permanent(detail) && (was_cut_off(detail) || has_any(detail, OUTAGES))
}

/// Each TLS library of curl has its own sentences. Only the whole word counts, since a URL may contain it too.
fn is_about_certificate(detail: &str) -> bool {
    let mut words = detail.split([' ', ':', ';', ',']);
    words.any(|word| {
        ["certificate", "cert"]
            .iter()
            .any(|it| word.eq_ignore_ascii_case(it))
    })
}

/// Returns whether the host has refused the credential, or git has none.
pub(super) fn is_about_credential(detail: &str) -> bool {
    has_any(detail, NO_CREDENTIAL) || has_any(detail, CREDENTIALS)
}

/// Returns whether the error is about a bad object, which may be on a branch that treekeeper does not need.
pub(super) fn is_object_error(detail: &str) -> bool {
    has_any(detail, OBJECTS)
}

/// Returns whether the remote disconnected during a transfer, so that its idle time begins now.
pub(super) fn was_cut_off(detail: &str) -> bool {
    has_any(detail, &["early EOF", "unexpected disconnect", "transfer closed"])
}

/// Returns whether git could not write, for lack of space on this machine.
pub(super) fn is_disk_full(detail: &str) -> bool {
    is_local(detail, FULL)
}

/// Returns whether git on this machine, and not the remote, has printed one of these messages.
fn is_local(detail: &str, messages: &[&str]) -> bool {
    let mut lines = detail.split("; ").filter(|line| !line.starts_with("remote:"));
    lines.any(|line| has_any(line, messages))
}

fn has_any(detail: &str, messages: &[&str]) -> bool {
    messages.iter().any(|words| detail.contains(words))
}

/// Returns the most likely fix; if that is unclear, the command that shows the failure.
pub(super) fn fetch_hint(url: &str, detail: &str) -> String {
    let mentions = |text: &str| detail.contains(text);
    if mentions("Host key verification failed") {
        "connect once with ssh as this user, and verify the host key before you accept it".to_owned()
    } else if is_local(detail, UNWRITABLE) {
        format!("grant this user write permission on the mirror, or {MOVE_MIRROR}")
    } else if is_about_certificate(detail) {
        format!(
            "check the server's certificate with `git ls-remote {url}`; for a private CA, set http.sslCAInfo \
             in this user's git configuration"
        )
    } else if has_any(detail, NO_CREDENTIAL) {
        format!(
            "store a token for this user with a git credential helper, then test access with `git ls-remote \
             {url}` outside any clone: a login in a clone's configuration, as from a CI checkout, is not used"
        )
    } else if has_any(detail, CREDENTIALS) {
        format!("renew this user's git credential or add one, then test access with `git ls-remote {url}`")
    } else if mentions("dubious ownership") {
        // Git names the directory that it means, quoted for a shell: `.git` where there is a work tree.
        let named = detail.split_once("safe.directory ").map(|(_, rest)| rest);
        let directory = named.and_then(|rest| rest.split("; ").next()).unwrap_or(url);
        format!(
            "if you trust the repository's owner, run `git config --global --add safe.directory {directory}`"
        )
    } else if mentions("fsck error") || mentions("fsckObjects") {
        "find the invalid object with `git fsck --strict`; to accept known problems, set fetch.fsck.* in the \
         git configuration"
            .to_owned()
    } else {
        format!("check that git can reach the repository as this user: `git ls-remote {url}`")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_transient_errors_are_retried() {
        for lasting in [
            "fatal: '/srv/x' does not appear to be a git repository",
            "remote: Repository not found; fatal: repository 'https://h/x/' not found",
            "fatal: Authentication failed for 'https://h/x/'",
            "fatal: could not read Username for 'https://h': terminal prompts disabled",
            "git@h: Permission denied (publickey); fatal: Could not read from remote repository",
            "fatal: unable to access 'https://h/x/': The requested URL returned error: 403",
            "fatal: unable to access 'https://h/x/': SSL certificate problem: self-signed certificate",
            "fatal: unable to access 'https://h/x/': server verification failed: certificate signer not trusted",
            "fatal: unable to access 'https://h/x/': Problem with the SSL CA cert (path? access rights?)",
            "error: object 1: missingSpaceBeforeDate: fsck error in packed object; fatal: fetch-pack: invalid \
             index-pack output",
            "error: write error: No space left on device",
        ] {
            assert!(is_permanent(lasting), "{lasting}");
        }
        for passing in [
            "ssh: connect to host h port 22: Connection refused; fatal: Could not read from remote repository",
            "ssh: Could not resolve hostname h: Temporary failure in name resolution",
            "fatal: unable to access 'https://h/x/': The requested URL returned error: 503",
            "fatal: unable to access 'https://h/x/': The requested URL returned error: 429",
            "fatal: unable to access 'https://h/certificate/': Failed to connect to cert.example.com",
            "fatal: early EOF",
            "remote: error: No space left on device",
        ] {
            assert!(!is_permanent(passing), "{passing}");
        }
    }

    #[test]
    fn missing_credential_is_not_called_expired() {
        let detail = "fatal: could not read Username for 'https://h': terminal prompts disabled";
        assert!(fetch_hint("https://h/x", detail).starts_with("store a token"));
    }

    #[test]
    fn safe_directory_hint_uses_the_path_from_the_git_error() {
        let detail = "fatal: detected dubious ownership in repository at '/srv/a b/.git'; To add an exception for \
                      this directory, call:; git config --global --add safe.directory '/srv/a b/.git'; fatal: \
                      Could not read from remote repository";
        assert_eq!(
            fetch_hint("/srv/a b", detail),
            "if you trust the repository's owner, run `git config --global --add safe.directory '/srv/a b/.git'`"
        );
    }
}
