//! The values of properties: a safe subset of Python 2's expressions (docs/reference/tree-format.md, "Values").
//!
//! Values and operators only; names, calls and attributes are never evaluated, and every limit is checked before
//! the work is done. Nothing here knows of files, nodes or ZooKeeper.

mod arithmetic;
mod compare;
mod error;
mod evaluator;
mod float_text;
mod format;
mod lexer;
pub(crate) mod limits;
mod lookalikes;
mod misread;
mod parser;
mod plain;
mod sequence;
mod strings;
#[cfg(test)]
mod tests;
mod value;

pub use error::ExpressionError;
pub(crate) use lookalikes::accidental_arithmetic;
pub(crate) use misread::{may_be_misread, misread_parts};
pub(crate) use strings::{expression_end as end, literal_length};
pub use value::PyValue;

use treekeeper_model::code::Code;
use treekeeper_model::{Text, Value};

/// Returns the value of `expression`.
///
/// # Errors
/// The first error, with its span in the expression.
pub fn evaluate(expression: &str) -> Result<PyValue, ExpressionError> {
    let mut unbounded = usize::MAX;
    evaluate_within(expression, &mut unbounded)
}

/// Returns the value of `expression` and takes its steps from `steps_left`, which all expressions of a file
/// share.
///
/// # Errors
/// As [`evaluate`], and when no steps are left.
pub(crate) fn evaluate_within(expression: &str, steps_left: &mut usize) -> Result<PyValue, ExpressionError> {
    let end = expression.len();
    // Give each error a span inside the expression. An unquoted date such as 2024-08-09 fails as an invalid
    // octal number, so it gets a more useful help text.
    let within = |mut error: ExpressionError| {
        error = error.at(0..end);
        error.span = error.span.start.min(end)..error.span.end.min(end);
        if error.code == Code::BAD_NUMBER
            && let Some(text) = accidental_arithmetic(expression)
            && text.contains(&error.span.start)
        {
            let help = "if the value is a date, an address or a range, put the whole value in quotes";
            return error.with_help(help);
        }
        error
    };

    if let Some((value, length)) = strings::literal(expression, 0).map_err(within)?
        && length == end
    {
        // The value is one literal, most likely with escapes.
        return Ok(value);
    }

    if *steps_left == 0 {
        let message = "the expressions in this file exceed the evaluation limit";
        return Err(error::limit(message).at(0..expression.len()));
    }

    let tokens = lexer::tokens(expression).map_err(within)?;
    let node = parser::parse(expression, tokens).map_err(within)?;
    let mut evaluator = evaluator::Evaluator::new(end);
    let value = evaluator.evaluate(node).map_err(within);
    *steps_left = steps_left.saturating_sub(evaluator.steps());
    value
}

/// Returns the stored value of a property called `key`, and takes its steps from `steps_left`.
///
/// # Errors
/// As `evaluate_within`, and values that JSON cannot hold.
pub fn evaluate_property(
    expression: &str,
    key: &str,
    steps_left: &mut usize,
) -> Result<Value, ExpressionError> {
    // Text and byte strings are stored alike, except for that one key: most values skip the conversion.
    if key != "string_value"
        && let Some(value) = plain::read(expression)
    {
        return Ok(value.to_value());
    }
    evaluate_within(expression, steps_left).and_then(|value| value.to_property_value(key))
}

/// Returns the concatenated text of one or more string literals.
///
/// # Errors
/// As [`evaluate`], and bytes or characters that JSON cannot hold.
pub(crate) fn text(literals: &str) -> Result<Text, ExpressionError> {
    match evaluate(literals)?.into_value()? {
        Value::String(text) => Ok(text),
        _ => Err(ExpressionError::new(Code::SYNTAX, "expected a string").at(0..literals.len())),
    }
}

/// Appends a plain literal as canonical JSON, and returns whether the expression is one.
#[inline]
pub(crate) fn write_plain(expression: &str, out: &mut Vec<u8>) -> bool {
    plain::read(expression)
        .map(|value| value.write_json(out))
        .is_some()
}
