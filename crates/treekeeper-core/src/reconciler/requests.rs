//! What any replica leaves for the leader, as znodes below `/treekeeper/requests`.
//!
//! The leader forgets each once it is answered. A leader that dies in between leaves it to the next one, which finds the
//! action's id in the state if it has written anything: what an action writes is written once, whoever dies.

use serde::{Deserialize, Serialize};

use crate::action::ActionRequest;

/// The parent of the requests.
pub const REQUESTS_PATH: &str = "/treekeeper/requests";
/// Requests that may wait at once.
pub const REQUESTS_MAX: usize = 100;
/// How much older than the leader's candidate an action may be: nobody waits for it any more.
const AGE_MAX_MS: i64 = 10 * 60 * 1_000;

/// The request to look at the branch.
pub const LOOK: &str = "look";
/// The request to end the running operation. Its name says all, so that a leader need not read to obey.
pub const ABORT: &str = "abort";
/// The prefix of the name of an action, which its id follows.
const ORDER: &str = "order-";

/// A request that was read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// The branch may have moved.
    Look,
    /// The operation that ran then is to end; a replica of 0.2.0 gives no id.
    Abort(Option<Identified>),
    /// An operator's action, and its id.
    Action(String, Box<ActionRequest>),
    /// An action that came to no leader in time.
    Expired(String, Box<ActionRequest>),
    /// None of ours.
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
    /// Returns what a znode asks for. Both times are the server's: of the znode, and of the leader's candidate.
    pub fn of(name: &str, data: &[u8], created_ms: i64, leading_since_ms: i64) -> Request {
        match (name, name.strip_prefix(ORDER)) {
            (LOOK, _) => Request::Look,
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
    fn requests_are_known_by_their_names_and_orders_expire() {
        let order = ActionRequest {
            action: Action::Unpin,
            by: "jim".to_owned(),
            reason: None,
        };
        let data = serde_json::to_vec(&order).unwrap();
        let name = action_name("7");
        let of = |name: &str, data: &[u8], created| Request::of(name, data, created, AGE_MAX_MS);
        assert_eq!(of(LOOK, b"", 0), Request::Look);
        assert_eq!(of(ABORT, b"", 0), Request::Abort(None));
        let boxed = || Box::new(order.clone());
        assert_eq!(of(&name, &data, 0), Request::Action("7".to_owned(), boxed()));
        assert_eq!(of(&name, &data, -1), Request::Expired("7".to_owned(), boxed()));
        assert_eq!(of(&name, b"?", 0), Request::Unknown);
        assert_eq!(of("something", &data, 0), Request::Unknown);
    }
}
