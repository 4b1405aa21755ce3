//! The request queue, in which any replica leaves requests for the leader as znodes below `/treekeeper/requests`.
//!
//! The leader deletes a request after handling it. If the leader dies in between, the next leader gets the request, and
//! finds the action's id in the state if the action has written anything. An action therefore never writes twice.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use treekeeper_sync::action::ActionRequest;

/// The parent of the requests.
pub const REQUESTS_PATH: &str = "/treekeeper/requests";
/// The most requests in the queue.
pub const REQUESTS_MAX: usize = 100;
/// An action expires if it is this much older than the leader's candidate, since nobody waits for it any more.
const AGE_MAX_MS: i64 = 10 * 60 * 1_000;

/// The name of the request to poll the branch.
pub(crate) const POLL: &str = "look";
/// The name of the request to abort the running operation. The name is enough, so the leader can abort without a read.
pub const ABORT: &str = "abort";
/// The prefix of an action's znode name. The action's id follows it.
///
/// It must never be `order-` again: a leader of 0.10.0 would run such an action without its reviewed commit.
const ACTION: &str = "action-";

/// A request that was read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// The branch may have moved.
    Poll,
    /// Abort the operation that was running at the time.
    Abort(Identified),
    /// An operator's action, and its id.
    Action(String, Box<ActionRequest>),
    /// An action that no leader picked up in time.
    Expired(String, Box<ActionRequest>),
    /// A znode that is not a valid request.
    Unknown,
}

/// An action with its id, as it is stored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identified {
    pub id: String,
    #[serde(flatten)]
    pub request: Box<ActionRequest>,
}

/// Returns the name of an action's znode.
pub fn action_name(id: &str) -> String {
    format!("{ACTION}{id}")
}

impl Request {
    /// Parses the request in a znode. Both times are creation times by the server's clock: of the znode, and of the
    /// leader's candidate.
    pub fn of(name: &str, data: &[u8], created_ms: i64, leading_since_ms: i64) -> Request {
        if name == POLL {
            return Request::Poll;
        }
        let Some(stored) = Identified::parse(data) else {
            return Request::Unknown;
        };

        if name == ABORT {
            Request::Abort(stored)
        } else if name != action_name(&stored.id) {
            Request::Unknown
        } else if created_ms < leading_since_ms.saturating_sub(AGE_MAX_MS) {
            Request::Expired(stored.id, stored.request)
        } else {
            Request::Action(stored.id, stored.request)
        }
    }
}

impl Identified {
    /// Parses a request's data; `None` if they are damaged, or have an unknown field, which might restrict the action.
    fn parse(data: &[u8]) -> Option<Identified> {
        let fields: Map<String, Value> = serde_json::from_slice(data).ok()?;
        let stored: Identified = serde_json::from_slice(data).ok()?;
        let known = serde_json::to_value(&stored).ok()?;
        fields
            .keys()
            .all(|name| known.get(name).is_some())
            .then_some(stored)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use treekeeper_sync::action::ActionKind;

    use super::*;

    fn stored(kind: ActionKind, body: &Value) -> Identified {
        Identified {
            id: "7".to_owned(),
            request: Box::new(kind.parse(body.as_object().unwrap().clone(), "jim").unwrap()),
        }
    }

    fn read(name: &str, data: &impl Serialize, created_ms: i64) -> Request {
        Request::of(name, &serde_json::to_vec(data).unwrap(), created_ms, AGE_MAX_MS)
    }

    #[test]
    fn requests_are_parsed_by_znode_name_and_old_actions_expire() {
        let abort = stored(ActionKind::Abort, &json!({}));
        assert_eq!(Request::of(POLL, b"", 0, 0), Request::Poll);
        assert_eq!(read(ABORT, &abort, 0), Request::Abort(abort.clone()));
        assert_eq!(read(ABORT, &"?", 0), Request::Unknown);

        let sync = stored(ActionKind::Sync, &json!({}));
        let expired = Request::Expired("7".to_owned(), sync.request.clone());
        assert_eq!(read("action-7", &sync, -1), expired);
        assert_eq!(read("action-7", &"?", 0), Request::Unknown);
        assert_eq!(read("order-7", &sync, 0), Request::Unknown);
    }

    #[test]
    fn queued_action_keeps_its_options_and_is_not_run_with_an_unknown_one() {
        let commit = "0defaced0defaced0defaced0defaced0defaced";
        for (kind, body) in [
            (
                ActionKind::Sync,
                json!({"revision": "v1", "commit": commit, "allow_delete": 3, "take_over": ["/a"], "overwrite": ["/b"]}),
            ),
            (
                ActionKind::Rollback,
                json!({"target": "1", "commit": commit, "force": true}),
            ),
            (ActionKind::Heal, json!({"commit": commit, "path": "/a"})),
            (
                ActionKind::Restore,
                json!({"number": 7, "paths": ["/a"], "reason": "why"}),
            ),
        ] {
            let action = stored(kind, &body);
            let expected = Request::Action("7".to_owned(), action.request.clone());
            assert_eq!(read("action-7", &action, 0), expected);

            let mut later = json!(action);
            later["only_if"] = true.into();
            assert_eq!(read("action-7", &later, 0), Request::Unknown);
        }
    }
}
