//! The environment of git processes: the user's own variables, so that git reaches the same remotes as without
//! treekeeper.
//!
//! A variable is withheld only if it would change the content that is read (another repository, other objects, another
//! program) or would print secrets. Credential helpers may read any other variable, under any name.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::{OsStr, OsString};

/// Variables that change which repository, objects or paths git reads, or that make a shell run code before a command.
const WITHHELD: &[&str] = &[
    "BASHOPTS",
    "BASH_ENV",
    "ENV",
    "GIT_ALTERNATE_OBJECT_DIRECTORIES",
    "GIT_ATTR_SOURCE",
    "GIT_CEILING_DIRECTORIES",
    "GIT_COMMON_DIR",
    "GIT_CONFIG",
    "GIT_CURL_VERBOSE",
    "GIT_DEFAULT_HASH",
    "GIT_DEFAULT_REF_FORMAT",
    "GIT_DIFF_OPTS",
    "GIT_DIR",
    "GIT_DISCOVERY_ACROSS_FILESYSTEM",
    "GIT_EXTERNAL_DIFF",
    "GIT_GLOB_PATHSPECS",
    "GIT_GRAFT_FILE",
    "GIT_ICASE_PATHSPECS",
    "GIT_IMPLICIT_WORK_TREE",
    "GIT_INDEX_FILE",
    "GIT_LITERAL_PATHSPECS",
    "GIT_NAMESPACE",
    "GIT_NOGLOB_PATHSPECS",
    "GIT_OBJECT_DIRECTORY",
    "GIT_PREFIX",
    "GIT_QUARANTINE_PATH",
    "GIT_REPLACE_REF_BASE",
    "GIT_SHALLOW_FILE",
    "GIT_TEMPLATE_DIR",
    "GIT_WORK_TREE",
    "SHELLOPTS",
];
/// The prefixes of further variables that are withheld.
const WITHHELD_STARTS: &[&str] = &[
    "BASH_FUNC_",
    "DYLD_",
    "GIT_INTERNAL_",
    "GIT_REDIRECT_",
    "GIT_TEST_",
    "GIT_TRACE",
    "LD_",
    // Treekeeper's own variables, which include its tokens.
    "TREEKEEPER_",
];

/// The variables of this process, divided into those that are passed to git and those that are withheld.
#[derive(Clone, Debug, Default)]
pub struct Environment {
    passed: Variables,
    withheld: Variables,
}

type Variables = BTreeMap<OsString, OsString>;

impl Environment {
    /// Returns this process's variables.
    pub(crate) fn inherited() -> Environment {
        Environment::from_iter(std::env::vars_os())
    }

    /// Passes variables that are withheld by default.
    pub fn pass<S: AsRef<OsStr>>(&mut self, names: &[S]) {
        let found = names
            .iter()
            .filter_map(|name| self.withheld.remove_entry(name.as_ref()));
        self.passed.extend(found.collect::<Vec<_>>());
    }

    /// Withholds a variable, such as one with a secret that is not for git.
    pub fn withhold(&mut self, name: &str) {
        self.withheld.extend(self.passed.remove_entry(OsStr::new(name)));
    }

    /// Returns the names of the variables that git doesn't get.
    pub(super) fn withheld(&self) -> BTreeSet<String> {
        let names = self.withheld.keys();
        names.map(|name| name.to_string_lossy().into_owned()).collect()
    }

    /// Returns the value of a variable that git gets, unless it is absent or empty.
    pub(super) fn get(&self, name: &str) -> Option<&OsStr> {
        self.passed
            .get(OsStr::new(name))
            .filter(|value| !value.is_empty())
            .map(OsString::as_os_str)
    }

    /// Sets a variable for git.
    pub(super) fn set(&mut self, name: &str, value: &str) {
        self.passed.insert(name.into(), value.into());
    }

    /// Returns the variables that git gets.
    pub(super) fn passed(&self) -> impl Iterator<Item = (&OsString, &OsString)> {
        self.passed.iter()
    }
}

impl<K: Into<OsString>, V: Into<OsString>> FromIterator<(K, V)> for Environment {
    /// Divides `variables`.
    fn from_iter<I: IntoIterator<Item = (K, V)>>(variables: I) -> Environment {
        let variables = variables
            .into_iter()
            .map(|(name, value)| (name.into(), value.into()));
        let (withheld, passed) = variables.partition(|(name, _): &(OsString, OsString)| is_withheld(name));
        Environment { passed, withheld }
    }
}

fn is_withheld(name: &OsStr) -> bool {
    let name = name.to_string_lossy();
    WITHHELD.contains(&name.as_ref()) || WITHHELD_STARTS.iter().any(|start| name.starts_with(start))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(environment: &Environment) -> Vec<&str> {
        let names = environment.passed().map(|(name, _)| name.to_str().unwrap());
        names.collect()
    }

    #[test]
    fn git_inherits_only_allowed_environment_variables() {
        let all = [
            "CI_JOB_TOKEN",
            "GIT_ASKPASS",
            "GIT_CONFIG_COUNT",
            "GIT_CONFIG_GLOBAL",
            "GIT_DIR",
            "GIT_EXTERNAL_DIFF",
            "GIT_SSL_CAINFO",
            "GIT_TRACE_CURL",
            "HOME",
            "LD_PRELOAD",
            "SSL_CERT_FILE",
            "TREEKEEPER_TOKEN",
            "no_proxy",
        ];
        let mut environment = Environment::from_iter(all.map(|name| (name, "x")));
        let passed = [
            "CI_JOB_TOKEN",
            "GIT_ASKPASS",
            "GIT_CONFIG_COUNT",
            "GIT_CONFIG_GLOBAL",
            "GIT_SSL_CAINFO",
            "HOME",
            "SSL_CERT_FILE",
            "no_proxy",
        ];
        assert_eq!(names(&environment), passed);
        environment.pass(&["LD_PRELOAD", "ABSENT"]);
        environment.withhold("HOME");
        assert!(names(&environment).contains(&"LD_PRELOAD") && environment.get("HOME").is_none());
        let withheld = environment.withheld().into_iter().collect::<Vec<_>>();
        assert_eq!(
            withheld.join(" "),
            "GIT_DIR GIT_EXTERNAL_DIFF GIT_TRACE_CURL HOME TREEKEEPER_TOKEN"
        );
    }
}
