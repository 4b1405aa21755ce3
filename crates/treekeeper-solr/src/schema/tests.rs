//! Findings for pairs of configsets. The slow tests compare the rules with a real Solr.

mod reading;
mod rules;

use serde_json::{Value, json};
use treekeeper_model::{SecretPaths, ZnodePath};

use super::index::Index;
use super::{Indexes, SchemaCheck};
use crate::ConfigsetUsers;
use crate::documents::Documents;
use crate::xml::FileSet;

const TYPES: &str = "<fieldType name='string' class='solr.StrField'/><fieldType name='own' class='com.example.Own'/>
    <fieldType name='pint' class='solr.IntPointField'/><fieldType name='plong' class='solr.LongPointField'/>
    <fieldType name='pfloat' class='solr.FloatPointField'/><fieldType name='ignored' class='solr.StrField' indexed='false' stored='false'/>
    <fieldType name='text' class='solr.TextField'><analyzer><filter name='stop' words='stop.txt'/></analyzer></fieldType>";
const INT: &str = "------------:1:1:4";
const LONG: &str = "------------:1:1:8";

fn files(fields: &str, more: &[(&str, &str)]) -> FileSet {
    let schema = format!("<schema version='1.6'>{TYPES}{fields}</schema>");
    let all = [&[("schema.xml", &*schema), ("solrconfig.xml", "<config/>")], more].concat();
    FileSet(
        all.iter()
            .map(|(name, text)| (name.to_string(), text.as_bytes().to_vec().into()))
            .collect(),
    )
}

fn price(kind: &str) -> String {
    format!("<field name='price' type='{kind}'/>")
}

fn include(href: &str) -> String {
    format!("<include xmlns='http://www.w3.org/2001/XInclude' href='{href}'/>")
}

fn check(before: &FileSet, after: &FileSet, secret: &SecretPaths) -> SchemaCheck {
    let [before, after] = [before, after].map(|files| Documents::of(files.clone(), []));
    let configset = ZnodePath::fixed("/configs/shop");
    let mut check = SchemaCheck::of(&configset, [&before, &after], &ConfigsetUsers::default(), secret);
    check.users.collections = vec!["products".to_owned()];
    check.may_block = true;
    check
}

fn messages(before: &FileSet, after: &FileSet) -> String {
    let findings = check(before, after, &SecretPaths::default()).findings(None);
    findings
        .into_iter()
        .map(|finding| finding.message)
        .collect::<Vec<_>>()
        .join("\n")
}

/// Returns the status of a collection with one shard for each of these flags of `price`.
fn status(flags: &[&str]) -> Value {
    let shard = |flags| match flags {
        "down" => json!({"leader": {}}),
        "empty" => json!({"leader": {"segInfos": {"segments": {}}}}),
        "other" => json!({"leader": {"segInfos": {"segments": {"_0": {"fields": {}}}}}}),
        "unopened" => json!({"leader": {"segInfos": {"segments": {"_0": {}}}}}),
        _ => {
            json!({"leader": {"segInfos": {"segments": {"_0": {"fields": {"price": {"flags": flags, "docCount": 0}}}}}}})
        }
    };
    json!({"shards": flags.iter().map(|flags| (*flags, shard(*flags))).collect::<Value>()})
}

#[test]
fn index_segments_determine_whether_a_type_change_blocks() {
    let [int, long, float, ignored] = &["pint", "plong", "pfloat", "ignored"].map(price);
    let key = "<uniqueKey>id</uniqueKey>";
    let cases: [(&str, &str, &[&str], bool); 16] = [
        (int, long, &["empty", INT], true),
        (int, long, &["other"], false),
        (int, long, &[LONG], false),
        (int, long, &[LONG, INT], true),
        (int, long, &[LONG, "down"], true),
        (int, long, &["unopened"], true),
        (int, long, &["???"], true),
        (int, long, &[], true),
        (int, float, &[INT], true),
        ("", long, &[INT], true),
        ("", long, &[LONG], false),
        ("", long, &["down"], false),
        (ignored, long, &["down"], false),
        ("", "<dynamicField name='p*' type='plong'/>", &[INT], true),
        ("", key, &["other"], true),
        ("", key, &["empty"], false),
    ];
    for (before, after, flags, blocks) in cases {
        let indexes = Indexes {
            by_collection: [("products".to_owned(), Index::of(&status(flags)))].into(),
            ..Indexes::default()
        };
        let findings =
            check(&files(before, &[]), &files(after, &[]), &SecretPaths::default()).findings(Some(&indexes));
        assert_eq!(
            findings.iter().any(|finding| finding.blocks),
            blocks,
            "{before} {after} {flags:?}"
        );
    }
}

#[test]
fn included_fields_with_the_same_change_share_one_finding() {
    let [before, after] = ["pint", "plong"].map(|kind| {
        let fields = format!(
            "\u{feff}<fields>\r\n{}<dynamicField name='*_i' type='{kind}'/></fields>",
            price(kind)
        );
        files(
            &include("a/list.xml"),
            &[("a/list.xml", &include("../fields.xml")), ("fields.xml", &fields)],
        )
    });
    assert_eq!(
        messages(&before, &after),
        "*_i, price: pint -> plong. If products holds these fields, Solr would refuse new documents and fail queries on them."
    );
    let withheld = format!(
        "{:?}",
        check(&before, &after, &SecretPaths::everything()).findings(None)
    );
    assert!(withheld.contains("encrypted") && !withheld.contains("price") && !withheld.contains("plong"));
}

#[test]
fn word_list_diff_ignores_comments_order_and_whitespace() {
    let with = |words| files(&price("text"), &[("stop.txt", words)]);
    assert_eq!(
        messages(&with("a\nthe\n"), &with("\u{feff}# Articles\r\nthe \r\n\r\na")),
        ""
    );
    assert!(
        messages(&with("a\nthe\n"), &with("a\n")).starts_with("price: stop.txt (read at index time) changed")
    );
}

#[test]
fn uncheckable_schema_part_is_reported_only_if_it_changed() {
    let laughs = format!(
        "<!DOCTYPE a [<!ENTITY a 'ha'><!ENTITY b '{}'><!ENTITY c '{}'>]><a>{}</a>",
        "&a;".repeat(99),
        "&b;".repeat(99),
        "&c;".repeat(99)
    );
    let parts = [
        ("loop.xml", &*include("schema.xml")),
        ("laughs.xml", &laughs),
        ("deep.xml", &("<a>".repeat(70) + &"</a>".repeat(70))),
        ("one.xml", "<a/>"),
        ("many.xml", &include("one.xml").repeat(100)),
        (
            "entity.xml",
            "<!DOCTYPE a [<!ENTITY b SYSTEM 'file:///etc/passwd'>]><a>&b;</a>",
        ),
    ];
    for (fields, why) in [
        (price("own"), "custom or unknown class"),
        (price("${type}"), "${property}"),
        (include("gone.xml"), "gone.xml is missing"),
        (include("../one.xml"), "outside the configset"),
        (include("file:///etc/passwd"), "outside the configset"),
        (include("entity.xml"), "outside the configset"),
        (include("loop.xml"), "part of an include cycle"),
        (include("laughs.xml"), "entities expand"),
        (include("deep.xml"), "levels deep"),
        (include("many.xml").repeat(100), "limit of 1000 includes"),
    ] {
        let after = files(&fields, &parts);
        let said = messages(&files(&price("pint"), &parts), &after);
        assert!(
            said.contains(why) && said.contains("cannot determine") && !said.contains("removed"),
            "{why}: {said}"
        );
        assert_eq!(
            messages(
                &after,
                &files(&(fields + "<field name='new' type='pint'/>"), &parts)
            ),
            ""
        );
    }
}

#[test]
fn handler_check_supports_aliases_macros_and_local_parameters() {
    let with = |parameters: &str| {
        let config = format!(
            "<config><requestHandler name='/a'><lst name='defaults'>{parameters}</lst></requestHandler></config>"
        );
        files(
            &(price("pint") + "<dynamicField name='*_s' type='string'/>"),
            &[("solrconfig.xml", &config)],
        )
    };
    let valid = "<str name='qf'>price^2 a_s who ${more:price b_s} $other t_${lang}</str><str name='f.who.qf'>price</str>
        <arr name='facet.field'><str>{!ex=a key='The price'}price</str></arr><str name='update.chain'>${chain}</str>";
    let note = messages(&with(""), &with(valid));
    assert!(
        note.starts_with("shop: not checked: f.who.qf of handler") && !note.contains('\n'),
        "{note}"
    );
    assert_eq!(
        messages(&with(""), &with(&valid.replace("}price", "}prize"))),
        format!(
            "prize: not a field but is referenced by facet.field in /a. Requests to products that rely on it would fail.\n{note}"
        )
    );
}

#[test]
fn explicit_nest_path_defaults_are_not_reported_as_a_change() {
    let schema = |attributes| {
        files(
            &format!(
                "<fieldType name='nest' class='solr.NestPathField' {attributes}/>{}",
                price("nest")
            ),
            &[],
        )
    };
    let written = schema(
        "maxCharsForDocValues='-1' omitNorms='true' omitTermFreqAndPositions='true' stored='false' multiValued='false'",
    );
    assert_eq!(messages(&schema(""), &written), "");
    assert_eq!(messages(&written, &schema("")), "");
}

#[test]
fn segment_information_is_merged_across_responses() {
    let opened = json!({"fields": {"price": {"flags": INT}}});
    let shard = |first: &Value| json!({"leader": {"segInfos": {"segments": {"_0": first, "_1": opened}}}});
    let mut index = Index::of(&json!({"shards": {"a": shard(&json!({})), "b": shard(&json!({}))}}));
    assert!(index.fields.contains_key("price"));

    index.add(&json!({"shards": {"a": shard(&opened), "b": shard(&json!({}))}}));
    assert_eq!(
        index.gap.as_deref(),
        Some("Solr omitted segments of b; the check requires a Solr commit that opens a searcher")
    );
    index.add(&json!({"shards": {"a": shard(&json!({})), "b": shard(&opened)}}));
    assert_eq!(index.gap, None);
}

#[test]
fn changed_handler_parameters_are_noted_unless_fully_verified() {
    let version = |list: &str, name: &str, value: &str| {
        let parameter = if value.is_empty() {
            String::new()
        } else {
            format!("<str name='{name}'>{value}</str>")
        };
        let config = format!(
            "<config><requestHandler name='/a'><lst name='{list}'>{parameter}</lst></requestHandler></config>"
        );
        files(
            &(price("text") + "<field name='id' type='string'/>"),
            &[("solrconfig.xml", &config)],
        )
    };
    for (list, name, before, after, label) in [
        ("defaults", "fl", "id,[docid]", "id,[docid], price score", ""),
        ("defaults", "qf", "id", "id price^2", ""),
        ("defaults", "pf", "", "price", ""),
        ("defaults", "fl", "id", "id,prize", "fl"),
        ("defaults", "fl", "id", "*", "fl"),
        ("defaults", "fl", "id", "", "fl"),
        ("defaults", "fq", "id:public", "", "fq"),
        ("appends", "fl", "id", "id,price", "fl in appends"),
        ("invariants", "rows", "10", "20", "rows in invariants"),
    ] {
        let expected = if label.is_empty() {
            String::new()
        } else {
            format!("shop: not checked: {label} of handler \"/a\"")
        };
        assert_eq!(
            messages(&version(list, name, before), &version(list, name, after)),
            expected
        );
    }
}

#[test]
fn seemingly_harmless_changes_are_reported_as_not_checked() {
    let version = |from: &str, to: &str| {
        let [fields, config, synonyms] = [
            "<fieldType name='t' class='solr.TextField'><analyzer type='index'/><analyzer type='query'>\
             <filter name='synonymGraph' synonyms='s.txt'/><!--Q--></analyzer></fieldType>\
             <field name='a' type='t' stored='false'/><dynamicField name='*' type='ignored'/>",
            "<config><query><filterCache size='512'/></query></config>",
            "couch, sofa",
        ]
        .map(|text| text.replace(from, to));
        files(&fields, &[("solrconfig.xml", &config), ("s.txt", &synonyms)])
    };
    for (from, to, label) in [
        ("512", "1024", ""),
        ("sofa", "settee", ""),
        ("size=", "enabled='false' size=", "filterCache"),
        (
            "<!--Q-->",
            "<filter name='synonym' synonyms='s.txt'/>",
            "query analyzer of type \"t\"",
        ),
        ("stored='false'", "", "stored of field \"a\""),
        (
            "<dynamicField name='*' type='ignored'/>",
            "",
            "removed catch-all field \"*\"",
        ),
    ] {
        assert_eq!(
            messages(&version("", ""), &version(from, to)).trim_start_matches("shop: not checked: "),
            label
        );
    }
}
