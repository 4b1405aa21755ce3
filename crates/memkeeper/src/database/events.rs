//! The watch events that a change causes, and the connections that receive them.
//!
//! Debian's ZooKeeper 3.8.0 has the fix for CVE-2024-23944: a watch of a client that may not read the node
//! ends like any other, but no event is sent.

use std::collections::BTreeSet;

use super::writes::UndoableStep;
use super::{Acl, Applied, ConnectionId, Database, EventKind, Notification, Permissions, access, paths};

impl Database {
    /// Fires the watches that wait for a change; no connection is notified of one deletion twice.
    pub(super) fn fire(&mut self, step: &UndoableStep) {
        match &step.applied {
            Applied::Created(path, ..) => {
                let reported = self.watches.data.trigger(path, EventKind::Created);
                self.notify(&reported, EventKind::Created, path, &step.acls);
                self.fire_children(path, step);
            }
            Applied::Deleted(path) => {
                let reported = self.watches.data.trigger(path, EventKind::Deleted);
                let mut others = self.watches.child.trigger(path, EventKind::Deleted);
                others.retain(|connection| !reported.contains(connection));
                self.notify(&reported, EventKind::Deleted, path, &step.acls);
                self.notify(&others, EventKind::Deleted, path, &step.acls);
                self.fire_children(path, step);
            }
            Applied::Set(path, _) => {
                let reported = self.watches.data.trigger(path, EventKind::DataChanged);
                self.notify(&reported, EventKind::DataChanged, path, &step.acls);
            }
            Applied::AclSet(_) => {}
        }
    }

    fn fire_children(&mut self, path: &str, step: &UndoableStep) {
        let parent = paths::parent(path);
        let reported = self.watches.child.trigger(parent, EventKind::ChildrenChanged);
        self.notify(&reported, EventKind::ChildrenChanged, parent, &step.parent_acls);
    }

    fn notify(&mut self, reported: &BTreeSet<ConnectionId>, kind: EventKind, path: &str, acls: &[Acl]) {
        for connection in reported {
            let identities = self.sessions.identities(*connection);
            if access::check(acls, Permissions::READ, identities).is_ok() {
                self.notifications.push(Notification {
                    connection: *connection,
                    kind,
                    path: path.to_owned(),
                });
            }
        }
    }
}
