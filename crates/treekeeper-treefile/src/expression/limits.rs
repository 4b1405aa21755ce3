//! How much an expression may compute; each limit is checked before the work is done.
//!
//! Literal values need no limit here: a value can't be longer than its line, nor than `node_data_bytes`.

/// Bits of an integer.
pub(crate) const INTEGER_BITS_MAX: u64 = 4_096;
/// Bytes of a computed string, in UTF-8 if it is Unicode: no znode holds more by default.
pub(crate) const STRING_BYTES_MAX: usize = 1 << 20;
/// Levels of nested brackets, signs and other constructs.
pub(crate) const NESTING_MAX: usize = 64;
/// Elements of a computed value, including those of its elements.
pub(crate) const ELEMENTS_MAX: usize = 10_000;
/// Steps of one evaluation, besides one for each byte of the expression: one per operation, and one for each element
/// and each 64 bytes that it makes.
pub(crate) const STEPS_MAX: usize = 100_000;
/// Steps of all expressions of a file, in addition to one for each of its bytes.
pub(crate) const FILE_STEPS_MAX: usize = 2_000_000;
/// Bytes that count as one step.
pub(crate) const BYTES_A_STEP: usize = 64;
