//! Machines whose agents a test runs.

use std::fs;

use serde_json::Value;

use super::scene::Scene;
use crate::support::treekeeper::Treekeeper;

/// Returns a machine whose deploys are done by this script.
pub fn machine(scene: &Scene, name: &str, script: &str) -> Treekeeper {
    configured(
        scene,
        name,
        &format!("role = 'web'\ndeploy = ['/bin/sh', '-c', '''{script}''']"),
    )
}

/// Returns a machine with more keys of `[agent]`; `HOME` in them is its home directory, where its run directory is.
pub fn configured(scene: &Scene, name: &str, keys: &str) -> Treekeeper {
    let treekeeper = Treekeeper::without_repository(&scene.connect);
    let config = format!("[agent]\nhost = '{name}'\nrun_directory = 'HOME/run'\n{keys}\n");
    treekeeper.configure(&config.replace("HOME", &home(&treekeeper)));
    treekeeper
}

/// Returns its home directory.
pub fn home(machine: &Treekeeper) -> String {
    machine.home().display().to_string()
}

/// Returns what the host's node says; null if it isn't there.
pub fn host(scene: &Scene, name: &str) -> Value {
    match scene.session.try_get(&format!("/hosts/{name}")) {
        Some((data, _)) => serde_json::from_slice(&data).expect("JSON"),
        None => Value::Null,
    }
}

/// Returns the text of a file below the home directory; empty if it isn't there.
pub fn text(machine: &Treekeeper, name: &str) -> String {
    fs::read_to_string(machine.home().join(name)).unwrap_or_default()
}

/// Returns what a machine printed, without what differs from run to run.
pub fn words(scene: &Scene, machine: &Treekeeper, text: &str) -> String {
    scene.words(&text.replace(&home(machine), "HOME"))
}

/// Keys of `[agent]` with every limit on parallel deploys.
pub const LIMITED: &str = "max_parallel = '1'\nlock = '/shop'\nrole = 'web'\n";

/// A deploy lasts while there is a file `hold`, and fails while there is a file `fail`.
pub const DEPLOY: &str =
    "deploy = ['sh', '-c', 'while [ -e HOME/hold ]; do sleep 0.05; done; [ ! -e HOME/fail ]']\n";
