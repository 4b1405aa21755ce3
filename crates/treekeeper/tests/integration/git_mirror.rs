//! The mirror on disk: damage, leftovers, the lock, other repositories and directories that are not ours.
//!
//! Damage is done by hand; treekeeper is never asked to break anything.

use std::fs;
use std::path::Path;
use std::time::Duration;

use treekeeper_git::{GitError, Mirror, ReadLimits};

use crate::support::mirror::{fetched, options, options_for, read, revision, without_place};
use crate::support::repository::{Repository, text_of};

#[test]
fn corrupt_mirror_is_rebuilt() {
    let repository = Repository::new();
    repository.commit(&[("a.zk", "/a")]);
    let mirror_path = options(&repository).mirror;
    let is_damaged_by = |damage: &dyn Fn(&Path)| {
        let mut mirror = fetched(&repository);
        let marker = mirror_path.join("old");
        fs::write(&marker, "").unwrap();
        damage(&mirror_path);
        // Found either by the fetch or by the read.
        if mirror
            .resolve(None)
            .and_then(|tip| mirror.read(&tip, &ReadLimits::default()))
            .is_ok()
            && marker.exists()
        {
            mirror.fetch().unwrap();
        }
        assert!(!marker.exists(), "the mirror was not made again");
        assert_eq!(read(options(&repository)), "a.zk=/a");
    };
    is_damaged_by(&|mirror| fs::remove_dir_all(mirror.join("objects/pack")).unwrap());
    is_damaged_by(&|mirror| fs::remove_file(mirror.join("HEAD")).unwrap());
    is_damaged_by(&|mirror| fs::write(mirror.join("config"), "[").unwrap());
    is_damaged_by(&|mirror| fs::write(mirror.join("shallow"), "").unwrap());
    is_damaged_by(&|mirror| fs::write(mirror.join("packed-refs"), "no ref\n").unwrap());
    is_damaged_by(&|mirror| fs::write(mirror.join("objects/info/alternates"), "/tmp\n").unwrap());
    is_damaged_by(&|mirror| {
        for entry in fs::read_dir(mirror.join("objects/pack")).unwrap().flatten() {
            let path = entry.path();
            if path.extension().is_some_and(|end| end == "pack") {
                let mut bytes = fs::read(&path).unwrap();
                let middle = bytes.len() / 2;
                bytes[middle..].fill(0);
                fs::remove_file(&path).unwrap();
                fs::write(&path, bytes).unwrap();
            }
        }
    });
}

#[test]
fn fetch_rebuilds_a_mirror_with_a_corrupt_pack() {
    let repository = Repository::new();
    repository.commit(&[("a.zk", "/a")]);
    fetched(&repository);
    let packs = fs::read_dir(options(&repository).mirror.join("objects/pack")).unwrap();
    for path in packs
        .flatten()
        .map(|entry| entry.path())
        .filter(|path| path.extension().is_some_and(|end| end == "pack"))
    {
        let mut bytes = fs::read(&path).unwrap();
        bytes[20..170].fill(0);
        fs::remove_file(&path).unwrap();
        fs::write(&path, bytes).unwrap();
    }
    repository.commit(&[("a.zk", "/b")]);
    assert_eq!(read(options(&repository)), "a.zk=/b");
}

#[test]
fn blob_with_a_mismatched_hash_is_never_returned() {
    let repository = Repository::new();
    repository.commit(&[("a.zk", "/a"), ("b.zk", "/b")]);
    let mut mirror = fetched(&repository);
    let tip = mirror.resolve(None).unwrap();
    // A loose object of b's text under a's name: git reads it without an error.
    let place = options(&repository).mirror;
    let (a, b) = (
        repository.git(&["rev-parse", "HEAD:a.zk"]),
        repository.git(&["rev-parse", "HEAD:b.zk"]),
    );
    let loose = |id: &str, base: &Path| base.join("objects").join(&id[..2]).join(&id[2..]);
    for id in [&a, &b] {
        repository.git(&["cat-file", "-e", id]);
    }
    let git_directory = repository.path().join(".git");
    fs::remove_dir_all(place.join("objects/pack")).unwrap();
    for line in repository
        .git(&["rev-list", "--objects", "--no-object-names", "--all"])
        .lines()
    {
        let from = loose(line, &git_directory);
        let to = loose(line, &place);
        fs::create_dir_all(to.parent().unwrap()).unwrap();
        let from = if line == a {
            loose(&b, &git_directory)
        } else {
            from
        };
        fs::copy(from, to).unwrap();
    }
    let files = mirror.read(&tip, &ReadLimits::default()).unwrap();
    assert_eq!(files[0].bytes, b"/a", "the mirror was made again");
    assert!(!loose(&a, &place).exists());
}

#[test]
fn fetch_removes_stale_locks_and_temporary_files() {
    let repository = Repository::new();
    repository.commit(&[("a.zk", "/a")]);
    let mut mirror = fetched(&repository);
    let place = options(&repository).mirror;
    let rest = [
        place.join("packed-refs.lock"),
        place.join("refs/heads/main.lock"),
        place.join("objects/pack/tmp_pack_x"),
        place.join("treekeeper-outline"),
        place.join("treekeeper-tree"),
        place.join("treekeeper-tree.new"),
    ];
    for path in &rest {
        fs::write(path, "").unwrap();
    }
    let half = repository.place("state/mirror.new");
    fs::create_dir(&half).unwrap();
    let commit = repository.commit(&[("a.zk", "/b")]);
    mirror.fetch().unwrap();
    assert_eq!(mirror.resolve(None).unwrap(), revision(&commit));
    assert!(rest.iter().all(|path| !path.exists()) && !half.exists());
}

#[test]
fn mirror_reused_for_another_repository_drops_its_old_refs() {
    let (one, other) = (Repository::new(), Repository::new());
    one.commit(&[("a.zk", "/a")]);
    one.git(&["branch", "only-here"]);
    let commit = other.commit(&[("b.zk", "/b")]);
    fetched(&one);
    let mut options = options_for(&one, &other.url(), &[]);
    assert_eq!(read(options.clone()), "b.zk=/b");
    options.branch = Some("only-here".to_owned());
    assert!(read(options.clone()).starts_with("branch only-here is not in the repository; available: main"));
    options.branch = None;
    let mut mirror = Mirror::open(options).unwrap();
    mirror.fetch().unwrap();
    fetched(&one);
    assert_eq!(
        mirror.resolve(None).unwrap(),
        revision(&commit),
        "another process's fetch changes nothing"
    );
}

#[test]
fn directory_that_is_not_a_mirror_is_refused_and_not_modified() {
    let repository = Repository::new();
    repository.commit(&[("a.zk", "/a")]);
    let place = options(&repository).mirror;
    fs::create_dir_all(&place).unwrap();
    assert_eq!(
        read(options(&repository)),
        "a.zk=/a",
        "an empty directory is fine"
    );
    fs::remove_dir_all(&place).unwrap();
    fs::create_dir_all(&place).unwrap();
    fs::write(place.join("thesis.txt"), "x").unwrap();
    insta::assert_snapshot!(without_place(&repository, &read(options(&repository))), @r"
    PLACE/state/mirror exists and is not a treekeeper mirror
    hint: choose another directory with --tree-directory, or move PLACE/state/mirror elsewhere
    ");
    assert_eq!(text_of(&place.join("thesis.txt")), "x");
}

#[test]
fn fetch_times_out_when_the_mirror_is_locked() {
    let repository = Repository::new();
    repository.commit(&[("a.zk", "/a")]);
    fetched(&repository);
    let lock = fs::File::open(repository.place("state/mirror.lock")).unwrap();
    lock.lock().unwrap();
    let mut options = options(&repository);
    options.fetch_max = Duration::from_millis(100);
    let error = Mirror::open(options.clone()).unwrap().fetch().unwrap_err();
    assert!(matches!(error, GitError::MirrorBusy { .. }), "{error}");
    assert_eq!(
        without_place(&repository, &error.hint().unwrap()),
        "find the process with `fuser PLACE/state/mirror.lock`"
    );
    drop(lock);
    options.fetch_max = Duration::from_secs(60);
    assert_eq!(read(options), "a.zk=/a");
}

#[test]
fn fetch_repacks_a_mirror_with_many_packs() {
    let repository = Repository::new();
    repository.commit(&[("a.zk", "/a")]);
    let mut mirror = fetched(&repository);
    let packs = options(&repository).mirror.join("objects/pack");
    let count = || {
        fs::read_dir(&packs)
            .unwrap()
            .flatten()
            .filter(|entry| entry.path().extension().is_some_and(|end| end == "pack"))
            .count()
    };
    // Many small fetches leave one pack per object.
    for index in 0..60 {
        let blob = repository.git_with(&["hash-object", "-w", "--stdin"], format!("{index}").as_bytes());
        let prefix = packs.join("pack");
        repository.git_with(
            &["pack-objects", "--quiet", prefix.to_str().unwrap()],
            format!("{blob}\n").as_bytes(),
        );
    }
    assert_eq!(count(), 61);
    mirror.fetch().unwrap();
    assert!(count() < 10, "{}", count());
    assert_eq!(read(options(&repository)), "a.zk=/a");
}

#[test]
fn unreachable_commits_are_pruned_except_the_deployed_commit() {
    let repository = Repository::new();
    repository.commit(&[("a.zk", "/a")]);
    let mut options = options(&repository);
    options.repack_from_bytes = 300_000;
    let packs = options.mirror.join("objects/pack");
    let bytes = || -> u64 {
        let files = fs::read_dir(&packs).unwrap().flatten();
        files.map(|file| file.metadata().unwrap().len()).sum()
    };
    let mut mirror = Mirror::open(options).unwrap();
    let mut commits = Vec::new();
    for round in 0..10 {
        repository.git(&["checkout", "--quiet", "--orphan", &format!("round-{round}")]);
        repository.commit(&[("a.zk", &format!("/a{round}")), ("noise", &noise(round, 100_000))]);
        repository.git(&["branch", "--quiet", "--force", "main"]);
        repository.git(&["checkout", "--quiet", "main"]);
        repository.git(&["branch", "--quiet", "-D", &format!("round-{round}")]);
        mirror.fetch().unwrap();
        let tip = mirror.resolve(None).unwrap();
        if round == 2 {
            mirror.survey(&tip, None, None).unwrap();
        }
        commits.push(tip);
    }
    assert!(bytes() < 600_000, "{}", bytes());
    let mut is_there = |round: usize| mirror.resolve(Some(commits[round].as_str())).is_ok();
    assert!(is_there(2) && is_there(9) && !is_there(0) && !is_there(1));
}

/// Returns hexadecimal digits that can hardly be compressed below half, others for each seed.
fn noise(seed: u64, length: usize) -> String {
    let mut state = seed + 1;
    let digits = (0..length).map(|_| {
        state = state
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        char::from_digit((state >> 60) as u32, 16).expect("four bits")
    });
    digits.collect()
}

#[test]
fn modified_mirror_configuration_is_reset_before_use() {
    let repository = Repository::new();
    repository.commit(&[("a.zk", "/a")]);
    fetched(&repository);
    let config = options(&repository).mirror.join("config");
    let own = fs::read_to_string(&config).unwrap();
    let touched = repository.place("touched");
    let script = repository.script("run", &format!("touch {}; exit 1", touched.display()));
    let script = script.to_str().unwrap();
    let damages = [
        String::new(),
        "no configuration".to_owned(),
        "[core]\n\tbare = false\n\tworktree = /\n".to_owned(),
        format!("{own}[core]\n\tsshCommand = {script}\n\tfsmonitor = {script}\n"),
        format!("{own}[credential]\n\thelper = {script}\n[core]\n\tgitProxy = {script}\n"),
        format!(
            "{own}[uploadpack]\n\tpackObjectsHook = {script}\n[core]\n\talternateRefsCommand = {script}\n"
        ),
        format!("{own}[include]\n\tpath = /dev/zero\n"),
        own.replace('0', "9"),
    ];
    for damage in damages {
        fs::write(&config, &damage).unwrap();
        assert_eq!(read(options(&repository)), "a.zk=/a", "{damage}");
        assert_eq!(fs::read_to_string(&config).unwrap(), own, "{damage}");
    }
    fs::remove_file(&config).unwrap();
    fs::create_dir(&config).unwrap();
    assert_eq!(read(options(&repository)), "a.zk=/a");
    assert!(!touched.exists());
}

/// Anybody who may push a branch could stop every sync.
#[test]
fn malformed_commit_on_another_branch_does_not_block_a_fetch() {
    let repository = Repository::new();
    repository.commit(&[("a.zk", "/a")]);
    let mut mirror = fetched(&repository);
    let tree = repository.git(&["rev-parse", "HEAD^{tree}"]);
    let bad = format!("tree {tree}\nauthor nobody\ncommitter nobody\n\nx\n");
    let write = ["hash-object", "-t", "commit", "-w", "--literally", "--stdin"];
    let bad = repository.git_with(&write, bad.as_bytes());
    repository.git(&["update-ref", "refs/heads/theirs", bad.trim()]);
    let next = repository.commit(&[("a.zk", "/a\n  /b")]);
    mirror.fetch().unwrap();
    assert_eq!(mirror.resolve(None).unwrap().as_str(), next);
    assert!(mirror.resolve(Some("theirs")).is_err(), "it is not taken");
    fs::remove_dir_all(options(&repository).mirror).unwrap();
    assert_eq!(read(options(&repository)), "a.zk=/a\n  /b");
}
