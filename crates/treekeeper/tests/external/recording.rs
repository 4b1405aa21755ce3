//! docs/recording.svg is made by a Python script: `TREEKEEPER_WRITE_DOCS=1` writes it, to be reviewed before the commit.

use std::fs;
use std::process::Command;

use crate::support::documents::hold;

#[test]
fn documentation_recording_matches_the_program_output() {
    let directory = tempfile::tempdir().unwrap();
    let recorded = directory.path().join("recording.svg");
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../../scripts/recording");
    let output = Command::new(script)
        .args(["--program", env!("CARGO_BIN_EXE_treekeeper")])
        .arg(&recorded)
        .output()
        .unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{errors}");
    hold("recording.svg", &fs::read_to_string(recorded).unwrap());
}
