//! The watches of a session: the routing of events to them, and their restoration on a new connection.
//!
//! Servers before 3.9 keep one watch per path and connection, so a one-shot watch would replace a persistent one.
//! A one-shot watch on such a path is therefore kept here alone, and fed by the persistent watch.

use std::collections::BTreeMap;

use treekeeper_wire::message::{AddWatchMode, EventKind, Watches};

/// The most bytes of paths in one request that restores watches; servers take 1 MiB by default.
const RESTORE_BYTES_MAX: usize = 128 * 1024;

/// The id of a watch; the caller chooses a new id for each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct WatchId(pub u64);

/// An event that a watch reports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WatchEvent {
    /// A znode has changed.
    Node(EventKind, String),
    /// Changes may go unreported until [`WatchEvent::Restored`]. It is the last event of a one-shot watch.
    Interrupted,
    /// Changes are reported again; those since the interruption are not.
    Restored,
    /// The session is over.
    Ended,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// One-shot, on a znode that exists.
    Data,
    /// One-shot, on a znode that is absent.
    Absent,
    Persistent(AddWatchMode),
}

#[derive(Debug)]
struct Watch {
    id: WatchId,
    kind: Kind,
    /// Whether the server has confirmed it. Earlier events are older than the read that sets it.
    is_set: bool,
}

/// An event for a watch, and whether it is the last.
pub(super) type Fired = (WatchId, WatchEvent, bool);

#[derive(Debug, Default)]
pub(super) struct Table {
    by_path: BTreeMap<String, Vec<Watch>>,
    paths: BTreeMap<WatchId, String>,
}

impl Watch {
    fn mode(&self) -> Option<AddWatchMode> {
        match self.kind {
            Kind::Persistent(mode) => Some(mode),
            Kind::Data | Kind::Absent => None,
        }
    }
}

impl Table {
    /// Returns the mode of the persistent watches on a path, if it has any.
    pub(super) fn mode_at(&self, path: &str) -> Option<AddWatchMode> {
        self.by_path.get(path)?.iter().find_map(Watch::mode)
    }

    /// Adds a watch whose request is being sent.
    pub(super) fn add(&mut self, id: WatchId, path: String, kind: Kind) {
        self.paths.insert(id, path.clone());
        let is_set = false;
        self.by_path
            .entry(path)
            .or_default()
            .push(Watch { id, kind, is_set });
    }

    /// Notes that the server has set a watch; `kind` replaces the kind that was expected.
    pub(super) fn confirm(&mut self, id: WatchId, kind: Option<Kind>) {
        let watches = self.paths.get(&id).and_then(|path| self.by_path.get_mut(path));
        for watch in watches.into_iter().flatten().filter(|watch| watch.id == id) {
            watch.is_set = true;
            watch.kind = kind.unwrap_or(watch.kind);
        }
    }

    /// Removes a watch. If it was the last persistent one on its path, returns that path and the events that end the
    /// one-shot watches which it fed.
    pub(super) fn remove(&mut self, id: WatchId) -> Option<(String, Vec<Fired>)> {
        let path = self.paths.get(&id)?.clone();
        let removed = self.take(&path, |watch| watch.id == id);
        if removed.iter().all(|watch| watch.mode().is_none()) || self.mode_at(&path).is_some() {
            return None;
        }
        let fed = self.take(&path, |_| true).into_iter();
        Some((
            path,
            fed.map(|watch| (watch.id, WatchEvent::Interrupted, true))
                .collect(),
        ))
    }

    /// Returns the watches that an event is for, and removes the one-shot ones.
    pub(super) fn fire(&mut self, kind: EventKind, path: &str) -> Vec<Fired> {
        let event = || WatchEvent::Node(kind, path.to_owned());
        let is_of_children = kind == EventKind::ChildrenChanged;
        let once = self.take(path, |watch| {
            watch.is_set && watch.mode().is_none() && !is_of_children
        });
        let mut fired: Vec<Fired> = once.iter().map(|watch| (watch.id, event(), true)).collect();
        let above = path.rmatch_indices('/').map(|(end, _)| &path[..end.max(1)]);
        for watched in [path].into_iter().chain(above.filter(|above| *above != path)) {
            let is_for = |watch: &&Watch| match watch.mode() {
                Some(AddWatchMode::PersistentRecursive) => watch.is_set && !is_of_children,
                Some(AddWatchMode::Persistent) => watch.is_set && watched == path,
                None => false,
            };
            let watches = self.by_path.get(watched).into_iter().flatten();
            fired.extend(watches.filter(is_for).map(|watch| (watch.id, event(), false)));
        }
        fired
    }

    /// Returns `event` for every persistent watch. One-shot watches miss nothing: the server compares zxids.
    pub(super) fn notify_persistent(&self, event: &WatchEvent) -> Vec<Fired> {
        let persistent = self
            .by_path
            .values()
            .flatten()
            .filter(|watch| watch.mode().is_some());
        persistent.map(|watch| (watch.id, event.clone(), false)).collect()
    }

    /// Removes every watch, and returns their last events.
    pub(super) fn end(&mut self) -> Vec<Fired> {
        let ids = std::mem::take(self).paths.into_keys();
        ids.map(|id| (id, WatchEvent::Ended, true)).collect()
    }

    /// Returns the requests that restore all watches. Persistent ones come last, so that they win on their paths.
    pub(super) fn to_restore(&self) -> Vec<Watches> {
        let all = self.by_path.iter();
        let all = all.flat_map(|(path, watches)| watches.iter().map(move |watch| (path, watch)));
        let (persistent, once): (Vec<_>, Vec<_>) = all.partition(|(_, watch)| watch.mode().is_some());

        let mut requests = Vec::new();
        // Start at the limit, so that the first watch opens a request.
        let mut bytes = RESTORE_BYTES_MAX;
        for (path, watch) in once.into_iter().chain(persistent) {
            // Each path is encoded after its length, which takes four bytes.
            bytes += path.len() + 4;
            if bytes > RESTORE_BYTES_MAX {
                requests.push(Watches::default());
                bytes = path.len();
            }

            let last = requests.len() - 1;
            let request: &mut Watches = &mut requests[last];
            let list = match watch.kind {
                Kind::Data => &mut request.data,
                Kind::Absent => &mut request.exist,
                Kind::Persistent(AddWatchMode::Persistent) => &mut request.persistent,
                Kind::Persistent(AddWatchMode::PersistentRecursive) => &mut request.persistent_recursive,
            };
            if list.last() != Some(path) {
                list.push(path.clone());
            }
        }
        requests
    }

    fn take(&mut self, path: &str, is_taken: impl Fn(&Watch) -> bool) -> Vec<Watch> {
        let Some(watches) = self.by_path.get_mut(path) else {
            return Vec::new();
        };
        let taken: Vec<Watch> = watches.extract_if(.., |watch| is_taken(watch)).collect();
        if watches.is_empty() {
            self.by_path.remove(path);
        }
        for watch in &taken {
            self.paths.remove(&watch.id);
        }
        taken
    }
}
