//! The recipe of docs/install.md for a git token.

use std::fs;

use crate::support::documents::{blocks, root};
use crate::support::treekeeper::Treekeeper;

#[test]
fn rejected_token_is_kept_and_can_be_renewed() {
    let page = fs::read_to_string(root().join("docs/install.md")).unwrap();
    let (_, section) = page.split_once("### Git over HTTPS").unwrap();
    let commands = blocks("sh", section)[0].replace("sudo -H -u treekeeper ", "");
    let (_, input) = section.split_once("```\nurl=").unwrap();
    let (input, _) = input.split_once("```").unwrap();

    let machine = Treekeeper::offline().with_environment("GIT_TERMINAL_PROMPT", "0");
    let run = |script: &str| String::from_utf8(machine.shell(script).output().unwrap().stdout).unwrap();
    let store = |token: &str| {
        run(&format!(
            "{{ {commands} }} <<END\nurl={}\nEND",
            input.replace("TOKEN", token)
        ))
    };
    let fill = |host: &str| format!("echo url=https://{host}/ops/trees.git | git credential fill");

    for token in ["first", "second"] {
        store(token);
        // After a 401, git rejects the credential that it has sent.
        run(&format!("{} | git credential reject", fill("git.example.com")));
        assert_eq!(
            run(&fill("git.example.com")),
            format!("protocol=https\nhost=git.example.com\nusername=treekeeper\npassword={token}\n")
        );
    }
    assert_eq!(run(&fill("other.example.com")), "");
}
