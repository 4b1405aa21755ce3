//! The overview's table of Solr collections. A record that cannot be read is shown as unknown.

use treekeeper_app::service::{Answer, Query};
use treekeeper_model::follow_up::{FollowUpStep, FollowUps, Reload};
use treekeeper_model::{NAMED_MAX, ZnodePath, listed};
use treekeeper_status::ClusterStatus;

use super::reads::read_optional;
use super::{BAD, GOOD, ROWS_MAX, WAIT};
use crate::server::RequestContext;
use crate::server::form::address;

/// The collections of a cluster that need attention.
#[derive(Default)]
pub(super) struct Collections {
    pub(super) rows: Vec<Row>,
    pub(super) omitted: usize,
    /// Why the list may be incomplete.
    pub(super) faults: Vec<String>,
}

/// One collection.
pub(super) struct Row {
    pub(super) name: String,
    pub(super) configset: String,
    pub(super) address: String,
    pub(super) reload: LastReload,
}

/// The result of the last reload for a configset.
pub(super) struct LastReload {
    pub(super) tone: &'static str,
    pub(super) word: &'static str,
    pub(super) detail: String,
}

impl Collections {
    /// Reads the collections; `None` without `[solr]`, or if the daemon shows only the status.
    pub(super) async fn read(context: &RequestContext, status: &ClusterStatus) -> Option<Collections> {
        if !context.handle.has_solr() || context.shows_only_status() {
            return None;
        }

        let answer = read_optional(context, Query::Collections).await;
        let unreadable = || Collections {
            faults: vec!["The collections cannot be read from ZooKeeper.".to_owned()],
            ..Collections::default()
        };
        let Some(Answer::Collections(clouds)) = answer.as_deref() else {
            return Some(unreadable());
        };
        let Some(reading) = status.reading() else {
            return Some(unreadable());
        };

        let mut table = Collections::default();
        for (root, cloud) in clouds {
            if !cloud.unknown.is_empty() {
                table
                    .faults
                    .push(format!("{} cannot be read.", listed(&cloud.unknown, NAMED_MAX)));
            }
            for collection in &cloud.collections {
                // Any client can write the name of a configset, so it need not be a valid one.
                let path = format!("{}/{}", root.join("configs").as_str(), collection.configset);
                table.rows.push(Row {
                    name: collection.name.clone(),
                    configset: collection.configset.clone(),
                    address: address("/tree", &[("path", &path)]),
                    reload: match ZnodePath::parse_live(&path) {
                        Ok(path) => LastReload::of(&path, &reading.observation.follow_ups),
                        Err(_) => LastReload::new(BAD, "unknown", "the name of the configset is invalid"),
                    },
                });
            }
        }

        table.rows.retain(|row| row.reload.tone != GOOD);
        table.omitted = table.rows.len().saturating_sub(ROWS_MAX);
        table.rows.truncate(ROWS_MAX);
        Some(table)
    }
}

impl LastReload {
    fn new(tone: &'static str, word: &'static str, detail: &str) -> LastReload {
        LastReload {
            tone,
            word,
            detail: detail.to_owned(),
        }
    }

    /// Returns the state of a configset's last reload, according to the stored records.
    fn of(configset: &ZnodePath, stored: &FollowUps) -> LastReload {
        if let Some(fault) = stored.faults().next() {
            return LastReload::new(BAD, "unknown", &fault.to_string());
        }

        let step = step_name(configset);
        let mut failures = stored.log.partial().into_iter().flat_map(|log| &log.failures);
        if let Some(failure) = failures.find(|failure| failure.is_open && failure.step == step) {
            let word = if failure.is_refusal { "failed" } else { "warning" };
            return LastReload::new(BAD, word, &failure.reason);
        }
        if let Some(owed) = stored.known_owed()
            && owed.steps.iter().any(|owed| owed.name() == step)
        {
            return LastReload::new(
                WAIT,
                "owed",
                owed.attempt.as_ref().map_or("", |attempt| &attempt.reason),
            );
        }
        if stored
            .known_skipped()
            .is_some_and(|skipped| skipped.configsets.contains_key(configset))
        {
            return LastReload::new(WAIT, "incomplete", "some replicas missed the reload");
        }

        // A successful reload leaves no record, so it cannot be told from none.
        LastReload::new(GOOD, "no failure", "")
    }
}

/// Returns the name under which the failure log has the reloads for a configset.
fn step_name(configset: &ZnodePath) -> String {
    FollowUpStep::Reload(Reload::new(configset.clone())).name()
}
