//! The request queue, in which any replica leaves requests for the leader as znodes below `/treekeeper/requests`.
//!
//! The leader deletes a request after handling it. If the leader dies in between, the next leader gets the request, and
//! finds the action's id in the state if the action has written anything. An action therefore never writes twice.

use serde::{Deserialize, Serialize};

use crate::action::ActionRequest;

/// The parent of the requests.
pub const REQUESTS_PATH: &str = "/treekeeper/requests";
/// The most requests in the queue.
pub const REQUESTS_MAX: usize = 100;
/// An action expires if it is this much older than the leader's candidate, since nobody waits for it any more.
const AGE_MAX_MS: i64 = 10 * 60 * 1_000;

/// The name of the request to poll the branch.
pub const POLL: &str = "look";
/// The name of the request to abort the running operation. The name is enough, so the leader can abort without a read.
pub const ABORT: &str = "abort";
/// The prefix of an action's znode name. The action's id follows it.
const ORDER: &str = "order-";

/// A request that was read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// The branch may have moved.
    Poll,
    /// Abort the operation that was running at the time. A replica of version 0.2.0 sends no id.
    Abort(Option<Identified>),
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
    format!("{ORDER}{id}")
}

impl Request {
    /// Parses the request in a znode. Both times are creation times by the server's clock: of the znode, and of the
    /// leader's candidate.
    pub fn of(name: &str, data: &[u8], created_ms: i64, leading_since_ms: i64) -> Request {
        match (name, name.strip_prefix(ORDER)) {
            (POLL, _) => Request::Poll,
            (ABORT, _) => Request::Abort(serde_json::from_slice(data).ok()),
            (_, None) => Request::Unknown,
            (_, Some(id)) => match serde_json::from_slice(data) {
                Err(_) => Request::Unknown,
                Ok(order) if created_ms < leading_since_ms.saturating_sub(AGE_MAX_MS) => {
                    Request::Expired(id.to_owned(), Box::new(order))
                }
                Ok(order) => Request::Action(id.to_owned(), Box::new(order)),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::action::Action;

    #[test]
    fn requests_are_parsed_by_znode_name_and_old_actions_expire() {
        let order = ActionRequest {
            action: Action::Unpin,
            by: "jim".to_owned(),
            reason: None,
        };
        let data = serde_json::to_vec(&order).unwrap();
        let name = action_name("7");
        let of = |name: &str, data: &[u8], created| Request::of(name, data, created, AGE_MAX_MS);
        assert_eq!(of(POLL, b"", 0), Request::Poll);
        assert_eq!(of(ABORT, b"", 0), Request::Abort(None));
        let boxed = || Box::new(order.clone());
        assert_eq!(of(&name, &data, 0), Request::Action("7".to_owned(), boxed()));
        assert_eq!(of(&name, &data, -1), Request::Expired("7".to_owned(), boxed()));
        assert_eq!(of(&name, b"?", 0), Request::Unknown);
        assert_eq!(of("something", &data, 0), Request::Unknown);
    }
}
