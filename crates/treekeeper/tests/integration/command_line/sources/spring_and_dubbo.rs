//! The checks and the rollbacks of repositories that `init` writes for Spring and Dubbo.

use crate::support::pages::Shell;

const RULE: &str = "key: web\nconditions:\n  - => zone=east\n";
const PUSH: &str = "git add -A && git commit -qm Edit && git push -q && treekeeper sync";

fn adopted(znodes: &[(&str, &str)]) -> Shell {
    let mut shell = Shell::on(&crate::support::server::Server::shared().chroot());
    for (path, data) in znodes {
        for (end, _) in path.match_indices('/').skip(1) {
            if !shell.fixture.session().exists(&path[..end]) {
                shell.fixture.session().create(&path[..end], b"");
            }
        }
        shell.fixture.session().create(path, data.as_bytes());
    }
    said(&mut shell, "treekeeper init --yes", 0);
    let synced = said(&mut shell, PUSH, 0);
    assert!(
        synced.contains("0 created, 0 changed, 0 deleted") && !synced.contains("warning"),
        "{synced}"
    );
    shell
}

fn said(shell: &mut Shell, command: &str, exit: i32) -> String {
    let (said, code) = shell.run(command);
    assert_eq!(code, exit, "{command}\n{said}");
    said
}

#[test]
fn keys_that_spring_would_misread_are_reported_when_their_file_changes() {
    let mut shell = adopted(&[("/config/shop/pool", "1"), ("/config/cart/pool", "1")]);
    for (text, words) in [
        ("spring.profiles.group.prod: db", "Spring ignores"),
        ("level: {}", "empty map level"),
        ("a[0]: x\na[2]: y", "is missing item 1"),
        ("max-size: 1\n---\nmaxSize: 2", "the same property"),
        ("my-list: [a]\n---\nmyList: b", "the same property"),
    ] {
        assert!(
            said(
                &mut shell,
                &format!("echo '{text}' >spring/shop.yaml && treekeeper validate"),
                0
            )
            .contains(words)
        );
        assert!(said(&mut shell, PUSH, 0).contains(words));
    }
    let valid = "hosts: []\nerrors[404]: a\nm[A]: 1\nm[a]: 2";
    assert!(
        !said(
            &mut shell,
            &format!("echo '{valid}' >spring/cart.yaml && {PUSH}"),
            0
        )
        .contains("warning")
    );
}

#[test]
fn a_list_is_adopted_whole_or_not_at_all() {
    let mut shell = adopted(&[
        ("/config/shop/dbs[0]/password", "hunter2hunter2"),
        ("/config/shop/dbs[0]/url", "eu"),
        ("/config/shop/dbs[1]/url", "us"),
        ("/config/shop/hosts[0]/name", "a"),
        ("/config/shop/hosts[0]/ports[0]", "1"),
        ("/config/shop/hosts[1]", "b"),
    ]);
    assert_eq!(
        said(&mut shell, "cat spring/shop.yaml", 0),
        "hosts:\n  - name: a\n    ports:\n      - 1\n  - b\n"
    );

    said(
        &mut shell,
        "perl -ni -e 'print unless /this list/' treekeeper.toml",
        0,
    );
    let plan = said(
        &mut shell,
        "echo 'dbs: [url: us]' >>spring/shop.yaml && treekeeper plan --worktree",
        0,
    );
    assert!(plan.contains("/config/shop/dbs has ignored members"), "{plan}");
}

#[test]
fn rollback_may_delete_znodes_added_by_the_latest_deployment() {
    let mut shell = adopted(&[("/config/shop/pool", "1")]);
    for name in ["old", "new"] {
        said(
            &mut shell,
            &format!("seq -f '{name}%g: 1' 40 >>spring/shop.yaml && {PUSH}"),
            0,
        );
    }
    assert!(said(&mut shell, "treekeeper rollback 2", 3).contains("TK1007"));
    assert!(said(&mut shell, "treekeeper rollback 1", 0).contains("40 deleted"));
}

#[test]
fn init_for_dubbo_writes_the_example_schemas_and_excludes_metadata() {
    let mut shell = adopted(&[
        (
            "/rpc/config/dubbo/org.example.PasswordService::.condition-router",
            RULE,
        ),
        ("/meta/mapping/org.example.Cart", "cart"),
        ("/meta/metadata/org.example.Cart/1.0/provider/cart", "{}"),
    ]);
    said(
        &mut shell,
        &format!(
            "diff -r dubbo/schemas {}/../../examples/dubbo/repository/dubbo/schemas",
            env!("CARGO_MANIFEST_DIR")
        ),
        0,
    );
    let files = said(&mut shell, "git ls-files", 0);
    assert!(
        files.contains("PasswordService") && !files.contains("meta"),
        "{files}"
    );

    for (name, text, exit, words) in [
        ("dubbo/web.tag-router", "# over", 1, "`enabled: false`"),
        (
            "dubbo/web.configurators",
            "key: web\nconfigs: []",
            1,
            "`enabled: false`",
        ),
        (
            "dubbo/web.condition-router",
            &format!("{RULE}---\n{RULE}"),
            0,
            "multiple documents",
        ),
        (
            "dubbo/web.condition-router",
            &format!("!!org.apache.Rule\n{RULE}"),
            0,
            "class tag",
        ),
        ("dubbo/web.condition-route", RULE, 0, "never read"),
        ("dubbo/org.example.Cart:1.condition-router", RULE, 0, "never read"),
        ("web.condition-router", RULE, 0, "never read"),
    ] {
        let found = said(
            &mut shell,
            &format!("git clean -fq && echo '{text}' >dubbo/config/{name} && treekeeper validate"),
            exit,
        );
        assert_eq!(found.matches(words).count(), 1, "{found}");
    }
}

#[test]
fn rules_that_dubbo_would_ignore_are_reported() {
    let mut shell = adopted(&[("/dubbo/config/dubbo/web.condition-router", RULE)]);
    let mut is_reported = |name: &str, text: &str| {
        let write =
            format!("git clean -fq && git checkout -q . && echo '{text}' >dubbo/config/dubbo/web.{name}");
        let (said, _) = shell.run(&format!("{write} && treekeeper validate"));
        said.contains("error[") || said.contains("warning[")
    };
    let configurators = "{configVersion: v3.0, scope: application, key: web, \
        configs: [{side: consumer, match: {}, parameters: {timeout: 1, loadbalance: random}}]}";
    let tags = "{configVersion: v3.0, tags: [{name: a, match: [{key: b, value: {exact: c}}]}]}";
    for (name, working, mistakes) in [
        (
            "configurators",
            configurators,
            &[
                ("scope: application,", ""),
                ("scope: application", "scope: service"),
                ("key: web", "key: shop"),
                ("side: consumer,", ""),
                ("side: consumer", "side: client"),
                ("side: consumer", "side: consumer, type: weight"),
                ("random", "null"),
                ("v3.0", "v2.7"),
                ("]}", "]}\n---"),
            ][..],
        ),
        (
            "tag-router",
            tags,
            &[
                ("configVersion: v3.0,", ""),
                ("v3.0", "v3.1"),
                ("match", "matches"),
                ("{exact: c}", "c"),
            ],
        ),
        (
            "condition-router",
            "---\n{configVersion: v3.0, priority: 1, conditions: [a = b => c = d]}",
            &[
                ("v3.0", "v3.3"),
                ("v3.0", "v3.1"),
                ("priority: 1", "priority: high"),
            ],
        ),
        (
            "affinity-router",
            "{configVersion: v3.1, affinityAware: {key: zone, ratio: 20}}",
            &[("v3.1", "v3.0"), ("configVersion: v3.1,", ""), ("20", "200")],
        ),
        (
            "MESHAPPRULE",
            "{kind: VirtualService, metadata: {name: a}, spec: {}}\n---",
            &[("metadata: {name: a},", "")],
        ),
    ] {
        assert!(!is_reported(name, working), "{working}");
        for (right, wrong) in mistakes {
            assert!(
                is_reported(name, &working.replace(right, wrong)),
                "{name}: {right} -> {wrong}"
            );
        }
    }
}

#[test]
fn empty_dubbo_group_is_not_reported_as_drift() {
    let mut shell = adopted(&[
        ("/dubbo/config/dubbo", ""),
        ("/app/config/empty", ""),
        ("/app/a.txt", "a"),
    ]);
    shell.fixture.session().delete("/dubbo/config/dubbo");
    shell.fixture.session().create("/dubbo/config/web", b"");
    said(&mut shell, "treekeeper diff --exit-code", 0);
    let synced = said(
        &mut shell,
        &format!("echo '{RULE}' >dubbo/config/dubbo/web.condition-router && {PUSH}"),
        0,
    );
    assert!(synced.contains("2 created"), "{synced}");

    shell.fixture.session().delete("/app/config/empty");
    assert!(said(&mut shell, "treekeeper diff", 0).contains("/app/config/empty"));
}

#[test]
fn rollback_removes_an_unedited_root_left_by_a_failed_revert() {
    for is_edited in [false, true] {
        let fixture = crate::support::fixture::Fixture::new();
        fixture.configure(&fixture.health("0s", "report"));
        for (workers, more, exit) in [(1, "", 0), (0, "/profile\n  /key\n", 9), (0, "", 9)] {
            fixture.commit_tree(&format!("/app\n  workers = {workers}\n{more}"));
            fixture.run("sync --wait").expect(exit);
        }
        if is_edited {
            fixture.session().create("/profile/other", b"");
        }
        fixture.run("rollback 2").expect(0);
        assert_eq!(fixture.session().exists("/profile"), is_edited);
    }
}

#[test]
fn rule_that_snakeyaml_refuses_is_invalid_and_blocks_only_the_commit_that_introduces_it() {
    const FILE: &str = "dubbo/config/dubbo/web.condition-router";

    let mut shell = adopted(&[("/dubbo/config/dubbo/web.condition-router", RULE)]);
    let write = |text: &str| format!("printf '{text}' >{FILE}");
    let accepted = r"\357\273\277key: web\t# \261\261\t\nconditions:\n  - => zone=west\t\n";
    let synced = said(
        &mut shell,
        &format!("{} && treekeeper validate && {PUSH}", write(accepted)),
        0,
    );
    assert!(!synced.contains("warning"), "{synced}");

    said(
        &mut shell,
        r"perl -0pi -e 's/\[\[validate.*//s' treekeeper.toml",
        0,
    );
    let utf16 = said(
        &mut shell,
        &format!("{} && treekeeper validate", write(r"\377\376a\0")),
        1,
    );
    assert!(utf16.contains("is UTF-16, so Dubbo ignores the rule"), "{utf16}");
    let tabbed = write(r"key: web\nconditions:\t\n  - => zone=east\n");
    let invalid = said(&mut shell, &format!("{tabbed} && treekeeper validate"), 1);
    assert!(
        invalid.contains("error[TK1372]") && invalid.contains("web.condition-router:2:12"),
        "{invalid}"
    );

    let (blocked, exit) = shell.run(PUSH);
    assert!(
        exit != 0 && blocked.contains("has a tab that Dubbo cannot parse"),
        "{blocked}"
    );
    said(&mut shell, "treekeeper sync --force", 0);
    said(
        &mut shell,
        &format!("echo a=1 >dubbo/config/dubbo/dubbo.properties && {PUSH}"),
        0,
    );
    said(&mut shell, &format!("{} && {PUSH}", write(accepted)), 0);
    said(&mut shell, "treekeeper rollback 4", 0);
    assert!(
        said(
            &mut shell,
            "treekeeper get --raw /dubbo/config/dubbo/web.condition-router",
            0
        )
        .contains("east")
    );
}

#[test]
fn invalid_byte_in_a_value_blocks_only_the_commit_that_introduces_it() {
    let mut shell = adopted(&[("/config/shop/pool", "1")]);
    let append = |text: &str| format!("printf '{text}\\n' >>spring/till.properties && {PUSH}");
    let city = "LC_ALL=C treekeeper get --raw /config/till/city";

    let synced = said(&mut shell, &append(r"city=Köln\n# ge\344ndert"), 0);
    assert!(!synced.contains("warning"), "{synced}");
    assert_eq!(said(&mut shell, city, 0).trim(), "Köln");

    let (blocked, exit) = shell.run(&append(r"street=Stra\337e"));
    assert!(
        exit != 0 && blocked.contains("till.properties:3") && blocked.contains("as UTF-8"),
        "{blocked}"
    );
    assert_eq!(said(&mut shell, city, 0).trim(), "Köln");

    said(&mut shell, "treekeeper sync --force", 0);
    assert!(said(&mut shell, &append("pool=2"), 0).contains("TK1368"));
    let (blocked, exit) = shell.run(&append("town=Jülich"));
    assert!(exit != 0 && blocked.contains("till.properties:5"), "{blocked}");
}

#[test]
fn plan_is_utf8_in_every_locale() {
    let mut shell = adopted(&[("/config/shop/pool", "1")]);
    let edit = "echo 'city: 東京' >>spring/shop.yaml && git commit -qam Edit && git push -q";
    let plan = said(&mut shell, &format!("{edit} && LC_ALL=C treekeeper plan"), 0);
    assert!(plan.contains("東京"), "{plan}");
}
