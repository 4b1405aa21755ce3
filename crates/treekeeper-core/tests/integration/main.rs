//! The integration tests of the core: conformance cases, laws over random input, and the catalogue of codes.

mod canonical;
mod conformance;
mod explain;
mod layouts;
mod roundtrip;
