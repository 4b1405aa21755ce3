//! The integration tests of the sources: conformance cases, and laws over random input.

mod canonical;
mod conformance;
mod encodings;
mod layouts;
mod roundtrip;
