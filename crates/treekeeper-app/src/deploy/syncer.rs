//! The syncer bundles the connection options, the policy and the actor of a cluster's operations.

use treekeeper_engine::solr::Solr;
use treekeeper_engine::{ConnectionOptions, Job, RepositorySource};
use treekeeper_model::safeguards::Safeguards;
use treekeeper_promotion::OnFailure;
use treekeeper_session::SessionOptions;
use treekeeper_sync::operation::{Context, Hook, Operation, Receipt};

use super::hooks::HookEnvironment;
use super::policy::SyncPolicy;
use crate::repository::memory::{GenerationOrigin, GenerationRecord};

/// The settings that all operations on a cluster share.
#[derive(Clone)]
pub struct Syncer {
    pub connection: SessionOptions,
    pub policy: SyncPolicy,
    /// Such as `user@machine`.
    pub actor: String,
    /// The id of the action that is being run. It is the prefix of the ids of its syncs.
    pub order: Option<String>,
    /// The `[[after_sync]]` commands that are not required.
    pub optional_hooks: Vec<Hook>,
    pub solr: Option<Solr>,
    pub safeguards: Safeguards,
    /// The configured response to a commit that a reload or a required command refuses.
    pub on_refusal: Option<OnFailure>,
    /// Whether a commit that passes here is promoted.
    pub is_in_stage: bool,
    pub hook_environment: HookEnvironment,
    /// The local record of the cluster's last seen generation, if a repository is configured.
    pub memory: Option<GenerationRecord>,
}

impl Syncer {
    /// Returns the options for connecting to the cluster.
    pub fn connection_options(&self) -> ConnectionOptions {
        ConnectionOptions::new(self.connection.clone(), self.policy.lock, &self.actor)
    }

    /// Returns the identity and limits of one operation.
    pub fn context(&self) -> Context {
        let mut context = self.policy.context(&self.actor);
        if let Some(order) = &self.order {
            context.sync_id = format!("{order}-{}", context.sync_id);
        }
        context
    }

    /// Returns the safeguards of the configuration, with the drift mode that a daemon's flag may have set.
    pub fn safeguards(&self) -> Safeguards {
        let mut safeguards = self.safeguards.clone();
        safeguards.list.extend(self.policy.drift_safeguard());
        safeguards.list.sort();
        safeguards
    }

    /// Returns the job of an operation.
    pub fn job(&self, operation: Operation, repository: Option<RepositorySource>) -> Job {
        Job {
            operation,
            repository,
            solr: self.solr.clone(),
            cluster: None,
        }
    }

    /// Records the receipt's generation, and adds a warning if the cluster was rewound since an earlier command.
    pub(crate) fn remember(&self, receipt: &mut Receipt) {
        let is_sync = receipt.revision.is_some() && receipt.follow_up.sync_id.is_some();
        // A daemon on this machine may already have recorded the operation's own write.
        let origin = if receipt.generation >= Some(receipt.known_generation) {
            GenerationOrigin::Current
        } else if is_sync && receipt.outcome.is_success() {
            GenerationOrigin::Synced
        } else {
            GenerationOrigin::Read
        };
        if let (Some(memory), Some(generation)) = (&self.memory, receipt.generation) {
            let warning = memory.note_generation(generation, origin);
            if !receipt.is_rewind_reported {
                receipt.warn_all(warning);
            }
        }
        // A restore that loses only this write must be noticed too.
        if let (Some(memory), Some(written)) = (&self.memory, receipt.writes.written_generation) {
            memory.note_generation(written, GenerationOrigin::Current);
        }
    }
}
