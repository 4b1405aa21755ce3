//! The tests of the simulator that `make test-rest` runs; `make test-all` adds those in `slow`.

mod acl_phase;
mod seeds;
