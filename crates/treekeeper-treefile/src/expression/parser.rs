//! Parses tokens into a syntax tree, with Python 2's precedence.
//!
//! Constructs that are refused only when evaluated (names, calls, attributes) become nodes, since `0 and foo` is 0 in
//! Python. Constructs that are refused everywhere (lambda, sets, ...) are parse errors.

use std::ops::Range;

use treekeeper_model::code::Code;

use super::error::{EvalResult, ExpressionError, limit};
use super::lexer::{Kind, Token};
use super::limits::NESTING_MAX;
use super::value::PyValue;

mod atoms;

/// A node and its span.
#[derive(Clone, Debug)]
pub struct SyntaxNode {
    pub expr: Expr,
    /// Byte range in the expression.
    pub span: Range<usize>,
}

/// An operation.
#[derive(Clone, Debug)]
pub enum Expr {
    /// A literal.
    Value(PyValue),
    /// A construct that fails when it is evaluated.
    Refused(Box<ExpressionError>),
    /// `(a, b)`.
    Tuple(Vec<SyntaxNode>),
    /// `[a, b]`.
    List(Vec<SyntaxNode>),
    /// `{a: b}`.
    Dict(Vec<(SyntaxNode, SyntaxNode)>),
    /// `-a`, `+a`, `~a`, `not a`.
    Unary(&'static str, Box<SyntaxNode>),
    /// `a + b - c` and the like, left to right; flat, so that a long line is not a deep tree.
    Chain(Box<SyntaxNode>, Vec<(&'static str, SyntaxNode)>),
    /// `a < b < c`.
    Compare(Box<SyntaxNode>, Vec<(&'static str, SyntaxNode)>),
    /// `a and b and c` (true) or `a or b or c` (false).
    Logic(bool, Vec<SyntaxNode>),
    /// `then if condition else other`.
    Choice(Box<[SyntaxNode; 3]>),
    /// `a[b]`.
    Index(Box<SyntaxNode>, Box<SyntaxNode>),
    /// `a[b:c:d]`.
    Slice(Box<SyntaxNode>, Box<[Option<SyntaxNode>; 3]>),
}

/// Binary operators by precedence, loosest first; comparisons, `not`, `and` and `or` are looser than all.
const LEVELS: [&[&str]; 6] = [
    &["|"],
    &["^"],
    &["&"],
    &["<<", ">>"],
    &["+", "-"],
    &["*", "/", "//", "%"],
];

/// Words that are not names.
const KEYWORDS: [&str; 31] = [
    "and", "as", "assert", "break", "class", "continue", "def", "del", "elif", "else", "except", "exec",
    "finally", "for", "from", "global", "if", "import", "in", "is", "lambda", "not", "or", "pass", "print",
    "raise", "return", "try", "while", "with", "yield",
];

/// Returns the tree for `tokens`, which were cut from `text`.
///
/// # Errors
/// Syntax errors, refused constructs, nesting over the limit.
pub fn parse(text: &str, tokens: Vec<Token>) -> EvalResult<SyntaxNode> {
    let mut parser = Parser {
        text,
        tokens,
        at: 0,
        depth: 0,
    };
    let node = parser.expression_list()?;
    match parser.peek() {
        Kind::End => Ok(node),
        _ => Err(parser.unexpected()),
    }
}

struct Parser<'a> {
    text: &'a str,
    tokens: Vec<Token>,
    at: usize,
    depth: usize,
}

impl Parser<'_> {
    fn peek(&self) -> &Kind {
        &self.tokens[self.at].kind
    }

    fn span(&self) -> Range<usize> {
        self.tokens[self.at].span.clone()
    }

    /// Advances to the next token and returns the span of the previous one.
    fn advance(&mut self) -> Range<usize> {
        let span = self.span();
        self.at = (self.at + 1).min(self.tokens.len() - 1);
        span
    }

    /// Takes the value out of the current token, if it is a literal, and advances; the token is not read
    /// again.
    fn take_value(&mut self) -> Option<PyValue> {
        let kind = &mut self.tokens[self.at].kind;
        if !matches!(kind, Kind::Number(_) | Kind::String(_)) {
            return None;
        }
        let (Kind::Number(value) | Kind::String(value)) = std::mem::replace(kind, Kind::End) else {
            unreachable!("it is a literal");
        };
        self.advance();
        Some(value)
    }

    fn is_operator(&self, wanted: &str) -> bool {
        matches!(self.peek(), Kind::Operator(operator) if *operator == wanted)
    }

    fn is_word(&self, wanted: &str) -> bool {
        matches!(self.peek(), Kind::Name(name) if name == wanted)
    }

    fn take_operator(&mut self, wanted: &str) -> bool {
        let found = self.is_operator(wanted);
        if found {
            self.advance();
        }
        found
    }

    fn take_word(&mut self, wanted: &str) -> bool {
        let found = self.is_word(wanted);
        if found {
            self.advance();
        }
        found
    }

    fn one_of(&self, wanted: &[&'static str]) -> Option<&'static str> {
        match self.peek() {
            Kind::Operator(operator) => wanted.iter().find(|candidate| *candidate == operator).copied(),
            _ => None,
        }
    }

    fn expect(&mut self, wanted: &str) -> EvalResult<usize> {
        if self.is_operator(wanted) {
            return Ok(self.advance().end);
        }
        if matches!(self.peek(), Kind::End) {
            return Err(ExpressionError::new(
                Code::SYNTAX,
                format!("expected `{wanted}` at the end of the expression"),
            )
            .at(self.span()));
        }
        Err(self.unexpected())
    }

    /// Returns the error for the current token, with help that fits it.
    fn unexpected(&self) -> ExpressionError {
        let token = &self.tokens[self.at];
        let error = match &token.kind {
            Kind::End => ExpressionError::new(Code::SYNTAX, "unexpected end of the expression"),
            Kind::Operator("`") => return unsupported("backquotes are", token.span.clone()),
            Kind::Name(name) if name == "is" => {
                return unsupported("`is` is", token.span.clone()).with_help("compare with == or !=");
            }
            Kind::Name(name) if name == "for" => {
                return unsupported("comprehensions are", token.span.clone());
            }
            Kind::Operator("=") => ExpressionError::new(Code::SYNTAX, "unexpected `=` in the value"),
            _ => {
                let shown = treekeeper_model::printable(&self.text[token.span.clone()]).into_owned();
                ExpressionError::new(Code::SYNTAX, format!("unexpected `{shown}`"))
            }
        };
        let error = error.at(token.span.clone());
        if looks_like_text(self.text) {
            return error.with_help(format!("put strings in quotes: '{}'", self.text));
        }
        error
    }

    fn enter(&mut self) -> EvalResult<()> {
        self.depth += 1;
        // The outermost level is not inside anything.
        if self.depth > NESTING_MAX + 1 {
            return Err(self.too_deep());
        }
        Ok(())
    }

    fn leave(&mut self) {
        self.depth -= 1;
    }

    fn too_deep(&self) -> ExpressionError {
        let message = format!("the expression is nested more than {NESTING_MAX} levels deep");
        limit(message).at(self.span())
    }

    fn ends_list(&self) -> bool {
        matches!(self.peek(), Kind::End | Kind::Operator(")" | "]" | "}"))
    }

    /// `a` or `a, b` or `a,`.
    fn expression_list(&mut self) -> EvalResult<SyntaxNode> {
        let start = self.span().start;
        let first = self.choice()?;
        if !self.is_operator(",") {
            return Ok(first);
        }
        let mut items = vec![first];
        while self.take_operator(",") && !self.ends_list() {
            items.push(self.choice()?);
        }
        Ok(self.node(start, Expr::Tuple(items)))
    }

    fn node(&self, start: usize, expr: Expr) -> SyntaxNode {
        let end = self
            .at
            .checked_sub(1)
            .map_or(start, |before| self.tokens[before].span.end);
        SyntaxNode {
            expr,
            span: start..end.max(start),
        }
    }

    fn choice(&mut self) -> EvalResult<SyntaxNode> {
        if self.is_word("lambda") {
            return Err(unsupported("lambda is", self.span()));
        }
        self.enter()?;
        let start = self.span().start;
        let then = self.logic_or()?;
        let node = if self.take_word("if") {
            let condition = self.logic_or()?;
            if !self.take_word("else") {
                return Err(self.unexpected());
            }
            let other = self.choice()?;
            self.node(start, Expr::Choice(Box::new([then, condition, other])))
        } else {
            then
        };
        self.leave();
        Ok(node)
    }

    fn logic_or(&mut self) -> EvalResult<SyntaxNode> {
        self.logic("or", Self::logic_and)
    }

    fn logic_and(&mut self) -> EvalResult<SyntaxNode> {
        self.logic("and", Self::negation)
    }

    /// Parses operands that `word` joins.
    fn logic(
        &mut self,
        word: &str,
        operand: fn(&mut Self) -> EvalResult<SyntaxNode>,
    ) -> EvalResult<SyntaxNode> {
        let start = self.span().start;
        let first = operand(self)?;
        if !self.is_word(word) {
            return Ok(first);
        }

        let mut operands = vec![first];
        while self.take_word(word) {
            operands.push(operand(self)?);
        }
        Ok(self.node(start, Expr::Logic(word == "and", operands)))
    }

    fn negation(&mut self) -> EvalResult<SyntaxNode> {
        let start = self.span().start;
        if !self.take_word("not") {
            return self.comparison();
        }
        self.enter()?;
        let operand = self.negation()?;
        self.leave();
        Ok(self.node(start, Expr::Unary("not", Box::new(operand))))
    }

    fn comparison(&mut self) -> EvalResult<SyntaxNode> {
        let start = self.span().start;
        let first = self.binary(0)?;
        let mut rest = Vec::new();
        while let Some(operator) = self.comparator()? {
            rest.push((operator, self.binary(0)?));
        }
        if rest.is_empty() {
            Ok(first)
        } else {
            Ok(self.node(start, Expr::Compare(Box::new(first), rest)))
        }
    }

    fn comparator(&mut self) -> EvalResult<Option<&'static str>> {
        if let Some(operator) = self.one_of(&["<=", ">=", "==", "!=", "<>", "<", ">"]) {
            self.advance();
            return Ok(Some(if operator == "<>" { "!=" } else { operator }));
        }
        if self.take_word("in") {
            return Ok(Some("in"));
        }
        if self.is_word("is") {
            return Err(self.unexpected());
        }
        if self.is_word("not") {
            self.advance();
            return if self.take_word("in") {
                Ok(Some("not in"))
            } else {
                Err(self.unexpected())
            };
        }
        Ok(None)
    }

    /// Reads operators that bind at least as tightly as `level`, the tightest first.
    fn binary(&mut self, level: usize) -> EvalResult<SyntaxNode> {
        let start = self.span().start;
        let mut node = self.sign()?;
        for (level, operators) in LEVELS.iter().enumerate().skip(level).rev() {
            let mut rest = Vec::new();
            while let Some(operator) = self.one_of(operators) {
                self.advance();
                rest.push((operator, self.binary(level + 1)?));
            }
            if !rest.is_empty() {
                node = self.node(start, Expr::Chain(Box::new(node), rest));
            }
        }
        Ok(node)
    }

    fn sign(&mut self) -> EvalResult<SyntaxNode> {
        let start = self.span().start;
        let Some(operator) = self.one_of(&["-", "+", "~"]) else {
            return self.power();
        };
        self.advance();
        self.enter()?;
        let is_number = matches!(self.peek(), Kind::Number(_));
        let operand = self.sign()?;
        self.leave();
        // A minus before a bare number is part of the number: -9223372036854775808 is an int, not a long.
        if let (Expr::Value(PyValue::Long(value)), "-", true) = (&operand.expr, operator, is_number)
            && *value == num_bigint::BigInt::from(i64::MIN) * -1
            && !self.text[operand.span.clone()].ends_with(['l', 'L'])
        {
            return Ok(self.node(start, Expr::Value(PyValue::Int(i64::MIN))));
        }
        Ok(self.node(start, Expr::Unary(operator, Box::new(operand))))
    }

    fn power(&mut self) -> EvalResult<SyntaxNode> {
        let start = self.span().start;
        let base = self.trailers()?;
        if !self.take_operator("**") {
            return Ok(base);
        }
        self.enter()?;
        let exponent = self.sign()?;
        self.leave();
        Ok(self.node(start, Expr::Chain(Box::new(base), vec![("**", exponent)])))
    }
}

fn unsupported(what: &str, span: Range<usize>) -> ExpressionError {
    ExpressionError::new(Code::UNSUPPORTED_PYTHON, format!("{what} not supported")).at(span)
}

/// Returns whether the quotes were probably forgotten: letters and no quote at all, short and safe to print.
fn looks_like_text(text: &str) -> bool {
    text.len() <= 60
        && !text.contains(['\'', '"', '\\', '(', '[', '{', '='])
        && !text.chars().any(treekeeper_model::unprintable)
        && (text.chars().any(char::is_alphabetic) || text.matches('.').count() > 1)
}
