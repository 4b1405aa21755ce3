//! The check of the owed reindexes: counts the old documents, and reloads a collection once they are gone.

mod count;
mod documents;
mod segments;

use jiff::{SignedDuration, Timestamp};
use treekeeper_model::follow_up::{Reload, StepResult};
use treekeeper_model::reindex::{Batch, DocumentCount, Formats, Reindex, Trail};
use treekeeper_model::skipped::ReplicaChanges;

use self::count::count;
use self::documents::{Documents, Uncounted};
use super::api::{Configsets, Nodes};
use super::cloud::{Collection, SolrCloud};
use super::reload::reload;
use super::schema::{Index, IndexQuery, LiveSchema, read_indexes};

/// How long a collection that is filling again may keep its size before it counts as full.
const REFILL_PAUSE_MAX: SignedDuration = SignedDuration::from_mins(10);

/// The time after a write in which nobody is expected to have reloaded and reindexed.
const TIMELY_MARK_MAX: SignedDuration = SignedDuration::from_mins(1);

/// A reindex to check.
pub struct DueReindex {
    pub reindex: Reindex,
    /// Whether the health checks that judge its commit still run.
    pub is_watched: bool,
    /// Whether it is only advised, and so needs no reload.
    pub is_advised: bool,
}

/// The circumstances of a check.
#[derive(Clone, Copy)]
pub struct ReindexTerms {
    pub may_reload: bool,
    pub now: Timestamp,
}

/// The result of a check.
#[derive(Debug, Default)]
pub struct ReindexResults {
    /// Each reindex as it was, and as it is now; `None` if its record ends.
    pub changes: Vec<(Reindex, Option<Reindex>)>,
    /// The collections that were reloaded, and the effect of each reload on the skipped replicas.
    pub reloads: Vec<(String, ReplicaChanges)>,
}

/// Checks the reindexes, one collection at a time.
pub async fn check_reindexes(
    solr: &impl Nodes,
    configsets: &impl Configsets,
    due: &[DueReindex],
    terms: ReindexTerms,
) -> ReindexResults {
    let reloads = Vec::from_iter(due.iter().map(|it| Reload::new(it.reindex.configset.clone())));
    let clouds = configsets.clouds(&Vec::from_iter(&reloads)).await;
    let mut silence = clouds.as_ref().err().cloned();
    let mut results = ReindexResults::default();

    for DueReindex {
        reindex,
        is_watched,
        is_advised,
    } in due
    {
        // Without its configset, there is no cloud, and no collection either.
        let absent = SolrCloud::default();
        let cloud = clouds.iter().find_map(|all| all.get(&reindex.configset));
        let cloud = cloud.unwrap_or(&absent);
        let collection = cloud.collections.iter().find(|it| it.name == reindex.collection);

        let mut next = reindex.clone();
        next.obstacle = None;
        let goes_on = match (collection, &silence) {
            _ if !reindex.is_owed() && !is_watched => Ok(false),
            (None, _) if clouds.is_ok() && cloud.unknown.is_empty() => Ok(false),
            (_, Some(why)) => Err(Uncounted::Silent(why.clone())),
            (None, None) => Err(Uncounted::Refused(
                "the collection's state cannot be read".to_owned(),
            )),
            (Some(collection), None) => {
                let check = Check {
                    solr,
                    configsets,
                    cloud,
                    collection,
                    terms,
                };
                if *is_advised {
                    check.advise(&mut next).await
                } else {
                    check.run(&mut next, *is_watched, &mut results).await
                }
            }
        };

        if let Err(Uncounted::Silent(why)) = &goes_on {
            silence = Some(why.clone());
        }
        let goes_on = goes_on.unwrap_or_else(|(Uncounted::Silent(why) | Uncounted::Refused(why))| {
            next.obstacle = Some(format!("the progress is unknown: {why}"));
            next.is_owed() || has_just_grown(&next, terms.now)
        });
        results.changes.push((reindex.clone(), goes_on.then_some(next)));
    }
    results
}

fn has_just_grown(reindex: &Reindex, now: Timestamp) -> bool {
    let age = reindex.refilled_at.map(|at| now.duration_since(at));
    age.is_some_and(|age| age.abs() < REFILL_PAUSE_MAX)
}

fn unreadable_schema() -> Uncounted {
    Uncounted::Refused("the schema cannot be read".to_owned())
}

/// Whether a read waits for the segments that Solr omits during indexing.
#[derive(PartialEq)]
enum Patience {
    Glance,
    Complete,
}

/// The check of one collection.
struct Check<'a, N, C> {
    solr: &'a N,
    configsets: &'a C,
    cloud: &'a SolrCloud,
    collection: &'a Collection,
    terms: ReindexTerms,
}

impl<N: Nodes, C: Configsets> Check<'_, N, C> {
    /// Updates a reindex, and returns whether its record stays.
    async fn run(
        &self,
        reindex: &mut Reindex,
        is_watched: bool,
        results: &mut ReindexResults,
    ) -> Result<bool, Uncounted> {
        if reindex.is_owed() {
            let is_clean = self.is_clean(reindex).await;
            reindex.is_confirmed |= !matches!(is_clean, Ok(true));
            if !reindex.is_confirmed {
                return Ok(false);
            }
            if !is_clean? || !self.reload(reindex, results).await {
                return Ok(true);
            }
            reindex.refilled_at = Some(self.terms.now);
        }

        // Until the collection is full again, a failed health check says nothing about the commit.
        if !is_watched {
            return Ok(false);
        }
        let Some(documents) = self.documents(reindex) else {
            return Ok(false);
        };
        let total = documents.total().await?;
        if reindex.count.is_none_or(|count| count.total != total) {
            reindex.refilled_at = Some(self.terms.now);
        }
        reindex.count = Some(DocumentCount { old: 0, total });
        Ok(total < reindex.documents_max && (total == 0 || has_just_grown(reindex, self.terms.now)))
    }

    /// Updates an advised reindex, and returns whether old documents remain.
    async fn advise(&self, reindex: &mut Reindex) -> Result<bool, Uncounted> {
        if self.recount(reindex).await?.is_some() {
            return Ok(true);
        }

        let schema = self.schema(reindex).await?;
        let index = self.index(Patience::Complete).await;
        reindex
            .formats
            .retain(|field, _| schema.may_have_values(&index, field));
        if reindex.formats.is_empty() {
            return Ok(false);
        }
        let analyses = schema.analyses(&reindex.formats).ok_or_else(unreadable_schema)?;
        Ok(self.mark_and_count(reindex, &schema, &analyses, &index).await? > 0)
    }

    /// Updates the count, and returns whether the index is known to hold nothing from another schema.
    async fn is_clean(&self, reindex: &mut Reindex) -> Result<bool, Uncounted> {
        let recounted = self.recount(reindex).await?;
        if recounted.is_some() && !segments::show_every_change(reindex) {
            return Ok(false);
        }

        let schema = self.schema(reindex).await?;
        let formats = schema.formats(&reindex.formats).ok_or_else(unreadable_schema)?;
        let (old, index) = match recounted {
            Some((old, index)) => (Ok(old), index),
            None => {
                let index = self.index(Patience::Complete).await;
                (
                    self.mark_and_count(reindex, &schema, &formats, &index).await,
                    index,
                )
            }
        };
        if let Err(Uncounted::Silent(why)) = old {
            return Err(Uncounted::Silent(why));
        }

        let is_contradicted = schema.is_contradicted(&index, &formats);
        // The segments alone can be evidence, as after the restore of a backup, whose documents keep their versions.
        let batches = reindex.batches.iter().map(|batch| &batch.formats);
        let may_be_hidden = batches
            .chain([&reindex.formats])
            .any(|earlier| schema.may_hide(&index, earlier, &formats));
        if index.gap.is_none() && !is_contradicted && !may_be_hidden {
            return Ok(true);
        }

        match (old?, index.gap) {
            (0, _) if is_contradicted => {
                let why = "segments still hold a field in its old form, until all documents are deleted";
                reindex.obstacle = Some(why.to_owned());
                Ok(false)
            }
            (0, Some(why)) => Err(Uncounted::Refused(why)),
            (old, _) => Ok(old == 0),
        }
    }

    /// Counts again with the stored marks, and returns the number of old documents and the segments if that shows any.
    async fn recount(&self, reindex: &mut Reindex) -> Result<Option<(u64, Index)>, Uncounted> {
        if reindex.configset.name() != self.collection.configset {
            let configs = SolrCloud::root_of(&reindex.configset).join("configs");
            let moved = format!("{}/{}", configs.as_str(), self.collection.configset);
            reindex.configset = treekeeper_model::ZnodePath::parse_live(&moved)
                .map_err(|_| Uncounted::Refused("the name of its configset is invalid".to_owned()))?;
            reindex.reloads = reindex.reloads.saturating_add(1);
        }

        if reindex.reloads > 0 {
            return Ok(None);
        }
        let Some(documents) = self.documents(reindex) else {
            return Ok(None);
        };
        let index = self.index(Patience::Glance).await;
        match count(&documents, &index, reindex).await {
            Ok(0) | Err(Uncounted::Refused(_)) => Ok(None),
            old => Ok(Some((old?, index))),
        }
    }

    async fn schema(&self, reindex: &Reindex) -> Result<LiveSchema, Uncounted> {
        let files = self.configsets.files(&reindex.configset).await;
        Ok(LiveSchema::of(
            files.ok_or_else(unreadable_schema)?,
            &self.collection.own_files,
        ))
    }

    async fn index(&self, patience: Patience) -> Index {
        let query = IndexQuery {
            collections: [self.collection.name.clone()].into(),
            is_advisory: patience == Patience::Glance,
            ..IndexQuery::default()
        };
        read_indexes(self.solr, &query).await.take(&self.collection.name)
    }

    /// Ends the batch of the earlier formats if the schema has changed, and counts the old documents. `index` must
    /// have been read before, so that its segments hold nothing above the marks.
    async fn mark_and_count(
        &self,
        reindex: &mut Reindex,
        schema: &LiveSchema,
        formats: &Formats,
        index: &Index,
    ) -> Result<u64, Uncounted> {
        let (documents, mut marks) = Documents::find(self.solr, self.collection, &schema.handlers).await?;
        let bounds = std::mem::take(&mut reindex.bounds);
        if reindex.formats != *formats {
            for (shard, mark) in &mut marks {
                *mark = bounds.get(shard).map_or(*mark, |bound| *bound.min(mark));
            }
            let age = reindex.broken_at.map(|at| self.terms.now.duration_since(at));
            reindex.is_marked_late = age.is_some_and(|age| age > TIMELY_MARK_MAX);

            let formats = std::mem::replace(&mut reindex.formats, formats.clone());
            reindex.batches.push(Batch {
                formats,
                marks,
                segments_until: segments::newest(index, &bounds),
            });
            reindex.count = None;
            reindex.trail = Trail::default();
        }
        reindex.reloads = 0;
        reindex.handler = Some(documents.handler.clone());
        count(&documents, index, reindex).await
    }

    fn documents(&self, reindex: &Reindex) -> Option<Documents<'_, N>> {
        Some(Documents {
            solr: self.solr,
            collection: self.collection,
            handler: reindex.handler.clone()?,
        })
    }

    /// Reloads the collection, since Lucene refuses a field's new form until then. Returns whether that has worked.
    async fn reload(&self, reindex: &mut Reindex, results: &mut ReindexResults) -> bool {
        if !self.terms.may_reload {
            reindex.obstacle = Some("the reload waits until the cluster is resumed".to_owned());
            return false;
        }

        let others = self.cloud.users(&reindex.configset).map(|it| it.name.clone());
        let only_this = Reload {
            done: others.filter(|name| *name != reindex.collection).collect(),
            ..Reload::new(reindex.configset.clone())
        };
        let round = reload(Some(self.solr), self.configsets, &[&only_this]).await;
        if round.reloaded.contains(&reindex.collection) {
            results.reloads.push((reindex.collection.clone(), round.replicas));
            return true;
        }

        // Solr's own message can quote the configset, and this text is also shown without a token.
        let why = match round.results.into_iter().map(|(_, result)| result).max() {
            Some(StepResult::Refused(_) | StepResult::BrokenBefore(_)) => {
                "Solr refuses to reload the collection"
            }
            _ if self.collection.is_read_only => "a read-only collection cannot be reloaded",
            _ => "the reload of the collection has no result yet",
        };
        reindex.obstacle = Some(why.to_owned());
        false
    }
}
