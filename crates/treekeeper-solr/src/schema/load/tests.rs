//! Each case has the result that Solr 10.0 showed for it.

use insta::assert_snapshot;

use super::*;
use crate::FileSet;

const MARK: &str = "\u{feff}";

fn documents(files: &[(&str, &[u8])]) -> Documents {
    let files = files
        .iter()
        .map(|(name, data)| (name.to_string(), data.to_vec().into()));
    Documents::of(FileSet(files.collect()), [])
}

/// Returns a line for each fault of the `planned` files.
fn faults(live: &[(&str, &[u8])], planned: &[(&str, &[u8])]) -> String {
    let inspection = Inspection {
        variants: [OwnFiles::default()].into(),
        secret: ["secret.txt".to_owned()].into(),
        is_removable: false,
        in_use: None,
    };
    let found = inspection.faults(&documents(planned), &documents(live));
    let line = |it: &SchemaChange| format!("{:?}: {}: {}\n", it.effect, it.subject, it.cause);
    found.iter().map(line).collect()
}

fn of_config(parts: &str) -> String {
    faults(
        &[],
        &[(CONFIG_FILE, format!("<config>{parts}</config>").as_bytes())],
    )
}

fn schema(parts: &str) -> String {
    format!("<schema version='1.6'><fieldType name='key' class='solr.StrField'/>{parts}</schema>")
}

fn analyzed(component: &str) -> String {
    schema(&format!(
        "<fieldType name='t' class='solr.TextField'><analyzer>{component}</analyzer></fieldType>"
    ))
}

#[test]
fn typed_values_are_parsed_as_solr_parses_them() {
    for (kind, valid, invalid) in [
        (
            "int",
            "+1|-0|01|١٢|1<!---->0|<b>1</b>|${rows:ten}",
            "|1.0| 1|1\n|2147483648|1_0|+",
        ),
        ("long", "2147483648", "1L|9223372036854775808"),
        (
            "float",
            " 1.5\n|1f|1D|.5|5.|1e3|NaN|-Infinity|0x1p3|1e999",
            "|.|0,1|1e|inf|nan|Infinityf|0x10|1ff|\u{a0}1|١",
        ),
        ("double", "-1e-3", "--1"),
        (
            "bool",
            "true|False|on|yes|no|off|truex|only|false\n",
            "|1|flase|nope| true|no ",
        ),
    ] {
        for (values, loads) in [(valid, true), (invalid, false)] {
            for value in values.split('|') {
                let found = of_config(&format!(
                    "<initParams><{kind} name='x'>{value}</{kind}></initParams>"
                ));
                assert_eq!(found.is_empty(), loads, "{kind} {value:?}: {found}");
            }
        }
    }
}

#[test]
fn values_are_judged_only_where_solr_parses_them() {
    for (place, is_parsed) in [
        (
            "<initParams><lst><arr><lst>VALUE</lst></arr></lst></initParams>",
            true,
        ),
        ("<queryParser enable='false'>VALUE</queryParser>", true),
        (
            "<updateRequestProcessorChain><processor>VALUE</processor></updateRequestProcessorChain>",
            true,
        ),
        ("<query/><query><listener>VALUE</listener></query>", true),
        (
            "<indexConfig><mergePolicyFactory>VALUE</mergePolicyFactory></indexConfig>",
            true,
        ),
        ("<initParams><arr><arr>VALUE</arr></arr></initParams>", false),
        ("<initParams><lst><other>VALUE</other></lst></initParams>", false),
        ("<initParams><str>VALUE</str></initParams>", false),
        ("<query><filterCache>VALUE</filterCache></query>", false),
        ("<listener>VALUE</listener>", false),
        ("VALUE", false),
    ] {
        let found = of_config(&place.replace("VALUE", "<int name='rows'>ten</int>"));
        assert_eq!(found.contains("rows"), is_parsed, "{place}: {found}");
    }
}

#[test]
fn number_of_a_setting_is_judged_unless_the_overlay_replaces_it() {
    let config = b"<config><query><maxBooleanClauses> 10</maxBooleanClauses></query>\
                   <updateHandler><autoCommit><maxTime>15s</maxTime></autoCommit></updateHandler></config>";
    assert_snapshot!(faults(&[], &[(CONFIG_FILE, config)]), @"
    FailsToLoad: maxTime: not a 32-bit integer such as 10
    FailsToLoad: maxBooleanClauses: written with white space inside <maxBooleanClauses>
    ");

    let overlay = br#"{"props": {"updateHandler": {"autoCommit": {"maxTime": 1}}}}"#;
    let found = faults(&[], &[(CONFIG_FILE, config), ("configoverlay.json", overlay)]);
    assert!(
        found.contains("maxBooleanClauses") && !found.contains("maxTime"),
        "{found}"
    );
}

#[test]
fn unknown_attributes_are_faults_with_their_right_spelling() {
    let text = schema(
        "<field name='a' type='key' multiValue='${many:true}'/><dynamicField name='*_b' type='key' shelf=''/>\
         <fieldType name='c' class='solr.IntPointField' precisionStep='8'/>\
         <fieldType name='d' class='solr.TextField' positionIncrementgap='1'/>\
         <fieldType name='e' class='solr.DenseVectorField' docvalues='false'/>\
         <similarity class='solr.BM25SimilarityFactory'><float name='b'>0,7</float></similarity>\
         <field name='fine' type='key' xml:lang='en' indexed='flase' postingsFormat='Direct'/>\
         <fieldType name='fine' class='solr.TrieIntField' precisionStep='8'/>\
         <fieldType name='newer' class='solr.DenseVectorField' cuvsGraphDegree='1'/>\
         <fieldType name='custom' class='my.Type' docvalues='false'/>\
         <types><field name='unread' type='key' shelf=''/></types>",
    );
    assert_snapshot!(faults(&[], &[("schema.xml", text.as_bytes())]), @"
    FailsToLoad: e: defined with docvalues instead of docValues
    FailsToLoad: a: defined with multiValue instead of multiValued
    FailsToLoad: d: defined with positionIncrementgap instead of positionIncrementGap
    FailsToLoad: c: defined with the unknown attribute precisionStep
    FailsToLoad: *_b: defined with the unknown attribute shelf
    FailsToLoad: b: not a number such as 0.5
    ");
}

#[test]
fn switch_that_is_meant_to_be_on_must_say_true() {
    let text = schema(
        "<field name='a' type='key' stored='ture'/><dynamicField name='*_b' type='key' indexed='yes'/>\
         <field name='tags' type='key' stored='TRUE' indexed='no' required='${needed:yes}' default='t'/>",
    );
    assert_snapshot!(faults(&[], &[("schema.xml", text.as_bytes())]), @r#"
    MisreadsFile: *_b: defined with indexed="yes", which means false; write "true"
    MisreadsFile: a: defined with stored="ture", which means false; write "true"
    "#);
}

#[test]
fn word_list_is_a_fault_only_if_its_reader_refuses_or_misreads_it() {
    let stop = "<filter name='stop' words='a.txt,w.txt'/>";
    let snowball = "<filter name='stop' words='w.txt' format='snowball'/>";
    let synonyms = "<filter class='solr.SynonymGraphFilterFactory' synonyms='w.txt'/>";
    let japanese = "<tokenizer name='japanese' userDictionary='w.txt'/>";
    let marked = |text: &str| format!("{MARK}{text}").into_bytes();
    let latin1 = b"the\n# K\xf6ln\n".to_vec();
    for (component, data, expected) in [
        (
            stop,
            latin1.clone(),
            "FailsToLoad: w.txt: not valid UTF-8 at line 2",
        ),
        (synonyms, b"\xff\xfea\0".to_vec(), "FailsToLoad"),
        (snowball, marked("the\n"), "MisreadsFile"),
        (synonyms, marked("tv, television\n"), "MisreadsFile"),
        (synonyms, marked("# a => b\n"), "MisreadsFile"),
        (japanese, marked("# words\n"), "FailsToLoad"),
        (stop, marked("the\n"), ""),
        (snowball, marked(" | words\n"), ""),
        (synonyms, marked("# words\ntv, television\n"), ""),
        (
            "<filter name='hunspellStem' dictionary='w.txt'/>",
            latin1.clone(),
            "",
        ),
        ("<filter class='my.Filter' words='w.txt'/>", latin1.clone(), ""),
        ("<filter name='stop' words='${list:w.txt}'/>", latin1.clone(), ""),
        ("<filter name='stop' words='secret.txt'/>", latin1.clone(), ""),
    ] {
        let schema = analyzed(component);
        let found = faults(
            &[],
            &[
                ("schema.xml", schema.as_bytes()),
                ("w.txt", &data),
                ("secret.txt", &data),
            ],
        );
        assert!(found.starts_with(expected), "{component}: {found}");
        assert_eq!(found.is_empty(), expected.is_empty(), "{component}: {found}");
    }
}

#[test]
fn xml_declaration_must_agree_with_the_bytes() {
    type Encode = fn(&str) -> Vec<u8>;
    let utf8: Encode = |text| text.into();
    let marked: Encode = |text| format!("{MARK}{text}").into();
    let latin1: Encode = |text| encoding_rs::WINDOWS_1252.encode(text).0.into();
    let utf16: Encode = |text| {
        format!("{MARK}{text}")
            .encode_utf16()
            .flat_map(u16::to_le_bytes)
            .collect()
    };
    let (value, comment) = ("<a b='ö'/>", "<!-- ö -->");
    for (label, encode, content, expected) in [
        ("UTF-8", latin1, comment, "FailsToLoad"),
        ("UTF-8", utf16, "", "FailsToLoad"),
        ("UTF-16", utf8, "", "FailsToLoad"),
        ("UTF-16BE", utf16, "", "FailsToLoad"),
        ("US-ASCII", utf8, comment, "FailsToLoad"),
        ("ISO-8859-1", utf8, value, "MisreadsFile"),
        ("ISO-8859-1", marked, value, "MisreadsFile"),
        ("utf8", latin1, value, "MisreadsFile"),
        ("UTF-8", marked, value, ""),
        ("UTF-16", utf16, value, ""),
        ("ISO-8859-1", latin1, value, ""),
        ("ISO-8859-1", utf8, comment, ""),
        ("Shift_JIS", latin1, comment, ""),
        ("IBM850", latin1, value, ""),
    ] {
        let data = encode(&format!(
            "<?xml version='1.0' encoding='{label}'?><config>{content}</config>"
        ));
        let found = faults(&[], &[(CONFIG_FILE, &data)]);
        assert!(found.starts_with(expected), "{label} {content}: {found}");
        assert_eq!(
            found.is_empty(),
            expected.is_empty(),
            "{label} {content}: {found}"
        );
    }
}

#[test]
fn deleted_file_is_a_fault_if_solr_still_needs_it() {
    let text = analyzed("<filter name='stop' words='w.txt'/>");
    let managed = (CONFIG_FILE, &b"<config/>"[..]);
    let classic = (
        CONFIG_FILE,
        &b"<config><schemaFactory class='ClassicIndexSchemaFactory'/></config>"[..],
    );
    let schema = ("schema.xml", text.as_bytes());
    let renamed = ("managed-schema.xml", text.as_bytes());
    let words = ("w.txt", &b"the"[..]);

    let live = [classic, schema, words];
    let found = [
        faults(&live, &[schema, words]),
        faults(&live, &[classic, renamed, words]),
        faults(&live, &[classic, schema]),
    ];
    assert_snapshot!(found.concat(), @"
    FailsToLoad: solrconfig.xml: deleted, while the rest of the configset stays
    FailsToLoad: schema.xml: deleted, while the rest of the configset stays
    FailsToLoad: w.txt: not in the configset, but a field type reads it
    ");
    assert_eq!(faults(&live, &[managed, renamed, words]), "");
    let custom = (
        CONFIG_FILE,
        &b"<config><schemaFactory class='my.Factory'/></config>"[..],
    );
    assert_eq!(faults(&live, &[custom, ("own.xml", text.as_bytes()), words]), "");
}

#[test]
fn deleted_include_is_a_fault_unless_it_has_a_fallback() {
    let config = |inner: &str| {
        format!(
            "<config xmlns:xi='http://www.w3.org/2001/XInclude'><xi:include href='a.xml'>{inner}</xi:include></config>"
        )
    };
    let part = ("a.xml", &b"<query/>"[..]);
    let plain = config("");
    assert_snapshot!(faults(&[part], &[(CONFIG_FILE, plain.as_bytes())]), @"FailsToLoad: a.xml: not in the configset, but another file includes it");

    let optional = config("<xi:fallback/>");
    assert_eq!(faults(&[part], &[(CONFIG_FILE, optional.as_bytes())]), "");
    let unneeded = config("<xi:fallback><xi:include href='b.xml'/></xi:fallback>");
    assert_eq!(
        faults(
            &[("b.xml", b"<query/>")],
            &[(CONFIG_FILE, unneeded.as_bytes()), part]
        ),
        ""
    );
}

#[test]
fn line_of_a_word_list_is_a_fault_if_it_cannot_be_parsed() {
    let synonyms = "<filter name='synonymGraph' synonyms='w.txt'/>";
    let mapping = "<charFilter class='solr.MappingCharFilterFactory' mapping='w.txt'/>";
    let stems = "<filter name='stemmerOverride' dictionary='w.txt'/>";
    for (component, valid, invalid) in [
        (synonyms, "a, b,", "a, b, "),
        (synonyms, r"a\=>b => c", "a => b => c"),
        (mapping, r#""a"=>"""#, "a => b"),
        (stems, "mice\tmouse", "mice mouse"),
    ] {
        let schema = analyzed(component);
        let found = |line| {
            let list = format!("# words\r\n{line}\r\n");
            faults(
                &[],
                &[("schema.xml", schema.as_bytes()), ("w.txt", list.as_bytes())],
            )
        };
        assert_eq!(found(valid), "");
        assert!(found(invalid).ends_with("at line 2\n"), "{invalid}");
    }
}

#[test]
fn contradictory_attributes_and_a_lost_version_are_faults() {
    let old = schema("<field name='_version_' type='key'/>");
    let new = schema(
        "<field name='a' type='key' indexed='false' termVectors='true'/><copyField source='*' dest='*_b'/>\
         <fieldType name='c' class='solr.StrField'><analyzer/></fieldType>\
         <fieldType name='text' class='solr.TextField' docValues='true'/><field name='d' type='text'/>\
         <field name='fine' type='text' docValues='false' indexed='false' omitNorms='true'/>",
    );
    assert_snapshot!(faults(&[("schema.xml", old.as_bytes())], &[("schema.xml", new.as_bytes())]), @r#"
    FailsToLoad: c: a StrField with an analyzer
    FailsToLoad: d: a TextField with docValues
    FailsToLoad: a: defined with indexed="false", but termVectors="true"
    FailsToLoad: *_b: not a dynamic field, but a copyField writes to it
    FailsToLoad: _version_: not a field with one value that can be searched and read, which SolrCloud requires
    "#);
}
