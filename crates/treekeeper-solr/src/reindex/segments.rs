//! The old documents by the evidence of segments.
//!
//! An in-place update raises a document's `_version_` without indexing it again, but leaves it in its segment.

use treekeeper_model::reindex::{Marks, Reindex};

use crate::load_times::COUNTER_BITS;
use crate::schema::{Index, is_visible, outdated};

/// Returns the time of each shard's newest segment, or that of the shard's bound if it is earlier.
pub(super) fn newest(index: &Index, bounds: &Marks) -> Marks {
    let mut times = Marks::new();
    for (shard, segments) in &index.segments {
        let bound = bounds.get(shard).map_or(u64::MAX, |bound| bound >> COUNTER_BITS);
        let created = segments.iter().map(|segment| segment.created);
        times.extend(
            created
                .filter(|at| *at <= bound)
                .max()
                .map(|at| (shard.clone(), at)),
        );
    }
    times
}

/// Counts the live documents of the segments that can only hold documents of another schema.
pub(super) fn old_documents(index: &Index, reindex: &Reindex) -> u64 {
    let mut old = 0;
    for (shard, segments) in &index.segments {
        for segment in segments {
            let mut are_earlier_outdated = true;
            for batch in &reindex.batches {
                let is_outdated = outdated(&batch.formats, &reindex.formats).next().is_some();
                if batch
                    .segments_until
                    .get(shard)
                    .is_some_and(|until| segment.created <= *until)
                {
                    if is_outdated && (are_earlier_outdated || !segment.is_merged) {
                        old += segment.live_documents;
                    }
                    break;
                }
                are_earlier_outdated &= is_outdated;
            }
        }
    }
    old
}

/// Counts the live documents of the segments that each shard has created until a time.
pub(super) fn live_documents(index: &Index, until: &Marks) -> u64 {
    let mut live = 0;
    for (shard, until) in until {
        let segments = index.segments.get(shard).into_iter().flatten();
        let earlier = segments.filter(|segment| segment.created <= *until);
        live += earlier.map(|segment| segment.live_documents).sum::<u64>();
    }
    live
}

/// Counts the live documents of all merged segments.
pub(super) fn merged_documents(index: &Index) -> u64 {
    let merged = index.segments.values().flatten().filter(|it| it.is_merged);
    merged.map(|segment| segment.live_documents).sum()
}

/// Returns whether any segment shows an in-place update.
pub(super) fn have_updates(index: &Index) -> bool {
    index.segments.values().flatten().any(|it| it.has_updates)
}

/// Returns whether the segments and the queries, whose highest versions are `marks`, show the same documents.
pub(super) fn are_at_rest(index: &Index, marks: &Marks) -> bool {
    let is_committed = |(shard, mark): (&String, &u64)| {
        mark >> COUNTER_BITS <= index.committed_at.get(shard).copied().unwrap_or(0)
    };
    index.gap.is_none() && marks.iter().all(is_committed)
}

/// Returns whether the segments alone can show that no document is old.
pub(super) fn show_every_change(Reindex { batches, formats, .. }: &Reindex) -> bool {
    let mut earlier = batches.iter().map(|batch| &batch.formats);
    earlier.all(|old| outdated(old, formats).all(|field| is_visible(field, old, formats)))
}
