//! The tests of the simulator that `make test` runs; `make test-all` adds those in `slow`.

mod seeds;
