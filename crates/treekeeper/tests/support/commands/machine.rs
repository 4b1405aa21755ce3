//! Machines whose agents a test runs.

use std::fs;

use serde_json::Value;

use crate::support::fixture::Fixture;
use crate::support::treekeeper::Treekeeper;

/// Returns a machine whose deploys are done by this script.
pub fn machine(fixture: &Fixture, name: &str, script: &str) -> Treekeeper {
    configured(
        fixture,
        name,
        &format!("role = 'web'\ndeploy = ['/bin/sh', '-c', '''{script}''']"),
    )
}

/// Returns a machine with more keys of `[agent]`; `HOME` in them is its home directory, where its run directory is.
pub fn configured(fixture: &Fixture, name: &str, keys: &str) -> Treekeeper {
    let treekeeper = Treekeeper::without_repository(fixture.connect());
    let config = format!("[agent]\nhost = '{name}'\nrun_directory = 'HOME/run'\n{keys}\n");
    treekeeper.configure(&config.replace("HOME", &home(&treekeeper)));
    treekeeper
}

/// Returns its home directory.
pub fn home(machine: &Treekeeper) -> String {
    machine.home().display().to_string()
}

/// Returns what the host's node says; null if it isn't there.
pub fn host(fixture: &Fixture, name: &str) -> Value {
    match fixture.session().try_get(&format!("/hosts/{name}")) {
        Some((data, _)) => serde_json::from_slice(&data).expect("JSON"),
        None => Value::Null,
    }
}

/// Returns the text of a file below the home directory; empty if it isn't there.
pub fn text(machine: &Treekeeper, name: &str) -> String {
    fs::read_to_string(machine.home().join(name)).unwrap_or_default()
}

/// Returns what a machine printed, without what differs from run to run.
pub fn words(fixture: &Fixture, machine: &Treekeeper, text: &str) -> String {
    fixture.words(&text.replace(&home(machine), "HOME"))
}

/// Keys of `[agent]` with every limit on parallel deploys.
pub const LIMITED: &str = "max_parallel = '1'\nlock = '/shop'\nrole = 'web'\n";

/// A deploy lasts while there is a file `hold`, and fails while there is a file `fail`.
pub const DEPLOY: &str =
    "deploy = ['sh', '-c', 'while [ -e HOME/hold ]; do sleep 0.05; done; [ ! -e HOME/fail ]']\n";
