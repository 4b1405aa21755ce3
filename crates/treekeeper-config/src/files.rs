//! Reads the configuration files and the environment, and merges them.

use std::path::{Path, PathBuf};

use treekeeper_model::code::Code;
use treekeeper_model::remedy::Fix;
use treekeeper_model::{Problem, printable};

use super::catalogue::keys;
use super::keys::{Config, SecretPlace};
use super::overrides::{Environment, Overrides};
use super::secret_mode::{warn_of_readers, warn_once};
use super::{Layer, Source, environment, fault};
use crate::file_error::FileError;
use crate::text_file::read_clean;

/// The hint for an invalid `tls` in `[auth]`.
const TLS_HINT: &str = "`tls = {}` uses the system's certificate authorities; `tls = { ca = \"FILE\" }` \
                        reads the authorities from a file";
/// The hint for an invalid `acl` in `[auth]`.
pub const ACL_HINT: &str = "acl must be \"inherit\", \"open\", \"creator\", or a list such as \
                            [\"world:anyone:r\", \"auth::cdrwa\"]";

impl SecretPlace {
    /// Reads the secret: one line, without its line ending. `key` is the key that refers to the secret, such as `digest
    /// of [auth]`.
    ///
    /// # Errors
    /// Fails if the file or variable is missing. The message never contains the secret, even if it was written in place
    /// of a name.
    pub fn read(&self, key: &str) -> Result<String, Problem> {
        let secret = self.read_line(key)?;
        // A password may have blanks, so they are kept; at its ends they are invisible, and give another identity.
        if secret.trim() != secret {
            let place = match self {
                SecretPlace::File(path) => printable(&path.to_string_lossy()).into_owned(),
                SecretPlace::Env(_) => format!("the environment variable for {key}"),
            };
            let side = if secret.trim_end() == secret {
                "begins"
            } else {
                "ends"
            };
            warn_once(format!(
                "{place} {side} with a blank, which counts as part of the secret: \
                 remove it if the secret has none"
            ));
        }
        Ok(secret)
    }

    /// Reads a bearer token, which never has blanks at its ends.
    ///
    /// # Errors
    /// See [`SecretPlace::read`].
    pub fn read_token(&self, key: &str) -> Result<String, Problem> {
        Ok(self.read_line(key)?.trim().to_owned())
    }

    fn read_line(&self, key: &str) -> Result<String, Problem> {
        let text = match self {
            SecretPlace::File(path) => {
                let text = read_clean(path).map_err(|error| {
                    if is_place(path) {
                        Problem::from(FileError::reading(path, error)).with_code(Code::CONFIGURATION)
                    } else {
                        Problem::configuration(format!("cannot read the file for {key}: {error}"))
                    }
                })?;
                warn_of_readers(path);
                text
            }
            SecretPlace::Env(name) => std::env::var(name).map_err(|_| {
                Problem::configuration(format!("the environment variable for {key} is not set"))
            })?,
        };
        Ok(text.trim_end_matches(['\r', '\n']).to_owned())
    }
}

/// Returns whether a path is absolute and its directory exists, which shows that it is not a secret written in place of
/// a path.
fn is_place(path: &Path) -> bool {
    path.is_absolute() && path.parent().is_some_and(Path::is_dir)
}

/// Reads a small text file named by the configuration or a flag.
///
/// # Errors
/// Fails if the file cannot be read; the message names the file and the reason.
pub fn read_text(path: &Path) -> Result<String, Problem> {
    let configuration = |error| Problem::from(FileError::reading(path, error)).with_code(Code::CONFIGURATION);
    read_clean(path).map_err(configuration)
}

/// Reads the existing files and the environment, lowest precedence first.
///
/// The named file replaces the user's and the system's.
///
/// # Errors
/// Fails if the named file does not exist, a file does not parse or has unknown keys, or a variable has an invalid
/// value.
pub(crate) fn layers(overrides: &Overrides) -> Result<Vec<Layer>, Problem> {
    let is_named = named(overrides).is_some();
    let exists = |path: &PathBuf| is_named || path.exists();
    let layer = |path: PathBuf| {
        Ok(Layer {
            table: table(&path)?,
            source: Source::File(path),
        })
    };
    let files = searched(overrides).into_iter().filter(exists).map(layer);
    let environment = match overrides.environment {
        Environment::Read => Some(environment::layer()),
        Environment::Ignored => None,
    };
    files.chain(environment).collect()
}

/// Returns the file that the caller or the environment names.
fn named(overrides: &Overrides) -> Option<PathBuf> {
    let variable = || std::env::var_os(environment::CONFIG_FILE).filter(|path| !path.is_empty());
    let in_environment = match overrides.environment {
        Environment::Read => variable().map(PathBuf::from),
        Environment::Ignored => None,
    };
    overrides.config.clone().or(in_environment)
}

/// Returns the files that are read if they exist. An explicitly named file must exist.
pub fn searched(overrides: &Overrides) -> Vec<PathBuf> {
    named(overrides).map_or_else(default_paths, |path| vec![path])
}

/// Merges layers, later ones over earlier ones.
///
/// # Errors
/// Fails if the merged layers are inconsistent.
pub(crate) fn joined(layers: &[Layer]) -> Result<Config, Problem> {
    let mut merged = toml::Table::new();
    for layer in layers {
        lay_over(&mut merged, layer.table.clone(), "");
    }
    // Each file's errors were already reported with its name; this can only fail for the same reasons.
    Config::from_table(&merged)
        .map_err(|_| Problem::configuration("the machine configuration files conflict"))
}

/// Returns the `[auth]` section of a file as written.
///
/// # Errors
/// Fails if the file cannot be read, or is not a valid configuration.
pub fn auth(path: &Path) -> Result<Option<toml::Value>, Problem> {
    Ok(table(path)?.remove("auth"))
}

fn table(path: &Path) -> Result<toml::Table, Problem> {
    let text = read_text(path)?;
    let wrong = |error: toml::de::Error| wrong(path, &text, &error);
    toml::from_str::<Config>(&text).map_err(wrong)?;
    toml::from_str(&text).map_err(wrong)
}

/// Converts a parse error into a problem with the file, line and column.
///
/// The line itself is never shown, nor any value from a section that refers to secrets: people do write secrets where
/// only a reference to one belongs.
fn wrong(path: &Path, text: &str, error: &toml::de::Error) -> Problem {
    let shown = path.to_string_lossy();
    let start = error.span().map_or(0, |span| span.start.min(text.len()));
    let before = text.get(..start).unwrap_or_default();
    let line_start = before.rfind('\n').map_or(0, |end| end + 1);
    let line = before.matches('\n').count() + 1;
    let column = before[line_start..].chars().count() + 1;
    let place = format!("{}:{line}:{column}", printable(&shown));

    let whole_line = text[line_start..].lines().next().unwrap_or_default();
    let header = text[..line_start]
        .lines()
        .rev()
        .find(|line| line.trim_start().starts_with('['));
    let secret_section = |line: &str| {
        let name = line.trim_start().trim_start_matches('[').trim_start();
        fault::SECRET_SECTIONS
            .iter()
            .copied()
            .find(|section| name.starts_with(section))
    };
    let names_a_key = ["unknown field", "missing field", "duplicate"];
    let shows_a_value = !names_a_key.iter().any(|words| error.message().starts_with(words));
    let section = secret_section(whole_line).or_else(|| header.and_then(secret_section));
    let section = section.or(whole_line.contains(fault::SECRET_KEY).then_some("serve.oidc"));

    // `acl` and `tls` are not references to secrets, so they get hints of their own.
    let is_of_auth = section == Some("auth");
    if is_of_auth && whole_line.trim_start().starts_with("acl") {
        return Problem::configuration(format!("{place}: invalid value for acl")).with_hint(ACL_HINT);
    }
    if is_of_auth && whole_line.trim_start().starts_with("tls") {
        return Problem::configuration(format!("{place}: tls must be a table")).with_hint(TLS_HINT);
    }

    // A key that takes one of a few fixed words holds no secret, so its value can be shown.
    let is_word = fault::WORDS
        .iter()
        .any(|key| whole_line.trim_start().starts_with(key));
    if let Some(section) = section
        && shows_a_value
        && !is_word
    {
        let problem = Problem::configuration(format!(
            "{place}: invalid value in [{section}]; the value is hidden because it may be a secret"
        ));
        let name = printable(whole_line.split('=').next().unwrap_or_default().trim());
        return if is_of_auth {
            problem.with_remedy(Fix::ReferToSecret)
        } else {
            problem.with_hint(format!(
                "refer to the secret instead: `{name} = {{ file = \"/path\" }}` or `{name} = {{ \
             env = \"NAME\" }}`"
            ))
        };
    }

    let message = fault::sentence(error.message(), &key(header, whole_line));
    Problem::configuration(format!("{place}: {}", printable(&message)))
}

/// Returns the key of a line in a section, such as `git.url`.
fn key(header: Option<&str>, line: &str) -> String {
    let section = header.unwrap_or_default().trim().trim_matches(['[', ']', ' ']);
    let name = line.split('=').next().unwrap_or_default().trim();
    match section {
        _ if name.starts_with('[') => name.trim_matches(['[', ']', ' ']).to_owned(),
        "" => name.to_owned(),
        section => format!("{section}.{name}"),
    }
}

/// Returns the system's file, then the user's.
pub(crate) fn default_paths() -> Vec<PathBuf> {
    let user = std::env::var_os("XDG_CONFIG_HOME")
        .map(PathBuf::from)
        .filter(|path| path.is_absolute())
        .or_else(|| Some(PathBuf::from(std::env::var_os("HOME")?).join(".config")));
    let directories = [Some(PathBuf::from("/etc")), user];
    directories
        .into_iter()
        .flatten()
        .map(|directory| directory.join("treekeeper/treekeeper.toml"))
        .collect()
}

/// Puts the values of `upper` over those of `lower`, key by key; `section` is empty or ends with a dot.
fn lay_over(lower: &mut toml::Table, upper: toml::Table, section: &str) {
    for (name, value) in upper {
        let key = format!("{section}{name}");
        // A value can be a table too, such as a reference to a secret. Such a table is replaced, not merged.
        let is_value = || keys().any(|known| known.key == key);
        match (lower.get_mut(&name), value) {
            (Some(toml::Value::Table(below)), toml::Value::Table(above)) if !is_value() => {
                lay_over(below, above, &format!("{key}."));
            }
            (_, value) => {
                lower.insert(name, value);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use treekeeper_model::cluster::LockStyle;

    use super::*;

    #[test]
    fn unknown_keys_are_errors() {
        assert!(toml::from_str::<Config>("zookeper = 'x'").is_err());
        assert!(toml::from_str::<Config>("[git]\nurl = 'x'\nurls = 'y'").is_err());
    }

    #[test]
    fn inline_secret_is_not_shown_in_the_error() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("treekeeper.toml");
        let named = |file: &Path| Overrides {
            config: Some(file.to_owned()),
            environment: Environment::Ignored,
            ..Overrides::default()
        };
        let wrong = |text: &str| {
            std::fs::write(&file, text).unwrap();
            let read = layers(&named(&file)).and_then(|layers| joined(&layers));
            read.unwrap_err().to_string()
        };
        for section in [
            "[webhook]\nsecret",
            "[[notify]]\nslack",
            "[[notify]]\nurl = 'x'\nsecret",
            "[commit_status]\ntoken",
        ] {
            let said = wrong(&format!("{section} = 'canary'"));
            assert!(!said.contains("canary") && said.contains("is hidden"), "{said}");
        }
        let said = wrong("[[notify]]\nevents = ['sync']");
        assert!(said.contains("`sync`") && said.contains("`synced`"), "{said}");
    }

    #[test]
    fn user_config_overrides_system_config() {
        let mut lower: toml::Table = toml::from_str(
            "lock = 'kazoo'\n[git]\nurl = 'a'\nbranch = 'main'\n[auth]\ndigest = { file = '/a' }",
        )
        .unwrap();
        let upper = toml::from_str("[git]\nurl = 'b'\n[auth]\ndigest = { env = 'B' }").unwrap();
        lay_over(&mut lower, upper, "");
        let config: Config = Config::from_table(&lower).unwrap();
        assert_eq!(config.git.url.as_deref(), Some("b"));
        assert_eq!(config.git.branch.as_deref(), Some("main"));
        assert_eq!(config.lock, LockStyle::Kazoo);
        assert!(matches!(config.auth.digest, Some(SecretPlace::Env(name)) if name == "B"));
    }
}
