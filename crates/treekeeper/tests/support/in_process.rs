//! A syncer in the test's own process, for what no command shows.

use treekeeper_app::deploy::syncer::Syncer;
use treekeeper_app::settings::Settings;
use treekeeper_config::Overrides;

use crate::support::fixture::Fixture;

/// Returns a syncer that connects through the fixture's proxy, and its settings.
pub fn syncer(fixture: &Fixture, configuration: &str) -> (Settings, Syncer) {
    let settings = Settings::read(&Overrides {
        config: Some(fixture.treekeeper.file("in-process.toml", configuration)),
        zookeeper: Some(fixture.proxy().connect(fixture.connect())),
        url: Some(fixture.repository.url()),
        tree_directory: Some(fixture.repository.place("state")),
        ..Overrides::default()
    });
    let settings = settings.unwrap();
    let connection = settings.connection().unwrap();
    let syncer = settings.syncer(connection, None, "a-test".to_owned()).unwrap();
    (settings, syncer)
}
