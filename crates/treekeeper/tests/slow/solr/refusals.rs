//! Edits of a small configset: a sync blocks exactly those that Solr refuses to load.

use std::collections::BTreeMap;

use crate::solr_cloud::{SOLR_9, SOLR_10, SolrNode};
use crate::support::fixture::Fixture;

const SCHEMA: &str = "<!DOCTYPE schema [<!ENTITY keys SYSTEM 'keys.xml'>]>
<schema name='s' version='1.6' xmlns:xi='http://www.w3.org/2001/XInclude'>
<uniqueKey>id</uniqueKey>&keys;<xi:include href='long.xml'/>
<fieldType name='text' class='solr.TextField'><analyzer>
<charFilter name='mapping' mapping='letters.txt'/><tokenizer name='standard'/>
<filter name='synonymGraph' synonyms='synonyms.txt'/><filter name='stemmerOverride' dictionary='stems.txt'/>
<filter name='managedStop' managed='en'/></analyzer></fieldType>
<field name='id' type='key'/><field name='_version_' type='long'/><dynamicField name='*_s' type='key'/>
</schema>";
const CONFIG: &str = "<config xmlns:xi='http://www.w3.org/2001/XInclude'>
<luceneMatchVersion>9.0</luceneMatchVersion><schemaFactory class='ClassicIndexSchemaFactory'/>
<xi:include href='update.xml'/>
<xi:include href='optional.xml'><xi:fallback/></xi:include>
<searchComponent name='elevator' class='solr.QueryElevationComponent'><str name='config-file'>elevate.xml</str></searchComponent>
</config>";
const FILES: [(&str, &str); 14] = [
    ("schema.xml", SCHEMA),
    ("solrconfig.xml", CONFIG),
    (
        "keys.xml",
        "<fieldType name='key' class='solr.StrField' docValues='true'/>",
    ),
    (
        "long.xml",
        "<fieldType name='long' class='solr.LongPointField' docValues='true'/>",
    ),
    ("update.xml", "<updateHandler><updateLog/></updateHandler>"),
    ("optional.xml", "<query/>"),
    ("elevate.xml", "<elevate/>"),
    (
        "enums.xml",
        "<enumsConfig><enum name='e'><value>a</value></enum></enumsConfig>",
    ),
    ("letters.txt", "\"x\" => \"ks\"\n"),
    ("synonyms.txt", "couch, sofa\n"),
    ("stems.txt", "mice\tmouse\n"),
    ("params.json", "{\"params\":{}}"),
    ("configoverlay.json", "{}"),
    (
        "_schema_analysis_stopwords_en.json",
        "{\"initArgs\":{\"ignoreCase\":false},\"managedList\":[]}",
    ),
];

enum Edit {
    Delete(&'static str),
    Append(&'static str, &'static str),
    Replace(&'static str, &'static str, &'static str),
    /// Adds a byte order mark.
    Mark(&'static str),
    /// Adds elements to the schema.
    Define(&'static str),
    /// Adds a text field with these attributes.
    Field(&'static str),
}
use Edit::{Append, Define, Delete, Field, Mark, Replace};

const EDITS: &[Edit] = &[
    Delete("keys.xml"),
    Delete("long.xml"),
    Delete("update.xml"),
    Delete("optional.xml"),
    Delete("elevate.xml"),
    Append("synonyms.txt", "rug, carpet, \n"),
    Append(
        "synonyms.txt",
        "rug, carpet,\n,mat,,pad\nx =>\na\\=>b => c\\, ,d\n",
    ),
    Append("synonyms.txt", "mat => rug => carpet\n"),
    Append("synonyms.txt", "mat => \n"),
    Append("synonyms.txt", "  \n"),
    Append("synonyms.txt", "\r\n# a => b => c\r\n  # indented\r\n"),
    Append("letters.txt", "q => k\n"),
    Append("letters.txt", "\"q\" => \"k\" # why\n"),
    Append("letters.txt", "\"x\" => \"cs\"\n"),
    Append("letters.txt", "\"\" => \"k\"\n"),
    Append("letters.txt", "  # why\n"),
    Append("letters.txt", " \n# why\n \"q\"=>\"\" \n\"\\\"\" => \"=>\"\n"),
    Append("stems.txt", "geese goose\n"),
    Append("stems.txt", "geese\t\n"),
    Append("stems.txt", " \n# why\ngeese\tgoose\n"),
    Mark("params.json"),
    Mark("configoverlay.json"),
    Mark("_schema_analysis_stopwords_en.json"),
    Replace(
        "params.json",
        "{}",
        "{ // one\n web: {'rows': 7, /* two */ df: id,}, # three\n}",
    ),
    Replace(
        "configoverlay.json",
        "{}",
        "{\"userProps\": {\"zone\": \"west\",}}",
    ),
    Replace("configoverlay.json", "{}", "{\"userProps\": {"),
    Field("indexed='false' termVectors='true'"),
    Field("indexed='false' uninvertible='true'"),
    Field("indexed='false' omitNorms='false'"),
    Field("indexed='false' omitPositions='false'"),
    Field("indexed='false' omitNorms='true' termVectors='false'"),
    Field("stored='false' large='true'"),
    Field("large='true' multiValued='true'"),
    Field("large='true'"),
    Field("uninvertible='false' docValues='false' sortMissingLast='true'"),
    Field("omitTermFreqAndPositions='true' omitPositions='false'"),
    Field("termVectors='false' termOffsets='true'"),
    Field("docValues='true'"),
    Define("<field name='f' type='long' large='true'/>"),
    Define(
        "<fieldType name='t' class='solr.TextField' docValues='true'/><dynamicField name='*_t' type='t'/>",
    ),
    Define(
        "<fieldType name='t' class='solr.TextField' docValues='true'/><field name='f' type='t' docValues='false'/>",
    ),
    Define(
        "<fieldType name='t' class='solr.StrField'><analyzer><tokenizer name='keyword'/></analyzer></fieldType>",
    ),
    Define(
        "<fieldType name='t' class='solr.BoolField'><analyzer><tokenizer name='keyword'/></analyzer></fieldType>",
    ),
    Define(
        "<fieldType name='t' class='solr.IntPointField'><analyzer><tokenizer name='keyword'/></analyzer></fieldType>",
    ),
    Define(
        "<fieldType name='t' class='solr.SortableTextField'><analyzer><tokenizer name='keyword'/></analyzer></fieldType>",
    ),
    Define(
        "<fieldType name='t' class='solr.DenseVectorField' vectorDimension='2'/><field name='f' type='t' docValues='true'/>",
    ),
    Define(
        "<fieldType name='t' class='solr.EnumFieldType' enumsConfig='enums.xml' enumName='e'/><field name='f' type='t'/>",
    ),
    Define("<fieldType name='t' class='solr.DateRangeField'/><field name='f' type='t' docValues='true'/>"),
    Define("<fieldType name='t' class='solr.DateRangeField'/><field name='f' type='t' omitNorms='false'/>"),
    Define("<fieldType name='t' class='solr.DateRangeField'/><field name='f' type='t' termVectors='true'/>"),
    Define("<fieldType name='t' class='solr.DateRangeField'/><field name='f' type='t' omitNorms='true'/>"),
    Define("<copyField source='*_s' dest='*_t'/>"),
    Define("<copyField source='a*b' dest='c_s'/>"),
    Define("<copyField source='id' dest='*_s'/>"),
    Define("<copyField source='i*' dest='*_s'/><copyField source='*' dest='all_s'/>"),
    Replace("schema.xml", "<field name='_version_' type='long'/>", ""),
    Replace("schema.xml", "type='long'/>", "type='long' multiValued='true'/>"),
    Replace(
        "schema.xml",
        "type='long'/>",
        "type='long' docValues='false' stored='false'/>",
    ),
    Replace(
        "schema.xml",
        "type='long'/>",
        "type='long' indexed='false' stored='false'/>",
    ),
];

/// Returns the file that an edit changes, and its new text.
fn edited(edit: &Edit) -> (&'static str, Option<String>) {
    let files = BTreeMap::from(FILES);
    let defined = |elements: &str| {
        (
            "schema.xml",
            Some(SCHEMA.replace("</schema>", &format!("{elements}</schema>"))),
        )
    };
    match *edit {
        Delete(file) => (file, None),
        Append(file, text) => (file, Some(format!("{}{text}", files[file]))),
        Replace(file, old, new) => (file, Some(files[file].replace(old, new))),
        Mark(file) => (file, Some(format!("\u{feff}{}", files[file]))),
        Define(elements) => defined(elements),
        Field(attributes) => defined(&format!("<field name='f' type='text' {attributes}/>")),
    }
}

fn blocks_what_solr_refuses(version: &'static str) {
    let fixture = Fixture::new();
    let commit = |file: &str, text: Option<&str>| {
        let mut files = BTreeMap::from(FILES.map(|(name, text)| (format!("shop/{name}"), text)));
        files.remove(&format!("shop/{file}"));
        files.extend(text.map(|text| (format!("shop/{file}"), text)));
        files.insert(
            "treekeeper.toml".to_owned(),
            "[[mount]]\nat = '/configs/shop'\nfrom = 'shop'\nlayout = 'files'\n",
        );
        fixture.repository.commit(&Vec::from_iter(
            files.iter().map(|(name, text)| (name.as_str(), *text)),
        ));
    };
    commit("", None);
    fixture.run("sync").expect(0);
    let solr = SolrNode::of_version(version, fixture.connect(), "");
    solr.ask(
        "admin/collections?action=CREATE&name=shop&collection.configName=shop&numShards=1",
        "",
    );

    let mut wrong = Vec::new();
    for edit in EDITS {
        let (file, text) = edited(edit);
        commit(file, text.as_deref());
        let said = fixture.run("sync --dry-run");
        let is_blocked = ["TK1035", "TK1038"]
            .iter()
            .any(|code| (said.stdout.clone() + &said.stderr).contains(code));

        let path = format!("/configs/shop/{file}");
        let session = fixture.session();
        if let Some(text) = &text {
            session.set(&path, text.as_bytes());
        } else {
            session.delete(&path);
        }
        // Solr reads includes again only if the file that has them is new.
        for top in ["/configs/shop/schema.xml", "/configs/shop/solrconfig.xml"] {
            session.set(top, &session.get(top));
        }
        let reloaded = solr.try_ask("admin/cores?action=RELOAD&core=shop_shard1_replica_n1", "");
        if is_blocked == reloaded.is_ok() {
            wrong.push(format!("{file}, blocked: {is_blocked}: {text:?}\n{reloaded:?}"));
        }

        let original = BTreeMap::from(FILES)[file].as_bytes();
        if text.is_none() {
            session.create(&path, b"");
        }
        session.set(&path, original);
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n\n"));
}

#[test]
fn sync_blocks_what_solr_9_refuses() {
    blocks_what_solr_refuses(SOLR_9);
}

#[test]
fn sync_blocks_what_solr_10_refuses() {
    blocks_what_solr_refuses(SOLR_10);
}
