//! Tests of validation rules: the documents that pass, and the diagnostics for the others.

use insta::assert_snapshot;
use treekeeper_model::SourceFile;
use treekeeper_secrets::SecretNames;
use treekeeper_treefile::budget::Budget;

use super::*;
use crate::{DeclaredMount, MountedFile, Rules};

/// Returns what a rule says about the znode `/m/NAME`; the first of `schemas` is its schema.
fn judge_at(name: &str, format: Format, data: &[u8], schemas: &[(&str, &str)]) -> Vec<Diagnostic> {
    judge_with(&Rules::default(), name, format, data, schemas)
}

fn judge_with(
    rules: &Rules,
    name: &str,
    format: Format,
    data: &[u8],
    schemas: &[(&str, &str)],
) -> Vec<Diagnostic> {
    let source = |name: &str, bytes: &[u8]| SourceFile {
        name: name.to_owned(),
        bytes: bytes.to_vec(),
    };
    let label = Label {
        source: Arc::new(source("treekeeper.toml", b"rule")),
        span: 0..4,
        text: String::new(),
    };
    let rule = Rule {
        exclude: Vec::new(),
        paths: vec![Glob::parse("/m/**").unwrap()],
        format,
        schema: schemas
            .first()
            .map(|(name, _)| ((*name).to_owned(), label.clone())),
        declared: label,
    };
    let mut read = |path: &str| {
        let found = schemas.iter().find(|(name, _)| *name == path);
        found
            .map(|(name, text)| source(name, text.as_bytes()))
            .ok_or("is missing".to_owned())
    };
    let mut checks = match Checks::compile(vec![rule], &mut read) {
        Ok(checks) => checks,
        Err(found) => return found,
    };
    checks.skips_undecodable = rules.skips_undecodable;
    let rules = Rules {
        secret_names: SecretNames::with(&["pin"]),
        ..rules.clone()
    };
    let mount = serde_json::from_str(r#"{"at":"/m","from":"m","layout":"files"}"#).unwrap();
    let mounts = [DeclaredMount::configured(&mount)];
    let file = MountedFile {
        path: name.to_owned(),
        data: data.into(),
    };
    let empty = crate::evaluate(Vec::new(), &rules).unwrap();
    let budget = Budget::new(rules.layer_limits.expanded_bytes);
    let layers = vec![(mounts[0].clone(), vec![file])];
    let (desired, _) = crate::mount_within(empty, layers, &rules.layer_limits, &budget).unwrap();
    let sources = Sources {
        tree_files: Vec::new(),
        mounts: &mounts,
        rules: &rules,
        read: &mut |name| Some(source(name, data)),
    };
    sources.diagnostics(checks.violations(&desired, None, &rules.secret_names))
}

fn judge(format: Format, data: impl AsRef<[u8]>, schemas: &[(&str, &str)]) -> String {
    let found = judge_at("x", format, data.as_ref(), schemas);
    let line = |it: &Diagnostic| {
        let (line, column) = it.place();
        format!("{}:{line}:{column}: {}\n", it.primary.source.name, it.message)
    };
    found.iter().map(line).collect()
}

#[test]
fn valid_documents_of_every_format_pass() {
    let utf16: Vec<u8> = "\u{feff}<a>é</a>"
        .encode_utf16()
        .flat_map(u16::to_le_bytes)
        .collect();
    for (format, data) in [
        (Format::Json, &b"\xef\xbb\xbf{\r\n\t\"a\": [1, 1e999, null]}"[..]),
        (Format::Json, b"7"),
        (
            Format::Xml,
            b"\xef\xbb\xbf<?xml version='1.0'?>\r\n<a xmlns:x='u'><x:b/></a>",
        ),
        (
            Format::Xml,
            b"<!DOCTYPE a [<!ENTITY e 'x'><!ENTITY f SYSTEM 'f.xml'>]><a>&e;&f;</a>",
        ),
        (
            Format::Xml,
            b"<?xml version='1.0' encoding='ISO-8859-1'?><a>caf\xe9</a>",
        ),
        (Format::Xml, &utf16),
        (Format::XmlFragment, b"<shard/>\n<shard/>\n"),
        (Format::XmlFragment, b"9000"),
        (Format::XmlFragment, b""),
        (Format::Yaml, b""),
        (
            Format::Yaml,
            b"a: &x {b: 1}\nc:\n  <<: *x\n1: !Ref y\n'1': z\n---\n- d\n-\n- [e, -1]\n",
        ),
        (Format::Properties, b"# \\u\na=caf\xe9\na=\\u00\\\n  e9\nb\r c:\\"),
    ] {
        assert_eq!(judge(format, data, &[]), "", "{}", String::from_utf8_lossy(data));
    }
}

#[test]
fn syntax_errors_report_their_line_and_column() {
    let all = [
        (Format::Json, &b"{\n  \"\xc3\xa9\": 1,\n}"[..]),
        (Format::Json, b"{\"a\": [\n\n"),
        (Format::Json, b""),
        (Format::Json, b"{}\n// note"),
        (Format::Json, b"[\n\"\xe9\"]"),
        (Format::Xml, b"<config><unclosed"),
        (Format::Xml, b"<a>\n <b>\n</a>"),
        (Format::Xml, b"<a/>\n<b/>"),
        (Format::Xml, b"<a>\xe9</a>"),
        (Format::XmlFragment, b"<a/><b>\n"),
        (Format::XmlFragment, b"<a/></b>"),
        (Format::XmlFragment, b"<?xml version='1.0'?><a/>"),
        (Format::Yaml, b"a: 1\r\nb: [1\r\nc: 2\r\n"),
        (Format::Yaml, b"a:\n  b: 1\n  'b': 2\n"),
        (Format::Yaml, b"a: *nowhere\n"),
        (Format::Properties, b"a=1\npath=C:\\users\n"),
    ];
    assert_snapshot!(all.map(|(format, data)| judge(format, data, &[])).concat(), @r"
    m/x:3:1: /m/x is not valid JSON: trailing commas are not allowed
    m/x:1:8: /m/x is not valid JSON: unexpected end of input while parsing a list
    m/x:1:1: /m/x is not valid JSON: unexpected end of input while parsing a value
    m/x:2:1: /m/x is not valid JSON: comments are not allowed
    m/x:2:2: /m/x is not valid JSON: invalid UTF-8
    m/x:1:18: /m/x is not well-formed XML: unexpected end of input inside an element
    m/x:3:1: /m/x is not well-formed XML: expected 'b' tag, not 'a'
    m/x:2:1: /m/x is not well-formed XML: unexpected text or markup; a document must have exactly one root element
    m/x:1:4: /m/x is not well-formed XML: invalid UTF-8
    m/x:1:8: /m/x is not a well-formed XML fragment: the element 'b' is not closed
    m/x:1:5: /m/x is not a well-formed XML fragment: the closing tag 'b' has no opening tag
    m/x:1:1: /m/x is not a well-formed XML fragment: unexpected XML declaration
    m/x:3:2: /m/x is not valid YAML: illegal placement of ':' indicator
    m/x:3:3: /m/x is not valid YAML: duplicate key 'b'
    m/x:1:4: /m/x is not valid YAML: while parsing node, found unknown anchor
    m/x:2:8: /m/x is not a valid properties file: \u must be followed by four hexadecimal digits
    ");
}

#[test]
fn schemas_validate_json_yaml_and_properties() {
    let schema = r#"{"properties": {"port": {"type": "integer"}, "hosts": {"items": {"minLength": 2}}},
        "required": ["port"], "additionalProperties": {"type": "object"}}"#;
    let schemas = [("s.json", schema)];
    let all = [
        (Format::Json, "{\"port\": 1}"),
        (
            Format::Json,
            "{\n\t\"port\": \"80\",\n\t\"hosts\": [\"\\ud83d\\ude00b\",\n\"c\"]\n}",
        ),
        (Format::Yaml, "base: &b {port: 0x10}\n<<: *b\n---\n"),
        (Format::Yaml, "port: 1\n---\nhosts:\n- ab\n- c\n"),
        (Format::Yaml, "port: !!str 1\n"),
        (Format::Properties, "# The port\nport = 80\n"),
    ];
    assert_snapshot!(all.map(|(format, data)| judge(format, data, &schemas)).concat(), @r#"
    m/x:2:2: /m/x does not match its schema at /port: the value is not of type "integer"
    m/x:4:1: /m/x does not match its schema at /hosts/1: the value is shorter than 2 characters
    m/x:3:1: /m/x does not match its schema: "port" is a required property
    m/x:5:3: /m/x does not match its schema at /hosts/1: the value is shorter than 2 characters
    m/x:1:1: /m/x does not match its schema at /port: the value is not of type "integer"
    m/x:2:1: /m/x does not match its schema at /port: the value is not of type "integer"
    "#);
}

#[test]
fn schema_references_resolve_only_within_the_repository() {
    let with = |root: &str| {
        let schemas = [
            ("s/root.json", root),
            ("s/a b.json", r#"{"$ref": "../shared/port.yaml#/port"}"#),
            ("shared/port.yaml", "port: {type: integer}"),
            ("s/broken.json", "{\n,"),
        ];
        judge(Format::Json, "\"80\"", &schemas)
    };
    let all = [
        r#"{"$ref": "a%20b.json"}"#,
        r#"{"$id": "https://example.invalid/s/root.json", "$ref": "a%20b.json"}"#,
        r#"{"$schema": "http://json-schema.org/draft-07/schema#", "type": "null"}"#,
        "{\n\"$ref\": \"https://example.invalid/s.json\"}",
        r#"{"$ref": "file:///shared/port.yaml"}"#,
        r#"{"$ref": "../../shared/port.yaml"}"#,
        r#"{"$ref": "missing.json"}"#,
        r#"{"$ref": "broken.json"}"#,
        r##"{"$ref": "#/nowhere"}"##,
        "{\n\"type\": 5}",
    ];
    assert_snapshot!(all.map(with).concat(), @r#"
    m/x:1:1: /m/x does not match its schema: the value is not of type "integer"
    m/x:1:1: /m/x does not match its schema: the value is not of type "integer"
    m/x:1:1: /m/x does not match its schema: the value is not of type "null"
    s/root.json:2:2: https://example.invalid/s.json is outside the repository
    s/root.json:1:3: file:///shared/port.yaml is outside the repository
    s/root.json:1:3: the target of $ref is outside the repository
    s/root.json:1:3: the schema s/missing.json is missing
    s/broken.json:2:1: the schema s/broken.json is not valid JSON: key must be a string
    s/root.json:1:1: s/root.json is not a valid JSON Schema: Pointer '/nowhere' does not exist
    s/root.json:2:1: s/root.json is not a valid JSON Schema: the value is not valid under any of the schemas listed in the 'anyOf' keyword
    "#);
    assert_eq!(with(r##"{"$ref": "#"}"##), "");
}

#[test]
fn misspelled_schema_type_is_reported() {
    for schema in [
        r#"{"type": "strng"}"#,
        r#"{"properties": {"a": {"type": ["null", "strng"]}}}"#,
    ] {
        let said = judge(Format::Json, "{}", &[("s.json", schema)]);
        assert!(
            said.contains("`type` is \"strng\", which is not one of array,"),
            "{said}"
        );
    }
}

#[test]
fn deeply_nested_or_expanding_documents_produce_a_diagnostic() {
    let anything = [("s.json", "{}")];
    let level = |it: usize| format!("a{it}: &a{it} [{}]\n", format!("*a{}, ", it - 1).repeat(9));
    let laughs = "a0: &a0 x\n".to_owned() + &(1..12).map(level).collect::<String>();
    assert!(judge(Format::Yaml, laughs, &anything).contains("expand to more than"));
    assert!(judge(Format::Yaml, "&a [*a]", &anything).contains("is not valid YAML"));
    assert!(judge(Format::Yaml, "- ".repeat(50_000), &[]).contains("is not valid YAML"));
    assert!(judge(Format::Json, "[".repeat(50_000), &anything).contains("is not valid JSON"));
    assert!(judge(Format::Xml, "<a>".repeat(50_000), &[]).contains("unexpected end of input"));
}

#[test]
fn diagnostics_never_show_secrets() {
    let strict =
        r#"{"additionalProperties": {"type": "object", "additionalProperties": {"const": "canary2"}}}"#;
    let schemas = [("s.json", strict)];
    for (name, format, data) in [
        ("x", Format::Json, "{\"credentials\": {\n\"solr\": \"canary\"\n}}"),
        (
            "x",
            Format::Json,
            "{\"credentials\": {\n\"solr\": \"canary\",,\n}}",
        ),
        ("x", Format::Json, "{\"password\":\n\"canary\" \"x\"}"),
        (
            "x",
            Format::Json,
            "{\"value\": \"canary\",\n\"name\": \"DB_PASS\"}",
        ),
        ("x", Format::Json, "{\"pin\": \"canary\"}"),
        ("pin", Format::Json, "{\"a\": \"canary\"}"),
        ("secrets/a", Format::Json, "canary"),
        ("x", Format::Xml, "<a>\n<password>a&canary;b</password>\n</a>"),
        ("x", Format::Yaml, "password: |\n  canary\n canary: [\n"),
        ("x", Format::Properties, "db.password=canary\\uZZ"),
    ] {
        let found = judge_at(name, format, data.as_bytes(), &schemas);
        let shown: String = found.iter().map(Diagnostic::render).collect();
        assert!(!found.is_empty() && !shown.contains("canary"), "{data}\n{shown}");
    }
}

#[test]
fn every_format_reads_utf16_with_a_byte_order_mark() {
    for (format, text) in [
        (Format::Json, "\"é\""),
        (Format::Xml, "<?xml version='1.0' encoding='UTF-16'?><é/>"),
        (Format::XmlFragment, "<é/><é/>"),
        (Format::Yaml, "é: 1"),
        (Format::Properties, "é=1"),
    ] {
        for unit in [u16::to_le_bytes, u16::to_be_bytes] {
            let data = Vec::from_iter(format!("\u{feff}{text}").encode_utf16().flat_map(unit));
            assert_eq!(judge(format, &data, &[]), "", "{text}");
            assert!(
                judge(format, &data[..data.len() - 1], &[]).contains("invalid UTF-16"),
                "{text}"
            );
        }
    }
}

#[test]
fn xml_must_be_in_the_encoding_that_it_declares() {
    let judged = ["no-such-encoding", "UTF-16", "Shift_JIS", "UTF-8"].map(|label| {
        let head = format!("<?xml version='1.0' encoding='{label}'?>\n");
        judge(Format::Xml, [head.as_bytes(), b"<a>\xe9</a>"].concat(), &[])
    });
    assert_snapshot!(judged.concat(), @r"
    m/x:1:1: /m/x is not well-formed XML: the document declares the unknown encoding 'no-such-encoding'
    m/x:1:1: /m/x is not well-formed XML: the declaration names 'utf-16', but the bytes are not UTF-16
    m/x:2:4: /m/x is not well-formed XML: invalid Shift_JIS
    m/x:2:4: /m/x is not well-formed XML: invalid UTF-8
    ");
}

#[test]
fn only_dubbo_rules_may_have_invalid_bytes_in_yaml_comments() {
    let lines = |name, data| {
        Vec::from_iter(
            judge_at(name, Format::Yaml, data, &[])
                .iter()
                .map(|it| it.place().0),
        )
    };
    assert!(lines("web.tag-router", b"# \xb1\xb1\nkey: 'a\n\tb' # \xbe\xa9\n").is_empty());
    assert_eq!(lines("web.tag-router", b"# \xb1\xb1\nkey: '# \xbe\xa9'\n"), [2]);
    assert_eq!(lines("web.yaml", b"# \xb1\xb1\nkey: a\n"), [1]);
}

#[test]
fn deployed_commit_may_have_xml_that_cannot_be_decoded() {
    let deployed = Rules::default().without_write_limits();
    let errors = |data: &[u8]| judge_with(&deployed, "x", Format::Xml, data, &[]).len();
    assert_eq!(errors(b"<?xml version='1.0' encoding='IBM855'?><a>\xe9</a>"), 0);
    assert_eq!(errors(b"<?xml version='1.0' encoding='UTF-16'?><a/>"), 0);
    assert_eq!(errors(b"<a>"), 1);
}
