//! The cluster lock as other clients take it: the zktools way and the kazoo way; kazoo itself is in the test
//! kit.
//!
//! The order rules are written from the description of these locks, not from treekeeper's code: a shared
//! mistake would go unnoticed. docs/internals/protocol.md lists them.

pub use treekeeper_testkit::locker::{KazooHolder, Style, python};

use super::other_client::OtherClient;

const ZKTOOLS_ROOT: &str = "/ZktoolsLocks";
const ZKTOOLS_LOCK: &str = "/ZktoolsLocks/,hosts";
const KAZOO_LOCK: &str = "/hosts-lock";
const KAZOO_MARK: &str = "__lock__";

/// A contender for the cluster lock with its own session.
pub struct OtherClientLock {
    session: OtherClient,
    style: Style,
    candidate: Option<String>,
}

impl OtherClientLock {
    /// Opens a session and makes the lock's nodes if they are absent, as the original's constructor does.
    pub fn new(style: Style, connect: &str) -> OtherClientLock {
        let session = OtherClient::connect(connect);
        match style {
            Style::Zktools => {
                session.create_if_absent(ZKTOOLS_ROOT, b"zktools ZLock dir");
                session.create_if_absent(ZKTOOLS_LOCK, b"lock");
            }
            Style::Kazoo => session.create_if_absent(KAZOO_LOCK, b""),
        }
        OtherClientLock {
            session,
            style,
            candidate: None,
        }
    }

    /// Takes the lock, which must be free.
    pub fn hold(&mut self) {
        assert!(
            self.try_hold(),
            "the {} lock is held by another: {:?}",
            self.style.word(),
            self.candidates()
        );
    }

    /// Tries to take the lock without waiting; false leaves nothing behind.
    pub fn try_hold(&mut self) -> bool {
        assert!(self.candidate.is_none(), "this contender holds the lock already");
        let prefix = match self.style {
            Style::Zktools => format!("{ZKTOOLS_LOCK}/{}-lock--", unique_hex()),
            Style::Kazoo => format!("{KAZOO_LOCK}/{}{KAZOO_MARK}", unique_hex()),
        };
        let path = self.session.create_candidate(&prefix, b"0");
        let first = self.candidates().into_iter().next();
        if first.as_deref() == path.rsplit('/').next() {
            self.candidate = Some(path);
            return true;
        }
        self.session.delete(&path);
        false
    }

    /// Returns the path of the candidate while the lock is held.
    pub fn candidate(&self) -> &str {
        self.candidate.as_deref().expect("the lock is held")
    }

    /// Returns the session that owns the candidate.
    pub fn session(&self) -> &OtherClient {
        &self.session
    }

    /// Releases the lock.
    pub fn release(&mut self) {
        let path = self.candidate.take().expect("the lock is held");
        self.session.delete(&path);
    }

    /// Returns the children that count, the holder first.
    fn candidates(&self) -> Vec<String> {
        let mut names = self.session.children(directory(self.style));
        names.retain(|name| order(self.style, name).is_some());
        names.sort_by(|one, other| order(self.style, one).cmp(&order(self.style, other)));
        names
    }
}

/// Returns 32 hexadecimal digits that no other contender of this machine uses now.
fn unique_hex() -> String {
    use std::sync::atomic::{AtomicU64, Ordering};
    static COUNT: AtomicU64 = AtomicU64::new(0);
    format!(
        "{:016x}{:016x}",
        std::process::id(),
        COUNT.fetch_add(1, Ordering::Relaxed)
    )
}

/// Returns the parent of the candidates of a style.
fn directory(style: Style) -> &'static str {
    match style {
        Style::Zktools => ZKTOOLS_LOCK,
        Style::Kazoo => KAZOO_LOCK,
    }
}

/// Returns the text by which candidates are ordered; None for a child that doesn't count.
fn order(style: Style, name: &str) -> Option<&str> {
    match style {
        // Every child counts, by the text after its last dash, or by its whole name.
        Style::Zktools => Some(name.rsplit('-').next().unwrap_or(name)),
        Style::Kazoo => {
            let (_, sequence) = name.split_once(KAZOO_MARK)?;
            let is_sequence = sequence.len() == 10 && sequence.bytes().all(|byte| byte.is_ascii_digit());
            is_sequence.then_some(sequence)
        }
    }
}
