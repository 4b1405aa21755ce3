//! The use cases of promotion between stages: health checks, waiting for a deployment to pass or fail, approvals, and
//! reading the trees of the commits involved.

pub mod grant;
pub mod health_check;
pub mod unreceived;
pub mod wait;
