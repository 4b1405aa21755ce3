//! The rules of Java and Spring Boot: documents, profiles, lists, aliases and encodings.

use insta::assert_snapshot;

use super::*;
use treekeeper_testkit::text::variants;

const PROD: &str = r#","profiles":["prod","eu"]"#;

fn yaml(text: &str) -> String {
    reported("a.yaml", text, SLASH)
}

fn properties(text: &str) -> String {
    reported("a.properties", text, PROD)
}

/// Returns the result of a YAML layer and a later one, on one line.
fn layered(below: &str, (name, above): (&str, &str)) -> String {
    let layers =
        [("a.yaml", below), (name, above)].map(|(name, text)| read(name, text.as_bytes(), SLASH).unwrap());
    let text =
        overlaid(layers.into(), None).map_or_else(|found| lines(&[], &found), |(all, _)| lines(&all, &[]));
    text.replace('\n', ", ")
}

#[test]
fn a_later_list_replaces_the_earlier_list_in_layers_and_documents() {
    let cases = [
        ("a: [1, 2, 3]\nab: [4]", "a: [5]"),
        ("a: [1, 2]", "a: []"),
        ("a: [1, 2]", "a: 3,4"),
        ("a: []", "a: [1]"),
        ("a: [{b: 1, c: [2, 3]}]", "a: [{c: [4]}]"),
        ("a: {b: [1, 2], c: 3}", "a.b: [4]"),
        ("a: {b: 1}", "a: 2"),
        ("a[404]: x", "a[500]: y"),
    ];
    for (below, above) in cases {
        let documents = yaml(&format!("{below}\n---\n{above}")).replace('\n', ", ");
        assert_eq!(layered(below, ("a.yaml", above)), documents);
    }
    assert_snapshot!(cases.map(|(below, above)| layered(below, ("a.yaml", above))).join("\n"), @r#"
    ab[0] = "4", a[0] = "5"
    a = ""
    a = "3,4"
    a[0] = "1"
    a[0]/c[0] = "4"
    a/c = "3", a.b[0] = "4"
    a/b = "1", a = "2"
    a[404] = "x", a[500] = "y"
    "#);
    let over = |text| layered("a: [1, 2, 3]", ("a.properties", text));
    assert_snapshot!([over("a[1]=5\na[0]=4"), over("a[]=4, 5\\,6,"), over("a[1]=5")].join("\n"), @r#"
    a[1] = "5", a[0] = "4"
    a[0] = "4", a[1] = "5,6"
    TK1308 1:1 this key sets only part of the list a
    "#);
}

#[test]
fn a_key_may_have_a_value_and_children() {
    let expected = "log = \"INFO\"\nlog/sql = \"DEBUG\"";
    assert_eq!(properties("log=INFO\nlog.sql=DEBUG\n"), expected);
    assert_eq!(yaml("log:\n  '': INFO\n  sql: DEBUG\n"), expected);
    assert_eq!(
        reported("a.yaml", "log: INFO\nlog.sql: DEBUG\n", DOT),
        expected.replace('/', ".")
    );
}

#[test]
fn documents_merge_in_order_and_need_the_mounts_profiles() {
    assert_snapshot!(yaml("---\na: 1\nb: 1\n--- # more\nb: 2\n...\n---\n"), @r#"
    a = "1"
    b = "2"
    "#);
    let text = "a: 1\nspring.profiles.active: dev\n---\nspring.config.activate.on-profile: dev\nb: 2\n---\nspring: {profiles: prod}\na: 3\n";
    assert_snapshot!(reported("a.yaml", text, PROD), @r#"
    spring.profiles.active = "dev"
    a = "3"
    "#);
    assert_snapshot!(reported("a.yaml", text, r#","profiles":[]"#), @r#"
    a = "1"
    spring.profiles.active = "dev"
    "#);
    assert_snapshot!(yaml(text), @"
    TK1370 4:1 the document specifies a profile, but the mount has no `profiles`
    TK1370 7:10 the document specifies a profile, but the mount has no `profiles`
    ");
    let cloud = "a=1\n#---\nspring.config.activate.on-cloud-platform=kubernetes\na=2\n";
    assert_snapshot!(properties(cloud), @"TK1308 3:1 the document requires a cloud platform, which a sync cannot detect");
    assert_eq!(properties(&format!("{cloud}spring.profiles=dev\n")), "a = \"1\"");
    assert_snapshot!(properties("spring.profiles=dev\na=1\n"), @"TK1307 1:1 no key in the file applies to the mount's profiles");
}

#[test]
fn profile_expressions_are_evaluated_as_in_spring() {
    let of = |condition: &str| {
        let text = format!("a: no\n---\nspring.config.activate.onProfile: {condition}\na: yes\n");
        reported("a.yaml", text, PROD)
    };
    for holds in [
        "prod",
        "dev, eu",
        "[dev, prod]",
        "'!dev'",
        "prod & eu",
        "dev|eu",
        "prod & !(dev | us)",
    ] {
        assert_eq!(of(holds), "a = \"yes\"", "{holds}");
    }
    for fails in [
        "dev",
        "Prod",
        "pro",
        "[dev, us]",
        "'!prod'",
        "prod & us",
        "(dev | prod) & us",
    ] {
        assert_eq!(of(fails), "a = \"no\"", "{fails}");
    }
    for malformed in ["a & b | c", "(a", "a)", "a &", "a,,b", &"(".repeat(10_000)] {
        assert_eq!(of(malformed), "TK1307 3:1 the profile expression is malformed");
    }
    assert_eq!(of("${env}"), "TK1308 3:1 the profile is a placeholder");
}

#[test]
fn profile_after_a_comment_like_separator_is_rejected() {
    let of = |between: &str| properties(&format!("a=1\n{between}\nspring.profiles=dev\na=2\n"));
    for separator in ["#---", "!--- ", "# dev\n\n#---", "! dev\n#---"] {
        assert_eq!(of(separator), "a = \"1\"", "{separator}");
    }
    for comment in ["# dev\n#---", "#---\n# dev", " #---"] {
        assert!(of(comment).starts_with("TK1308"), "{comment}");
    }
    assert_snapshot!(properties("a=1\n#---\n# banner\n#---\na=2\n#----\nb=\\\n#---\n#---\nb=3"), @r#"
    a = "2"
    b = "3"
    TK1360 5:1 duplicate key a; the last value is used
    "#);
}

#[test]
fn aliases_and_merge_keys_expand() {
    let text = "one: &one {a: 1, deep: {x: 1}}\ntwo: &two {a: 2, b: &b 2, <<: {c: 3}}\nboth:\n  deep: {y: 4}\n  <<: [*one, *two]\n  '<<': [*b]\n";
    assert_snapshot!(yaml(text), @r#"
    one/a = "1"
    one/deep/x = "1"
    two/a = "2"
    two/b = "2"
    two/c = "3"
    both/deep/y = "4"
    both/<<[0] = "2"
    both/a = "1"
    both/b = "2"
    both/c = "3"
    "#);
}

#[test]
fn unbounded_or_invalid_aliases_are_rejected() {
    let level = |level: usize| format!("a{}: &a{0} [{}]\n", level + 1, format!("*a{level}, ").repeat(10));
    let wide = |first: &str| format!("a0: &a0 {first}\n{}", (0..30).map(level).collect::<String>());
    let deep = |level: usize| format!("a{}: &a{0} [*a{level}]\n", level + 1);
    assert_snapshot!([
        yaml(&wide("[]")),
        yaml(&wide(&"x".repeat(100_000))),
        yaml(&format!("a0: &a0 x\n{}", (0..300).map(deep).collect::<String>())),
        yaml(&format!("a: {{{0}: {{{0}: [1]}}}}\n", "k".repeat(600))),
        yaml("a: &a {b: *a}\n"),
        yaml("a: &a 1\n---\nb: *a\n"),
        yaml("a: {<<: text}\n"),
        yaml("a: {<<: {b: 1}, <<: {b: 2}}\n"),
    ].join("\n"), @r#"
    TK1371 7:10 the aliases up to this point expand to more than 200000 keys and values or 16 MiB
    TK1371 4:10 the aliases up to this point expand to more than 200000 keys and values or 16 MiB
    TK1307 257:14 the document is nested more than 256 levels deep
    TK0404 1:608 the path of this key is 1203 bytes; the limit is 1024
    TK1371 1:11 recursive aliases are not supported
    TK1307 3:4 the alias refers to an anchor of an earlier document
    TK1307 1:5 the merge key << requires a map or a list of maps
    a/b = "1"
    "#);
}

#[test]
fn invalid_bytes_in_comments_of_properties_change_nothing() {
    let file = b"\xef\xbb\xbf# ge\xe4ndert\ncity=K\xc3\xb6ln\r ! \x95\\\na=1\na=2\n#\xc3";
    insta::assert_snapshot!(reported("a.properties", file, SLASH), @r#"
    city = "Köln"
    a = "2"
    TK1360 5:1 duplicate key a; the last value is used
    "#);
}

#[test]
fn invalid_bytes_in_keys_and_values_are_reported_and_read_as_latin1() {
    let file = b"# \xe4\ncaf\xe9=1\nascii=\\u00f6\ncity=K\xc3\xb6ln\nlong=a\\\n # \xfc\x80\n";
    insta::assert_snapshot!(reported("a.PROPERTIES", file, SLASH), @r##"
    café = "1"
    ascii = "ö"
    city = "KÃ¶ln"
    long = "a# ü\u{80}"
    TK1368 2:1 the key or its value is not UTF-8
    TK1368 4:1 this line is garbled, because another key or value is not UTF-8
    TK1368 5:1 the key or its value is not UTF-8
    "##);
}

#[test]
fn byte_order_marks_and_line_endings_do_not_affect_parsing() {
    for (name, text) in [
        ("a.properties", "# é\na=1 \\\n  2\na=3\\\n4\n#---\nb=é\n"),
        ("a.yaml", "a: |\n  1\n  2\nb: 'x\n  y'\n---\nc: é\n"),
        ("a.yaml", "a: 1\na: 2\n"),
        ("a.json", "{\"a\": 1,\n\"b\": \"é\"}\n"),
        ("a.json", "{\"a\": 1 # one\n}\n"),
    ] {
        for variant in variants(text) {
            assert_eq!(
                reported(name, &variant, SLASH),
                reported(name, text, SLASH),
                "{variant:?}"
            );
        }
    }
}

#[test]
fn block_scalar_keeps_a_final_newline_only_if_the_file_has_one() {
    assert_eq!(yaml("a: |\n  x\n"), r#"a = "x\n""#);
    assert_eq!(yaml("a: |\n  x\n# end"), r#"a = "x\n""#);
    assert_eq!(yaml("a: |\n  é\n  x"), r#"a = "é\nx""#);
    assert_eq!(yaml("a: >+\n  x"), r#"a = "x""#);
}

#[test]
fn json_is_not_read_as_yaml() {
    let text = "{\"<<\":{\"a\":\"\u{85}\u{feff}\"},\"k\"\n:[-1E+400,true,\"null\",{}]}";
    assert_snapshot!(reported("a.json", text, SLASH), @r#"
    <</a = "\u{85}\u{feff}"
    k[0] = "-1E+400"
    k[1] = "true"
    k[2] = "null"
    k[3] = ""
    "#);
}
