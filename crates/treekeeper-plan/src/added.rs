//! Merging of an overlay into a live znode that no `.zk` file defines: the znode's other properties are kept, as are
//! other znodes.

use treekeeper_model::{NodeData, SharedBytes, decode_verbatim, encode, written_over};

/// Returns the data of a live znode with the properties of `wanted` set, or `wanted` itself if either side holds raw
/// data.
pub fn added(live: &[u8], wanted: &SharedBytes) -> SharedBytes {
    let NodeData::Properties(mut all) = decode_verbatim(live) else {
        return wanted.clone();
    };
    let NodeData::Properties(set) = decode_verbatim(&written_over(wanted, live)) else {
        return wanted.clone();
    };

    for (key, value) in set.iter() {
        all.set(key.clone(), value.clone());
    }
    encode(&all).map_or_else(|_| wanted.clone(), SharedBytes::from)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overlay_merges_only_when_both_sides_are_properties() {
        let of = |live: &str, wanted: &str| {
            let data = added(live.as_bytes(), &SharedBytes::from(wanted.as_bytes().to_vec()));
            String::from_utf8(data.to_vec()).unwrap()
        };
        assert_eq!(
            of(r#"{"a":1,"b":2}"#, r#"{"b":3,"c":4}"#),
            r#"{"a":1,"b":3,"c":4}"#
        );
        assert_eq!(of("", r#"{"b":3}"#), r#"{"b":3}"#);
        assert_eq!(of("<a/>", r#"{"b":3}"#), r#"{"b":3}"#);
        assert_eq!(of(r#"{"a":1}"#, "<a/>"), "<a/>");
    }
}
