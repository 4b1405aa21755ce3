//! `agent`: files that it makes of the tree, and what it refuses before its host is registered.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use insta::assert_snapshot;
use serde_json::Value;
use treekeeper_testkit::waiting::wait;

use crate::command_line::program::json::check;
use crate::support::commands::machine::{configured, host, text, words};
use crate::support::fixture::Fixture;
use crate::support::foreground::Foreground;

const SHOP: &str = "/main\n  host = 'db-1'\n/shop\n  port = 80\n  /db\n    host => /main\n";

/// Two files, and a deploy that sees the first.
const FILES: &str = "\
deploy = ['/bin/sh', '-c', 'cp HOME/shop.json HOME/deployed.json']

[[agent.file]]
path = 'HOME/shop.json'
from = '/shop'
reload = ['/bin/sh', '-c', 'echo reloaded >> HOME/reloads']

[[agent.file]]
path = 'HOME/shop.conf'
from = '/shop'
template = 'HOME/shop.jinja'
check = ['/bin/sh', '-c', 'grep -q 0$ \"$0\"', '{path}']
mode = '0600'";

#[test]
fn agent_renders_files_before_the_deploy() {
    let fixture = Fixture::synced(&[("shop.zk", SHOP)]);
    let web = configured(&fixture, "web-1", FILES);
    web.file("shop.jinja", "{{ children.db.host }}:{{ port }}\n");
    let plan = web.run(&["agent", "--dry-run"]).expect(0).stdout;
    assert_snapshot!(words(&fixture, &web, &plan), @r#"
    web-1         runs nothing yet
    would deploy  <first>
    would write   HOME/shop.json
    would write   HOME/shop.conf
    would run     /bin/sh -c grep -q 0$ "$0" {path}
    would run     /bin/sh -c echo reloaded >> HOME/reloads
    would run     /bin/sh -c cp HOME/shop.json HOME/deployed.json
    "#);
    let json = web.run(&["agent", "--dry-run", "--json"]).expect(0).stdout;
    check("agent", &json, "agent --dry-run");
    assert!(!web.home().join("run").exists() && host(&fixture, "web-1") == Value::Null);

    web.run(&["agent", "--once"]).expect(0);
    assert_snapshot!(text(&web, "deployed.json"), @r#"
    {
      "port": 80,
      "db": {
        "host": "db-1"
      }
    }
    "#);
    assert_eq!(text(&web, "shop.conf"), "db-1:80\n");
    let mode = |name| fs::metadata(web.home().join(name)).unwrap().permissions().mode() & 0o777;
    assert_eq!((mode("shop.json"), mode("shop.conf")), (0o640, 0o600));

    // What does not change is not written, and not reloaded.
    let written = |name| fs::metadata(web.home().join(name)).unwrap().modified().unwrap();
    let before = written("shop.json");
    fixture.commit("second", &[("shop.zk", &format!("{SHOP}/other\n"))]);
    fixture.said(&["sync"]);
    let plan = web.run(&["agent", "--dry-run"]).expect(0).stdout;
    assert_snapshot!(words(&fixture, &web, &plan), @"
    web-1         runs <first>
    would deploy  <second>
    would run     /bin/sh -c cp HOME/shop.json HOME/deployed.json
    ");
    web.run(&["agent", "--once"]).expect(0);
    assert_eq!(
        (written("shop.json"), text(&web, "reloads")),
        (before, "reloaded\n".to_owned())
    );
    let plan = web.run(&["agent", "--dry-run"]).expect(0).stdout;
    assert_snapshot!(words(&fixture, &web, &plan), @"
    web-1         runs <second>
    would deploy  nothing: the host is up to date
    ");
}

#[test]
fn failed_file_check_keeps_the_old_file_and_fails_the_deploy() {
    let fixture = Fixture::synced(&[("shop.zk", SHOP)]);
    let web = configured(&fixture, "web-1", FILES);
    web.file("shop.jinja", "{{ children.db.host }}:{{ port }}\n");
    web.run(&["agent", "--once"]).expect(0);
    let old = text(&web, "shop.json");
    fixture.commit("second", &[("shop.zk", &SHOP.replace("80", "81"))]);
    fixture.said(&["sync"]);
    let failed = web.run(&["agent", "--once"]).expect(1);
    assert_snapshot!(words(&fixture, &web, &failed.stderr), @"
    deploying <second short>
    warning: <second short> could not be deployed: HOME/shop.conf failed its check: /bin/sh exited with code 1
    warning: raised ALL STOP, so no other host deploys this cluster version
    error: the cluster version could not be deployed
    ");
    assert_eq!(
        (text(&web, "shop.json"), text(&web, "shop.conf")),
        (old, "db-1:80\n".to_owned())
    );
    assert_eq!(fixture.session().json("/hosts")["version"], Value::Null);

    // So does a template that needs what the tree has not.
    fixture.commit("third", &[("shop.zk", "/shop\n  port = 90\n  /db\n")]);
    fixture.said(&["resume"]);
    fixture.said(&["sync", "--force"]);
    let plan = web.run(&["agent", "--dry-run"]).expect(1).stderr;
    assert_snapshot!(words(&fixture, &web, &plan), @"error: HOME/shop.conf cannot be rendered: HOME/shop.jinja:1: undefined value: `children.db.host` is undefined");
    let hidden = fs::read_dir(web.home())
        .unwrap()
        .map(|entry| entry.unwrap().file_name());
    let left: Vec<_> = hidden
        .filter(|name| name.to_string_lossy().contains("treekeeper."))
        .collect();
    assert!(left.is_empty(), "{left:?}");
}

#[test]
fn rendered_files_are_consistent_during_batched_syncs() {
    let shop = |n: usize| {
        (0..40).fold("/shop\n".to_owned(), |text, item| {
            text + &format!("  /{item}\n    n = {n}\n")
        })
    };
    let fixture = Fixture::new();
    fixture.configure("[limits]\ntransaction_operations = 8\n");
    fixture.commit("first", &[("shop.zk", &shop(0))]);
    fixture.said(&["sync"]);
    let keys = "deploy = ['/bin/sh', '-c', 'cat HOME/shop.conf >> HOME/seen']\n[[agent.file]]\n\
                path = 'HOME/shop.conf'\nfrom = '/shop'\ntemplate = 'HOME/shop.jinja'";
    let web = configured(&fixture, "web-1", keys);
    web.file(
        "shop.jinja",
        "{% for name, item in children|items %}{{ item.n }} {% endfor %}\n",
    );
    let agent = Foreground::start(&web, &["agent"]);
    for n in 1..9 {
        fixture.commit("next", &[("shop.zk", &shop(n))]);
        fixture.said(&["sync", "--force"]);
    }
    let version = fixture.session().json("/hosts")["version"].clone();
    wait("the last version", || {
        host(&fixture, "web-1")["version"] == version
    });
    let seen = text(&web, "seen");
    assert_eq!(seen.lines().next_back(), Some(&*"8 ".repeat(40)));
    for line in seen.lines() {
        let first = line.split(' ').next().unwrap();
        assert_eq!(line, format!("{first} ").repeat(40));
    }
    drop(agent);
}

#[test]
fn invalid_agent_config_is_rejected_before_host_registration() {
    let fixture = Fixture::synced(&[("shop.zk", SHOP)]);
    let said = |keys: &str, template: &str| {
        let web = configured(&fixture, "web-1", keys);
        web.file("shop.jinja", template);
        let [started, checked, tried] =
            ["--once", "--check", "--dry-run"].map(|flag| web.run(&["agent", flag]).expect(1));
        assert_eq!(
            (&started.stderr, &started.stderr),
            (&checked.stderr, &tried.stderr)
        );
        assert!(!web.home().join("run").exists());
        words(&fixture, &web, &started.stderr)
    };
    let file = |keys: &str| format!("deploy = ['true']\n[[agent.file]]\npath = 'HOME/x'\n{keys}");
    let lines = [
        said("", ""),
        said("deploy = ['/nowhere/deploy']", ""),
        said("deploy = ['true']\nafter = ['no-such-program']", ""),
        said("deploy = ['true']\nlock = 'shop'", ""),
        said("deploy = ['true']\nmetrics = '0.0.0.0:9110'", ""),
        said(&file("from = 'shop'"), ""),
        said(&file("from = '/shop'\nformat = 'template'"), ""),
        said(
            &file("from = '/shop'\nformat = 'env'\ntemplate = 'HOME/shop.jinja'"),
            "",
        ),
        said(&file("from = '/shop'\nmode = '999'"), ""),
        said(
            &file("from = '/shop'\ntemplate = 'HOME/shop.jinja'"),
            "a\n{% if %}\n",
        ),
        said(
            &file("from = '/shop'\ntemplate = 'HOME/shop.jinja'"),
            "{{ port|shout }}",
        ),
        said(&file("from = '/shop'\ntemplate = 'HOME/none.jinja'"), ""),
        said(
            &file("from = '/shop'\n[[agent.file]]\npath = 'HOME/x'\nfrom = '/main'"),
            "",
        ),
    ];
    assert_snapshot!(lines.concat(), @r#"
    error[TK1110]: [agent] has no `deploy` command
    hint: set the program that deploys the cluster version: deploy = ["/usr/local/bin/deploy"]; the program reads that version from TREEKEEPER_VERSION
    error[TK1110]: [agent] specifies the command /nowhere/deploy, which does not exist
    hint: specify the path of a program that this user can execute; the program is started without a shell
    error[TK1110]: [agent] specifies the command no-such-program, which does not exist
    hint: specify the path of a program that this user can execute; the program is started without a shell
    error[TK1110]: lock in [agent] must be a path such as "/shop", not "shop"
    error[TK1110]: metrics in [agent] must be a loopback address such as "127.0.0.1:9110", not "0.0.0.0:9110"
    error[TK1110]: HOME/x in [[agent.file]] has the invalid source "shop"; expected a znode path below /
    error[TK1110]: HOME/x in [[agent.file]] has no `template`
    error[TK1110]: HOME/x in [[agent.file]] has a `template`, but its format does not support templates
    error[TK1110]: HOME/x in [[agent.file]] has the invalid mode "999"; expected an octal mode such as "0640"
    error: HOME/shop.jinja:2: syntax error: unexpected end of block
    error: HOME/shop.jinja:1: unknown filter: filter shout is unknown
    error: cannot read HOME/none.jinja: No such file or directory (os error 2)
    error[TK1110]: two [[agent.file]] sections write HOME/x
    "#);
    let nested = configured(&fixture, "web/1", "deploy = ['true']");
    assert_snapshot!(nested.run(&["agent", "--once"]).expect(1).stderr, @r#"error[TK1110]: invalid host "web/1" in [agent]: character U+002F is not allowed in a znode name"#);
    assert_eq!(fixture.session().children("/hosts"), Vec::<String>::new());
}
