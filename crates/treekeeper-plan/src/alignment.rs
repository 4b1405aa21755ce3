//! Aligns two sequences, with Myers' algorithm.
//!
//! Every caller numbers its items and calls [`align`]. The functions of `similar` that take an algorithm as an argument
//! would compile all of its algorithms again for each type of item.

use similar::DiffOp;
use similar::algorithms::{Capture, Compact, Replace, myers};

/// Returns the operations that turn `old` into `new`. Equal numbers stand for equal items.
pub fn align(old: &[usize], new: &[usize]) -> Vec<DiffOp> {
    let mut hook = Compact::new(Replace::new(Capture::new()), old, new);
    let Ok(()) = myers::diff(&mut hook, old, 0..old.len(), new, 0..new.len());
    hook.into_inner().into_inner().into_ops()
}

/// Returns the share of their characters that two words have in common, from 0 to 1.
pub fn similarity(one: &str, other: &str) -> f32 {
    let numbers = |word: &str| -> Vec<usize> { word.chars().map(|character| character as usize).collect() };
    let one = numbers(one);
    let other = numbers(other);
    similar::diff_ratio(&align(&one, &other), one.len(), other.len())
}
