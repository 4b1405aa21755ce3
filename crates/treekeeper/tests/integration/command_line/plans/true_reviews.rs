//! A review claims no more than it has checked.

use crate::support::fixture::Fixture;

const MOUNTS: &str = "[[mount]]\nat = '/configs/shop'\nfrom = 'shop'\nlayout = 'files'\n\
                      [[mount]]\nat = '/dubbo/config'\nfrom = 'dubbo'\nlayout = 'files'\n";
const RULE: &str = "dubbo/dubbo/shop.tag-router";
const BASE: [(&str, &str); 6] = [
    ("treekeeper.toml", MOUNTS),
    ("a.zk", "/a\n  n = 1\n"),
    ("b.zk", "/b\n"),
    ("shop/solrconfig.xml", "<config/>"),
    ("shop/params.json", "{}"),
    (RULE, "key: shop\ntags:\n  - name: gray\n"),
];

/// Returns the comment on a commit that changes one file.
fn review(file: &str, text: &str, status: i32) -> String {
    let fixture = Fixture::new();
    let base = fixture.repository.commit(&BASE);
    fixture
        .repository
        .commit(&BASE.map(|(name, old)| (name, if name == file { text } else { old })));
    let arguments = ["plan", "--base", &base, "--check", "--format", "markdown"];
    fixture
        .treekeeper
        .run_in(&fixture.repository.path(), &arguments)
        .expect(status)
        .stdout
}

#[test]
fn comment_has_what_a_reviewer_must_know() {
    let allow = format!("{MOUNTS}[[allow]]\nreindex = 'shop'\nreason = 'merged before'\n");
    for (file, text, status, expected) in [
        ("treekeeper.toml", allow.as_str(), 0, "can admit an earlier one"),
        ("b.zk", "", 0, "To delete these znodes"),
        ("a.zk", "/a\n  n = 0,5\n", 0, "not a fraction"),
        (
            "shop/params.json",
            "{params: {}, // none\n}",
            0,
            "no Solr has loaded shop",
        ),
        (
            "shop/params.json",
            "{ // none\n\"params\": {\n",
            3,
            "unexpected end of input",
        ),
        (RULE, "key: shop\ntags: [\n", 3, "is not valid YAML"),
    ] {
        let comment = review(file, text, status);
        assert!(
            comment.contains(expected) && !comment.contains("nothing changes"),
            "{comment}"
        );
    }
}
