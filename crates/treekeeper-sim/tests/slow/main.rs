//! The tests of the simulator that need an optimised build: `make test-all` runs them.

mod bugs;
mod protocol;
