//! The data types that all other crates share: paths, values, trees, ACLs, stored records, errors and their codes.
//!
//! This crate is pure, and knows no other crate of treekeeper but that of its derive macro. It names no command or flag.
//!
//! Start with [`Tree`], which holds both the [`DesiredTree`] of a commit and the [`LiveTree`] in ZooKeeper. Then read
//! [`cluster::ClusterReading`] for `/hosts` and the state, [`Observed`] for records that cannot be read, and [`Problem`]
//! for errors. [`code`] has the code of every error and warning.

pub mod code;
mod commit;
mod errors;
mod options;
mod records;
pub mod remedy;
mod strings;
mod values;
mod znodes;

pub use commit::acl_rules;
pub use commit::allowance::{AllowKind, Allowance, Allowed};
pub use commit::branch::{BranchChoice, GitFailure, Relation, TargetBranch};
pub use commit::desired::{
    DesiredNode, DesiredTree, MountWarnings, Mounted, MountedDirectory, Part, RootScope, SkippedFile,
};
pub use commit::file_finding::{Affected, ContentFault, FileFinding, Fingerprint};
pub use commit::source_file::SourceFile;
pub use commit::tree_digest::TreeDigest;
pub use errors::failure::{Failure, FailureKind};
pub use errors::problem::{self, Problem};
pub use options::choices::{Bump, OnDrift, Overlay};
pub use options::intent::Intent;
pub use options::layers::Layers;
pub use records::observed::{Observed, RecordFault};
pub use records::reason::Reason;
pub use records::{
    advice, audit, backup, cluster, deleted_acls, fleet_stop, follow_up, hardening, history, lock_queue,
    pauses, record, reindex, rewind, safeguards, skipped,
};
pub use strings::phrase::{
    CommandLine, CommandSpan, CommitSpan, Fragment, Phrase, Place, PlaceSpan, SpanKind,
};
pub use strings::printable::{printable, printable_json, quoted, unprintable, with_hidden};
pub use strings::spelling::{
    NAMED_BRIEF_MAX, NAMED_DETAILED_MAX, NAMED_MAX, NAMED_REVIEW_MAX, abridged, brief_duration, counted,
    from_hex, hex, listed, shell_word, thousands, utc, whole_seconds,
};
pub use strings::text::Text;
pub use strings::withhold::{WITHHELD, Withhold};
pub use strings::{file_path, subjects, text_file};
pub use values::codec::json;
pub use values::codec::verbatim::{
    KeyOrder, has_defined_data, is_of_zc_zk, merged_bytes, survives_as_properties, written_over,
};
pub use values::codec::{
    EncodeError, decode, decode_verbatim, encode, encode_entries, json_value, json_value_verbatim, write_json,
};
pub use values::data::{NodeData, Properties, paired_by_key};
pub use values::json_layout;
pub use values::key_merge::{KeyConflicts, KeyMerge};
pub use values::python;
pub use values::shared::{Chunk, ChunkBuilder, SharedBytes, Span};
pub use values::value::Value;
pub use values::version::{ClusterVersion, DataVersion, Revision, Zxid, short_version};
pub use znodes::encrypted::{Encrypted, Plaintext, SecretPaths};
pub use znodes::live::{LiveNode, LiveTree};
pub use znodes::mount::RUN_TIME_ROOTS;
pub use znodes::mount::{
    FilePattern, KEEP_FILE, Layout, Mount, NODE_DATA_FILE, SOLR_DATA_FILE, Separator, run_time_root,
};
pub use znodes::ownership::{Ownership, OwnershipCursor, OwnershipRule, RuleSource, Share};
pub use znodes::path::{PathError, RESERVED_ROOTS, ZnodePath, check_name};
pub use znodes::shared_json::{JsonRule, OwnedKeys, json_fault, json_object};
pub use znodes::subtrees::Subtrees;
pub use znodes::tree::{Children, NodeId, Pair, Stamp, Tree};
pub use znodes::{acl, links, protect, sequential};
pub use znodes::{dubbo, spring};
