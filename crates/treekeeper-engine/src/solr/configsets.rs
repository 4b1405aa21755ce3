//! The configsets in ZooKeeper during a reload: their collections, and the secrets that Solr's errors must not show.

use std::collections::{BTreeMap, BTreeSet};

use treekeeper_model::follow_up::Reload;
use treekeeper_model::{SecretPaths, ZnodePath};
use treekeeper_process::plaintext;
use treekeeper_process::progress::{Amount, NOTE, Progress};
use treekeeper_secrets::{MASK, SecretNames, is_secret_place, secrets_in};
use treekeeper_session::{self as zk, Session};
use treekeeper_solr::{Configsets, FileSet, SolrCloud, SolrMessage};
use treekeeper_sync::exchange::Client;
use treekeeper_sync::operation::Timestamp;

use super::collections::{read_collection, read_collections};

/// A shorter value would also mask parts of words.
const SECRET_BYTES_MIN: usize = 3;

/// The configsets of one cluster, on one session.
pub struct LiveConfigsets<'a> {
    pub session: &'a Session,
    pub secret_names: &'a SecretNames,
    /// The znodes that hold decrypted data.
    pub decrypted: SecretPaths,
    pub is_in_stage: bool,
    pub progress: &'a Progress,
}

impl Configsets for LiveConfigsets<'_> {
    async fn clouds(&self, reloads: &[&Reload]) -> Result<BTreeMap<ZnodePath, SolrCloud>, String> {
        let roots: BTreeSet<ZnodePath> = reloads
            .iter()
            .map(|reload| SolrCloud::root_of(&reload.configset))
            .collect();
        let read = read_collections(self.session, &Vec::from_iter(roots))
            .await
            .map_err(|error| error.to_string())?;

        let mut clouds = BTreeMap::new();
        for Reload { configset, .. } in reloads {
            let stat = self.session.stat(configset.as_str()).await;
            if stat.map_err(|error| error.to_string())?.is_some() {
                clouds.insert(
                    configset.clone(),
                    SolrCloud::of(&SolrCloud::root_of(configset), &read),
                );
            }
        }
        Ok(clouds)
    }

    async fn cloud_of(&self, configset: &ZnodePath, collection: &str) -> Option<SolrCloud> {
        let root = SolrCloud::root_of(configset);
        let read = read_collection(self.session, &root, collection).await.ok()?;
        Some(SolrCloud::of(&root, &read))
    }

    async fn files(&self, configset: &ZnodePath) -> Option<FileSet> {
        let live = zk::observe_permitted(self.session, configset, None).await.ok()?;
        Some(FileSet::of_live(&live, configset))
    }

    async fn mask(&self, configset: &ZnodePath, messages: Vec<&mut SolrMessage>) {
        let secrets = self.secrets_of(configset).await;
        for message in messages {
            match &secrets {
                Some(secrets) => message.text = self.without(secrets, &message.text),
                None => {
                    plaintext::withhold("Solr", &message.text);
                    message.withhold(plaintext::WITHHELD);
                }
            }
        }
    }

    fn are_promoted(&self) -> bool {
        self.is_in_stage
    }

    fn time(&self) -> Timestamp {
        Timestamp::now()
    }

    fn begin_progress(&self, collections: usize) {
        self.progress
            .begin("reloading collections", Amount::Known(collections));
    }

    fn advance_progress(&self) {
        self.progress.advance(1);
    }

    fn report_wait(&self, message: &str) {
        tracing::info!(target: NOTE, "{message}");
    }
}

impl LiveConfigsets<'_> {
    /// Returns a message of Solr without the secrets of a configset.
    pub async fn masked(&self, configset: &ZnodePath, message: &str) -> String {
        let Some(secrets) = self.secrets_of(configset).await else {
            plaintext::withhold("Solr", message);
            return plaintext::WITHHELD.to_owned();
        };
        self.without(&secrets, message)
    }

    fn without(&self, secrets: &[String], message: &str) -> String {
        let masked = secrets
            .iter()
            .fold(message.to_owned(), |text, secret| text.replace(secret, MASK));
        self.secret_names.mask(&masked).into_owned()
    }

    /// Returns the values in a configset that plans mask, the longest first; `None` if they cannot all be known.
    async fn secrets_of(&self, configset: &ZnodePath) -> Option<Vec<String>> {
        if self.decrypted.has_any_within(configset) {
            return None;
        }
        let files = zk::observe_permitted(self.session, configset, None).await.ok()?;
        if files
            .find(configset)
            .is_some_and(|top| files.walk_from(top).any(|id| files.content(id).is_unread()))
        {
            return None;
        }

        let names = self.secret_names;
        let mut found = Vec::new();
        for id in files.walk() {
            let text = String::from_utf8_lossy(&files.content(id).data);
            let all = is_secret_place(&files.path(id), names).then_some(0..text.len());
            let values = secrets_in(&text, names)
                .into_iter()
                .chain(all)
                .flat_map(|range| text[range].lines());
            let values = values.map(|value| value.trim().trim_matches(['"', '\'']));
            found.extend(
                values
                    .filter(|value| value.len() >= SECRET_BYTES_MIN)
                    .map(str::to_owned),
            );
        }
        found.sort_by_key(|secret| std::cmp::Reverse(secret.len()));
        Some(found)
    }
}
