//! The tree beside a znode: its ancestors are expanded, and every other znode is a link that expands it.

use std::cmp::Ordering;

use futures_util::future::join_all;
use treekeeper_app::service::{Answer, Query};
use treekeeper_model::ZnodePath;

use super::reads::read;
use crate::server::RequestContext;
use crate::server::form::address;

/// How many ancestors are expanded; each takes a listing.
const LEVELS_MAX: usize = 6;

/// A link to a znode.
pub(super) struct Link {
    pub(super) name: String,
    pub(super) address: String,
    pub(super) has_children: bool,
}

/// An expanded znode among its siblings.
pub(super) struct Level {
    pub(super) before: Vec<Link>,
    pub(super) own: Link,
    pub(super) after: Vec<Link>,
    /// How many siblings are left out, and the page of their parent.
    pub(super) more: (usize, String),
}

/// Returns the levels down to `path`; one that cannot be listed has no siblings.
pub(super) async fn levels(context: &RequestContext, path: &ZnodePath) -> Vec<Level> {
    let upwards = std::iter::successors(Some(path.clone()), ZnodePath::parent);
    let mut paths: Vec<_> = upwards.filter(|path| !path.is_root()).take(LEVELS_MAX).collect();
    paths.reverse();
    join_all(paths.iter().map(|path| level(context, path))).await
}

/// Returns one level of the side tree: a znode between its nearest siblings.
async fn level(context: &RequestContext, path: &ZnodePath) -> Level {
    let parent = path.parent().unwrap_or_else(ZnodePath::root);
    let page_of = |path: &ZnodePath| address("/tree", &[("path", path.as_str())]);
    let link = |name: &str, has_children| Link {
        name: name.to_owned(),
        address: page_of(&parent.join(name)),
        has_children,
    };

    let listed = read(context, Query::Siblings(path.clone())).await;
    let (siblings, total) = match listed.as_deref() {
        Ok(Answer::Level(level)) => (&level.children[..], level.total),
        // If the parent cannot be listed, show the znode alone.
        _ => (&[][..], 1),
    };

    let links = |side: Ordering| -> Vec<Link> {
        let own = siblings
            .iter()
            .filter(|it| it.name.as_str().cmp(path.name()) == side);
        own.map(|it| link(&it.name, it.children > 0)).collect()
    };
    let before = links(Ordering::Less);
    let after = links(Ordering::Greater);

    Level {
        more: (
            total.saturating_sub(before.len() + after.len() + 1),
            page_of(&parent),
        ),
        own: link(path.name(), true),
        before,
        after,
    }
}
