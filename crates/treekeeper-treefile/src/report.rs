//! The messages of all parse errors, collected in line order.
//!
//! No message holds a value's text: values may be secret. Callers detect the errors; this module only words them.

use std::ops::Range;
use std::sync::Arc;

use treekeeper_model::code::Code;
use treekeeper_model::{EncodeError, PathError, SourceFile};

use super::budget::OverBudget;
use super::leftovers::GitFilterOutput;
use super::{Diagnostic, Label, ParseLimits};

/// The diagnostics of one file, up to the limit.
pub(super) struct Report<'a> {
    source: &'a Arc<SourceFile>,
    limit: usize,
    /// The start of the current line; diagnostics are sorted by it.
    pub(super) line: usize,
    found: Vec<(usize, Diagnostic)>,
    left_out: usize,
}

impl<'a> Report<'a> {
    /// Returns an empty report on `source`.
    pub(super) fn new(source: &'a Arc<SourceFile>, limits: &ParseLimits) -> Report<'a> {
        Report {
            source,
            limit: limits.diagnostics,
            line: 0,
            found: Vec::new(),
            left_out: 0,
        }
    }

    /// Returns whether there are no diagnostics.
    pub(super) fn is_empty(&self) -> bool {
        self.found.is_empty() && self.left_out == 0
    }

    /// Returns the diagnostics in line order.
    pub(super) fn finish(mut self) -> Vec<Diagnostic> {
        self.found.sort_by_key(|(line, _)| *line);
        if self.left_out > 0 {
            let message = format!(
                "{} more errors omitted (`limits.diagnostics` is {})",
                self.left_out, self.limit
            );
            let end = self.source.bytes.len();
            let last = Diagnostic::new(Code::TOO_MANY_ERRORS, message, Label::new(self.source, end..end));
            self.found.push((end, last));
        }
        self.found.into_iter().map(|(_, diagnostic)| diagnostic).collect()
    }

    /// Returns whether the file is an overlay, by its name.
    pub(super) fn is_overlay(&self) -> bool {
        self.source.name.ends_with(".zkx")
    }

    fn add(&mut self, code: Code, span: Range<usize>, message: impl Into<String>) -> Option<&mut Diagnostic> {
        if self.found.len() >= self.limit {
            self.left_out += 1;
            return None;
        }
        let diagnostic = Diagnostic::new(code, message, Label::new(self.source, span));
        self.found.push((self.line, diagnostic));
        self.found.last_mut().map(|(_, diagnostic)| diagnostic)
    }

    fn helped(
        &mut self,
        code: Code,
        span: Range<usize>,
        message: impl Into<String>,
        help: impl Into<String>,
    ) {
        if let Some(diagnostic) = self.add(code, span, message) {
            diagnostic.help = Some(help.into());
        }
    }

    fn again(&mut self, code: Code, span: Range<usize>, message: String, first: Range<usize>, help: &str) {
        let first = Label::new(self.source, first).with_text("first defined here");
        if let Some(diagnostic) = self.add(code, span, message) {
            diagnostic.primary.text = "defined again here".to_owned();
            diagnostic.secondary = Some(first);
            diagnostic.help = Some(help.to_owned());
        }
    }

    pub(super) fn unrecognized(&mut self, span: Range<usize>, content: &str) {
        let help = if content.starts_with("/") && content.contains('#') {
            "a comment must be on its own line, starting with `#`"
        } else if content == "/" || content.starts_with("/ ") {
            "write the name directly after the slash: `/name`"
        } else if content.ends_with(':') {
            "write a type after the colon, or remove the colon: `/name : type`"
        } else if content.starts_with('/') {
            "put a colon before a type (`/name : type`), or quote a name that contains spaces (`/ 'a name'`)"
        } else if content.ends_with('=') {
            "write a value after `=`: `name = 'text'`"
        } else {
            "write `/name`, `name = value`, `name -> /target` or `name => /target property`"
        };
        self.helped(
            Code::UNRECOGNIZED_LINE,
            span,
            "expected a znode, a property or a link",
            help,
        );
    }

    pub(super) fn bad_link(&mut self, span: Range<usize>) {
        let help = "write `name -> /target`, with one name and one target without spaces";
        self.helped(
            Code::BAD_LINK,
            span,
            "this link must have exactly one name and one target",
            help,
        );
    }

    pub(super) fn between_indents(&mut self, span: Range<usize>, indents: Vec<usize>) {
        let indents: Vec<String> = indents.iter().map(usize::to_string).collect();
        let help = match &indents[..] {
            [] => "no line can be indented less than the first line".to_owned(),
            [one] => {
                format!("indent by {one}, or deeper than the previous line")
            }
            _ => format!(
                "indent by {}, or deeper than the previous line",
                indents.join(" or ")
            ),
        };
        self.helped(
            Code::INDENT,
            span,
            "the indentation does not match any earlier line",
            help,
        );
    }

    pub(super) fn under_property(&mut self, span: Range<usize>) {
        let help = "align the line with the property above, or move the line below a znode";
        self.helped(
            Code::BELOW_PROPERTY,
            span,
            "this line is indented below a property, which cannot have children",
            help,
        );
    }

    pub(super) fn duplicate_node(&mut self, span: Range<usize>, name: &str, first: usize) {
        let first = first..first + span.len();
        let help = "merge the two definitions";
        self.again(
            Code::DUPLICATE_NODE,
            span,
            format!("the znode /{name} is already defined"),
            first,
            help,
        );
    }

    pub(super) fn duplicate_property(&mut self, span: Range<usize>, name: &str, first: usize) {
        // A chunk has no source: its errors are reported when the complete file is read.
        let rest = self.source.bytes.get(first..).unwrap_or_default();
        // The type after a node's name is a property that does not start its line.
        let first_length = if rest.starts_with(name.as_bytes()) {
            name.len()
        } else {
            rest.iter()
                .position(|byte| matches!(byte, b'\r' | b'\n'))
                .unwrap_or(rest.len())
        };
        let message = format!("the property {name} is already defined");
        self.again(
            Code::DUPLICATE_PROPERTY,
            span,
            message,
            first..first + first_length,
            "keep one of the two lines",
        );
    }

    pub(super) fn root_property(&mut self, span: Range<usize>) {
        let help = "indent the property below its znode; the root cannot have properties";
        self.helped(
            Code::ROOT_PROPERTY,
            span,
            "this property does not belong to a znode",
            help,
        );
    }

    /// Reports a link whose target is not a readable path.
    pub(super) fn bad_target(&mut self, span: Range<usize>, character: char) {
        let message = format!("U+{:04X} is not allowed in a link target", u32::from(character));
        self.helped(
            Code::BAD_TARGET,
            span,
            message,
            "remove the character, which can move, hide or reorder text",
        );
    }

    /// Reports an invalid part of a znode's name, which begins at the offset `at`.
    pub(super) fn bad_name(&mut self, at: usize, part: &str, error: &PathError) {
        match error {
            PathError::RelativeName(_) => {
                let message = format!("a znode cannot be named {part:?}");
                self.helped(
                    Code::RELATIVE_NAME,
                    at..at + part.len(),
                    message,
                    ". and .. are allowed only in link targets",
                );
            }
            PathError::Character(code_point) => {
                let found = part
                    .char_indices()
                    .find(|(_, character)| u32::from(*character) == *code_point);
                let (place, length) =
                    found.map_or((0, 0), |(place, character)| (place, character.len_utf8()));
                let span = at + place..at + place + length;
                let message = format!("a znode name cannot contain the character U+{code_point:04X}");
                let help = "ZooKeeper rejects control characters and characters above U+D7FF, except \
                     U+F900 to U+FFEF; treekeeper also rejects characters that hide or reorder \
                     text";
                self.helped(Code::BAD_NAME, span, message, help);
            }
            PathError::EmptyName | PathError::NotAbsolute => self.no_name(at..at + part.len()),
        }
    }

    pub(super) fn no_name(&mut self, span: Range<usize>) {
        self.helped(
            Code::BAD_NAME,
            span,
            "this znode has no name",
            "write a name after the slash: `/name`",
        );
    }

    pub(super) fn not_utf8(&mut self, at: usize, length: usize) {
        let message = format!("the file has invalid UTF-8 at byte {at}");
        self.helped(Code::NOT_UTF8, at..at + length, message, "save the file as UTF-8");
    }

    pub(super) fn byte_order_mark(&mut self, span: Range<usize>) {
        let message = "unexpected byte order mark in the middle of the file";
        let help = "remove the byte order mark; it is allowed only at the start of the file";
        self.helped(Code::BYTE_ORDER_MARK, span, message, help);
    }

    pub(super) fn filtered(&mut self, GitFilterOutput { code, what, help }: GitFilterOutput) {
        let end = self.source.bytes.iter().position(|byte| *byte == b'\n');
        let message = format!("this is {what}, not the tree file itself");
        self.helped(code, 0..end.unwrap_or(self.source.bytes.len()), &message, help);
    }

    pub(super) fn conflict(&mut self, span: Range<usize>) {
        self.helped(
            Code::CONFLICT_MARKER,
            span,
            "the file contains an unresolved merge conflict; the rest of the file was not read",
            "resolve the conflict, and remove the <<<<<<<, ======= and >>>>>>> lines",
        );
    }

    pub(super) fn nul(&mut self, at: usize) {
        let help = "remove the byte, or write '\\x00' in a string; save the file as UTF-8, not UTF-16";
        self.helped(Code::NUL_BYTE, at..at + 1, "the line contains a NUL byte", help);
    }

    pub(super) fn not_storable(&mut self, span: Range<usize>, error: &EncodeError) {
        self.line = self.source.bytes[..span.start]
            .iter()
            .rposition(|byte| *byte == b'\n')
            .map_or(0, |end| end + 1);
        match error {
            EncodeError::StringValueNotBytes => {
                let help = "remove the u prefix, or add a second property";
                self.helped(
                    Code::LONE_STRING_VALUE,
                    span,
                    "a string_value without other properties must be a byte string",
                    help,
                );
            }
            EncodeError::NotUtf8 { key } => {
                let message = format!(
                    "the byte string in {key} is not UTF-8, so it must be the znode's only \
                         value"
                );
                let help = "remove the other properties, or use UTF-8 text";
                self.helped(Code::BYTES_BESIDE_PROPERTIES, span, message, help);
            }
        }
    }

    pub(super) fn expression(
        &mut self,
        code: Code,
        span: Range<usize>,
        message: String,
        help: Option<String>,
    ) {
        if let Some(diagnostic) = self.add(code, span, message) {
            diagnostic.help = help;
        }
    }

    pub(super) fn file_too_long(&mut self, limit: usize) {
        let message = format!(
            "the file is {} bytes; the limit is {limit}",
            self.source.bytes.len()
        );
        self.helped(
            Code::FILE_TOO_LONG,
            0..0,
            message,
            "split the file, or raise `limits.file_bytes`",
        );
    }

    pub(super) fn line_too_long(&mut self, at: usize, length: usize, limit: usize) {
        let message = format!("the line is {length} bytes; the limit is {limit}");
        self.helped(
            Code::LINE_TOO_LONG,
            at..at,
            message,
            "split the value over several properties, or raise `limits.line_bytes`",
        );
    }

    pub(super) fn too_deep(&mut self, span: Range<usize>, limit: usize) {
        let message = format!("the znode is more than {limit} levels deep");
        self.helped(
            Code::TOO_DEEP,
            span,
            message,
            "make the tree flatter, or raise `limits.depth`",
        );
    }

    pub(super) fn path_too_long(&mut self, span: Range<usize>, length: usize, limit: usize) {
        let message = format!("the znode's path is {length} bytes; the limit is {limit}");
        self.helped(
            Code::PATH_TOO_LONG,
            span,
            message,
            "shorten the names, or raise `limits.path_bytes`",
        );
    }

    pub(super) fn too_many_nodes(&mut self, span: Range<usize>, limit: usize) {
        let message = format!("the file has more than {limit} znodes; the rest of the file was not read");
        self.helped(
            Code::TOO_MANY_NODES,
            span,
            message,
            "split the tree, or raise `limits.znodes`",
        );
    }

    pub(super) fn over_budget(&mut self, span: Range<usize>, over: OverBudget) {
        self.helped(Code::TREE_TOO_LARGE, span, over.to_string(), OverBudget::HELP);
    }

    pub(super) fn data_too_long(&mut self, span: Range<usize>, length: usize, limit: usize) {
        self.line = self.source.bytes[..span.start]
            .iter()
            .rposition(|byte| *byte == b'\n')
            .map_or(0, |end| end + 1);
        let message = format!("the znode's data is {length} bytes; the limit is {limit}");
        self.helped(
            Code::DATA_TOO_LONG,
            span,
            message,
            "spread the properties over several znodes, or raise `limits.node_data_bytes`",
        );
    }

    pub(super) fn child_names_too_long(&mut self, span: Range<usize>, limit: usize) {
        let message =
            format!("the names of this znode and its earlier siblings total more than {limit} bytes");
        self.helped(
            Code::CHILD_NAMES_TOO_LONG,
            span,
            message,
            "spread the children over several znodes, or raise `limits.child_names_bytes`",
        );
    }
}

/// Returns help for an expression that failed because of how its line was split, or that continues below it.
pub(super) fn expression_help(name: &str, expression: &str, fault: usize) -> Option<String> {
    if name.contains(['\'', '"', '=']) {
        return Some(format!(
            "the name was parsed as {name}, because a line without spaces is split at the last `=`; write \
             `name = value`"
        ));
    }
    if expression.starts_with('>') {
        return Some("write a property link as `name => /path` or `name => /path property`".to_owned());
    }
    let before = expression.get(..fault).unwrap_or(expression);
    match before.matches('\n').count() {
        0 if opens_text(expression) => Some("close the string with the same three quotes".to_owned()),
        0 if leaves_open(expression) => {
            Some("a value must fit on one line: close its brackets on the same line".to_owned())
        }
        0 => None,
        below => Some(format!("the error is on line {} of the string", below + 1)),
    }
}

fn opens_text(expression: &str) -> bool {
    let is_open = |quotes| expression.matches(quotes).count() % 2 == 1;
    expression.bytes().any(|byte| matches!(byte, b'\'' | b'"')) && (is_open("'''") || is_open("\"\"\""))
}

/// Returns whether the expression opens brackets or a long string that it doesn't close.
pub(super) fn leaves_open(expression: &str) -> bool {
    let count = |signs: &[u8; 3]| expression.bytes().filter(|byte| signs.contains(byte)).count();
    count(b"([{") > count(b")]}") || opens_text(expression)
}
