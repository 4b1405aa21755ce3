//! Heuristics for whether a subtree of no known application is runtime state.

use treekeeper_model::text_file::is_utf16;
use treekeeper_model::{LiveTree, NodeId, decode};
use treekeeper_treefile::is_zc_zk_tree;

use super::applications::is_listed;

/// People rarely change one znode this often; a counter or a cursor does within minutes.
const REWRITES_MIN: i32 = 50;
/// A subtree is state if at least one in so many of its values is binary or often rewritten.
const SHARE: usize = 4;

/// The names that applications give to their configuration, in lowercase.
const CONFIGURATION_NAMES: &str = "conf config configs configuration configurations *.d fragments includes \
    settings substitutions props properties rules *-config *_config *.conf *.config *.properties";

/// The extensions of files that can have control characters: keys, archives, code, models, documents and media.
const FILE_EXTENSIONS: &str = "jks jceks bks p7b p8 p12 pfx keystore truststore keytab der cer crt crl key \
    age gpg enc zip gz tgz tar bz2 xz zst lz4 7z jar war class so wasm bin dat dic dict mmdb sqlite avro \
    parquet pb desc onnx model pkl ser pdf doc docx xls xlsx png jpg jpeg gif ico bmp webp ttf otf woff \
    woff2 txt csv xml json yaml yml properties";

/// Returns whether a znode's name suggests that it holds configuration.
pub(super) fn is_configuration_name(name: &str) -> bool {
    is_listed(CONFIGURATION_NAMES, &name.to_ascii_lowercase())
}

/// Returns the evidence that a subtree is the state of an application.
pub(super) fn evidence(tree: &LiveTree, top: NodeId) -> Option<String> {
    if is_zc_zk_tree(tree, top) {
        return None;
    }
    let is_ephemeral = |id: &NodeId| tree.content(*id).ephemeral_owner.is_some();
    let mut ephemeral = tree.walk_from(top).filter(is_ephemeral);
    if let Some(id) = ephemeral.find(|id| !is_provider(tree, *id)) {
        return Some(format!("{} is ephemeral", tree.path(id).as_str()));
    }
    // Other rewritten znodes can be left out one by one, but not the top.
    if let Some(count) = rewrites(tree, top) {
        return Some(format!("{} was rewritten {count} times", tree.path(top).as_str()));
    }

    let has_value = |id: &NodeId| !is_ephemeral(id) && !tree.content(*id).data.is_empty();
    let values: Vec<NodeId> = tree.walk_from(top).filter(has_value).collect();
    let is_state = |id: &&NodeId| rewrites(tree, **id).is_some() || is_binary(tree, **id);
    let mut state = values.iter().filter(is_state);
    let first = *state.next()?;
    let why = rewrites(tree, first).map_or_else(
        || "contains binary data".to_owned(),
        |count| format!("was rewritten {count} times"),
    );
    ((1 + state.count()) * SHARE >= values.len()).then(|| format!("{} {why}", tree.path(first).as_str()))
}

/// Returns how often a znode was rewritten, if that is too often for configuration.
pub(super) fn rewrites(tree: &LiveTree, id: NodeId) -> Option<i32> {
    Some(tree.content(id).version.0).filter(|count| *count >= REWRITES_MIN)
}

/// Returns whether an ephemeral znode is a server that zc.zk has registered, with its `pid`.
fn is_provider(tree: &LiveTree, id: NodeId) -> bool {
    tree.name(tree.parent(id)) == "providers"
        || (tree.name(id).contains(':')
            && decode(&tree.content(id).data)
                .into_properties()
                .get("pid")
                .is_some())
}

/// Returns whether a znode holds serialized data. A file of a known format, such as a key store, was put there by a person.
fn is_binary(tree: &LiveTree, id: NodeId) -> bool {
    let data = &tree.content(id).data;
    let extension = tree
        .name(id)
        .rsplit_once('.')
        .map(|(_, it)| it.to_ascii_lowercase());
    // A counter is a big-endian integer, whatever its name: `shop.key` and `car.model` are not files.
    let is_counter = matches!(data.len(), 4 | 8) && data[0] == 0;
    let is_file = !is_counter && extension.is_some_and(|it| is_listed(FILE_EXTENSIONS, &it));
    let is_control = |byte: &u8| *byte < b' ' && !b"\t\n\x0c\r\x1b".contains(byte);
    !is_file && data.iter().any(is_control) && !is_utf16(data)
}
