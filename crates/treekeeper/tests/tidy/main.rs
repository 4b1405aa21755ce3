//! Checks the structure of the code: layers, cycles, heads, lengths, purity, and what no file may name.
//!
//! It reads sources as text: it must be simple enough to be trusted, not clever. Each check has a test that
//! shows that it can fail.

mod circles;
mod commands;
mod crates;
mod dependencies;
mod documented;
mod layers;
mod limits;
mod links;
mod outside;
mod reached;
mod scan;
mod shape;
mod supply;
mod words;
