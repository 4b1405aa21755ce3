//! The number of old documents, from their versions and from their segments.
//!
//! Each of the two can miss old documents, but neither invents any, so a reindex ends only when both show none.

use treekeeper_model::reindex::{Batch, Checkpoint, DocumentCount, Marks, Reindex};

use super::documents::{Documents, Uncounted};
use super::segments;
use crate::api::Nodes;
use crate::schema::{Index, outdated};

const NOT_INDEXED_AGAIN: &str = "they were only updated in place, or their replacements await a hard commit";

/// Counts the documents into the record, and returns the number of old ones. `index` must have been read before.
pub(super) async fn count(
    documents: &Documents<'_, impl Nodes>,
    index: &Index,
    reindex: &mut Reindex,
) -> Result<u64, Uncounted> {
    let untouched = untouched(documents, reindex).await?;
    let mut by_versions = untouched;
    let mut by_segments = segments::old_documents(index, reindex);
    if let Some(checkpoint) = &reindex.checkpoint {
        let unchanged = documents.between(&Marks::new(), &checkpoint.marks).await?;
        by_versions = by_versions.max(unchanged.saturating_sub(checkpoint.current));
        let unmoved = segments::live_documents(index, &checkpoint.segments_until);
        by_segments = by_segments.max(unmoved.saturating_sub(checkpoint.current));
    }
    let known = by_versions.max(by_segments);

    // One kind of evidence has lost documents, and the other could be next.
    if by_versions != by_segments {
        let marks = documents.marks().await?;
        if segments::are_at_rest(index, &marks) {
            let segments_until = segments::newest(index, &Marks::new());
            reindex.checkpoint = Some(Checkpoint {
                marks,
                current: segments::live_documents(index, &segments_until).saturating_sub(known),
                segments_until,
            });
        }
    }

    // Segments lag behind until the next hard commit.
    let total = documents.total().await?.max(by_versions);
    let old = if by_versions > 0 {
        by_versions
    } else {
        known.min(total)
    };
    if untouched == 0 && old > 0 {
        reindex.obstacle = Some(NOT_INDEXED_AGAIN.to_owned());
    }
    reindex.count = Some(DocumentCount { old, total });
    reindex.documents_max = reindex.documents_max.max(total);
    Ok(old)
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
