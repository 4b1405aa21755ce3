//! `serve` in an incident: it stays closed, says what it does not know, and does what was reviewed.

use treekeeper_testkit::waiting::wait;

use super::serve::{Desk, get};
use super::serve_access::{serve, token};

#[test]
fn revoking_the_last_token_admits_nobody() {
    let desk = Desk::new();
    token(&desk, "ada", "admin");
    let (mut daemon, address) = serve(&desk);
    wait("the first look", || get(&address, "/readyz").0 == 200);
    desk.treekeeper.file("tokens", "# nobody\n");
    daemon.signal("-HUP");
    daemon.line_with("The configuration was read again.");
    assert_eq!(get(&address, "/api/v1/status").0, 401);
}
