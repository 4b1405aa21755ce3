//! Messages about spared znodes: each is named if there are few, otherwise they are counted.

use std::collections::HashMap;

use treekeeper_model::NAMED_BRIEF_MAX;

use super::spelling::escaped;
use super::{SpareReason, Spared};

/// Returns the messages about spared znodes, safe to print. They are grouped: registered providers alone may be
/// thousands.
pub fn spared_texts(spared: &[Spared]) -> Vec<String> {
    let reason = |spared: &Spared| std::mem::discriminant(&spared.reason);
    let mut counts = HashMap::new();
    for one in spared {
        *counts.entry(reason(one)).or_insert(0) += 1;
    }
    let text = |one: &Spared| match counts.get(&reason(one)).copied() {
        Some(count) if count > NAMED_BRIEF_MAX => {
            // This message also counts the later znodes with the same reason.
            counts.remove(&reason(one));
            Some(of_many(one, count))
        }
        Some(_) => Some(of_one(one)),
        None => None,
    };
    spared.iter().filter_map(text).collect()
}

fn of_one(spared: &Spared) -> String {
    let path = escaped(spared.path.as_str());
    match spared.reason {
        SpareReason::Ephemeral { owner } => format!("{path} is kept: it is ephemeral (session 0x{owner:x})"),
        SpareReason::HoldsEphemeral => format!("{path} is kept: it contains ephemeral znodes"),
        SpareReason::HoldsRoleLocks => format!("{path} is kept: agents are queued for it"),
        SpareReason::Protected => format!("{path} is kept: it is protected, and no tree file defined it"),
        SpareReason::HoldsProtected => format!("{path} is kept: it contains protected znodes"),
        SpareReason::HoldsOwned | SpareReason::Owned => {
            format!("{path} is kept: it contains an application's znodes")
        }
    }
}

fn of_many(first: &Spared, count: usize) -> String {
    let why = match first.reason {
        SpareReason::Ephemeral { .. } => "they are ephemeral",
        SpareReason::HoldsEphemeral => "they contain ephemeral znodes",
        SpareReason::HoldsRoleLocks => "agents are queued for them",
        SpareReason::Protected => "they are protected, and no tree file defined them",
        SpareReason::HoldsProtected => "they contain protected znodes",
        SpareReason::HoldsOwned | SpareReason::Owned => "they contain an application's znodes",
    };
    format!(
        "{count} znodes are kept, such as {}: {why}",
        escaped(first.path.as_str())
    )
}

#[cfg(test)]
mod tests {
    use treekeeper_model::ZnodePath;

    use super::*;

    #[test]
    fn spared_znodes_are_listed_when_few_and_counted_when_many() {
        let of = |path: &str, reason| Spared {
            path: ZnodePath::parse(path).unwrap(),
            reason,
        };
        let mut spared = vec![of("/a", SpareReason::HoldsEphemeral)];
        for number in 0..50 {
            spared.push(of(&format!("/a/h{number}"), SpareReason::Ephemeral { owner: 7 }));
        }
        for path in ["/q/1", "/q/2"] {
            spared.push(of(path, SpareReason::Protected));
        }
        insta::assert_snapshot!(spared_texts(&spared).join("\n"), @"
        /a is kept: it contains ephemeral znodes
        50 znodes are kept, such as /a/h0: they are ephemeral
        /q/1 is kept: it is protected, and no tree file defined it
        /q/2 is kept: it is protected, and no tree file defined it
        ");
    }
}
