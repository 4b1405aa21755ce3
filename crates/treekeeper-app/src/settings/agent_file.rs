//! The settings of a file that an agent renders from the tree.

use std::path::{Path, PathBuf};

use treekeeper_config::file_error::FileError;
use treekeeper_config::text_file::{read_settings, utf8};
use treekeeper_config::{FileKeys, FormatKey};
use treekeeper_convergence::Failed;
use treekeeper_convergence::rendering::{Format, Template};
use treekeeper_model::{Problem, ZnodePath, printable, quoted};

/// The settings of one `[[agent.file]]` section.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileSettings {
    pub path: PathBuf,
    /// The root of the subtree that is rendered.
    pub from: ZnodePath,
    format: Option<FormatKey>,
    template: Option<PathBuf>,
    /// The command that validates a new file before it replaces the old one; may be empty.
    pub check: Vec<String>,
    /// The command that runs after the file has changed; may be empty.
    pub reload: Vec<String>,
    /// The file's permissions; `None` keeps the existing ones.
    pub mode: Option<u32>,
}

impl FileSettings {
    /// Returns the failure to render the file.
    pub fn cannot_render(&self, why: &dyn std::fmt::Display) -> Failed {
        Failed::new(format!(
            "{} cannot be rendered: {}",
            self.name(),
            printable(&why.to_string())
        ))
    }

    /// Builds the settings from an `[[agent.file]]` section.
    ///
    /// # Errors
    /// Fails if the path is relative, the znode path or the mode is invalid, or a required template is missing.
    pub(crate) fn of(keys: &FileKeys) -> Result<FileSettings, Problem> {
        let name = printable(&keys.path.to_string_lossy()).into_owned();
        let wrong = |why: String| Problem::configuration(format!("{name} in [[agent.file]] {why}"));
        if !keys.path.is_absolute() || keys.path.file_name().is_none() {
            return Err(wrong("is not an absolute file path".to_owned()));
        }

        let from = ZnodePath::parse(&keys.from).ok().filter(|path| !path.is_root());
        let from = from.ok_or_else(|| {
            wrong(format!(
                "has the invalid source {}; expected a znode path below /",
                quoted(&keys.from)
            ))
        })?;

        match (keys.format, &keys.template) {
            (Some(FormatKey::Template), None) => return Err(wrong("has no `template`".to_owned())),
            (None | Some(FormatKey::Template), _) | (_, None) => {}
            _ => {
                return Err(wrong(
                    "has a `template`, but its format does not support templates".to_owned(),
                ));
            }
        }

        let mode = |text: &String| {
            let mode = u32::from_str_radix(text, 8).ok().filter(|mode| *mode <= 0o777);
            mode.ok_or_else(|| {
                wrong(format!(
                    "has the invalid mode {}; expected an octal mode such as \"0640\"",
                    quoted(text)
                ))
            })
        };
        Ok(FileSettings {
            path: keys.path.clone(),
            from,
            format: keys.format,
            template: keys.template.clone(),
            check: keys.check.clone(),
            reload: keys.reload.clone(),
            mode: keys.mode.as_ref().map(mode).transpose()?,
        })
    }

    /// Returns the file's path; safe to print.
    pub fn name(&self) -> String {
        printable(&self.path.to_string_lossy()).into_owned()
    }

    /// Returns the file's format. A template is read on each call, so that changes to it take effect.
    ///
    /// # Errors
    /// Fails if the template can't be read or is invalid.
    pub fn format(&self) -> Result<Format, Problem> {
        Ok(match (&self.template, self.format) {
            (Some(path), _) => Format::Template(template(path)?),
            (None, Some(FormatKey::Json)) => Format::Json,
            (None, Some(FormatKey::Properties)) => Format::Properties,
            (None, Some(FormatKey::Env)) => Format::Env,
            (None, _) => Format::Natural,
        })
    }
}

fn template(path: &Path) -> Result<Template, Problem> {
    let text = read_settings(path)
        .and_then(utf8)
        .map_err(|error| FileError::reading(path, error))?;
    let name = path.to_string_lossy();
    Template::parse(&printable(&name), &text)
        .map_err(|unfit| Problem::error(printable(&unfit.to_string())).with_cause(unfit))
}
