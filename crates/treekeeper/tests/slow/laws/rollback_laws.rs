//! After a random commit and its rollback, the tree is what it was, plus another client's edits, or the output names
//! each difference.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};
use treekeeper_testkit::random::Random;

use crate::support::fixture::Fixture;

const SEEDS: u64 = 24;

fn commit(fixture: &Fixture, random: &mut Random, workers: usize) {
    let mut tree = format!("/app\n  workers = {workers}\n  /steady\n");
    let mut settings = "on_drift = 'never-overwrite'\nownership.json.'/pg' = ['pause']\n\
                        [[mount]]\nat = '/pg'\nfrom = 'pg.json'\nlayout = 'files'\n"
        .to_owned();
    let mut shared = json!({"standby": {"host": "a"}, "parameters": {}});
    for name in ["a", "b", "c"] {
        if random.happens(50) {
            tree += &format!(
                "/root-{name}\n  n = {}\n  /child{}\n",
                random.below(2),
                random.below(2)
            );
        }
        if random.happens(50) {
            settings +=
                &format!("[[mount]]\nat = '/config/{name}'\nfrom = 'service.yaml'\nlayout = 'leaves'\n");
        }
        if random.happens(50) {
            shared["parameters"][name] = json!(random.below(2));
        }
    }
    fixture.push_files(&[
        ("app.zk", &tree),
        ("treekeeper.toml", &settings),
        ("pg.json", &shared.to_string()),
        (
            "service.yaml",
            &format!("key{}: {}\n", random.below(2), random.below(2)),
        ),
    ]);
}

fn znodes(fixture: &Fixture) -> BTreeMap<String, Value> {
    let all = fixture.session().dump("/").into_iter();
    all.filter(|node| {
        ["/app", "/pg", "/root-", "/config"]
            .iter()
            .any(|top| node.path.starts_with(top))
    })
    .map(|node| {
        (
            node.path,
            serde_json::from_slice(&node.data).unwrap_or_else(|_| json!(node.data)),
        )
    })
    .collect()
}

fn edit_shared(shared: &mut Value) {
    shared["pause"] = json!(true);
    shared["parameters"]["live"] = json!(1);
    shared.as_object_mut().unwrap().remove("standby");
}

#[test]
fn rollback_reverts_only_the_changes_of_the_commit() {
    for seed in 0..SEEDS {
        let mut random = Random::new(seed);
        let is_automatic = seed % 2 == 0;
        let fixture = Fixture::new();
        if is_automatic {
            fixture.configure(&fixture.health("0s", "rollback"));
        }
        commit(&fixture, &mut random, 1);
        fixture.run("sync --wait").expect(0);
        let mut expected = znodes(&fixture);

        commit(&fixture, &mut random, 0);
        fixture
            .run(random.pick(&["sync --no-wait", "sync --no-wait --prune-roots"]))
            .expect(0);
        let mut shared = fixture.session().json("/pg");
        edit_shared(&mut shared);
        edit_shared(expected.get_mut("/pg").unwrap());
        fixture.write("/pg", &shared.to_string());
        fixture.session().set("/app/steady", b"7");
        fixture.session().create("/app/extra", b"7");
        expected.extend(["/app/steady", "/app/extra"].map(|path| (path.to_owned(), json!(7))));

        let output = if is_automatic {
            fixture.run("sync --wait").expect(9)
        } else {
            fixture.run("rollback 1").expect(0)
        };
        // The parent of a mount belongs to no commit.
        if output.stderr.contains("added at /config\n") {
            expected.insert("/config".to_owned(), json!([]));
        }
        assert_eq!(znodes(&fixture), expected, "seed {seed}: {}", output.stderr);
    }
}

/// Returns the keys of some services, by the stem and the extension of their files.
fn services(random: &mut Random) -> BTreeMap<String, (String, u64)> {
    let mut files = BTreeMap::from([("steady.yml".to_owned(), ("key".to_owned(), 0))]);
    for stem in ["a", "b", "c", "users"] {
        if random.happens(50) {
            let key = format!("key{}", random.below(2));
            let directory = random.pick(&["", "team/", "team/deep/"]);
            let name = format!("{directory}{stem}.{}", random.pick(&["yml", "yaml"]));
            files.insert(name, (key, random.below(2) as u64));
        }
    }
    files
}

fn commit_directory(fixture: &Fixture, services: &BTreeMap<String, (String, u64)>, workers: usize) {
    let settings = "on_drift = 'never-overwrite'\n[[mount]]\nat = '/config'\nfrom = 'spring'\nlayout = 'leaves'\nrecursive = true\n";
    let mut files = vec![
        ("treekeeper.toml".to_owned(), settings.to_owned()),
        ("app.zk".to_owned(), format!("/app\n  workers = {workers}\n")),
    ];
    for (name, (key, value)) in services {
        files.push((format!("spring/{name}"), format!("pool:\n  {key}: {value}\n")));
    }
    fixture.push_files(&Vec::from_iter(
        files.iter().map(|(name, text)| (&**name, &**text)),
    ));
}

#[test]
fn directory_mount_changes_and_rollbacks_preserve_unmanaged_znodes() {
    const FOREIGN: [&str; 4] = [
        "/config",
        "/config/topics",
        "/config/users",
        "/config/users/kafka",
    ];

    for seed in 0..SEEDS {
        let mut random = Random::new(seed);
        let is_automatic = seed % 2 == 0;
        let fixture = Fixture::new();
        if is_automatic {
            fixture.configure(&fixture.health("0s", "rollback"));
        }
        FOREIGN
            .iter()
            .for_each(|path| fixture.session().create(path, b""));
        commit_directory(&fixture, &services(&mut random), 1);
        fixture.run("sync --wait").expect(0);
        let before = znodes(&fixture);

        // After the sync, the directory has exactly the znodes of its files, and those of the other client.
        let next = services(&mut random);
        commit_directory(&fixture, &next, 0);
        fixture.run("sync --no-wait").expect(0);
        let mut expected = BTreeSet::from(FOREIGN.map(str::to_owned));
        for (name, (key, _)) in &next {
            let file = name.rsplit('/').next().unwrap();
            let root = format!("/config/{}", file.split_once('.').unwrap().0);
            expected.extend([format!("{root}/pool/{key}"), format!("{root}/pool"), root]);
        }
        let live = znodes(&fixture)
            .into_keys()
            .filter(|path| path.starts_with("/config"));
        assert_eq!(live.collect::<BTreeSet<_>>(), expected, "seed {seed}");

        let output = if is_automatic {
            fixture.run("sync --wait").expect(9)
        } else {
            fixture.run("rollback 1").expect(0)
        };
        assert_eq!(znodes(&fixture), before, "seed {seed}: {}", output.stderr);
    }
}
