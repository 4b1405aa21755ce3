//! Fuzzes `treekeeper_fuzz::replies`.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| treekeeper_fuzz::replies(bytes));
