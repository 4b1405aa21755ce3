//! The budget of a commit's expanded tree, `limits.expanded_bytes`.
//!
//! All files and mounts of a commit spend from one budget. Their costs only add up, so neither their order nor the
//! number of threads decides whether a commit fits.

use std::sync::atomic::{AtomicU64, Ordering};

use treekeeper_model::Value;
use treekeeper_model::code::Code;

use super::{Diagnostic, Label};

/// The cost of a znode, or of a file that a mount lists: about the memory that it takes without its data.
pub const ZNODE_BYTES: u64 = 100;

/// The bytes that the files of one commit have expanded to so far.
#[derive(Debug)]
pub struct Budget {
    limit: u64,
    spent: AtomicU64,
}

/// The error of a commit that exceeds its [`Budget`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the files expand to more than {limit} bytes in all (`limits.expanded_bytes`)")]
pub struct OverBudget {
    limit: u64,
}

impl Budget {
    /// Returns a budget of which nothing is spent.
    pub fn new(limit: u64) -> Budget {
        Budget::resumed(limit, 0)
    }

    /// Returns a budget of which an earlier step has spent a part.
    pub fn resumed(limit: u64, spent: u64) -> Budget {
        Budget {
            limit,
            spent: spent.into(),
        }
    }

    /// Adds a cost.
    ///
    /// # Errors
    /// Fails from the first cost that does not fit.
    pub fn spend(&self, bytes: u64) -> Result<(), OverBudget> {
        if self.spent.fetch_add(bytes, Ordering::Relaxed) + bytes > self.limit {
            return Err(OverBudget { limit: self.limit });
        }
        Ok(())
    }

    /// Runs work of which a part was paid in advance, and adds only its cost beyond that part.
    pub fn with_advance<T>(&self, advance: u64, work: impl FnOnce(&Budget) -> T) -> T {
        let before = self.spent();
        let own = Budget::resumed(self.limit, before.saturating_sub(advance));
        let result = work(&own);
        self.spent
            .fetch_add(own.spent().saturating_sub(before), Ordering::Relaxed);
        result
    }

    /// Returns the sum of all costs.
    pub fn spent(&self) -> u64 {
        self.spent.load(Ordering::Relaxed)
    }

    /// Returns whether a cost did not fit.
    pub fn is_exceeded(&self) -> bool {
        self.spent() > self.limit
    }
}

impl OverBudget {
    /// The next step.
    pub const HELP: &str = "use fewer computed values, aliases and copies of files, or raise \
                            `limits.expanded_bytes`";

    /// Returns the diagnostic for the place at which the budget ran out.
    pub fn at(self, primary: Label) -> Diagnostic {
        Diagnostic::new(Code::TREE_TOO_LARGE, self.to_string(), primary).with_help(OverBudget::HELP)
    }
}

/// Returns the cost of a relative path's znode, and of its ancestors that the path before it does not have.
pub fn path_cost(previous: &str, path: &str) -> u64 {
    let Some((ancestors, _)) = path.rsplit_once('/') else {
        return ZNODE_BYTES;
    };
    let names = || ancestors.split('/');
    let shared = names()
        .zip(previous.split('/'))
        .take_while(|(one, other)| one == other);
    ZNODE_BYTES * (1 + names().count() - shared.count()) as u64
}

/// Returns the most bytes that a value takes in the data of a znode.
pub(super) fn stored_bytes(value: &Value) -> u64 {
    if let Value::Bytes(bytes) = value {
        return stored_file_bytes(bytes);
    }
    value.to_json().len() as u64
}

/// Returns the most bytes that a file takes as a value: text may become a JSON string, in which escapes grow.
pub fn stored_file_bytes(bytes: &[u8]) -> u64 {
    if std::str::from_utf8(bytes).is_err() {
        return bytes.len() as u64;
    }
    let mut json = Vec::new();
    treekeeper_model::json::write_text(bytes, &mut json);
    (json.len() - "\"\"".len()) as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn path_pays_only_for_its_new_ancestors() {
        let znodes = |previous, path| path_cost(previous, path) / ZNODE_BYTES;
        assert_eq!(znodes("", "a"), 1);
        assert_eq!(znodes("", "a/b/c"), 3);
        assert_eq!(znodes("a/b/c", "a/b/d"), 1);
        assert_eq!(znodes("a/b/c", "a/x/c"), 2);
    }

    #[test]
    fn advance_is_used_up_first_and_never_refunded() {
        let budget = Budget::resumed(10, 6);
        assert!(budget.with_advance(6, |budget| budget.spend(2)).is_ok() && budget.spent() == 6);
        assert!(budget.with_advance(6, |budget| budget.spend(10)).is_ok() && budget.spent() == 10);
    }

    #[test]
    fn limit_is_inclusive() {
        let budget = Budget::resumed(10, 4);
        assert!(budget.spend(6).is_ok() && !budget.is_exceeded());
        assert!(budget.spend(1).is_err() && budget.is_exceeded());
    }
}
