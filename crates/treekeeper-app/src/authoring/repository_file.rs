//! Adds mounts and rules to a repository file, and keeps the rest of its text.

use std::fs;
use std::io::ErrorKind;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use toml::Spanned;
use toml::de::{DeTable, DeValue};
use treekeeper_adoption::Additions;
use treekeeper_config::file_error::FileError;
use treekeeper_config::private_file::replace_with_mode;
use treekeeper_engine::{self as engine, RepositorySettings, SettingsFault};
use treekeeper_git::SETTINGS_FILE;
use treekeeper_model::{Problem, SourceFile, printable, text_file};

/// The permissions of a new file: others work on the repository too, and it holds no secrets.
const MODE: u32 = 0o644;

/// The repository file of a directory, as it was read.
pub(super) struct RepositoryFile {
    pub path: PathBuf,
    /// `None` if the file does not exist.
    pub bytes: Option<Vec<u8>>,
    pub settings: RepositorySettings,
}

impl RepositoryFile {
    /// Reads the file of a directory. A missing file has no settings.
    pub fn read(directory: &Path) -> Result<RepositoryFile, Problem> {
        let path = directory.join(SETTINGS_FILE);
        let bytes = match fs::read(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            read => Some(read.map_err(|error| FileError::reading(&path, error))?),
        };
        let settings = parse(bytes.as_deref().unwrap_or_default()).map_err(|fault| {
            let file = path.strip_prefix(".").unwrap_or(&path).to_string_lossy();
            Problem::error(format!("{}: {}", printable(&file), fault.message))
                .with_code(SettingsFault::CODE)
                .with_hint(fault.hint())
        })?;
        Ok(RepositoryFile {
            path,
            bytes,
            settings,
        })
    }

    /// Returns the file with these additions; a missing file begins with `start`.
    pub(crate) fn extended(&self, start: &str, additions: &Additions) -> Result<Vec<u8>, Problem> {
        let old = text_file::readable(self.bytes.as_deref().unwrap_or(start.as_bytes()));
        let (mark, text) = old.split_at(text_file::text_start(&old));
        let mut text = Text::new(String::from_utf8_lossy(text).into_owned());
        text.append(&additions.mounts);
        text.add_ignored(&additions.ignore);
        if !additions.json.is_empty() {
            let comment = "# Compared as JSON; the application owns the listed keys.\n";
            text.add_to_section(&["ownership", "json"], comment, &additions.json);
        }
        text.append(&additions.validate);
        text.append(&additions.acl_rules);

        // Never write a file that a sync would reject.
        let bytes = [mark, text.text.as_bytes()].concat();
        parse(&bytes).map_err(|fault| {
            Problem::error(format!(
                "cannot add to {SETTINGS_FILE}: {}; nothing was written",
                fault.message
            ))
            .with_code(SettingsFault::CODE)
            .with_hint(
                "write [[mount]], [[validate]] and [ownership] as sections, not as inline tables; if the \
                 file exceeds a limit, adopt fewer subtrees with `treekeeper init --add PATH`",
            )
        })?;
        Ok(bytes)
    }

    /// Replaces the file, and keeps its permissions.
    pub fn write(&self, bytes: &[u8]) -> Result<(), FileError> {
        let mode = fs::metadata(&self.path).map_or(MODE, |file| file.permissions().mode() & 0o777);
        replace_with_mode(&self.path, bytes, mode).map_err(|error| FileError::writing(&self.path, error))
    }

    /// Restores the file as it was read, if it existed.
    pub fn restore(&self) -> Result<(), FileError> {
        self.bytes.as_ref().map_or(Ok(()), |bytes| self.write(bytes))
    }
}

fn parse(bytes: &[u8]) -> Result<RepositorySettings, SettingsFault> {
    engine::repository_settings(&Arc::new(SourceFile {
        name: SETTINGS_FILE.to_owned(),
        bytes: bytes.to_vec(),
    }))
}

/// A TOML document that only grows.
struct Text {
    text: String,
    has_crlf: bool,
}

impl Text {
    fn new(text: String) -> Text {
        Text {
            has_crlf: text.contains("\r\n"),
            text,
        }
    }

    fn insert(&mut self, at: usize, new: &str) {
        let ending = if self.has_crlf { "\r\n" } else { "\n" };
        self.text.insert_str(at, &new.replace('\n', ending));
    }

    /// Appends sections, which begin with an empty line.
    fn append(&mut self, sections: &str) {
        if sections.is_empty() {
            return;
        }
        if self.text.is_empty() {
            return self.insert(0, sections.trim_start());
        }
        self.end_last_line();
        self.insert(self.text.len(), sections);
    }

    fn end_last_line(&mut self) {
        if !self.text.ends_with('\n') {
            self.insert(self.text.len(), "\n");
        }
    }

    /// Returns the value at a path of keys.
    fn value(&self, keys: &[&str]) -> Option<Spanned<DeValue<'_>>> {
        let top = DeTable::parse(&self.text).ok()?;
        let top = Spanned::new(top.span(), DeValue::Table(top.into_inner()));
        keys.iter()
            .try_fold(top, |value, key| value.get_ref().get(*key).cloned())
    }

    /// Adds lines below the header of a section, or appends the section with a comment.
    fn add_to_section(&mut self, keys: &[&str], comment: &str, lines: &str) {
        let header = self.value(keys).map(|table| table.span());
        let Some(header) = header.filter(|span| self.text[span.clone()].starts_with('[')) else {
            return self.append(&format!("\n[{}]\n{comment}{lines}", keys.join(".")));
        };
        self.end_last_line();
        let line_end = self.text[header.end..].find('\n').unwrap_or_default();
        self.insert(header.end + line_end + 1, lines);
    }

    /// Adds items to `ignore` in `[ownership]`.
    fn add_ignored(&mut self, items: &[(String, String)]) {
        if items.is_empty() {
            return;
        }
        let line = |(glob, comment): &(String, String)| format!("  {glob},  # {comment}\n");
        let lines: String = items.iter().map(line).collect();
        let Some(array) = self.value(&["ownership", "ignore"]) else {
            let comment = "# Never read, written or deleted.\n";
            return self.add_to_section(&["ownership"], comment, &format!("ignore = [\n{lines}]\n"));
        };

        let bracket = array.span().end - 1;
        let last_item = array.get_ref().as_array().and_then(|items| items.last());
        let item_end = last_item.map(|item| item.span().end);
        let before_bracket = self.text[..bracket].trim_end_matches([' ', '\t']);
        if before_bracket.ends_with('\n') {
            self.insert(before_bracket.len(), &lines);
        } else {
            self.insert(bracket, &format!("\n{lines}"));
        }

        // Only blanks, comments and one comma can follow the last item.
        let has_comma = |line: &str| line.trim_start().starts_with(',');
        if let Some(end) = item_end
            && !self.text[end..]
                .lines()
                .take_while(|line| !line.trim_start().starts_with('"'))
                .any(has_comma)
        {
            self.insert(end, ",");
        }
    }
}
