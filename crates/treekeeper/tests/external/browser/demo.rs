//! The demo's cluster, on which people see the dashboard first.

use super::driver::{Browser, Setup, wait};
use crate::support::foreground::Foreground;
use crate::support::treekeeper::Treekeeper;

#[test]
fn demo_dashboard_shows_every_state() {
    let treekeeper = Treekeeper::offline();
    let mut demo = Foreground::start(&treekeeper, &["demo", "--keep", "--fast"]);
    let address = demo.line_with("The dashboard: ").replace("The dashboard: ", "");
    let token = demo.line_with("Sign in with the token ");
    let token = token.rsplit(' ').next().expect("a token");
    demo.line_with("Edit ");
    let browser = Browser::start(Setup::default());
    browser.open(&format!("{address}/login"));
    browser.fill("#token", token);
    browser.press("Sign in");
    for word in [
        "commit failed and is still live",
        "newest",
        "1 changed",
        "converged",
        "deploying",
        "failed",
        "missing",
        "no space left",
    ] {
        wait(word, || browser.text().contains(word));
    }
    demo.signal("-INT");
    assert_eq!(demo.finish().0, 0);
}
