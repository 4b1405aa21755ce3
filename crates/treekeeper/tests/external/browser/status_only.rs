//! The dashboard of a daemon that has ZooKeeper credentials and no tokens.

use insta::assert_snapshot;

use super::driver::{Browser, Setup, wait};
use crate::support::fixture::Fixture;

#[test]
fn pages_without_a_token_have_the_status_and_say_how_to_create_one() {
    let fixture = Fixture::builder().logins("").build();
    fixture.commit_tree("/app\n  owner = 'only-for-payroll'\n");
    let (_daemon, address) = fixture.serve(&["--poll", "1s"]);
    let browser = Browser::start(Setup::default());
    browser.open(&format!("http://{address}/"));
    wait("the deployment", || browser.has(".timeline"));
    assert!(browser.text().contains("treekeeper token new"));
    assert_eq!(browser.complaints(), Vec::<String>::new());

    for page in ["/plan", "/activity", "/tree"] {
        browser.click(&format!("nav a[href='{page}']"));
        assert_eq!(browser.texts("main h1"), ["Sign-in required"], "{page}");
        assert!(!browser.source().contains("only-for-payroll"), "{page}");
    }
    assert_snapshot!(browser.texts("main p").join("\n"), @"
    This daemon has ZooKeeper credentials, so it shows only the status without a token.
    Create a token with treekeeper token new ada --role viewer >> tokens, and name that file in --tokens, or in tokens of [serve]. Then restart the daemon and sign in.
    Overview (401)
    ");
}
