//! The form of an action on a cluster, a stage or all clusters.
//!
//! A form shows the dry run in each cluster (`supervisor::preview`), and its submission runs exactly that or nothing (`submit`).
//! Both begin with the same [`Draft`](draft::Draft), so they cannot disagree about the request.

mod draft;
pub(super) mod outcome;
pub(crate) mod page;
pub(crate) mod submit;
