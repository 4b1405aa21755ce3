//! Every change is judged by a rule, known to be harmless, or named as not checked.

use insta::assert_snapshot;
use treekeeper_model::SecretPaths;

use super::{check, files, messages};
use crate::abridged;
use crate::xml::FileSet;

const FIELDS: &str = "<uniqueKey>id</uniqueKey><field name='id' type='string'/><field name='count' type='pint'/>
    <fieldType name='level' class='solr.EnumFieldType' enumsConfig='enums.xml' enumName='e'/><field name='access' type='level'/>
    <fieldType name='date' class='solr.DatePointField'/><field name='seen' type='date' default='NOW/DAY'/>
    <fieldType name='tint' class='solr.TrieIntField'/><field name='pages' type='tint' indexed='false'/>
    <fieldType name='shape' class='solr.SpatialRecursivePrefixTreeFieldType'/><field name='area' type='shape'/>
    <fieldType name='knn' class='solr.ScalarQuantizedDenseVectorField' similarityFunction='cosine'/><field name='near' type='knn'/>
    <fieldType name='ruled' class='solr.CollationField' custom='rules.txt'/><field name='heading' type='ruled'/>
    <fieldType name='de' class='solr.TextField'>
      <analyzer type='index'><filter name='stop' words='de.txt' format='snowball'/></analyzer>
      <analyzer type='query'><filter name='stop' words='de.txt' format='snowball'/><!--Q--></analyzer>
    </fieldType><field name='body' type='de'/>
    <fieldType name='hints' class='solr.TextField'><analyzer><tokenizer name='letter'/></analyzer></fieldType><!--S-->";

const CONFIG: &str = "<config><query><filterCache size='512'/><maxBooleanClauses>1024</maxBooleanClauses></query>
    <updateHandler><updateLog/><updateLog /><autoCommit><maxTime>15000</maxTime></autoCommit></updateHandler>
    <requestHandler name='/a'><lst name='defaults'><str name='qf'>body^2</str><str name='sort'>id asc</str></lst></requestHandler>
    <searchComponent name='s'><lst name='suggester'><str name='name'>titles</str><str name='field'>body</str>
      <str name='suggestAnalyzerFieldType'>hints</str></lst></searchComponent>
    <searchComponent name='top'><str name='config-file'>elevate.xml</str></searchComponent>
    <updateRequestProcessorChain name='tidy' default='${tidy:true}'><!--P-->
      <processor class='solr.RunUpdateProcessorFactory'/></updateRequestProcessorChain>
    <schemaFactory class='ClassicIndexSchemaFactory'/><!--C--></config>";

fn configset() -> FileSet {
    files(
        FIELDS,
        &[
            ("solrconfig.xml", CONFIG),
            (
                "enums.xml",
                "<enumsConfig><enum name='e'><value>private</value><value>public</value></enum></enumsConfig>",
            ),
            ("rules.txt", "< a < b"),
            ("de.txt", "aber | but"),
            ("unused.txt", "spare"),
            ("xslt/a.xsl", "template"),
            ("elevate.xml", "<elevate><query text='sofa'/></elevate>"),
            (
                "params.json",
                r#"{"params": {"p": {"qf": "id body", "": {"v": 0}}}}"#,
            ),
            (
                "configoverlay.json",
                r#"{"requestHandler": {"/b": {"defaults": {"df": "count"}}}}"#,
            ),
        ],
    )
}

/// Applies a replacement, which is written as `OLD => NEW`, to all files.
fn edited(edit: &str) -> FileSet {
    let (from, to) = edit.trim().split_once(" =>").expect("an arrow");
    let mut files = configset();
    for data in files.0.values_mut() {
        *data = String::from_utf8_lossy(data)
            .replace(from, to.trim())
            .into_bytes()
            .into();
    }
    assert_ne!(files.0, configset().0, "{edit}");
    files
}

fn said(edits: &str) -> String {
    let all: Vec<String> = edits
        .lines()
        .map(|edit| messages(&configset(), &edited(edit)))
        .collect();
    assert!(!all.contains(&String::new()), "{all:#?}");
    all.join("\n")
}

#[test]
fn harmless_changes_produce_no_findings() {
    let edits = r#"'512' => '9'
        15000 => 60000
        <!--C--> => <!-- A comment -->
        id asc => id <!-- first -->  asc
        >id</uniqueKey> => ><!-- the key -->id</uniqueKey>
        <elevate> => <elevate > <!-- pinned -->
        <str name='name'>titles</str><str name='field'>body</str> => <str name="field">body</str> <str name="name">titles</str>
        "v": 0 => "v":7
        body^2 => body^3
        <updateLog /> =>
        | but => | however
        spare => other
        </enum> => <value>staff</value></enum>
        TrieIntField => IntPointField
        type='shape' => type='shape' termVectors='true'
        body^2 => id^2
        <!--S--> => <field name='new' type='de'/>
        <!--S--> => <dynamicField name='*' type='ignored'/>"#;
    for edit in edits.lines() {
        assert_eq!(messages(&configset(), &edited(edit)), "", "{edit}");
    }
}

#[test]
fn change_without_a_rule_is_reported_as_not_checked() {
    let edits = "<!--P--> => <processor class='com.example.Dedupe'/>
        ${tidy:true} => ${other:true}
        >hints< => >de<
        'letter' => 'standard'
        id asc => id desc
        body^2 => body^x
        1024 => 8
        15000 => -1
        <!--Q--> => <filter name='synonymGraph' synonyms='unused.txt'/>
        default='NOW/DAY' =>
        sofa => couch
        template => other
        {\"params\" => {{params
        <!--C--> => <codecFactory class='x'/><indexConfig><lockType>none</lockType></indexConfig>
        <!--Q--> => <filter name='porterStem'/>
        <!--S--> => <similarity class='x'/>
        <!--S--> => <field name='new' type='own'/>
        name='de' => name='de' postingsFormat='Nope'";
    assert_snapshot!(said(edits), @r#"
    shop: not checked: update chain "tidy"
    shop: not checked: update chain "tidy"
    shop: not checked: suggester "titles"
    shop: not checked: type "hints"
    shop: not checked: sort of handler "/a"
    shop: not checked: qf of handler "/a"
    shop: not checked: maxBooleanClauses
    shop: not checked: autoCommit, openSearcher
    shop: not checked: query analyzer of type "de"
    shop: not checked: default of field "seen"
    shop: not checked: search component "top"
    shop: not checked: file "xslt/a.xsl"
    shop: not checked: paramset "p", file "params.json"
    shop: not checked: codecFactory, lockType
    shop: not checked: query analyzer of type "de"
    shop: not checked: similarity
    shop: not checked: type "own"
    shop: not checked: postingsFormat of type "de"
    "#);
}

#[test]
fn likely_harmful_changes_produce_specific_findings() {
    let edits = r#"<value>public => <value>staff</value><value>public
        SpatialRecursivePrefixTreeFieldType => RptWithGeometrySpatialField
        cosine => euclidean
        <!--S--> => <dynamicField name='*' type='string'/>
        < a < b => < b < a
        aber => oder
        RunUpdate => LogUpdate
        <!--P--> => <processor class='solr.AddSchemaFieldsUpdateProcessorFactory'/>
        <!--P--> => <processor class='solr.TimestampUpdateProcessorFactory'><str name='fieldName'>at</str></processor>
        NOW/DAY => now
        <!--S--> => <field name='n' type='de'/><copyField source='n' dest='id'/><copyField source='n' dest='id'/>
        name='id' => name='id' stored='false'
        >body< => >bodi<
        id body => id bodi
        "count" => "cont"
        <!--S--> => <field name='new' type='strnig'/><field name='id' type='string'/>
        <!--S--> => <copyField source='x*' dest='gone'/>
        <!--Q--> => <filter name='synonymGraph' synonyms='gone.txt'/>
        <!--S--> => <copyField source='body' dest='count'/><copyField source='id' dest='heading'/>
        <!--S--> => <field name='new' type='de' required='true'/><copyField source='id' dest='new'/>"#;
    assert_snapshot!(said(edits), @r#"
    access: enum values were inserted, removed or moved. If products holds this field, Solr would misread the old values and return wrong results.
    area: SpatialRecursivePrefixTreeFieldType -> RptWithGeometrySpatialField. If products holds this field, Solr would refuse new documents and fail queries on it.
    near: similarityFunction cosine -> euclidean. If products holds this field, Solr would refuse new documents and fail queries on it.
    _root_: added. If products holds documents, Solr could duplicate old documents on update and fail to delete them.
    heading: rules.txt (read at index time) changed. Searches in products can miss old documents until you reindex them.
    body: de.txt (read at index time) changed. Searches in products can miss old documents until you reindex them.
    update chain "tidy": without RunUpdateProcessorFactory. products would accept updates through it and store nothing.
    update chain "tidy": in schemaless mode, but the schema is not mutable. products would refuse documents.
    at: not a field, but update chain "tidy" writes it. products would refuse documents.
    shop: not checked: update chain "tidy"
    seen: defined with a default that its type cannot parse. products would refuse documents.
    shop: not checked: default of field "seen"
    id: single-valued, but copyField can write multiple values to it. products would refuse documents with multiple values.
    id: now neither stored nor in docValues. Searches in products would not return it, and atomic updates would erase it.
    id: the uniqueKey and is not stored, but a search across shards must retrieve it. Requests to products that rely on it would fail.
    bodi: not a field, but a suggester reads it. Requests to products that rely on it would fail.
    shop: not checked: suggester "titles"
    bodi: not a field but is referenced by qf in p. Requests to products that rely on it would fail.
    shop: not checked: qf of paramset "p"
    cont: not a field but is referenced by df in /b. Requests to products that rely on it would fail.
    shop: not checked: df of handler "/b"
    id: defined twice. Solr would fail to load products.
    new: of the undefined type strnig. Solr would fail to load products.
    gone: not a field, but a copyField references it. Solr would fail to load products.
    gone.txt: not in the configset, but a field type reads it. Solr would fail to load products.
    shop: not checked: query analyzer of type "de"
    body, id: new copyField to count, heading. Searches in products can miss old documents until you reindex them.
    count, heading: single-valued and now populated by copyField. products would refuse documents that also set them.
    count: a number or date, but copyField writes text to it. products would refuse documents whose text cannot be parsed.
    id: new copyField to new. Searches in products can miss old documents until you reindex them.
    "#);
}

#[test]
fn not_checked_note_does_not_leak_encrypted_content() {
    let findings = check(
        &configset(),
        &edited("'tidy' => 'hunter2'"),
        &SecretPaths::everything(),
    )
    .findings(None);
    assert_snapshot!(findings[0].message, @"shop: not checked: changes that involve an encrypted file");
    assert!(!format!("{findings:?}").contains("hunter2"));
}

#[test]
fn only_the_first_findings_are_printed() {
    let fields: String = (10..60)
        .map(|n| format!("<field name='f{n}' type='t{n}'/>"))
        .collect();
    let all = check(&files("", &[]), &files(&fields, &[]), &SecretPaths::default()).findings(None);
    let shown = abridged(all.iter());
    assert_eq!((all.len(), shown.len()), (50, 20));
    assert_snapshot!(shown[19].message, @"f29: of the undefined type t29. Solr would fail to load products. The JSON output has 30 more in `schema_findings`.");
}
