//! One pass over a text that finds where secrets can be, so that the slower scanners can skip most texts.

use std::sync::LazyLock;

use aho_corasick::{AhoCorasick, AhoCorasickKind};

use super::shapes;

/// Every key that is secret by the built-in rules contains one of these, in any case.
///
/// `iden` is for `IDENTIFIED BY` in SQL, `login` also for JAAS, and `[use` for the section of Shiro's passwords.
const KEY_PARTS: [&str; 20] = [
    "auth", "bear", "cre", "dige", "erl", "iden", "jw", "ken", "key", "login", "mne", "pas", "psk", "pw",
    "recov", "sec", "see", "snm", "tok", "[use",
];

/// The matcher of the parts of keys, followed by the prefixes of tokens.
static MATCHER: LazyLock<AhoCorasick> = LazyLock::new(|| {
    AhoCorasick::builder()
        .ascii_case_insensitive(true)
        .kind(Some(AhoCorasickKind::DFA))
        .build(KEY_PARTS.into_iter().chain(shapes::token_prefixes()))
        .unwrap_or_else(|_| unreachable!("the patterns are few and short"))
});

/// The places of a text that deserve a closer look.
#[derive(Default)]
pub(super) struct Leads {
    /// Whether the text may hold a name that is secret by the built-in rules.
    pub has_key_part: bool,
    /// The offsets at which a token may begin, in ascending order.
    pub tokens: Vec<usize>,
}

impl Leads {
    /// Searches a text or a name.
    pub fn of(text: &str) -> Leads {
        let mut leads = Leads::default();
        for found in MATCHER.find_overlapping_iter(text) {
            if found.pattern().as_usize() < KEY_PARTS.len() {
                leads.has_key_part = true;
            } else {
                leads.tokens.push(found.start());
            }
        }
        leads.tokens.sort_unstable();
        leads
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overlapping_leads_are_all_found() {
        let leads = Leads::of("TOKENsk-ghp_");
        assert!(leads.has_key_part);
        assert_eq!(leads.tokens, [5, 8]);
        assert!(!Leads::of("threads = 8").has_key_part);
    }
}
