//! Exchanges that need no server, since what they read is known.

use std::time::Duration;

use super::{Ask, Exchange, Fault, Found, Heard, Read, Stat, Step};
use crate::model::{LiveTree, SharedBytes, ZnodePath};
use crate::operation::Scope;

/// Runs an exchange on what is known of these subtrees; `None` if it needs anything else.
///
/// `live` holds what exists of them, all of which was read.
pub fn recall<E: Exchange>(
    exchange: &mut E,
    live: &LiveTree,
    known: &[ZnodePath],
) -> Option<Result<E::Output, Fault>> {
    let mut heard = Heard::Nothing;
    loop {
        heard = match exchange.next(heard, Duration::ZERO) {
            Step::End(end) => return Some(end),
            Step::Ask(Ask::Read(reads), _) => {
                let found = reads.iter().map(|read| found(read, live, known));
                Heard::Found(found.collect::<Option<_>>()?)
            }
            Step::Observe(Scope { subtrees, nodes, .. }, _)
                if subtrees.iter().chain(&nodes).all(|path| is_known(path, known)) =>
            {
                Heard::Tree(Box::new(live.clone()))
            }
            Step::Ask(..) | Step::Observe(..) | Step::Wait { .. } => return None,
        };
    }
}

fn found(read: &Read, live: &LiveTree, known: &[ZnodePath]) -> Option<Found> {
    let path = read.path();
    if path.is_root() && !live.is_empty() {
        // What is below it shows that it is there.
        return Some(Found::Data(SharedBytes::default(), Stat::default()));
    }
    if !is_known(path, known) {
        return None;
    }
    let Some(id) = live.find(path) else {
        return Some(Found::Absent);
    };
    let node = live.content(id);
    Some(match read {
        Read::Children(_) => {
            let children = live.children(id);
            Found::Children(children.map(|child| live.name(child).to_owned()).collect())
        }
        Read::Data(_) => Found::Data(
            node.data.clone(),
            Stat {
                version: node.version.0,
                czxid: node.czxid.0,
                mzxid: node.mzxid.0,
                mtime_ms: node.mtime_ms,
                ephemeral_owner: node.ephemeral_owner.unwrap_or(0),
                children: live.children(id).len(),
                ..Stat::default()
            },
        ),
    })
}

fn is_known(path: &ZnodePath, known: &[ZnodePath]) -> bool {
    known.iter().any(|known| path.is_within(known))
}
