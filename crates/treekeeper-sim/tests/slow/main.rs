//! The tests of the simulator that take minutes: `make test-all` runs them.

mod bugs;
mod protocol;
