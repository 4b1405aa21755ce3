//! The simulator and the protocol model as tests. `make test` runs `seeds`, `make test-all` every module.

mod bugs;
mod protocol;
mod rollouts;
mod seeds;
