//! A treekeeper process: its session, faults around a request, and how it reads trees.

mod clock;
mod mishap;
pub(crate) mod read;
mod recall;
mod remembered;
mod session;

pub use clock::{Clock, Token};
pub use session::{Access, Answer, Session, SessionError};
