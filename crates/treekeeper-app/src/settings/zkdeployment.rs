//! Reads the INI file of zc.zkdeployment's agent, for the few keys that our agent has too.
//!
//! This lets a host switch agents, and switch back, without changing its configuration.

use std::path::Path;

use treekeeper_config::AgentKeys;
use treekeeper_config::file_error::FileError;
use treekeeper_config::text_file::read_clean;
use treekeeper_model::{Problem, printable};

const SECTION: &str = "zkdeployment";
/// The prefix of a value that is stored in a separate file.
const IN_A_FILE: &str = "file://";

/// Returns the keys of `[agent]`, overridden by a zc.zkdeployment configuration file.
///
/// # Errors
/// Fails if the file can't be read, or lacks the section, `host-id` or `run-directory`.
pub(crate) fn over(keys: &AgentKeys, file: &Path) -> Result<AgentKeys, Problem> {
    let text = read_clean(file).map_err(|error| FileError::reading(file, error))?;
    let wrong =
        |why: String| Problem::configuration(format!("{}: {why}", printable(&file.to_string_lossy())));
    let found = section(&text).ok_or_else(|| wrong(format!("there is no section [{SECTION}]")))?;
    let value = |name: &str| {
        let found = found.iter().rev().find(|(key, _)| key == name);
        found.map(|(_, value)| read(value)).transpose()
    };
    let needed = |name: &str| value(name)?.ok_or_else(|| wrong(format!("[{SECTION}] has no `{name}`")));
    let shell = |command: String| ["/bin/sh".to_owned(), "-c".to_owned(), command].to_vec();
    Ok(AgentKeys {
        host: Some(needed("host-id")?),
        run_directory: needed("run-directory")?.into(),
        role: value("role")?.or_else(|| keys.role.clone()),
        after: value("after")?.map_or_else(|| keys.after.clone(), shell),
        ..keys.clone()
    })
}

/// Returns a value, read from the file that it names.
fn read(value: &str) -> Result<String, Problem> {
    match value.strip_prefix(IN_A_FILE).filter(|path| path.starts_with('/')) {
        None => Ok(value.to_owned()),
        Some(path) => {
            let text = read_clean(path.as_ref()).map_err(|error| FileError::reading(path.as_ref(), error))?;
            Ok(text.trim().to_owned())
        }
    }
}

/// Returns the keys and values of the section, as Python's ConfigParser reads them; `None` if it isn't there.
fn section(text: &str) -> Option<Vec<(String, String)>> {
    let mut found: Option<Vec<(String, String)>> = None;
    let mut is_inside = false;
    for line in text.lines() {
        let content = line.trim();
        if content.is_empty() || content.starts_with(['#', ';']) {
            continue;
        }

        if let Some((name, _)) = content.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
            is_inside = name == SECTION;
            if is_inside {
                found.get_or_insert_default();
            }
            continue;
        }

        if !is_inside {
            continue;
        }
        let Some(entries) = &mut found else {
            continue;
        };
        // An indented line continues the value above it.
        if line.starts_with([' ', '\t'])
            && let Some((_, value)) = entries.last_mut()
        {
            *value += &format!("\n{content}");
        } else if let Some((key, value)) = content.split_once(['=', ':']) {
            entries.push((key.trim().to_lowercase(), value.trim().to_owned()));
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn zkdeployment_ini_file_overrides_matching_agent_keys() {
        let place = tempfile::tempdir().unwrap();
        let at = |name: &str| place.path().join(name);
        fs::write(at("id"), "web-7\n").unwrap();
        let text = format!(
            "[other]\nhost-id = no\n[zkdeployment]\n# a comment\nHost-Id: file://{}\nrun-directory = /srv/run\n\
             after = echo done\n  && echo well\n[last]\nrole = no\n",
            at("id").display()
        );
        fs::write(at("ini"), text).unwrap();
        let keys = AgentKeys {
            role: Some("web".to_owned()),
            deploy: vec!["/bin/true".to_owned()],
            ..AgentKeys::default()
        };
        let found = over(&keys, &at("ini")).unwrap();
        assert_eq!(found.host.as_deref(), Some("web-7"));
        assert_eq!(found.run_directory, Path::new("/srv/run"));
        assert_eq!(
            (found.role, found.deploy),
            (keys.role.clone(), keys.deploy.clone())
        );
        assert_eq!(found.after, ["/bin/sh", "-c", "echo done\n&& echo well"]);
        let said = |text: &str| {
            fs::write(at("bad"), text).unwrap();
            let said = over(&keys, &at("bad")).unwrap_err().to_string();
            said.replace(&at("bad").display().to_string(), "FILE")
        };
        insta::assert_snapshot!(said("[x]\n"), @"FILE: there is no section [zkdeployment]");
        insta::assert_snapshot!(said("[zkdeployment]\nhost-id = a\n"), @"FILE: [zkdeployment] has no `run-directory`");
    }
}
