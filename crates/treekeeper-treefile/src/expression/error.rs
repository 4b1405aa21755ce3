//! Errors in expressions, with suggested corrections.

use std::ops::Range;

use treekeeper_model::code::Code;

/// Why an expression has no value.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct ExpressionError {
    pub code: Code,
    /// Byte range in the expression.
    pub span: Range<usize>,
    /// The problem: lower-case start, no full stop.
    pub message: String,
    /// A suggested correction.
    pub help: Option<String>,
}

impl ExpressionError {
    /// Returns an error about the entire expression, until a span is set.
    pub fn new(code: Code, message: impl Into<String>) -> ExpressionError {
        ExpressionError {
            code,
            span: 0..usize::MAX,
            message: message.into(),
            help: None,
        }
    }

    /// Sets the suggested correction.
    pub fn with_help(mut self, help: impl Into<String>) -> ExpressionError {
        self.help = Some(help.into());
        self
    }

    /// Sets the span, unless an inner construct set a narrower one.
    pub fn at(mut self, span: Range<usize>) -> ExpressionError {
        if self.span.end == usize::MAX {
            self.span = span;
        }
        self
    }
}

/// The result of an evaluation.
pub type EvalResult<T> = Result<T, ExpressionError>;

/// Returns the error for types that an operator does not accept.
pub(crate) fn type_error(message: impl Into<String>) -> ExpressionError {
    ExpressionError::new(Code::WRONG_TYPES, message)
}

/// Returns the error for a number that cannot be computed.
pub(crate) fn arithmetic(message: impl Into<String>) -> ExpressionError {
    ExpressionError::new(Code::ARITHMETIC, message)
}

/// Returns the error for a limit; `what` names it and its value.
pub(crate) fn limit(what: impl Into<String>) -> ExpressionError {
    ExpressionError::new(Code::VALUE_TOO_LARGE, what)
        .with_help("use a literal value instead of an expression, or make the value smaller")
}
