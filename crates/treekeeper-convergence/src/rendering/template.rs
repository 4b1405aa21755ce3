//! Templates in the language of Jinja.
//!
//! Errors name the place and the problem, but never a value: they are shown on the host's znode, which everybody can
//! read.

use std::collections::BTreeMap;

use minijinja::machinery::{Instruction, get_compiled_template};
use minijinja::{AutoEscape, Environment, Error, ErrorKind, UndefinedBehavior, Value as Shown};
use treekeeper_model::Value;

use super::{Content, RenderError};

/// The maximum number of steps for one template: a loop over all znodes takes far fewer.
const STEPS_MAX: u64 = 20_000_000;

/// A template whose syntax is valid.
#[derive(Clone, Debug)]
pub struct Template {
    name: String,
    text: String,
}

impl Template {
    /// Parses a template; `name` identifies it in errors.
    ///
    /// # Errors
    /// Returns the template's first error, with its line.
    pub fn parse(name: &str, text: &str) -> Result<Template, RenderError> {
        check_names(name, text)?;
        Ok(Template {
            name: name.to_owned(),
            text: text.to_owned(),
        })
    }

    pub(super) fn render(&self, content: &Content) -> Result<String, RenderError> {
        let render = |context: &Shown| {
            let rendered = environment().render_named_str(&self.name, &self.text, context);
            rendered.map_err(|error| unfit(&error))
        };

        // Invalid bytes, as in a keystore among the children, matter only if the file depends on what replaces them.
        let [context, other] = ["\u{fffd}", "?"].map(|replacement| node(content, replacement));
        let rendered = render(&context)?;
        if context != other && rendered != render(&other)? {
            let message = format!("{}: the template uses a value that is not UTF-8", self.name);
            return Err(RenderError::Template(message));
        }
        Ok(rendered)
    }
}

/// Fails if the template has a syntax error, or uses an unknown filter, test, function or method in any branch.
fn check_names(name: &str, text: &str) -> Result<(), RenderError> {
    let environment = environment();
    let template = environment
        .template_from_named_str(name, text)
        .map_err(|error| unfit(&error))?;
    let instructions = &get_compiled_template(&template).instructions;

    // Names are resolved only at run time, so each is tried in an expression of its own.
    let fails_as = |expression: String, kind| {
        let compiled = environment.compile_expression(&expression);
        let value = compiled.and_then(|it| it.eval(Shown::from(BTreeMap::<String, Shown>::new())));
        value.is_err_and(|error| error.kind() == kind)
    };

    for (instruction, index) in (0..).map_while(|index| Some((instructions.get(index)?, index))) {
        let (what, used, is_unknown) = match *instruction {
            Instruction::ApplyFilter(used, ..) => (
                "filter",
                used,
                fails_as(format!("''|{used}"), ErrorKind::UnknownFilter),
            ),
            Instruction::PerformTest(used, ..) => (
                "test",
                used,
                fails_as(format!("'' is {used}"), ErrorKind::UnknownTest),
            ),
            // `loop()` exists only inside a recursive loop, so it cannot be tried by itself.
            Instruction::CallFunction(used, _) if used != "loop" => (
                "function",
                used,
                fails_as(format!("{used}()"), ErrorKind::UnknownFunction),
            ),
            // These two are methods of `loop`.
            Instruction::CallMethod(used, _) if !matches!(used, "cycle" | "changed") => {
                // The receiver's type is unknown, so accept any method of a string, a list or a map.
                let lacks_it = |value| fails_as(format!("{value}.{used}()"), ErrorKind::UnknownMethod);
                ("method", used, ["''", "[]", "{}"].into_iter().all(lacks_it))
            }
            _ => continue,
        };
        if is_unknown {
            let line = instructions.get_line(index).unwrap_or(1);
            return Err(RenderError::Template(format!(
                "{name}:{line}: unknown {what}: {what} {used} is unknown"
            )));
        }
    }
    Ok(())
}

fn environment() -> Environment<'static> {
    let mut environment = Environment::new();
    environment.set_undefined_behavior(UndefinedBehavior::Strict);
    environment.set_auto_escape_callback(|_| AutoEscape::None);
    environment.set_unknown_method_callback(minijinja_contrib::pycompat::unknown_method_callback);
    environment.set_fuel(Some(STEPS_MAX));
    // Only debug mode names the undefined variable.
    environment.set_debug(true);
    let syntax = environment
        .syntax()
        .to_builder()
        .keep_trailing_newline(true)
        .build();
    environment.set_syntax(syntax.unwrap_or_else(|_| unreachable!("no delimiter is changed")));
    environment
}

/// Returns a znode as a template sees it: its properties, `node` with all of them by key, and `children` by name.
fn node(content: &Content, replacement: &str) -> Shown {
    let properties = content.properties.iter();
    let mut all: BTreeMap<String, Shown> = properties
        .map(|(key, value)| (key.clone(), shown(value, replacement)))
        .collect();
    let children = content.children.iter();
    let children: BTreeMap<String, Shown> = children
        .map(|(name, child)| (name.clone(), node(child, replacement)))
        .collect();
    let by_key = Shown::from(all.clone());
    all.insert("node".to_owned(), by_key);
    all.insert("children".to_owned(), Shown::from(children));
    Shown::from(all)
}

fn shown(value: &Value, replacement: &str) -> Shown {
    match value {
        Value::Null => Shown::from(()),
        Value::Bool(value) => Shown::from(*value),
        Value::Int(number) => Shown::from(*number),
        Value::BigInt(digits) => match digits.parse::<i128>() {
            Ok(number) => Shown::from(number),
            Err(_) => Shown::from(digits.to_string()),
        },
        Value::Float(number) => Shown::from(*number),
        Value::String(text) => Shown::from(replaced(text.as_bytes(), replacement)),
        Value::Bytes(bytes) => Shown::from(replaced(bytes, replacement)),
        Value::Array(items) => items.iter().map(|item| shown(item, replacement)).collect(),
        Value::Object(entries) => {
            let entries = entries.iter();
            let entries: BTreeMap<String, Shown> = entries
                .map(|(key, value)| (replaced(key.as_bytes(), replacement), shown(value, replacement)))
                .collect();
            Shown::from(entries)
        }
    }
}

/// Returns bytes as text, with `replacement` in place of each invalid sequence.
fn replaced(bytes: &[u8], replacement: &str) -> String {
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        text += chunk.valid();
        if !chunk.invalid().is_empty() {
            text += replacement;
        }
    }
    text
}

/// Converts a template error, omitting any detail that may contain a value.
fn unfit(error: &Error) -> RenderError {
    let kind = error.kind();
    let is_detail_safe = matches!(
        kind,
        ErrorKind::SyntaxError
            | ErrorKind::UndefinedError
            | ErrorKind::UnknownFilter
            | ErrorKind::UnknownFunction
            | ErrorKind::UnknownTest
            | ErrorKind::UnknownMethod
    );
    let detail = match error.detail() {
        Some(detail) if is_detail_safe => format!(": {detail}"),
        _ => String::new(),
    };

    let place = match (error.name(), error.line()) {
        (Some(name), Some(line)) => format!("{name}:{line}: "),
        _ => String::new(),
    };
    RenderError::Template(format!("{place}{kind}{detail}"))
}
