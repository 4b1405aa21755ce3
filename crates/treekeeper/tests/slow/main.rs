//! The suites that keep the processors busy for minutes: `make test-all` runs them, `make test` does not.

mod linear;
mod torture;
