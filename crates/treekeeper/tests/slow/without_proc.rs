//! The demo on a system without `/proc`, such as macOS. Hiding it needs a user namespace.

#![cfg(target_os = "linux")]

use std::process::{Command, Stdio};

#[test]
fn demo_runs_without_procfs() {
    // Other systems have a call for the program's own path.
    let script =
        r#"mount -t tmpfs none /proc && mkdir /proc/self && ln -s "$0" /proc/self/exe && exec "$0" demo"#;
    let output = Command::new("unshare")
        .args([
            "--map-root-user",
            "--mount",
            "sh",
            "-c",
            script,
            env!("CARGO_BIN_EXE_treekeeper"),
        ])
        .stdin(Stdio::null())
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
}
