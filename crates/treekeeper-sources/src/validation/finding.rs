//! Validation findings: problems in the data of one znode, with secrets masked.
//!
//! `sources` finds the file that the data come from.

use std::ops::Range;

use jsonschema::error::ValidationErrorKind;
use jsonschema::{ValidationError, Validator};
use serde_json::Value;
use treekeeper_formats::outline::{self, OutlineNode};
use treekeeper_formats::{Document, Format, SyntaxError};
use treekeeper_model::code::Code;
use treekeeper_model::{ContentFault, Encrypted, SharedBytes, ZnodePath, printable};
use treekeeper_secrets::{
    MASK, SecretNames, apart, is_secret_place, looks_secret, masked_data, secret_in_broken_line, secrets_in,
};
use treekeeper_treefile::Label;

use super::Rule;

/// The maximum number of schema violations reported for one znode.
const VIOLATIONS_MAX: usize = 10;
/// The maximum characters of a library's message, which may quote a long part of a schema.
const DETAIL_MAX: usize = 300;

/// A syntax error in the data of a znode, or a violation of a schema.
#[derive(Clone, Debug)]
pub struct Finding {
    pub path: ZnodePath,
    /// Safe to print.
    pub message: String,
    pub(super) code: Code,
    pub(super) data: SharedBytes,
    /// The data as text, with secrets masked and the same number of lines.
    pub(super) shown: String,
    /// The location of the problem in `shown`.
    pub(super) span: Range<usize>,
    /// The top-level key that the finding is about.
    pub(super) key: Option<String>,
    pub(super) rule: Option<Label>,
    /// The encrypted file, if the data were decrypted. In that case no other field reveals anything about the data.
    pub(super) encrypted_file: Option<String>,
}

/// Returns the violations of a rule in the data of a znode.
pub(super) fn of_rule(
    path: &ZnodePath,
    data: &SharedBytes,
    rule: &Rule,
    validator: Option<&Validator>,
    secrets: &SecretNames,
) -> Vec<Finding> {
    let document = super::dubbo::document(path, data, rule.format);
    // A rule without a schema checks only the syntax. YAML may have several documents, each with one value.
    let values = match validator {
        Some(_) => document.values(),
        None => document.check().map(|()| Vec::new()),
    };
    let values = match values {
        Ok(values) => values,
        Err(error) => {
            return vec![Finding {
                rule: Some(rule.declared.clone()),
                ..Finding::of_syntax(Code::BAD_CONTENT, path, data, &document, error, secrets)
            }];
        }
    };

    let errors = values.iter().enumerate().flat_map(|(place, value)| {
        let errors = validator.into_iter().flat_map(|it| it.iter_errors(value));
        errors.map(move |error| (place, error))
    });
    let finding = |(place, error): (usize, ValidationError<'_>)| {
        let mut pointer = pointer_of(&error);
        let is_secret = is_secret_place(path, secrets) || pointer.iter().any(|it| looks_secret(it, secrets));
        let mut message = violation(path, &error, is_secret);
        if treekeeper_model::dubbo::RuleKind::of_name(path.name()).is_some()
            && super::dubbo::is_empty(&values[place])
        {
            message += &format!("; {}", super::dubbo::EMPTY_ADVICE);
        }

        // Point at the first unexpected key, and not at the object that contains it.
        if let ValidationErrorKind::AdditionalProperties { unexpected }
        | ValidationErrorKind::UnevaluatedProperties { unexpected } = error.kind()
        {
            pointer.extend(unexpected.first().cloned());
        }

        let hidden = secret_spans(path, &document, secrets);
        let (shown, span) = masked(&document.text, &hidden, &document.span_of(place, &pointer));
        Finding {
            path: path.clone(),
            message,
            code: Code::SCHEMA_VIOLATION,
            data: data.clone(),
            shown,
            span,
            key: pointer.into_iter().next(),
            rule: rule.schema.as_ref().map(|(_, named)| named.clone()),
            encrypted_file: None,
        }
    };
    errors.take(VIOLATIONS_MAX).map(finding).collect()
}

/// Returns the syntax error of a file that an XML document reads as an entity.
pub(super) fn of_entity(
    path: &ZnodePath,
    data: &SharedBytes,
    rule: &Rule,
    secrets: &SecretNames,
) -> Option<Finding> {
    let document = Document::new(data, Format::Xml);
    let error = document.check_entity().err()?;
    Some(Finding {
        rule: Some(rule.declared.clone()),
        ..Finding::of_syntax(Code::BAD_CONTENT, path, data, &document, error, secrets)
    })
}

/// Returns the finding about decrypted data that are not in the format of a rule.
pub(super) fn of_decrypted(
    path: &ZnodePath,
    data: &[u8],
    rule: &Rule,
    encrypted: &Encrypted,
) -> Option<Finding> {
    super::dubbo::document(path, data, rule.format).check().err()?;
    let subject = format!("{} is not {}", path.as_str(), rule.format);
    Some(Finding {
        path: path.clone(),
        message: printed(subject, &format!("decrypt {} to find the error", encrypted.file)),
        code: Code::BAD_CONTENT,
        data: SharedBytes::default(),
        shown: MASK.to_owned(),
        span: 0..MASK.len(),
        key: None,
        rule: Some(rule.declared.clone()),
        encrypted_file: Some(encrypted.file.clone()),
    })
}

impl Finding {
    /// Returns the finding for a fault that another checker has found.
    pub fn of_fault(fault: &ContentFault, secrets: &SecretNames) -> Finding {
        let ContentFault {
            code,
            path,
            data,
            at,
            problem,
        } = fault;
        Finding::of_content(*code, path, data, *at, problem, secrets)
    }

    /// Returns a finding about data of any format; `problem` is a predicate, and `at` its offset.
    pub(crate) fn of_content(
        code: Code,
        path: &ZnodePath,
        data: &SharedBytes,
        at: usize,
        problem: &str,
        secrets: &SecretNames,
    ) -> Finding {
        let document = Document::new(
            data,
            if [
                Code::CONTRADICTORY_CONFIGSET,
                Code::MISPLACED_CONFIG,
                Code::REPLACED_SCHEMA,
            ]
            .contains(&code)
            {
                Format::Xml
            } else {
                Format::Json
            },
        );
        let error = SyntaxError::new(at, "");
        Finding {
            message: printable(&format!("{} {problem}", path.as_str())).into_owned(),
            ..Finding::of_syntax(code, path, data, &document, error, secrets)
        }
    }

    /// Returns whether a warning gives the same advice as an error.
    pub fn repeats(&self, error: &Finding) -> bool {
        self.path == error.path
            && [self, error]
                .iter()
                .all(|it| it.message.ends_with(super::dubbo::EMPTY_ADVICE))
    }

    /// Returns the next step for a warning.
    pub(super) fn help(&self) -> Option<&'static str> {
        match self.code {
            Code::UNPARSABLE => Some(
                "correct the file; if the application reads it as it is, set `content_warnings = false` in \
                 the \
                 [[mount]]",
            ),
            Code::CIPHERTEXT => Some(
                "add an [[encrypted]] rule; if the application decrypts the data, set \
                 `content_warnings = false` in the [[mount]]",
            ),
            Code::CONFLICT_IN_TEXT => Some("resolve the conflict; if the markers are intended, indent them"),
            Code::CONFLICT_IN_DATA => Some(
                "resolve the conflict; if the markers are intended, set `content_warnings = false` in the \
                 [[mount]]",
            ),
            _ => None,
        }
    }

    /// Returns the finding for data that does not parse, with secrets masked in the text and the message.
    pub(super) fn of_syntax(
        code: Code,
        path: &ZnodePath,
        data: &SharedBytes,
        document: &Document<'_>,
        error: SyntaxError,
        secrets: &SecretNames,
    ) -> Finding {
        let hidden = secret_spans(path, document, secrets);
        let (shown, span) = masked(&document.text, &hidden, &(error.at..error.at));

        // A parser may quote a part of a secret as the name of a tag or an entity.
        let is_near_secret = shown
            .split('\n')
            .nth(line_of(&shown, span.start) - 1)
            .is_some_and(|it| it.contains(MASK) || secret_in_broken_line(it, secrets).is_some());
        // After splitting at the quotes, the parts with odd indexes are the quoted ones.
        let parts = error.message.split('\'').enumerate();
        let parts = parts.map(|(place, part)| {
            if is_near_secret && place % 2 == 1 {
                MASK
            } else {
                part
            }
        });
        let detail = parts.collect::<Vec<_>>().join("'");

        Finding {
            path: path.clone(),
            message: printed(format!("{} is not {}", path.as_str(), document.format), &detail),
            code,
            data: data.clone(),
            shown,
            span,
            key: None,
            rule: None,
            encrypted_file: None,
        }
    }

    /// Returns the line of the data, from 1.
    pub(super) fn line(&self) -> usize {
        line_of(&self.shown, self.span.start)
    }

    pub(super) fn in_one_line(&self) -> String {
        let help = self.help().map(|help| format!("; {help}")).unwrap_or_default();
        format!("{} (line {}){help} [{}]", self.message, self.line(), self.code)
    }

    pub(super) fn order(&self) -> (&ZnodePath, usize, &str) {
        (&self.path, self.span.start, &self.message)
    }
}

/// Returns the keys and indexes that lead to the value that an error is about.
pub(super) fn pointer_of(error: &ValidationError<'_>) -> Vec<String> {
    let names = error.instance_path().as_str().split('/').skip(1);
    names
        .map(|name| name.replace("~1", "/").replace("~0", "~"))
        .collect()
}

/// Returns a message that is safe to print, with the library's text truncated.
pub(super) fn printed(subject: String, detail: &str) -> String {
    let cut: String = detail.chars().take(DETAIL_MAX).collect();
    let rest = if cut.len() < detail.len() { "..." } else { "" };
    printable(&format!("{subject}: {cut}{rest}")).into_owned()
}

/// Describes a violation without the value; for a secret, also without the value that the schema expects.
fn violation(path: &ZnodePath, error: &ValidationError<'_>, is_secret: bool) -> String {
    let subject = match error.instance_path().as_str() {
        "" => format!("{} does not match its schema", path.as_str()),
        pointer => format!("{} does not match its schema at {pointer}", path.as_str()),
    };
    let kind = error.kind();
    let detail = match kind.keyword() {
        keyword @ ("const" | "enum" | "not" | "pattern" | "propertyNames") if is_secret => {
            format!("the value violates `{keyword}`")
        }
        _ => error.masked_with("the value").to_string(),
    };
    printed(subject, &detail)
}

fn line_of(text: &str, at: usize) -> usize {
    1 + text.bytes().take(at).filter(|byte| *byte == b'\n').count()
}

/// Returns the parts of a document that a plan would mask, in order.
fn secret_spans(path: &ZnodePath, document: &Document<'_>, secrets: &SecretNames) -> Vec<Range<usize>> {
    let text = &*document.text;
    if is_secret_place(path, secrets) {
        return std::iter::once(0..text.len()).collect();
    }
    let mut found = secrets_in(text, secrets.at(path));
    if let Ok(masked) = serde_json::from_slice(&masked_data(path, text.as_bytes(), secrets))
        && let Some(node) = outline::of_json(text)
    {
        add_masked(&node, &masked, &mut found);
    }
    apart(found)
}

/// Adds the spans of the values that are masked in `masked`.
fn add_masked(node: &OutlineNode, masked: &Value, found: &mut Vec<Range<usize>>) {
    if masked.as_str() == Some(MASK) {
        let quote = usize::from(matches!(
            node.kind,
            outline::Kind::Scalar(_, outline::ScalarStyle::DoubleQuoted)
        ));
        return found.push(node.span.start + quote..node.span.end - quote);
    }
    for (index, (name, entry)) in node.named_entries().enumerate() {
        if let Some(masked) = masked.get(&name).or(masked.get(index)) {
            add_masked(&entry.value, masked, found);
        }
    }
}

/// Returns a text with a mask for each line of each hidden part, and where `span` is in it.
fn masked(text: &str, hidden: &[Range<usize>], span: &Range<usize>) -> (String, Range<usize>) {
    // Masks the text before an offset. The length of the result is that offset in the masked text.
    let up_to = |limit: usize| {
        let limit = (0..=limit.min(text.len()))
            .rfind(|at| text.is_char_boundary(*at))
            .unwrap_or(0);
        let mut out = String::new();
        let mut end = 0;
        for secret in hidden.iter().filter(|secret| secret.start < limit) {
            out.push_str(&text[end..secret.start]);
            end = secret.end.min(limit);
            let lines = text[secret.start..end].split('\n');
            out.push_str(&lines.map(|_| MASK).collect::<Vec<_>>().join("\n"));
        }
        out + &text[end..limit]
    };

    // A span that begins inside a secret is moved to the start of its mask.
    let start = up_to(span.start);
    let is_inside = hidden
        .iter()
        .any(|it| it.start < span.start && span.start < it.end);
    let start = start.len()
        - if is_inside {
            start.strip_suffix(MASK).map_or(0, |_| MASK.len())
        } else {
            0
        };
    (up_to(text.len()), start..up_to(span.end).len().max(start))
}
