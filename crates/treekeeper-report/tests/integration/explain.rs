//! Checks the catalogue against the code: every code is explained, every explained code is used, and every
//! example does what it says.

// An invalid case must end the test, in helpers as well.
#![allow(clippy::unwrap_used)]
// The sources are read to find the codes that they name; the core itself reads no files.
#![allow(clippy::disallowed_methods, clippy::disallowed_types)]

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::sync::Arc;

use treekeeper_formats::Format;
use treekeeper_model::cluster::{HostsPath, LockStyle, Meaning, Pin};
use treekeeper_model::code::Code;
use treekeeper_model::protect::{Glob, ProtectedBy, Protection};
use treekeeper_model::remedy::LiftBlocker;
use treekeeper_model::{
    BranchChoice, ClusterVersion, Overlay, Ownership, OwnershipRule, Relation, Revision, RuleSource, Share,
    SourceFile, TargetBranch, Text, Value, ZnodePath,
};
use treekeeper_plan::saved::{SavedFault, StaleItem};
use treekeeper_plan::{DeleteBudget, LossKind, Obstacle, OverBudget, TakeoverLosses, TooLarge};
use treekeeper_report::explain::{EXITS, Entry, SampleKind, entries, exit, find, similar_to};
use treekeeper_secrets::SecretNames;
use treekeeper_sources::validation::{Checks, Finding, Rule, Sources, wildcard_warning};
use treekeeper_sources::{LayerLimits, Rules, dangling_links, ignored_znodes, joined_diagnostics, merge};
use treekeeper_sync::gate::{Absence, Blocker, MissingHost};
use treekeeper_sync::operation::{OpFault, Refusal, Stale};
use treekeeper_sync::remedies::{Command, sentence};
use treekeeper_treefile::{Diagnostic, Label, ParseLimits, parse, warnings};

#[test]
fn catalog_entries_are_complete_unique_and_sorted() {
    let all = entries();
    let mut words = BTreeSet::new();
    for entry in &all {
        let place = entry.code.as_str();
        assert!(words.insert(place) && words.insert(entry.name), "{place}");
        assert!(place.len() == 6 && place.starts_with("TK"), "{place}");
        assert!(entry.text.ends_with('.') && entry.fix.ends_with('.'), "{place}");
        assert!(!entry.title.ends_with('.') && entry.title.len() < 100, "{place}");
        let count = |kind| entry.samples.iter().filter(|sample| sample.kind == kind).count();
        let (wrong, right) = (count(SampleKind::Wrong), count(SampleKind::Right));
        assert_eq!(entry.is_diagnostic(), wrong > 0, "{place}");
        assert_eq!(wrong > 0, right > 0, "{place}");
        assert_eq!(count(SampleKind::Example), usize::from(wrong == 0), "{place}");
        assert!(
            entry.samples.iter().all(|sample| !sample.text.is_empty()),
            "{place}"
        );
    }
    let codes: Vec<_> = all.iter().map(|entry| entry.code).collect();
    assert!(codes.is_sorted(), "{codes:?}");
}

#[test]
fn error_codes_in_the_source_match_the_catalog() {
    let mut named = BTreeSet::new();
    let crates = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    for krate in fs::read_dir(crates).unwrap() {
        // A code that only the simulator names is not given by the product.
        let krate = krate.unwrap().path();
        if !fs::read_to_string(krate.join("Cargo.toml"))
            .unwrap()
            .contains("publish = false")
        {
            collect(&krate.join("src"), &mut named);
        }
    }
    let constant = |entry: &Entry| entry.name.to_uppercase().replace('-', "_");
    let explained: BTreeSet<String> = entries().iter().map(constant).collect();
    assert_eq!(
        named, explained,
        "each code is given somewhere, by the name of its entry"
    );
    let codes: Vec<Code> = entries().iter().map(|entry| entry.code).collect();
    assert_eq!(codes, Code::ALL);
    assert!(
        explained.len() > 70,
        "a scanner that finds nothing finds no fault"
    );
}

/// Collects the names of the codes in sources, except in tests.
fn collect(directory: &Path, named: &mut BTreeSet<String>) {
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_stem().unwrap().to_string_lossy().into_owned();
        if path.is_dir() && name != "tests" && name != "explain" {
            collect(&path, named);
        } else if path.extension().is_some_and(|extension| extension == "rs")
            && name != "tests"
            && name != "code"
        {
            let text = fs::read_to_string(&path).unwrap();
            let constant = |rest: &str| {
                let is_part = |character: char| {
                    character.is_ascii_uppercase() || character.is_ascii_digit() || character == '_'
                };
                rest.split(|character| !is_part(character))
                    .next()
                    .unwrap()
                    .to_owned()
            };
            let after = text.split(" Code::").chain(text.split("(Code::")).skip(1);
            named.extend(after.map(constant).filter(|name| name.len() > 1 && name != "ALL"));
        }
    }
}

/// Returns the codes that tree files of an entry cause, each once.
fn given(entry: &Entry, kind: SampleKind) -> BTreeSet<&'static str> {
    let (mut parsed, mut limits) = (ParseLimits::default(), LayerLimits::default());
    let (mut trees, mut ignored, mut collection) = (Vec::new(), None, None);
    let (mut found, mut sources, mut rules) = (Vec::new(), Vec::new(), Vec::new());
    for sample in entry.samples.iter().filter(|sample| sample.kind == kind) {
        let (mut name, mut bytes) = ("example.zk", sample.text.clone().into_bytes());
        match sample.label {
            "" => {}
            r"where \xNN is a byte" => bytes = unescaped(&bytes),
            label if label.starts_with("with limits.") => limit(label, &mut parsed, &mut limits),
            label => name = label,
        }
        let source = SourceFile {
            name: name.to_owned(),
            bytes,
        };
        let source = Arc::new(source);
        if sample.text.starts_with("[ownership]") {
            let glob = sample.text.split('"').nth(1).unwrap();
            let rule = OwnershipRule::parse(glob, Share::Ignore, RuleSource::Repository).unwrap();
            ignored = Some((source, Ownership::new(vec![rule])));
            continue;
        }
        if sample.text.starts_with("[[collection]]") {
            let entry = serde_json::json!({ "name": "a", "configset": sample.text.split('"').nth(3) });
            let declared: treekeeper_solr::DeclaredCollection = serde_json::from_value(entry).unwrap();
            collection = Some((
                declared,
                Label {
                    source,
                    span: 0..0,
                    text: String::new(),
                },
            ));
            continue;
        }
        if name == "treekeeper.toml" {
            let rule = rule(&sample.text, source);
            found.extend(wildcard_warning(rule.paths[0].as_str(), rule.declared.clone()));
            rules.extend(sample.text.starts_with("[[validate]]").then_some(rule));
            continue;
        }
        sources.push(Arc::clone(&source));
        let (tree, reported) = parse(source, &parsed);
        trees.push(tree);
        found.extend(reported);
    }
    match merge(trees, Overlay::Merge, &limits) {
        Err(more) => found = joined_diagnostics(found, more),
        // The other examples have links to what isn't shown.
        Ok(desired) if entry.code.is_warning() => {
            found.extend(
                sources
                    .iter()
                    .flat_map(|it| warnings(it, SecretNames::built_in())),
            );
            found.extend(dangling_links(&sources, &desired, &Rules::default()));
            let checks = Checks::compile(rules, &mut |_| Err(String::new())).unwrap();
            let files = Sources {
                tree_files: sources,
                mounts: &[],
                rules: &Rules::default(),
                read: &mut |_| None,
            };
            let mut findings = checks.content_warnings(&desired, SecretNames::built_in());
            for fault in treekeeper_solr::contradictions(&desired) {
                findings.push(Finding::of_fault(&fault, SecretNames::built_in()));
            }
            found.extend(files.diagnostics(findings));
            found.extend(checks.idle(&desired));
            found.extend(collection.and_then(|(declared, label)| {
                Some(Diagnostic {
                    code: Code::MISSING_CONFIGSET,
                    message: declared.warning(&desired)?,
                    primary: label,
                    secondary: None,
                    help: None,
                })
            }));
            found.extend(
                ignored
                    .iter()
                    .flat_map(|(file, ownership)| ignored_znodes(file, ownership, &desired)),
            );
        }
        Ok(_) => {}
    }
    found.iter().map(|diagnostic| diagnostic.code.as_str()).collect()
}

/// Returns the rule for JSON with the first glob of a settings file.
fn rule(text: &str, source: Arc<SourceFile>) -> Rule {
    Rule {
        paths: vec![Glob::parse(text.split('"').nth(1).unwrap()).unwrap()],
        format: Format::Json,
        exclude: Vec::new(),
        schema: None,
        declared: Label {
            source,
            span: 0..0,
            text: String::new(),
        },
    }
}

fn limit(label: &str, parsed: &mut ParseLimits, limits: &mut LayerLimits) {
    let (key, value) = label
        .strip_prefix("with limits.")
        .unwrap()
        .split_once(" = ")
        .unwrap();
    let value = value.parse().unwrap();
    match key {
        "file_bytes" => parsed.file_bytes = value,
        "line_bytes" => parsed.line_bytes = value,
        "depth" => (parsed.depth, limits.depth) = (value, value),
        "path_bytes" => (parsed.path_bytes, limits.path_bytes) = (value, value),
        "znodes" => (parsed.znodes, limits.znodes) = (value, value),
        "node_data_bytes" => (parsed.node_data_bytes, limits.node_data_bytes) = (value, value),
        "child_names_bytes" => (parsed.child_names_bytes, limits.child_names_bytes) = (value, value),
        "expanded_bytes" => (parsed.expanded_bytes, limits.expanded_bytes) = (value as u64, value as u64),
        "diagnostics" => parsed.diagnostics = value,
        other => panic!("no limit {other}"),
    }
}

/// Returns the bytes of `\xNN` escapes.
fn unescaped(text: &[u8]) -> Vec<u8> {
    let text = std::str::from_utf8(text).unwrap();
    let mut parts = text.split("\\x");
    let mut bytes = parts.next().unwrap().as_bytes().to_vec();
    for part in parts {
        bytes.push(u8::from_str_radix(&part[..2], 16).unwrap());
        bytes.extend_from_slice(&part.as_bytes()[2..]);
    }
    bytes
}

#[test]
fn invalid_examples_produce_their_code_and_valid_examples_pass() {
    let mut faults = Vec::new();
    for entry in entries().iter().filter(|entry| entry.is_diagnostic()) {
        let (wrong, right) = (given(entry, SampleKind::Wrong), given(entry, SampleKind::Right));
        // The note about omitted errors comes with the errors that were not omitted.
        let alone = wrong.len() == 1 || entry.code == Code::TOO_MANY_ERRORS;
        if !wrong.contains(entry.code.as_str()) || !alone || !right.is_empty() {
            faults.push(format!(
                "{}: wrong gives {wrong:?}, right gives {right:?}",
                entry.code
            ));
        }
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}

fn revision(text: &str) -> Revision {
    Revision::parse(&format!("{text:0<40}")).unwrap()
}

fn version(text: &str) -> ClusterVersion {
    ClusterVersion::from_value(&Value::String(Text::from(text)))
}

/// Returns the name that explains a blocker: a new kind does not compile without one.
fn name_of(blocker: &Blocker) -> &'static str {
    match blocker {
        Blocker::Stopped { .. } => "stopped",
        Blocker::NotConverged { .. } | Blocker::UnreadHosts { .. } => "not-converged",
        Blocker::Absent(_) => "missing-hosts",
        Blocker::History { .. } | Blocker::Rewritten { .. } => "history",
        Blocker::OtherRepository { .. } => "other-repository",
        Blocker::Pinned { .. } => "pinned",
        Blocker::OtherLock { .. } => "other-lock",
        Blocker::OtherHosts { .. } => "other-hosts",
        Blocker::TooManyDeletes(_) => "delete-budget",
        Blocker::NotTakenOver(_) => "not-taken-over",
        Blocker::OtherMeaning { .. } => "other-meaning",
        Blocker::Protected { .. } => "protected",
        Blocker::NoFiles { .. } => "no-files",
        Blocker::SkippedFile { .. } | Blocker::LinkedDirectory { .. } => "skipped-file",
        Blocker::Misread(_) => "misread",
        Blocker::Unloadable(_) => "unloadable",
        Blocker::OtherBranch { .. } => "other-branch",
        Blocker::ConfigsetInUse(_) => "configset-in-use",
        Blocker::OtherCluster(_) => "other-cluster",
        Blocker::Drift(_) => "drift",
        Blocker::Conflict(_) => "conflict",
        Blocker::BreaksIndex(_) => "breaks-index",
        Blocker::TooLargeForSolr(_) => "solr-buffer",
        Blocker::NoBackup { .. } => "no-backup",
        Blocker::Vetoed { .. } => "before-sync",
        Blocker::Acl { .. } => "acl-rule",
        Blocker::Withheld(withheld) if withheld.lift == LiftBlocker::FailedCommit => "failed-commit",
        Blocker::Withheld(withheld) if withheld.lift == LiftBlocker::Pause => "paused",
        Blocker::Withheld(_) => "promotion",
        Blocker::Restored { .. } => "restored",
    }
}

fn example(name: &str) -> String {
    let entry = find(name).unwrap_or_else(|| panic!("nothing explains {name}"));
    entry.samples[0].text.clone()
}

fn solr_blockers() -> [Blocker; 3] {
    [
        Blocker::ConfigsetInUse(treekeeper_solr::BrokenConfigset {
            configset: ZnodePath::fixed("/configs/shop"),
            loses: treekeeper_solr::EssentialFile::Config,
            users: treekeeper_solr::ConfigsetUsers {
                own_files: Default::default(),
                collections: vec!["products".to_owned()],
                unknown: Vec::new(),
            },
        }),
        Blocker::TooLargeForSolr(String::new()),
        Blocker::BreaksIndex(treekeeper_solr::SchemaFinding {
            harm: Default::default(),
            unused_allowances: Vec::new(),
            configset: "/configs/shop".to_owned(),
            kind: treekeeper_solr::FindingKind::Index,
            fields: Vec::new(),
            change: String::new(),
            collections: Vec::new(),
            blocks: true,
            is_unconfirmed: false,
            is_solr_unconfigured: false,
            message: "price: pint -> plong. products holds this field, so Solr would refuse new documents \
                      and fail queries on it."
                .to_owned(),
        }),
    ]
}

#[test]
fn catalog_examples_match_the_actual_refusal_messages() {
    let blockers = [
        Blocker::Drift(vec![
            ZnodePath::parse("/configs/books/managed-schema.xml").unwrap(),
        ]),
        Blocker::Conflict(treekeeper_sync::gate::Conflicts {
            paths: vec![ZnodePath::parse("/configs/books/managed-schema.xml").unwrap()],
            has_deployed: true,
            sides: Vec::new(),
        }),
        Blocker::NoBackup {
            znodes: 3,
            why: treekeeper_sync::operation::Unsaved::TooLarge(1_000).to_string(),
            is_too_large: true,
        },
        withheld(
            "the commit already failed in this cluster: the health check responded with 503 Service Unavailable",
            true,
        ),
        withheld("it has not passed stage dev", false),
        Blocker::Withheld(treekeeper_sync::gate::Withheld {
            commit: revision("2815"),
            why: "host deploys are paused".into(),
            lift: LiftBlocker::Pause,
        }),
        Blocker::Restored {
            seen: 7,
            generation: 4,
        },
        Blocker::Vetoed {
            program: "/usr/local/bin/check-plan".to_owned(),
            how: "failed with exit status: 1".to_owned(),
            output: Vec::new(),
        },
        Blocker::Stopped {
            note: Some("by ops@bastion since 2026-01-02T03:04:05Z: the database is being moved".into()),
            since: None,
            hosts: Vec::new(),
        },
        Blocker::NotConverged {
            host: "web-1".to_owned(),
            actual: Some(version("an-older-one")),
            expected: version("0ddba11c0ffe"),
        },
        Blocker::Absent(Absence::Missing(vec![MissingHost {
            name: "web-3".to_owned(),
            absence: "missing since 2026-01-02T03:04:05Z".into(),
            is_remembered: true,
        }])),
        Blocker::History {
            relation: Relation::Backward,
            deployed: revision("c0ffee1decaf"),
            target: revision("0ddba11c0ffe"),
        },
        Blocker::OtherRepository {
            recorded: revision("c0ffee1decaf"),
            ours: revision("0ddba11c0ffe"),
        },
        Blocker::Pinned {
            pin: Pin {
                reason: None,
                commit: revision("c0ffee1decaf"),
                by: "ops@bastion".to_owned(),
                at: "2026-01-02T03:04:05Z".to_owned(),
            },
        },
        Blocker::OtherLock {
            recorded: LockStyle::Zktools,
            ours: LockStyle::Kazoo,
        },
        Blocker::OtherHosts {
            recorded: HostsPath::parse("/web-hosts").unwrap(),
            ours: HostsPath::default(),
        },
        Blocker::OtherMeaning {
            recorded: Meaning::new("production", Overlay::Merge),
            ours: Meaning::new("staging", Overlay::Merge),
        },
        skipped_file(),
        no_files(),
        other_branch(),
        Blocker::Protected {
            path: "/roles/web".to_owned(),
            more: 3,
            protection: Protection {
                glob: Glob::parse("/roles/**").unwrap(),
                protected_by: ProtectedBy::Repository,
            },
        },
        Blocker::TooManyDeletes(OverBudget {
            unused_allowances: Vec::new(),
            lost: LossKind::Znodes,
            planned: 40,
            budget: DeleteBudget::default(),
            roots: vec![("web".into(), 40, 50)],
            allowance: 40,
        }),
        Blocker::NotTakenOver(TakeoverLosses {
            has_orphan: false,
            roots: vec![ZnodePath::parse("/kafka").unwrap()],
            znodes: 2,
            properties: 0,
            listed: Vec::new(),
        }),
    ];
    for blocker in blockers.into_iter().chain(solr_blockers()) {
        let (name, said) = (name_of(&blocker), blocker.to_string());
        let example = example(name);
        assert!(
            example.contains(&said) || name == "not-converged",
            "{name}: {said}\n{example}"
        );
        let code = blocker.code().as_str();
        assert!(example.contains(&format!("refused[{code}]: ")), "{example}");
        assert_eq!(find(name).unwrap().code.as_str(), code);
        let exit = match name {
            "stopped" => 5,
            "paused" => 10,
            "not-converged" | "missing-hosts" => 4,
            _ => 3,
        };
        assert!(
            treekeeper_report::explain::exit(&exit.to_string())
                .unwrap()
                .entries()
                .iter()
                .any(|entry| entry.code.as_str() == code),
            "{code}"
        );
    }
}

#[test]
fn exit_code_lookup_accepts_common_spellings() {
    let number = |wanted: &str| exit(wanted).map(|exit| exit.number);
    for wanted in ["6", "exit 6", "exit code 6"] {
        assert_eq!(number(wanted), Some(6), "{wanted}");
    }
    for wanted in ["11", "code 6", "", "exit", "TK1006", "6 exit"] {
        assert_eq!(number(wanted), None, "{wanted}");
    }
}

#[test]
fn exit_codes_in_entry_titles_are_listed_in_the_exit_table() {
    let titles = entries();
    let claimed = titles
        .iter()
        .filter_map(|entry| entry.title.split_once("(exit code "));
    let listed: usize = EXITS.iter().map(|exit| exit.entries().len()).sum();
    assert_eq!(claimed.count(), listed);
}

#[test]
fn obstacle_and_too_large_examples_match_the_actual_messages() {
    let path = |path: &str| ZnodePath::parse(path).unwrap();
    let obstacle = Obstacle::BelowEphemeral {
        path: path("/crm/web-1/data"),
        ephemeral: path("/crm/web-1"),
    };
    assert!(example("obstacle").contains(&obstacle.to_string()));
    let too_large = TooLarge {
        path: path("/crm"),
        bytes: 2_000_000,
        bytes_max: 1_048_576,
    };
    assert!(example("too-large").contains(&too_large.to_string()));
}

#[test]
fn stale_plan_plan_file_and_refusal_examples_match_the_actual_messages() {
    let stale = Stale {
        items: vec![StaleItem::new("/crm", "data version 3", "data version 4")],
        is_done: false,
        is_begun: false,
    };
    let said = format!(
        "{}\n  - {}\nhint: {}\n",
        stale.message(),
        stale.items[0],
        sentence(&stale.remedy(), Command::Apply)
    );
    assert!(example("plan-stale").contains(&said), "{said}");
    let fault = SavedFault::Digest;
    let hint = sentence(&fault.remedy(), Command::Apply);
    let said = format!("plan.json: {fault}\nhint: {hint}\n");
    assert!(example("plan-file").contains(&said), "{said}");
    let refusal = Refusal {
        action: "deleting",
        path: ZnodePath::parse("/crm/providers").unwrap(),
        cause: OpFault::NotEmpty,
        denied: Vec::new(),
    };
    assert!(example("not-accepted").contains(&refusal.message()));
}

#[test]
fn code_lookup_accepts_variant_spellings_and_suggests_similar_names() {
    let code = |wanted: &str| find(wanted).map(|entry| entry.code);
    for wanted in [
        "TK1007",
        "tk1007",
        "delete-budget",
        "Delete Budget",
        "delete_budget",
    ] {
        assert_eq!(code(wanted), Some(Code::DELETE_BUDGET), "{wanted}");
    }
    assert_eq!(code("TK9999"), None);
    assert_eq!(code(""), None);
    let names = |wanted: &str| -> Vec<&str> { similar_to(wanted).iter().map(|entry| entry.name).collect() };
    assert_eq!(names("delete-bugdet"), ["delete-budget"]);
    assert_eq!(names("stoped"), ["stopped", "restored"]);
    assert_eq!(names("repository"), ["other-repository", "restored"]);
    assert_eq!(names("converged"), ["not-converged"]);
    assert_eq!(names("xyz"), Vec::<&str>::new());
    assert!(similar_to("TK0199").len() == 3);
}

fn withheld(why: &str, has_failed: bool) -> Blocker {
    let commit = treekeeper_model::Revision::parse(&"a".repeat(40)).expect("a commit");
    Blocker::Withheld(treekeeper_sync::gate::Withheld {
        commit,
        why: why.to_owned().into(),
        lift: if has_failed {
            LiftBlocker::FailedCommit
        } else {
            LiftBlocker::Promotion(None)
        },
    })
}

fn skipped_file() -> Blocker {
    Blocker::SkippedFile {
        file: "prod/spring/shop.ylm".into(),
        root: treekeeper_model::ZnodePath::spelled("/config/shop"),
    }
}

fn no_files() -> Blocker {
    Blocker::NoFiles {
        roots: 2,
        moved_to: vec!["zookeeper".into()],
    }
}

fn other_branch() -> Blocker {
    Blocker::OtherBranch {
        recorded: "prod".into(),
        ours: TargetBranch {
            is_of_clone: false,
            name: "main".into(),
            choice: BranchChoice::Default,
        },
    }
}
