//! What people copy from documents and files for other programs: configurations, commands and scripts, each tried.
//!
//! Consoles with their output are in `operating.rs` and the slow suite.

// A broken case must end the test, in helpers as well.
#![allow(clippy::unwrap_used)]

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::support::documents::{blocks, documents, root};
use crate::support::treekeeper::Treekeeper;

/// Returns the arguments of `treekeeper` in a line of a script, a unit or a manifest.
fn arguments(line: &str) -> Option<Vec<&str>> {
    let args = line.trim().strip_prefix("args: [");
    if let Some(args) = args {
        return Some(args.trim_end_matches(']').split(", ").collect());
    }
    let starts = [
        "treekeeper ",
        "- run: treekeeper ",
        "ExecStart=/usr/bin/treekeeper ",
    ];
    let rest = starts.iter().find_map(|start| line.trim().strip_prefix(start))?;
    let command = rest.split(['>', '|', '&', ';', '#']).next()?;
    Some(command.split_whitespace().collect())
}

#[test]
fn documented_commands_use_valid_arguments() {
    let treekeeper = Treekeeper::offline();
    let mut count = 0;
    for (name, text) in documents() {
        let parts = if name.ends_with(".md") {
            [blocks("sh", &text), blocks("yaml", &text)].concat()
        } else {
            vec![text.as_str()]
        };
        for line in parts.iter().flat_map(|part| part.lines()) {
            if let Some(arguments) = arguments(line) {
                count += 1;
                // Help is printed if everything before it makes sense.
                let said = treekeeper.run(&[arguments.as_slice(), &["--help"]].concat());
                assert_eq!(said.status, 0, "{name}: {line}\n{}", said.stderr);
            }
        }
    }
    assert!(count >= 12, "{count} commands were found");
}

#[test]
fn documented_dev_server_script_fails_only_for_an_invalid_file() {
    let page = fs::read_to_string(root().join("docs/dev-server.md")).unwrap();
    let script = blocks("sh", &page)[0]
        .replace("--import", "--listen 127.0.0.1:0 --import")
        // The test must not depend on the usual port.
        .replace("127.0.0.1:2181", "$(cut -d ' ' -f 4 server.log)");
    let directory = tempfile::tempdir().unwrap();
    let examples = directory.path().join("examples");
    fs::create_dir(&examples).unwrap();
    let programs = Path::new(env!("CARGO_BIN_EXE_treekeeper")).parent().unwrap();
    let path = format!("{}:{}", programs.display(), std::env::var("PATH").unwrap());
    let run = |text: &str| {
        fs::write(examples.join("queues.zk"), text).unwrap();
        let mut shell = Command::new("sh");
        shell.args(["-c", &script]).current_dir(directory.path());
        shell
            .env("PATH", &path)
            .env("HOME", directory.path())
            .output()
            .unwrap()
    };

    let output = run("/queues\n");
    assert!(output.status.success(), "{output:?}");
    assert!(
        String::from_utf8_lossy(&output.stdout).contains("/queues"),
        "{output:?}"
    );

    fs::remove_file(directory.path().join("server.log")).unwrap();
    let output = run("/queues\n  size =\n");
    assert!(!output.status.success() && output.stdout.is_empty(), "{output:?}");
}

#[test]
fn rules_of_the_examples_refuse_a_broken_file() {
    for (example, file, text) in [
        ("solr", "configsets/shop/schema.xml", "<schema>"),
        ("layouts", "solr/shop/solrconfig.xml", "<config>"),
        ("layouts", "clickhouse/remote_servers", "<shard>"),
        ("layouts", "dubbo/dubbo.properties", "name=\\u12"),
    ] {
        let treekeeper = Treekeeper::offline();
        let source = root().join("examples").join(example).join(".");
        let copied = Command::new("cp")
            .arg("-R")
            .arg(source)
            .arg(treekeeper.home())
            .status();
        assert!(copied.unwrap().success());
        treekeeper.run(&["validate"]).expect(0);

        treekeeper.file(file, text);
        let errors = treekeeper.run(&["validate"]).expect(1).stderr;
        assert!(errors.contains(file), "{errors}");
    }
}

#[test]
fn documented_make_targets_exist() {
    let makefile = fs::read_to_string(root().join("Makefile")).unwrap();
    let mut count = 0;
    for (name, text) in documents().iter().filter(|(name, _)| name.ends_with(".md")) {
        let commands = ["`make ", "\nmake "].map(|start| text.split(start).skip(1));
        for command in commands.into_iter().flatten() {
            let target = command
                .split(|end: char| !end.is_ascii_lowercase())
                .next()
                .unwrap();
            count += 1;
            assert!(
                makefile.contains(&format!("\n{target}:")),
                "{name}: make {target}"
            );
        }
    }
    assert!(count >= 8, "{count} targets were found");
}

/// Returns the instructions of a Containerfile, each with its continued lines.
fn instructions(text: &str) -> Vec<(String, String)> {
    let lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
    let joined = lines.collect::<Vec<_>>().join("\n").replace("\\\n", " ");
    let lines = joined.lines().filter(|line| !line.trim().is_empty());
    let split = |line: &str| {
        line.split_once(' ')
            .map(|(name, rest)| (name.to_owned(), rest.to_owned()))
    };
    lines.map(|line| split(line).unwrap()).collect()
}

#[test]
fn containerfile_uses_valid_commands_and_configuration() {
    let text = fs::read_to_string(root().join("Containerfile")).unwrap();
    let mut treekeeper = Treekeeper::offline();
    let mut command = Vec::new();
    for (name, rest) in instructions(&text) {
        match name.as_str() {
            "FROM" | "WORKDIR" | "COPY" | "VOLUME" => {}
            // Kubernetes can only tell from a number that it isn't root.
            "USER" => assert_ne!(rest.split(':').next().unwrap().parse::<u32>().unwrap(), 0),
            "RUN" => assert!(
                Command::new("sh")
                    .args(["-nc", &rest])
                    .status()
                    .unwrap()
                    .success(),
                "{rest}"
            ),
            "ENV" => {
                let (name, value) = rest.split_once('=').unwrap();
                treekeeper = treekeeper.with_environment(name, value);
            }
            "ENTRYPOINT" => assert_eq!(rest, r#"["/usr/bin/treekeeper"]"#),
            "CMD" => command = serde_json::from_str::<Vec<String>>(&rest).unwrap(),
            _ => panic!("{name} is no instruction that is known here"),
        }
    }
    let said = treekeeper.run(&["config", "check"]);
    assert!(
        said.status == 0 && !said.stderr.contains("warning"),
        "{}",
        said.stderr
    );
    let arguments: Vec<&str> = command.iter().map(String::as_str).chain(["--help"]).collect();
    assert_eq!(treekeeper.run(&arguments).status, 0);
}
