//! Byte order marks, line endings and a missing final newline in the text files that commands parse.

use crate::support::fixture::Fixture;

/// Returns a text as a Windows editor and as classic Mac OS save it, without the final newline.
fn variants(text: &str) -> [String; 2] {
    ["\r\n", "\r"].map(|end| format!("\u{feff}{}", text.trim_end().replace('\n', end)))
}

#[test]
fn encoding_variants_parse_identically_and_mounted_files_keep_their_bytes() {
    let tree = variants("# CRM\n/crm\n  text = '''a\nb'''\n  /raw\n    string_value = @'s/raw'\n");
    let settings = variants("# Solr\n[[mount]]\nat = '/s'\nfrom = 's'\nlayout = 'files'\n");
    for (tree, settings) in tree.iter().zip(&settings) {
        let raw = "\u{feff}a\rb\r\n";
        let fixture = Fixture::synced(&[("a.zk", tree), ("treekeeper.toml", settings), ("s/raw", raw)]);
        assert_eq!(fixture.session().get("/crm"), br#"{"text":"a\nb"}"#);
        assert_eq!(fixture.session().get("/crm/raw"), raw.as_bytes());
        assert_eq!(fixture.session().get("/s/raw"), raw.as_bytes());
        let blamed = fixture.printed(&["blame", "/crm", "text"]);
        assert!(blamed.contains("a.zk:3"), "{blamed}");
    }
}
