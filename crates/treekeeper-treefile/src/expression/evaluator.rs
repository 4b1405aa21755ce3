//! Evaluates the syntax tree of an expression, checking the step and size limits before each operation.
//!
//! Consumes the tree: nothing is evaluated twice, so no value is ever copied.

use std::cmp::Ordering;
use std::collections::HashMap;

use super::arithmetic;
use super::compare::{contains, equal, hash_key, order};
use super::error::{EvalResult, ExpressionError, limit};
use super::limits::{BYTES_A_STEP, ELEMENTS_MAX, STEPS_MAX};
use super::parser::{Expr, SyntaxNode};
use super::sequence;
use super::value::PyValue;

/// Evaluates the tree of one expression.
pub(crate) struct Evaluator {
    steps: usize,
    /// The size of the expression in bytes; a literal value may be as large as that.
    written: usize,
}

impl Evaluator {
    /// Returns an evaluator for an expression of this many bytes.
    pub fn new(written: usize) -> Evaluator {
        Evaluator { steps: 0, written }
    }

    /// Returns the node's value.
    ///
    /// # Errors
    /// Refused constructs that are reached, wrong types, arithmetic, limits.
    pub fn evaluate(&mut self, node: SyntaxNode) -> EvalResult<PyValue> {
        let SyntaxNode { expr, span } = node;
        let is_written_out = matches!(
            expr,
            Expr::Value(_) | Expr::Tuple(_) | Expr::List(_) | Expr::Dict(_)
        );
        let value = self.compute(expr).map_err(|error| error.at(span.clone()))?;
        if is_written_out {
            // Its parts were counted, and the file has a limit.
            return Ok(value);
        }
        let (elements, bytes) = value.size();
        let most = ELEMENTS_MAX.max(self.written);
        if elements > most + 1 {
            return Err(limit(format!("the value has more than {most} elements")).at(span));
        }
        self.count(elements + bytes / BYTES_A_STEP)
            .map_err(|error| error.at(span))?;
        Ok(value)
    }

    /// Returns the steps that were taken.
    pub fn steps(&self) -> usize {
        self.steps
    }

    fn count(&mut self, steps: usize) -> EvalResult<()> {
        self.steps = self.steps.saturating_add(steps);
        if self.steps > STEPS_MAX + self.written {
            return Err(limit(format!("the expression takes more than {STEPS_MAX} steps")));
        }
        Ok(())
    }

    /// Evaluates without charging for the result: for operands that the result contains anyway.
    fn part(&mut self, node: SyntaxNode) -> EvalResult<PyValue> {
        match node.expr {
            Expr::Value(value) => {
                self.count(1).map_err(|error| error.at(node.span))?;
                Ok(value)
            }
            _ => self.evaluate(node),
        }
    }

    /// Returns the value of one node of the syntax tree.
    fn compute(&mut self, expr: Expr) -> EvalResult<PyValue> {
        match expr {
            Expr::Value(value) => Ok(value),
            // The parser defers errors such as an undefined name, so that they count only if evaluated.
            Expr::Refused(error) => Err(*error),
            Expr::Tuple(items) => self.items(items).map(PyValue::Tuple),
            Expr::List(items) => self.items(items).map(PyValue::List),
            Expr::Dict(entries) => self.dict(entries),
            Expr::Unary(operator, operand) => {
                let operand = self.part(*operand)?;
                arithmetic::unary(operator, &operand)
            }
            // A chain is a run of binary operators, such as `a + b - c`.
            Expr::Chain(first, rest) => self.chain(*first, rest),
            Expr::Compare(first, rest) => self.compare(*first, rest),
            Expr::Logic(is_and, operands) => self.logic(is_and, operands),
            Expr::Choice(parts) => {
                let [then, condition, other] = *parts;
                let chosen = if self.part(condition)?.is_true() {
                    then
                } else {
                    other
                };
                self.part(chosen)
            }
            Expr::Index(owner, index) => {
                let owner = self.part(*owner)?;
                let index = self.part(*index)?;
                sequence::index(&owner, &index)
            }
            Expr::Slice(owner, bounds) => {
                let owner = self.part(*owner)?;
                let mut values = [None, None, None];
                for (value, bound) in values.iter_mut().zip(*bounds) {
                    *value = bound.map(|bound| self.part(bound)).transpose()?;
                }
                sequence::slice(&owner, &values)
            }
        }
    }

    fn items(&mut self, items: Vec<SyntaxNode>) -> EvalResult<Vec<PyValue>> {
        items.into_iter().map(|item| self.part(item)).collect()
    }

    fn dict(&mut self, entries: Vec<(SyntaxNode, SyntaxNode)>) -> EvalResult<PyValue> {
        let mut places: HashMap<Vec<u8>, usize> = HashMap::with_capacity(entries.len());
        let mut found: Vec<(PyValue, PyValue)> = Vec::with_capacity(entries.len());
        for (key_node, value_node) in entries {
            let span = key_node.span.clone();
            // Python 2 evaluates the value first; only errors could show the difference.
            let key = self.part(key_node)?;
            let hash = hash_key(&key).map_err(|error| error.at(span))?;
            let value = self.part(value_node)?;
            match places.get(&hash) {
                Some(place) => found[*place].1 = value,
                None => {
                    places.insert(hash, found.len());
                    found.push((key, value));
                }
            }
        }
        Ok(PyValue::Dict(found))
    }

    fn chain(&mut self, first: SyntaxNode, rest: Vec<(&'static str, SyntaxNode)>) -> EvalResult<PyValue> {
        let start = first.span.start;
        let mut left = self.part(first)?;
        for (operator, node) in rest {
            let span = start..node.span.end;
            let right = self.part(node)?;
            left = arithmetic::binary(operator, &left, &right).map_err(|error| error.at(span.clone()))?;
            let (elements, bytes) = left.size();
            self.count(elements + bytes / BYTES_A_STEP)
                .map_err(|error| error.at(span))?;
        }
        Ok(left)
    }

    fn compare(&mut self, first: SyntaxNode, rest: Vec<(&'static str, SyntaxNode)>) -> EvalResult<PyValue> {
        let mut left = self.part(first)?;
        for (operator, node) in rest {
            let right = self.part(node)?;
            for (elements, bytes) in [left.size(), right.size()] {
                self.count(elements + bytes / BYTES_A_STEP)?;
            }
            if !holds(operator, &left, &right)? {
                return Ok(PyValue::Bool(false));
            }
            left = right;
        }
        Ok(PyValue::Bool(true))
    }

    /// Returns the first operand that decides an `and` or an `or`, or else the last one, as Python does.
    fn logic(&mut self, is_and: bool, operands: Vec<SyntaxNode>) -> EvalResult<PyValue> {
        let mut value = PyValue::None;
        for operand in operands {
            value = self.part(operand)?;
            if value.is_true() != is_and {
                break;
            }
        }
        Ok(value)
    }
}

fn holds(operator: &str, left: &PyValue, right: &PyValue) -> Result<bool, ExpressionError> {
    Ok(match operator {
        "==" => equal(left, right),
        "!=" => !equal(left, right),
        "in" => contains(right, left)?,
        "not in" => !contains(right, left)?,
        "<" => order(left, right)? == Some(Ordering::Less),
        ">" => order(left, right)? == Some(Ordering::Greater),
        "<=" => matches!(order(left, right)?, Some(Ordering::Less | Ordering::Equal)),
        _ => matches!(order(left, right)?, Some(Ordering::Greater | Ordering::Equal)),
    })
}
