//! A treekeeper process: its session, faults around a request, and how it reads trees.

mod mishap;
pub(crate) mod read;
mod recall;
mod remembered;
mod session;

pub use session::{Access, Answer, Session, SessionError};
