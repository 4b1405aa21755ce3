//! The limit on what a daemon shows to its HTTP clients.
//!
//! A daemon without tokens serves every local user, and must not lend them its ZooKeeper credentials.

use treekeeper_app::service::Query;
use treekeeper_model::problem::Kind;
use treekeeper_model::{Failure, Problem, Withhold};
use treekeeper_promotion::Facts;
use treekeeper_status::ClusterStatus;

/// The part of a cluster that the HTTP server shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Disclosure {
    /// Everything but secrets: callers have signed in, or the daemon reads only what any client can read.
    Everything,
    /// The status, without the data of znodes: the daemon has ZooKeeper credentials, but no tokens.
    StatusOnly,
}

impl Disclosure {
    /// Returns whether a query may be answered. A query is refused unless it is listed here.
    pub(crate) fn allows(self, query: &Query) -> bool {
        self == Disclosure::Everything
            || matches!(
                query,
                Query::Status { .. } | Query::Monitor | Query::Lock | Query::History
            )
    }

    /// Returns a status as it may be shown.
    pub(crate) fn of_status(self, status: ClusterStatus) -> ClusterStatus {
        match self {
            Disclosure::Everything => status,
            Disclosure::StatusOnly => status.amended(Withhold::withhold),
        }
    }

    /// Returns the facts of the stages as they may be shown.
    pub(crate) fn of_facts(self, facts: Facts) -> Facts {
        match self {
            Disclosure::Everything => facts,
            Disclosure::StatusOnly => facts.withheld(),
        }
    }

    /// Returns the refusal of a request for more than the status.
    pub fn refusal() -> Problem {
        let message = "this daemon has ZooKeeper credentials, so it shows only the status without a token";
        Problem::of(Kind::Denied, Failure::new(message)).with_hint(
            "create a token with `treekeeper token new NAME --role viewer`, save its line in a file, name \
             that in \
             --tokens or in `tokens` of [serve], and restart the daemon",
        )
    }
}
