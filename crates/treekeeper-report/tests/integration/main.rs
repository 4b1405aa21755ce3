//! The integration tests of the reports: the catalogue of codes.

mod explain;
