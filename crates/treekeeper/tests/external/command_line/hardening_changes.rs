//! A hardened cluster whose hosts have client certificates.

use crate::support::commands::machine::configured;
use crate::support::commands::machine::{DEPLOY, LIMITED};
use crate::support::fixture::Fixture;
use crate::support::foreground::Foreground;
use crate::support::keys::{ClientCertificate, Keys, start_with_tls};
use crate::support::treekeeper::Treekeeper;
use treekeeper_testkit::waiting::wait as until;

#[test]
fn agents_deploy_with_client_certificates_and_pick_up_renewals() {
    let keys = Keys::make();
    let mut zookeeper = start_with_tls(&keys, ClientCertificate::Required);
    let fixture = Fixture::builder().on(&zookeeper.address()).build();
    let secure = zookeeper.secure_address();
    let syncer = Treekeeper::new(&secure, fixture.repository.path());
    let of_syncer = keys.issue("ops", "ops");
    let harden = |hosts: &str| {
        syncer.configure(&format!(
            "{of_syncer}[acl.principals]\nhosts = [{hosts}]\n[acl.hardening]\nagents = ['hosts']"
        ));
        syncer.run(&["acl", "harden", "--apply"]).expect(0);
    };
    harden("'x509:CN=web-1', 'x509:CN=web-2'");
    let first = fixture.commit("first", &[("a.zk", "/a\n  n = 1\n")]);
    syncer.run(&["sync"]).expect(0);
    let mut agents = ["web-1", "web-2"].map(|name| {
        let machine = configured(
            &fixture,
            name,
            &format!("{DEPLOY}{LIMITED}{}", keys.issue(name, name)),
        );
        let mut agent = Foreground::start_with_messages(&machine, &["agent", "-z", &secure]);
        agent.line_with(&format!("deployed {first:.12}"));
        (agent, machine)
    });
    // Only the renewed certificate is admitted from now on.
    keys.issue("web-2", "renewed");
    zookeeper.kill();
    zookeeper.start_again();
    until("the TLS port", || syncer.run(&["ls"]).status == 0);
    harden("'x509:CN=web-1', 'x509:CN=renewed'");
    let second = fixture.commit("second", &[("a.zk", "/a\n  n = 2\n")]);
    syncer.run(&["sync"]).expect(0);
    for (agent, _) in &mut agents {
        agent.line_with(&format!("deployed {second:.12}"));
    }
    syncer.run(&["acl", "harden"]).expect(0);
}
