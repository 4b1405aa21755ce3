//! The number of old documents, from their versions and from their segments.
//!
//! Each of the two can miss old documents, but neither invents any, so a reindex ends only when both show none. Documents
//! that may have escaped both are doubtful, and count as old too.

use treekeeper_model::reindex::{Batch, Checkpoint, DocumentCount, Marks, Reindex, Trail};

use super::documents::{Documents, Uncounted};
use super::segments;
use crate::api::Nodes;
use crate::schema::{Index, outdated};

const NOT_INDEXED_AGAIN: &str = "they were only updated in place, or their replacements await a hard commit";
const DOUBTFUL: &str = "Solr has merged documents that were updated in place, so their age is \
                        unknown; if you have sent all documents again, give the reindex up";

/// Counts the documents into the record, and returns the number of old ones. `index` must have been read before.
pub(super) async fn count(
    documents: &Documents<'_, impl Nodes>,
    index: &Index,
    reindex: &mut Reindex,
) -> Result<u64, Uncounted> {
    let untouched = untouched(documents, reindex).await?;
    let mut by_versions = untouched;
    let mut by_segments = segments::old_documents(index, reindex);
    if let Some(checkpoint) = &reindex.trail.checkpoint {
        let unchanged = documents.between(&Marks::new(), &checkpoint.marks).await?;
        by_versions = by_versions.max(unchanged.saturating_sub(checkpoint.current));
        let unmoved = segments::live_documents(index, &checkpoint.segments_until);
        by_segments = by_segments.max(unmoved.saturating_sub(checkpoint.current));
    }
    let known = by_versions.max(by_segments);

    let mut shards = documents.collection.shards.keys();
    if shards.all(|shard| index.committed_at.contains_key(shard)) {
        note_doubt(&mut reindex.trail, index, by_segments.saturating_sub(by_versions));
        // One kind of evidence has lost documents, and the other could be next.
        if by_versions != by_segments {
            note_checkpoint(&mut reindex.trail, index, documents.marks().await?, known);
        }
    }

    // Segments lag behind until the next hard commit, so they can have more documents than the collection.
    let total = documents.total().await?.max(by_versions);
    let old = (known + reindex.trail.doubtful).min(total);
    if untouched == 0 && old > 0 {
        let why = if known > 0 { NOT_INDEXED_AGAIN } else { DOUBTFUL };
        reindex.obstacle = Some(why.to_owned());
    }
    reindex.count = Some(DocumentCount { old, total });
    reindex.documents_max = reindex.documents_max.max(total);
    Ok(old)
}

/// Doubts the documents that have left the old segments: Solr does not say whether it has replaced or merged them.
fn note_doubt(trail: &mut Trail, index: &Index, unversioned: u64) {
    let lost = trail.unversioned.saturating_sub(unversioned);
    trail.doubtful = (trail.doubtful + lost).min(segments::merged_documents(index));
    if trail.unversioned > 0 || segments::have_updates(index) {
        trail.unversioned = unversioned;
    }
}

/// Makes both kinds of evidence cover the `old` documents again, if the collection is at rest.
fn note_checkpoint(trail: &mut Trail, index: &Index, marks: Marks, old: u64) {
    if !segments::are_at_rest(index, &marks) {
        return;
    }
    let segments_until = segments::newest(index, &Marks::new());
    trail.checkpoint = Some(Checkpoint {
        marks,
        current: segments::live_documents(index, &segments_until).saturating_sub(old),
        segments_until,
    });
    trail.unversioned = 0;
}

/// Counts the documents that still have the version which they got under another schema.
async fn untouched(documents: &Documents<'_, impl Nodes>, reindex: &Reindex) -> Result<u64, Uncounted> {
    let mut old = 0;
    let mut after = Marks::new();
    for Batch { formats, marks, .. } in &reindex.batches {
        if outdated(formats, &reindex.formats).next().is_some() {
            old += documents.between(&after, marks).await?;
        }
        // A shard that was emptied has a lower mark than before.
        for (shard, mark) in marks {
            let highest = after.entry(shard.clone()).or_default();
            *highest = (*highest).max(*mark);
        }
    }
    Ok(old)
}
