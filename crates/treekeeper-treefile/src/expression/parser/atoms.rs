//! The leaves of an expression: literals, names, brackets, and their suffixes.

use treekeeper_model::code::Code;

use super::super::error::{EvalResult, ExpressionError};
use super::super::lexer::Kind;
use super::super::limits::NESTING_MAX;
use super::super::sequence::concatenate;
use super::super::value::PyValue;
use super::{Expr, KEYWORDS, Parser, SyntaxNode, unsupported};

impl Parser<'_> {
    pub(super) fn trailers(&mut self) -> EvalResult<SyntaxNode> {
        let start = self.span().start;
        let mut node = self.atom()?;
        let mut count = 0;
        while let Some(operator) = self.one_of(&["(", "[", "."]) {
            count += 1;
            if self.depth + count > NESTING_MAX {
                return Err(self.too_deep());
            }
            node = match operator {
                "[" => self.subscript(start, node)?,
                "(" => self.call(start)?,
                _ => self.attribute(start, node)?,
            };
        }
        Ok(node)
    }

    /// Skips a call, which is refused only if it is evaluated. If the callee is itself refused, its error is
    /// the better one.
    fn call(&mut self, start: usize) -> EvalResult<SyntaxNode> {
        self.advance();
        while !self.is_operator(")") {
            while self.take_operator("*") || self.take_operator("**") {}
            self.choice()?;
            if self.take_operator("=") {
                self.choice()?;
            }
            if !self.take_operator(",") {
                break;
            }
        }
        self.expect(")")?;
        Ok(self.refused(
            start,
            Code::CALL,
            "function calls are not supported",
            "use only literal values and operators",
        ))
    }

    fn attribute(&mut self, start: usize, owner: SyntaxNode) -> EvalResult<SyntaxNode> {
        self.advance();
        if !matches!(self.peek(), Kind::Name(_)) {
            return Err(self.unexpected());
        }
        self.advance();
        let is_word = matches!(&owner.expr, Expr::Refused(error) if error.code == Code::NAME_IN_VALUE || error.code == Code::ATTRIBUTE);
        let help = if is_word {
            "put strings in quotes: '...'"
        } else {
            "use only literal values and operators"
        };
        Ok(self.refused(start, Code::ATTRIBUTE, "attributes are not supported", help))
    }

    fn refused(&self, start: usize, code: Code, message: &str, help: &str) -> SyntaxNode {
        let mut node = self.node(start, Expr::Tuple(Vec::new()));
        let error = ExpressionError::new(code, message)
            .with_help(help)
            .at(node.span.clone());
        node.expr = Expr::Refused(Box::new(error));
        node
    }

    /// Parses the `[index]` or `[start:stop:step]` after `owner`.
    fn subscript(&mut self, start: usize, owner: SyntaxNode) -> EvalResult<SyntaxNode> {
        self.advance();
        let mut parts: [Option<SyntaxNode>; 3] = [None, None, None];
        let mut colons = 0;
        if self.is_operator("]") {
            return Err(self.unexpected());
        }

        loop {
            if !self.is_operator(":") && !self.is_operator("]") {
                parts[colons] = Some(if colons == 0 {
                    self.expression_list()?
                } else {
                    self.choice()?
                });
            }
            if colons < 2 && self.take_operator(":") {
                colons += 1;
            } else {
                break;
            }
        }
        self.expect("]")?;

        let owner = Box::new(owner);
        let expr = match (colons, parts) {
            (0, [Some(index), ..]) => Expr::Index(owner, Box::new(index)),
            (_, parts) => Expr::Slice(owner, Box::new(parts)),
        };
        Ok(self.node(start, expr))
    }

    fn atom(&mut self) -> EvalResult<SyntaxNode> {
        let start = self.span().start;
        let is_string = matches!(self.peek(), Kind::String(_));
        if let Some(value) = self.take_value() {
            return if is_string {
                self.adjacent_strings(start, value)
            } else {
                Ok(self.node(start, Expr::Value(value)))
            };
        }
        match self.peek() {
            Kind::Name(name) => {
                let name = name.clone();
                self.name(start, &name)
            }
            Kind::Operator("(") => self.brackets(start, ")"),
            Kind::Operator("[") => self.brackets(start, "]"),
            Kind::Operator("{") => self.dict(start),
            _ => Err(self.unexpected()),
        }
    }

    fn adjacent_strings(&mut self, start: usize, first: PyValue) -> EvalResult<SyntaxNode> {
        let mut value = first;
        while matches!(self.peek(), Kind::String(_)) {
            let span = self.span();
            if let Some(next) = self.take_value() {
                value = concatenate(&value, &next).map_err(|error| error.at(span))?;
            }
        }
        Ok(self.node(start, Expr::Value(value)))
    }

    /// Parses a name: a constant such as `True`, or else a node that fails when it is evaluated.
    fn name(&mut self, start: usize, name: &str) -> EvalResult<SyntaxNode> {
        let value = match name {
            "None" | "null" => PyValue::None,
            "True" | "true" => PyValue::Bool(true),
            "False" | "false" => PyValue::Bool(false),
            "lambda" | "yield" => return Err(unsupported(&format!("{name} is"), self.span())),
            keyword if KEYWORDS.contains(&keyword) => return Err(self.unexpected()),
            _ => {
                self.advance();
                let help = match name.to_ascii_lowercase().as_str() {
                    "true" | "yes" | "on" => "write True, or put the string in quotes".to_owned(),
                    "false" | "no" | "off" => "write False, or put the string in quotes".to_owned(),
                    "null" | "nil" | "none" => "write None, or put the string in quotes".to_owned(),
                    _ => format!("put strings in quotes: '{name}'"),
                };
                return Ok(self.refused(
                    start,
                    Code::NAME_IN_VALUE,
                    &format!("the name {name} is not defined"),
                    &help,
                ));
            }
        };
        self.advance();
        Ok(self.node(start, Expr::Value(value)))
    }

    /// Parses a tuple, a list or an expression in parentheses: `()`, `(a)`, `(a, b)`, `[]` or `[a, b]`.
    fn brackets(&mut self, start: usize, close: &str) -> EvalResult<SyntaxNode> {
        self.advance();
        let mut items = Vec::new();
        let mut has_comma = false;
        while !self.is_operator(close) {
            items.push(self.choice()?);
            // Comprehensions are not supported.
            if self.is_word("for") {
                return Err(self.unexpected());
            }
            if !self.take_operator(",") {
                break;
            }
            has_comma = true;
        }
        self.expect(close)?;

        match (close, items.len()) {
            ("]", _) => Ok(self.node(start, Expr::List(items))),
            (_, 1) if !has_comma => {
                let inner = items.remove(0);
                // `(a)` is just `a`. The empty tuple only serves to compute a span that includes the
                // parentheses.
                let span = self.node(start, Expr::Tuple(Vec::new())).span;
                Ok(SyntaxNode {
                    expr: inner.expr,
                    span,
                })
            }
            _ => Ok(self.node(start, Expr::Tuple(items))),
        }
    }

    fn dict(&mut self, start: usize) -> EvalResult<SyntaxNode> {
        self.advance();
        let mut entries = Vec::new();
        while !self.is_operator("}") {
            let key = self.choice()?;
            if !self.take_operator(":") {
                if self.is_operator(",") || self.is_operator("}") {
                    let end = self.span().end;
                    return Err(unsupported("sets are", start..end).with_help("write a list: [...]"));
                }
                return Err(self.unexpected());
            }
            entries.push((key, self.choice()?));
            if self.is_word("for") {
                return Err(self.unexpected());
            }
            if !self.take_operator(",") {
                break;
            }
        }
        self.expect("}")?;
        Ok(self.node(start, Expr::Dict(entries)))
    }
}
