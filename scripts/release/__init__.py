"""Observes a treekeeper program from outside, for the compatibility tests in crates/treekeeper/tests/releases."""
