//! Files of keys as Spring Boot reads them: documents, profiles, aliases, lists that replace others, and encodings.

use insta::assert_snapshot;

use super::*;

#[test]
fn only_documents_of_active_profiles_are_edited() {
    let yaml = "a: 1\nb: 1\ngone: 1\n---\nspring.config.activate.on-profile: prod\na: 2\ngone: 2\n\
                ---\nspring.config.activate.on-profile: dev\na: 3\ngone: 3\n";
    let properties = yaml.replace(": ", "=").replace("---", "#---");
    let changes = [
        ("/m/a", Some("5")),
        ("/m/b", Some("6")),
        ("/m/gone", None),
        ("/m/new", Some("7")),
    ];
    assert_snapshot!(captured(&[("base/keys.yaml", yaml)], &changes), @"
    == base/keys.yaml
    a: 1
    b: 6
    ---
    spring.config.activate.on-profile: prod
    a: 5
    new: 7
    ---
    spring.config.activate.on-profile: dev
    a: 3
    gone: 3
    ");
    assert_snapshot!(captured(&[("base/keys.properties", &properties)], &changes), @"
    == base/keys.properties
    a=1
    b=6
    #---
    spring.config.activate.on-profile=prod
    a=5
    new=7
    #---
    spring.config.activate.on-profile=dev
    a=3
    gone=3
    ");
}

#[test]
fn capture_handles_aliases_and_keys_with_both_value_and_children() {
    let yaml = "base: &b\n  x: 1\n  y: &y 1\nmerged:\n  <<: *b\nalias: *y\nlog: info # level\nmap:\n  k: 1\nown:\n  \"\": 1\n  k: 1\n";
    let changes = [
        ("/m/merged/x", Some("2")),
        ("/m/alias", Some("3")),
        ("/m/base/y", Some("4")),
        ("/m/log/child", Some("5")),
        ("/m/map", Some("6")),
        ("/m/own", Some("7")),
    ];
    assert_snapshot!(captured(&[("base/keys.yaml", yaml)], &changes), @r#"
    == base/keys.yaml
    base: &b
      x: 1
      y: &y 1
    merged:
      <<: *b
      x: 2
    alias: 3
    log: # level
      "": info
      child: 5
    map:
      k: 1
      "": 6
    own:
      "": 7
      k: 1
    skipped /m/base/y: no edit of the keys in base/keys.yaml changes only this znode
    "#);
}

#[test]
fn list_is_edited_in_its_defining_layer() {
    let files = [
        ("base/keys.yaml", "a: [1, 2]\nb: [1, 2, 3]\n"),
        ("prod/keys.yaml", "b:\n- 8\n- 9\n"),
    ];
    assert_snapshot!(captured(&files, &[("/m/a[2]", Some("3")), ("/m/b[1]", None)]), @"
    == base/keys.yaml
    a: [1, 2, 3]
    b: [1, 2, 3]
    == prod/keys.yaml
    b:
    - 8
    ");
}

#[test]
fn capture_preserves_encoding_and_line_endings() {
    for (name, before, after, change) in [
        (
            "base/a.zk",
            "# é\n/m\n  n = 1\n",
            "# é\n/m\n  n = 1\n  o = 2\n",
            ("/m", Some(r#"{"n":1,"o":2}"#)),
        ),
        (
            "base/keys.yaml",
            "# é\nn: 1\n",
            "# é\nn: 1\no: 2\n",
            ("/m/o", Some("2")),
        ),
        (
            "base/keys.properties",
            "# é\nn=1\n",
            "# é\nn=2\n",
            ("/m/n", Some("2")),
        ),
    ] {
        for (bytes, wanted) in treekeeper_testkit::text::variants(before)
            .into_iter()
            .zip(treekeeper_testkit::text::variants(after))
        {
            let mut copy = copy(&[(name, before)]);
            copy.files.insert(name.to_owned(), bytes.into());
            assert_eq!(*run(&copy, &copy, &[change]).1.files[name], wanted, "{name}");
        }
    }
}

#[test]
fn capture_keeps_the_invalid_bytes_of_a_properties_file() {
    for (before, after) in [
        (
            &b"a=1\n# \xe4\n# \xf6\nb=K\xc3\xb6ln\na=2\nc=1\n"[..],
            &b"# \xe4\n# \xf6\nb=K\xc3\xb6ln\nc=\xc3\xa9\n"[..],
        ),
        (
            b"a=1\n# \xe4\nb=K\xf6ln\na=2\nc=1\n",
            b"# \xe4\nb=K\xf6ln\nc=\\u00e9\n",
        ),
    ] {
        let mut files = copy(&[("base/keys.properties", "")]);
        files
            .files
            .insert("base/keys.properties".to_owned(), before.into());
        let (_, edited) = run(&files, &files, &[("/m/a", None), ("/m/c", Some("é"))]);
        assert_eq!(*edited.files["base/keys.properties"], *after);
    }
}
