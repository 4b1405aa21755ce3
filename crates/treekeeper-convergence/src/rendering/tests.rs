//! One subtree in every format, and the content that each format can't represent.

use treekeeper_model::links::{KnownZnodes, LinkError};
use treekeeper_model::{DataVersion, LiveNode, LiveTree, Tree, ZnodePath, decode};

use super::*;
use crate::content::{Subtree, linked, property_links};

/// Returns a tree of znodes, each a path and its data; those of sessions begin with `~`, and `¿` is an invalid byte.
fn tree(nodes: &[(&str, &str)]) -> LiveTree {
    let node = |data: &str, ephemeral_owner| LiveNode {
        data: Vec::from_iter(data.split('¿').map(str::as_bytes))
            .join(&0xff)
            .into(),
        version: DataVersion(0),
        ephemeral_owner,
        ..LiveNode::unread()
    };
    let mut tree: LiveTree = Tree::new(node("", None));
    for (path, data) in nodes {
        let (parent, name) = path.trim_start_matches('~').rsplit_once('/').unwrap();
        let parent = match parent {
            "" => tree.root(),
            parent => tree.find(&ZnodePath::parse(parent).unwrap()).unwrap(),
        };
        tree.add(parent, name, node(data, path.starts_with('~').then_some(7)));
    }
    tree
}

fn content(nodes: &[(&str, &str)]) -> Content {
    let (tree, from) = (tree(nodes), ZnodePath::parse("/shop").unwrap());
    let mut known = KnownZnodes::default();
    let linked = loop {
        match linked(&property_links(&tree, &from), &known) {
            Err(LinkError::Need(path)) => {
                let data = tree.find(&path).map(|id| decode(&tree.content(id).data));
                known.learn(path, data.map(|data| data.into_properties()));
            }
            linked => break linked.unwrap(),
        }
    };
    let kept = serde_json::to_vec(&Subtree::of(&tree, &from, &linked).unwrap()).unwrap();
    serde_json::from_slice::<Subtree>(&kept).unwrap().content()
}

const SHOP: &[(&str, &str)] = &[
    ("/main", r#"{"host":"db-1"}"#),
    (
        "/shop",
        r#"{"port":8080,"max-size":"10 MB","name":"Caf\u00e9 \"$HOME\"\n","old ->":"/main","tags":["a",1.5],"none":null}"#,
    ),
    ("/shop/database", r#"{"host =>":"/main","password":"a=b#c"}"#),
    ("/shop/database/pool", r#"{"size":5,"is_big":false}"#),
    ("/shop/note", "raw"),
    ("~/shop/worker", "{}"),
];

fn rendered(nodes: &[(&str, &str)], format: &Format) -> String {
    match render(&content(nodes), format) {
        Ok(bytes) => String::from_utf8(bytes).unwrap(),
        Err(unfit) => format!("error: {unfit}"),
    }
}

fn by_template(text: &str) -> String {
    match Template::parse("shop.conf", text) {
        Ok(template) => rendered(SHOP, &Format::Template(template)),
        Err(unfit) => format!("no template: {unfit}"),
    }
}

#[test]
fn subtree_renders_as_json_properties_and_env() {
    insta::assert_snapshot!(rendered(SHOP, &Format::Json), @r#"
    {
      "max-size": "10 MB",
      "name": "Caf\u00e9 \"$HOME\"\n",
      "none": null,
      "port": 8080,
      "tags": ["a",1.5],
      "database": {
        "host": "db-1",
        "password": "a=b#c",
        "pool": {
          "is_big": false,
          "size": 5
        }
      },
      "note": "raw"
    }
    "#);
    insta::assert_snapshot!(rendered(SHOP, &Format::Properties), @r#"
    database.host=db-1
    database.password=a=b#c
    database.pool.is_big=false
    database.pool.size=5
    max-size=10 MB
    name=Caf\u00e9 "$HOME"\n
    none=
    note=raw
    port=8080
    tags=["a",1.5]
    "#);
    insta::assert_snapshot!(rendered(SHOP, &Format::Env), @r#"
    DATABASE_HOST="db-1"
    DATABASE_PASSWORD="a=b#c"
    DATABASE_POOL_IS_BIG="false"
    DATABASE_POOL_SIZE="5"
    MAX_SIZE="10 MB"
    NAME="Café \"\$HOME\"
    "
    NONE=""
    NOTE="raw"
    PORT="8080"
    TAGS="[\"a\",1.5]"
    "#);
    insta::assert_snapshot!(rendered(&[("/shop", "")], &Format::Json), @"{}");
}

#[test]
fn template_can_access_properties_and_children() {
    let text = "port {{ port }}\nsize {{ node['max-size'] }}\n{% for name, child in children|items %}\n\
                [{{ name }}]{{ child.node }}\n{%- endfor %}\npool {{ children.database.children.pool.size + 1 }} {{ name }}\n";
    insta::assert_snapshot!(by_template(text), @r#"
    port 8080
    size 10 MB

    [database]{'host': 'db-1', 'password': 'a=b#c'}
    [note]{'string_value': 'raw'}
    pool 6 Café "$HOME"
    "#);
}

#[test]
fn template_errors_are_reported_without_leaking_values() {
    let lines = [
        "x\n{{ prot }}",
        "{{ children.database.hots }}",
        "{{ name|int }}",
        "{% if %}",
        "{% for x in port %}{% endfor %}",
        "{{ port|shout }}",
        "{% for a in range(9999) %}{% for b in range(9999) %}{{ a }}{% endfor %}{% endfor %}",
    ];
    insta::assert_snapshot!(lines.map(by_template).join("\n"), @"
    error: shop.conf:2: undefined value: `prot` is undefined
    error: shop.conf:1: undefined value: `children.database.hots` is undefined
    error: shop.conf:1: invalid operation
    no template: shop.conf:1: syntax error: unexpected end of block
    error: shop.conf:1: invalid operation
    no template: shop.conf:1: unknown filter: filter shout is unknown
    error: shop.conf:1: engine ran out of fuel
    ");
}

#[test]
fn content_that_a_format_cannot_represent_is_an_error() {
    let twice = &[
        ("/shop", r#"{"a":1,"b.c":1,"b-c":2}"#),
        ("/shop/a", ""),
        ("/shop/b", r#"{"c":2}"#),
    ];
    let lines = [
        rendered(twice, &Format::Json),
        rendered(twice, &Format::Properties),
        rendered(twice, &Format::Env),
        rendered(&[("/shop", r#"{"a":[Infinity]}"#)], &Format::Json),
        rendered(&[("/shop", r#"{"a":"\u0000"}"#)], &Format::Env),
    ];
    insta::assert_snapshot!(lines.join("\n"), @r#"
    error: there are two values for "a"
    error: there are two values for "b.c"
    error: there are two values for "B_C"
    error: "a" cannot be represented as a JSON number
    error: the value of A contains a NUL byte
    "#);
}

#[test]
fn missing_or_too_deep_subtree_is_an_error() {
    let at = |path: &str| ZnodePath::parse(path).unwrap();
    let missing = Subtree::of(&tree(&[]), &at("/shop"), &Default::default());
    assert_eq!(missing.unwrap_err().to_string(), "znode /shop does not exist");
    let deep: Vec<String> = (1..=101).map(|levels| "/a".repeat(levels)).collect();
    let deep: Vec<(&str, &str)> = deep.iter().map(|path| (path.as_str(), "")).collect();
    let found = Subtree::of(&tree(&deep), &at("/a"), &Default::default());
    assert!(
        found
            .unwrap_err()
            .to_string()
            .ends_with("is more than 100 levels deep")
    );
}

#[test]
fn plain_text_znode_renders_as_its_text() {
    let leaves = content(&[
        ("/shop", ""),
        ("/shop/server", ""),
        ("/shop/server/port", "80"),
        ("/shop/server/banner", ""),
        ("/shop/none", "{}"),
    ]);
    let text = |content: &Content, format| String::from_utf8(render(content, &format).unwrap()).unwrap();
    assert_eq!(
        text(&leaves, Format::Properties),
        "server.banner=\nserver.port=80\n"
    );
    assert_eq!(
        text(&leaves, Format::Env),
        "SERVER_BANNER=\"\"\nSERVER_PORT=\"80\"\n"
    );
    assert_eq!(
        serde_json::from_str::<serde_json::Value>(&text(&leaves, Format::Natural)).unwrap(),
        serde_json::json!({"none": {}, "server": {"banner": "", "port": "80"}})
    );
    assert_eq!(
        text(&content(&[("/shop", "<a/>\r\n")]), Format::Natural),
        "<a/>\r\n"
    );
    let mounted = "{\"z\": 1,  \"a\":2}\n";
    assert_eq!(text(&content(&[("/shop", mounted)]), Format::Natural), mounted);
    assert_eq!(
        text(&content(&[("/shop", "{\"a\":2}")]), Format::Natural),
        "{\n  \"a\": 2\n}\n"
    );
    let old = "{% for key, child in children.server.children.items() %}{{ key.upper() }}:{{ child.node.get('string_value', '-') }} {% endfor %}";
    assert_eq!(
        text(&leaves, Format::Template(Template::parse("t", old).unwrap())),
        "BANNER:- PORT:80 "
    );
}

#[test]
fn unknown_template_filters_and_functions_are_rejected_at_parse_time() {
    for used in ["x|shout", "x is loud", "shout(x)", "x.shout()"] {
        let text = format!("{{% for x in node %}}\n{{{{ {used} }}}}{{% endfor %}}");
        let error = Template::parse("t", &text).unwrap_err().to_string();
        assert!(error.starts_with("t:2: unknown "), "{error}");
    }
    let known = "{% for x in range(2) %}{{ loop.cycle(1, 2) }}{{ x.split(',')|join is defined }}{{ x.keys() }}{% endfor %}";
    Template::parse("t", known).unwrap();
}

#[test]
fn values_that_are_not_utf8_are_never_rendered_as_replacement_characters() {
    let template = |text| Format::Template(Template::parse("t", text).unwrap());
    let leaf = [
        ("/shop", r#"{"port":80,"sign":"\ufffd"}"#),
        ("/shop/city", "K¿ln"),
    ];
    let formats = [
        Format::Natural,
        Format::Json,
        Format::Properties,
        Format::Env,
        template("{{ children }}"),
    ];
    insta::assert_snapshot!(formats.each_ref().map(|format| rendered(&leaf, format)).join("\n"), @r#"
    error: the value of "city" is not UTF-8
    error: the value of "city" is not UTF-8
    error: the value of "city" is not UTF-8
    error: the value of "CITY" is not UTF-8
    error: t: the template uses a value that is not UTF-8
    "#);
    for data in ["K¿ln", r#"{"\ud800":1}"#] {
        let parent = [("/shop", "{}"), ("/shop/city", data), ("/shop/city/a", "1")];
        for format in &formats {
            assert!(
                rendered(&parent, format).ends_with("is not UTF-8"),
                "{data} {format:?}"
            );
        }
    }
    assert!(rendered(&[("/shop", r#"{"a":"\ud800"}"#)], &Format::Env).ends_with("is not UTF-8"));

    // Bytes that a template does not use, and a copy of one znode, need not be text.
    assert_eq!(rendered(&leaf, &template("{{ port }} {{ sign }}")), "80 \u{fffd}");
    assert_eq!(
        render(&content(&[("/shop", "K¿ln")]), &Format::Natural).unwrap(),
        b"K\xffln"
    );
}

#[test]
fn property_link_to_bytes_that_are_not_utf8_has_no_content() {
    let from = ZnodePath::parse("/shop").unwrap();
    let linked = [(
        (from.clone(), "city".to_owned()),
        Value::Bytes(b"K\xffln"[..].into()),
    )];
    let error = Subtree::of(&tree(&[("/shop", "{}")]), &from, &linked.into()).unwrap_err();
    insta::assert_snapshot!(error, @"a property link of /shop leads to a value that is not UTF-8");
}
