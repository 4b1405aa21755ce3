//! The size of the ledger: what a full one drops, and what it refuses.

use treekeeper_model::Revision;
use treekeeper_model::record::{self, Declaration, Record};

use crate::attribution::FailedChange;
use crate::checks::CHECKED_VERDICTS_MAX;
use crate::ledger::{Ledger, VERDICTS_MAX};
use crate::records::Cause;

impl Record for Ledger {
    const DECLARED: Declaration = record::LEDGER;

    fn drop_details(&mut self) {
        let shown = [self.current.clone(), self.latest().map(|it| it.commit.clone())];
        for verdict in &mut self.verdicts {
            if let Some(change) = &mut verdict.change {
                **change = FailedChange::unknown(&change.since, &change.failed);
            }
            if !shown.contains(&Some(verdict.commit.clone())) {
                verdict.checks.clear();
                verdict.left.clear();
                verdict.watch.orphans.clear();
                verdict.reason = None;
            }
        }

        for rejection in &mut self.rejections {
            if let Cause::Withdrawn { reason, .. } = &mut rejection.cause {
                *reason = None;
            }
        }
    }

    /// Only an operator's rejection can wait until there is room.
    fn asks_for_more(&self, old: &Ledger) -> bool {
        self.own_withdrawals() > old.own_withdrawals()
    }
}

impl Ledger {
    fn own_withdrawals(&self) -> usize {
        let own = self.stage.as_ref().map(|stage| &stage.cluster);
        let withdrawals = self.rejections.iter().filter(|it| it.is_withdrawal());
        withdrawals
            .filter(|it| own.is_none_or(|own| *own == it.cluster))
            .count()
    }

    /// Drops the oldest verdicts of a long ledger, sparing those that a rollback needs or that still hold a commit back.
    pub(super) fn trim(&mut self) {
        let targets = [self.current.as_ref(), self.last_good(), self.last_loaded()];
        let needed: Vec<Revision> = targets
            .into_iter()
            .flatten()
            .chain(self.unresolved_failures())
            .cloned()
            .collect();
        while self.verdicts.len() > VERDICTS_MAX
            && let Some(oldest) = self.verdicts.iter().position(|it| !needed.contains(&it.commit))
        {
            self.verdicts.remove(oldest);
        }

        for old in self.verdicts.iter_mut().rev().skip(CHECKED_VERDICTS_MAX) {
            old.checks.clear();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::Rejection;

    fn with_withdrawals(count: usize) -> Ledger {
        let withdrawal = |number: usize| Rejection {
            commit: Revision::parse(&format!("{number:040x}")).unwrap(),
            cluster: "prod".to_owned(),
            cause: Cause::Withdrawn {
                by: "ada".to_owned(),
                reason: Some("why ".repeat(80)),
            },
            tree: None,
            since: None,
            refused_configsets: Vec::new(),
            stage_target: None,
        };
        Ledger {
            rejections: (0..count).map(withdrawal).collect(),
            ..Ledger::default()
        }
    }

    #[test]
    fn full_ledger_drops_reasons_and_keeps_every_rejection() {
        let ledger = with_withdrawals(1_000);
        assert_eq!(ledger.with_shared("prod", &[]).len(), 1_000);

        let stored: Ledger = serde_json::from_slice(&ledger.fitted(None).unwrap()).unwrap();
        assert_eq!(stored.rejections.len(), 1_000);
    }

    #[test]
    fn full_ledger_refuses_only_a_further_rejection() {
        let full = with_withdrawals(3_000);
        let refusal = with_withdrawals(3_001).fitted(Some(&full)).unwrap_err();
        insta::assert_snapshot!(refusal, @"/treekeeper/promotion is full: it holds at most 262144 bytes");

        let deployed = Ledger {
            current: Revision::parse(&"f".repeat(40)),
            ..full.clone()
        };
        assert!(deployed.fitted(Some(&full)).is_ok());
    }
}
