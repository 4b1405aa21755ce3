//! The interpretation of Solr's responses to a reload: loaded, refused, or no verdict.
//!
//! A refused RELOAD has the HTTP status 200, and the old core keeps serving. Only the `failure` object of the response
//! and `initFailures` in a node's core STATUS show the refusal.

mod judge;
mod response;
#[cfg(test)]
mod tests;

pub use judge::{Evidence, Judgement};
pub use response::{Reloaded, Request, Response};
