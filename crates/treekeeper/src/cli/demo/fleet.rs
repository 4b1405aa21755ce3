//! The three clusters of the demo's last chapter, each below a znode of the demo's own cluster.

use std::fs;
use std::path::PathBuf;

use treekeeper_config as config;
use treekeeper_model::Problem;
use treekeeper_session::short_lived::on_session;
use treekeeper_sync::exchange::{Client, Kind, Mode};

use super::stage::{DemoEnvironment, write};
use crate::cli::runtime::block_on_to_the_end;

const CLUSTERS: [(&str, &str); 3] = [("dev-1", "dev"), ("prod-1", "prod"), ("prod-2", "prod")];

const STAGES: &str = "
[[stage]]
name = 'dev'
soak = '1s'

[[stage]]
name = 'prod'
approve = true
max_parallel = 1
";

/// The configuration with three clusters; the one with a single cluster is restored when this is dropped.
pub struct Fleet {
    file: PathBuf,
    single: String,
}

impl Fleet {
    /// Creates and syncs the clusters, and adds them to the configuration.
    ///
    /// # Errors
    /// A server that is gone, a file that cannot be written.
    pub fn set_up(environment: &DemoEnvironment) -> Result<Fleet, Problem> {
        let file = environment.configuration();
        // The single-cluster configuration is kept so that it can be restored after the chapter.
        let single = config::read_text(&file)?;
        let mut text = single.clone() + STAGES;

        // Each cluster is a chroot on the demo's one server.
        for (name, stage) in CLUSTERS {
            block_on_to_the_end(on_session(&environment.inner, async |session| {
                Ok(session
                    .create(&format!("/{name}"), b"", Kind::Own(Mode::Persistent))
                    .await?)
            }))?;
            let connect = format!("{}/{name}", environment.inner.connect);
            environment.run(
                &format!(
                    "treekeeper sync --zookeeper {}",
                    treekeeper_model::shell_word(&connect)
                ),
                "never",
            )?;
            text += &format!(
                "[clusters.{name}]\nstage = '{stage}'\nzookeeper = {}\n",
                toml::Value::from(connect)
            );
        }

        write(&file, &text)?;
        Ok(Fleet { file, single })
    }
}

impl Drop for Fleet {
    fn drop(&mut self) {
        // The next command reports a directory that cannot be written to.
        let _ = fs::write(&self.file, &self.single);
    }
}
