//! One pass over a text that finds where secrets can be, so that the slower scanners can skip most texts.

use std::ops::Range;
use std::sync::LazyLock;

use aho_corasick::{AhoCorasick, AhoCorasickKind};

/// Every key that is secret by the built-in rules contains one of these, in any case.
///
/// `iden` is for `IDENTIFIED BY` in SQL, `login` also for JAAS, and `[use` for the section of Shiro's passwords.
const KEY_PARTS: [&str; 20] = [
    "auth", "bear", "cre", "dige", "erl", "iden", "jw", "ken", "key", "login", "mne", "pas", "psk", "pw",
    "recov", "sec", "see", "snm", "tok", "[use",
];

/// Prefixes of tokens and of hashed passwords, and how many characters must follow.
pub(super) const TOKENS: [(&str, usize); 76] = [
    ("$1$", 10),
    ("$2a$", 20),
    ("$2b$", 20),
    ("$2y$", 20),
    ("$5$", 20),
    ("$6$", 20),
    ("$apr1$", 10),
    ("$argon2", 20),
    ("AGE-SECRET-KEY-", 10),
    ("AIza", 30),
    ("AKIA", 12),
    ("ASIA", 12),
    ("ATATT", 30),
    ("ATBB", 28),
    ("ATCTT", 30),
    ("BBDC-", 30),
    ("GR1348941", 16),
    ("LTAI", 12),
    ("NRAK-", 20),
    ("PMAK-", 20),
    ("SG.", 20),
    ("dckr_pat_", 16),
    ("discord.com/api/webhooks/", 10),
    ("dop_v1_", 20),
    ("eyJ", 20),
    ("gho_", 16),
    ("ghp_", 16),
    ("ghr_", 16),
    ("ghs_", 16),
    ("ghu_", 16),
    ("github_pat_", 16),
    ("gitlab_session=", 16),
    ("glagent-", 12),
    ("glcbt-", 12),
    ("gldt-", 12),
    ("glffct-", 12),
    ("glft-", 12),
    ("glimt-", 12),
    ("gloas-", 12),
    ("glpat-", 12),
    ("glptt-", 12),
    ("glrt-", 12),
    ("glrtr-", 12),
    ("glsa_", 20),
    ("glsoat-", 12),
    ("glwt-", 12),
    ("hf_", 20),
    ("hooks.slack-gov.com/", 20),
    ("hooks.slack.com/actions/", 10),
    ("hooks.slack.com/commands/", 10),
    ("hooks.slack.com/services/", 10),
    ("hooks.slack.com/triggers/", 10),
    ("hooks.slack.com/workflows/", 10),
    ("hvb.", 16),
    ("hvs.", 16),
    ("lin_api_", 20),
    ("npm_", 20),
    ("pypi-", 16),
    ("rk_live_", 10),
    ("rk_test_", 10),
    ("rubygems_", 20),
    ("shpat_", 16),
    ("shpss_", 16),
    ("sk-", 20),
    ("sk_live_", 10),
    ("sk_test_", 10),
    ("sq0csp-", 20),
    ("tk_", 32),
    ("whsec_", 10),
    ("xapp-", 10),
    ("xox", 12),
    ("xwfp-", 10),
    ("ya29.", 16),
    ("{SSHA512}", 16),
    ("{SSHA}", 16),
    ("{noop}", 1),
];

/// The schemes of HTTP's `Authorization` header.
pub(super) const SCHEMES: [&str; 4] = ["Bearer ", "Basic ", "bearer ", "basic "];

/// The matcher of the parts of keys, followed by the prefixes of tokens.
static MATCHER: LazyLock<AhoCorasick> = LazyLock::new(|| {
    let prefixes = TOKENS.into_iter().map(|(prefix, _)| prefix).chain(SCHEMES);
    AhoCorasick::builder()
        .ascii_case_insensitive(true)
        .kind(Some(AhoCorasickKind::DFA))
        .build(KEY_PARTS.into_iter().chain(prefixes))
        .unwrap_or_else(|_| unreachable!("the patterns are few and short"))
});

/// The places of a text that deserve a closer look.
#[derive(Default)]
pub(super) struct Leads {
    /// The offset of the last byte of each part of a key, in ascending order.
    key_parts: Vec<usize>,
    /// The offsets at which a token may begin, in ascending order.
    pub tokens: Vec<usize>,
}

impl Leads {
    /// Searches a text or a name.
    pub fn of(text: &str) -> Leads {
        let mut leads = Leads::default();
        for found in MATCHER.find_overlapping_iter(text) {
            if found.pattern().as_usize() < KEY_PARTS.len() {
                leads.key_parts.push(found.end() - 1);
            } else {
                leads.tokens.push(found.start());
            }
        }
        leads.tokens.sort_unstable();
        leads
    }

    /// Returns whether the text may hold a name that is secret by the built-in rules.
    pub fn has_key_part(&self) -> bool {
        !self.key_parts.is_empty()
    }

    /// Returns the same for one line of the text.
    pub fn has_key_part_in(&self, line: Range<usize>) -> bool {
        let next = self.key_parts.partition_point(|place| *place < line.start);
        self.key_parts.get(next).is_some_and(|place| line.contains(place))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overlapping_leads_are_all_found() {
        let leads = Leads::of("TOKENsk-ghp_");
        assert!(leads.has_key_part());
        assert_eq!(leads.tokens, [5, 8]);
        assert!(!Leads::of("threads = 8").has_key_part());
    }

    #[test]
    fn key_part_belongs_to_its_line_alone() {
        let leads = Leads::of("a b\npw\nc d\nx key");
        let lines = [0..3, 4..6, 7..10, 11..16].map(|line| leads.has_key_part_in(line));
        assert_eq!(lines, [false, true, false, true]);
    }
}
