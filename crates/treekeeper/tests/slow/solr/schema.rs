//! Each kind of schema change is applied to a collection with data, and its finding is compared with what Solr then does.

use std::fs;

use serde_json::{Value, json};

use super::Shop;
use crate::solr_cloud::{SOLR_9, SOLR_10, SolrNode};
use crate::support::server::Server;

const SCHEMA: &str = "<schema name='s' version='1.6'><uniqueKey>id</uniqueKey>
<fieldType name='key' class='solr.StrField' docValues='true'/>
<fieldType name='string' class='solr.StrField'/><fieldType name='keyword' class='solr.StrField'/>
<fieldType name='pint' class='solr.IntPointField' docValues='true'/>
<fieldType name='plong' class='solr.LongPointField' docValues='true'/>
<fieldType name='pfloat' class='solr.FloatPointField' docValues='true'/>
<fieldType name='pdouble' class='solr.DoublePointField' docValues='true'/>
<fieldType name='pdate' class='solr.DatePointField' docValues='true'/>
<fieldType name='tint' class='solr.TrieIntField' docValues='true'/>
<fieldType name='knn' class='solr.DenseVectorField' vectorDimension='3' similarityFunction='cosine'/>
<fieldType name='boolean' class='solr.BoolField'/><fieldType name='box' class='solr.BBoxField' numberType='pdouble'/>
<fieldType name='whole' class='solr.TextField'><analyzer><tokenizer name='keyword'/></analyzer></fieldType>
<fieldType name='text' class='solr.TextField'>
  <analyzer type='index'><tokenizer name='standard'/><filter name='stop' words='stopwords.txt'/><!--A--></analyzer>
  <analyzer type='query'><tokenizer name='standard'/><filter name='stop' words='stopwords.txt'/><!--A--><!--Q--></analyzer>
</fieldType>
<fieldType name='level' class='solr.EnumFieldType' enumsConfig='enums.xml' enumName='e' docValues='true'/>
<fieldType name='shape' class='solr.SpatialRecursivePrefixTreeFieldType'/>
<fieldType name='ruled' class='solr.CollationField' custom='rules.txt'/>
<field name='id' type='key'/><field name='sku' type='key'/><field name='_version_' type='plong'/>
<field name='all' type='key'/><field name='main' type='key'/><field name='kind' type='key'/>
FIELD<!--S--></schema>";

const CONFIG: &str = "<config><luceneMatchVersion>9.0</luceneMatchVersion>
<updateHandler><updateLog/></updateHandler><query><filterCache size='512'/></query>
<requestHandler name='/select' class='solr.SearchHandler'><lst name='defaults'><str name='df'>id</str></lst></requestHandler>
<requestHandler name='/plain' class='solr.SearchHandler'><lst name='defaults'>
  <str name='df'>main</str><str name='facet'>true</str><str name='facet.field'>kind</str></lst></requestHandler>
<requestHandler name='/find' startup='lazy' class='solr.SearchHandler'><lst name='defaults'>
  <str name='defType'>edismax</str><str name='qf'>sku^2</str></lst></requestHandler>
<requestHandler name='/set' class='solr.SearchHandler' useParams='p'><lst name='defaults'><str name='defType'>edismax</str></lst></requestHandler>
<requestHandler name='/up' class='solr.PingRequestHandler'><lst name='defaults'><str name='q'>id:ping</str></lst></requestHandler>
<updateRequestProcessorChain name='c' default='true'><!--P--><processor class='solr.RunUpdateProcessorFactory'/></updateRequestProcessorChain>
<schemaFactory class='ManagedIndexSchemaFactory'><bool name='mutable'>false</bool></schemaFactory><!--C--></config>";

/// The result, the definition of `a_num_s`, and either its new definition or a replacement in all files.
///
/// - `refuses`: the sync is blocked, and after the override Solr refuses the document.
/// - `misreads`: the sync is blocked, and after the override Solr gives other results.
/// - `warns`: there is a warning, and Solr gives other results or refuses the document for another reason.
/// - `notes`: the same happens, and the change is named as not checked.
/// - `fails`: a handler no longer answers, and the commit is rolled back.
/// - `mentions`: the change is named as not checked, although these documents show no difference.
/// - `harmless`: there is no finding, and no difference.
const CASES: &str = "\
refuses  | string | text
refuses  | text | string
refuses  | string | pint
refuses  | pint | plong
refuses  | tint | pint
refuses  | string | string docValues='true'
refuses  | key | key docValues='false'
refuses  | pint | pint docValues='false'
refuses  | key | key multiValued='true'
refuses  | key multiValued='true' | key
refuses  | pint | pint multiValued='true'
refuses  | key indexed='false' | key
refuses  | string indexed='false' | string
refuses  | key | key indexed='false'
refuses  | pint | pint indexed='false'
refuses  | text | text omitTermFreqAndPositions='true'
refuses  | text | text omitPositions='true'
refuses  | text | text storeOffsetsWithPositions='true'
refuses  | text storeOffsetsWithPositions='true' | text
refuses  | text | text omitNorms='true'
refuses  | text | text termVectors='true'
refuses  | knn | Dimension='3' => Dimension='4'
refuses  | knn | cosine => euclidean
refuses  | string | '1.6' => '1.7'
refuses  | * | <!--S--> => <dynamicField name='*_num_s' type='pint'/>
refuses  | * | <!--S--> => <dynamicField name='a_n*' type='pint'/>
refuses  | * | <!--S--> => <field name='a_num_s' type='text'/>
refuses  | box | DoublePointField' docValues='true' => DoublePointField'
refuses  | shape | SpatialRecursivePrefixTreeFieldType => RptWithGeometrySpatialField
misreads | level | <value>private => <value>staff</value><value>private
misreads | string | <!--S--> => <dynamicField name='_r*' type='key'/>
misreads | pint | pfloat
misreads | plong | pdouble
misreads | plong | pdate
misreads | string | >id< => >sku<
misreads | string | <!--S--> => <field name='_root_' type='key'/>
warns    | text | <!--A--> => <filter name='porterStem'/>
warns    | text | whole
warns    | text | with => within
warns    | string | <!--S--> => <copyField source='sku' dest='all'/>
warns    | string | <!--S--> => <field name='new' type='key' required='true'/>
warns    | string | 'a_num_s' => 'other'
warns    | string | /find => /search
warns    | string | <!--C--> => <initParams path='/update/**'><lst name='defaults'><str name='update.chain'>x</str></lst></initParams>
warns    | string | <!--S--> => <copyField source='sku' dest='all'/><copyField source='id' dest='all'/>
warns    | string docValues='false' | '1.6' => '1.7'
warns    | string | RunUpdate => LogUpdate
warns    | string | <!--P--> => <processor class='solr.AddSchemaFieldsUpdateProcessorFactory'><str name='defaultFieldType'>key</str></processor>
warns    | string | <!--P--> => <processor class='solr.TimestampUpdateProcessorFactory'><str name='fieldName'>at</str></processor>
warns    | string | <!--S--> => <field name='new' type='pdate' default='now'/>
warns    | string | string stored='false'
warns    | ruled | < 0 < 3 => < 3 < 0
warns    | string | <!--S--> => <field name='new' type='pint'/><copyField source='sku' dest='new'/>
warns    | string | <!--S--> => <copyField source='sku' dest='a_num_s'/>
notes    | text | <!--Q--> => <filter name='porterStem'/>
fails    | string | sku^3 => skus^3
fails    | string | sku^4 => skus^4
fails    | string | id:ping => idd:ping
fails    | string | 'main' => 'other'
fails    | string | 'kind' => 'other'
fails    | string | sku^2 => skus^2
fails    | string | sku^2</str> => sku^2</str><int name='rows'>-1</int>
fails    | string | id:ping</str> => id:ping</str><str name='rows'>ten</str>
fails    | string | 'lazy' class='solr.Search => 'lazy' class='solr.Serch
harmless | string | <!--S--> => <field name='new' type='key'/>
harmless | string | <!--S--> => <field name='new' type='key' required='true' default='x'/>
mentions | text | <!--Q--> => <filter name='synonymGraph' synonyms='synonyms.txt'/>
harmless | string | '512' => '1024'
harmless | string | keyword
harmless | text | text indexed='true' omitNorms='false' termVectors='false'
harmless | text | <tokenizer name='standard' => <tokenizer class='solr.StandardTokenizerFactory'
mentions | string stored='false' | string
harmless | key | key stored='false'
harmless | level | </enum> => <value>staff</value></enum>
harmless | tint indexed='false' docValues='false' | pint indexed='false' docValues='false'
harmless | shape | shape termVectors='true'
harmless | text | >9.0< => >LATEST<
harmless | knn | 'cosine' => 'cosine' hnswMaxConnections='20'
harmless | key | key sortMissingFirst='true'
harmless | text | text multiValued='true'
harmless | string | string multiValued='true'
notes    | string | name='string' => name='string' postingsFormat='Nope'";

fn field(definition: &str) -> String {
    match definition.split_once(' ').unwrap_or((definition, "")) {
        ("*", _) => "<dynamicField name='*_s' type='key'/>".to_owned(),
        (name, attributes) => format!("<field name='a_num_s' type='{name}' {attributes}/>"),
    }
}

fn commit(shop: &Shop, definition: &str, edit: impl Fn(&str) -> String) {
    for (name, text) in [
        (
            "managed-schema.xml",
            &*SCHEMA.replace("FIELD", &field(definition)),
        ),
        ("solrconfig.xml", CONFIG),
        ("stopwords.txt", "with\n"),
        ("rules.txt", "< 0 < 3"),
        ("params.json", r#"{"params": {"p": {"qf": "sku^3"}}}"#),
        (
            "enums.xml",
            "<enumsConfig><enum name='e'><value>private</value><value>public</value></enum></enumsConfig>",
        ),
        (
            "configoverlay.json",
            r#"{"requestHandler": {"/over": {"name": "/over", "class": "solr.SearchHandler",
                "defaults": {"defType": "edismax", "qf": "sku^4"}}}}"#,
        ),
    ] {
        shop.edit(name, |_| edit(text));
    }
    shop.commit();
}

/// Returns the number of hits of several searches; `None` for one that fails.
fn search(solr: &SolrNode, value: &Value, sorts: bool) -> Vec<Option<u64>> {
    let by_value = match value.as_str() {
        Some(text) => format!("select?q=a_num_s:%22{}%22", text.replace(' ', "+")),
        None => "select?q=%7B!knn+f=a_num_s%7D%5B1,2,3%5D".to_owned(),
    };
    let all = if sorts {
        "select?q=*:*&sort=a_num_s+asc"
    } else {
        "select?q=*:*"
    };
    let hits = |query| solr.try_ask(&format!("products/{query}"), "").ok()?["response"]["numFound"].as_u64();
    [&by_value, all, "select?q=all:*", "find?q=x", "plain?q=x"]
        .map(hits)
        .into()
}

fn check(solr: &SolrNode, shop: &Shop, [expected, before, after]: [&str; 3]) {
    let run = |arguments: &[&str]| shop.treekeeper.run(arguments);
    let force = || run(&["sync", "--allow-reindex", "shop"]).expect(0);
    let add = |sku, value: &Value| {
        solr.try_ask(
            "products/update?commit=true",
            &json!([{"id": "1", "sku": sku, "a_num_s": value}]).to_string(),
        )
    };

    // The index is rebuilt as the manual says.
    commit(shop, before, str::to_owned);
    force();
    solr.ask("products/update?commit=true", r#"{"delete": {"query": "*:*"}}"#);
    solr.ask("admin/collections?action=RELOAD&name=products", "");
    let value = match before {
        "knn" => json!([1, 2, 3]),
        "box" => json!("ENVELOPE(1,2,4,3)"),
        "level" => json!("private"),
        "shape" => json!("1,2"),
        "text" => json!("running with dogs"),
        _ => json!("30"),
    };
    add("a", &value).unwrap();
    let search = || search(solr, &value, after.contains("1.7"));
    let results = search();
    let stored = || {
        solr.try_ask("products/select?q=id:1", "")
            .map(|mut it| it["response"]["docs"][0].take())
            .unwrap_or_default()
    };
    let was_returned = !stored()["a_num_s"].is_null();

    match after.split_once(" => ") {
        Some((from, to)) => commit(shop, before, |text| text.replace(from, to)),
        None => commit(shop, after, str::to_owned),
    }
    let exit = match expected {
        "refuses" | "misreads" => 3,
        "fails" => 9,
        _ => 0,
    };
    let reply: Value = serde_json::from_str(&run(&["sync", "--json"]).expect(exit).stdout).unwrap();
    println!("  {} {}", reply["reasons"], reply["warnings"]);
    if expected != "fails" {
        assert_eq!(reply["schema_findings"].is_null(), expected == "harmless");
        assert_eq!(
            reply["schema_findings"][0]["change"] == "not checked",
            matches!(expected, "notes" | "mentions")
        );
    }
    if exit == 3 {
        assert_eq!(search(), results);
        force();
    }

    let old_results = search();
    let added = add(
        "b",
        &if after.ends_with("Dimension='4'") {
            json!([1, 2, 3, 4])
        } else {
            value.clone()
        },
    );
    let is_refused = added
        .as_ref()
        .is_err_and(|error| error.contains("cannot change field"));
    assert_eq!(is_refused, expected == "refuses", "{added:?}");
    let is_stored = stored()["sku"] == "b" && (!was_returned || !stored()["a_num_s"].is_null());
    let works = added.is_ok() && is_stored && old_results == results && search() == results;
    assert_eq!(
        works,
        matches!(expected, "fails" | "mentions" | "harmless"),
        "{added:?} {results:?} {old_results:?}"
    );

    // The segments show that a revert is safe, unless they do not show the difference.
    if is_refused && before != "knn" {
        commit(shop, before, str::to_owned);
        assert!(!run(&["plan"]).expect(0).stderr.contains("TK1031"));
    }
}

fn check_all(version: &'static str) {
    let connect = Server::shared().chroot();
    let solr = SolrNode::of_version(version, &connect, "");
    solr.open_shop(1);
    let shop = Shop::adopt(&connect, |_| format!("solr.url = '{}'", solr.url()));
    // `init` leaves the JSON files to Solr's APIs.
    let file = shop.repository.path().join("treekeeper.toml");
    let settings = fs::read_to_string(&file).unwrap();
    fs::write(
        file,
        String::from_iter(
            settings
                .split_inclusive('\n')
                .filter(|line| !line.contains("Solr's APIs")),
        ),
    )
    .unwrap();
    for case in CASES.lines() {
        println!("{case}");
        fs::write(shop.repository.path().join("README"), case).unwrap();
        check(
            &solr,
            &shop,
            case.split('|')
                .map(str::trim)
                .collect::<Vec<_>>()
                .try_into()
                .unwrap(),
        );
    }
}

#[test]
fn schema_findings_match_the_behavior_of_solr_9() {
    check_all(SOLR_9);
}

#[test]
fn schema_findings_match_the_behavior_of_solr_10() {
    check_all(SOLR_10);
}

/// Whether Solr loads the files after a replacement in them. The review must fail exactly if it does not.
const LOAD_CASES: &str = "\
no  | <!--S--> => <field name='new' type='strng'/>
no  | <!--S--> => <field name='new'/>
no  | <!--S--> => <field type='key'/>
no  | <!--S--> => <field name='sku' type='key'/>
no  | <!--S--> => <field name='new' type='key'>
no  | </schema> => </schema>>>>>>>> main
no  | <schema name => \t<?xml version='1.0'?><schema name
no  | <!--S--> => <!-- a -- b -->
no  | <!--S--> => <dynamicField name='*_x'/>
no  | <!--S--> => <dynamicField name='x' type='key'/>
no  | <!--S--> => <dynamicField name='*x*' type='key'/>
no  | <!--S--> => <dynamicField name='*_x' type='key'/><dynamicField name='*_x' type='key'/>
no  | <!--S--> => <fieldType name='new'/>
no  | <!--S--> => <fieldType class='solr.StrField'/>
no  | <!--S--> => <fieldType name='keyword' class='solr.StrField'/>
no  | <!--S--> => <copyField source='sku'/>
no  | <!--S--> => <copyField source='skus' dest='all'/>
no  | <!--S--> => <copyField source='sku' dest='none'/>
no  | <!--S--> => <copyField source='sku' dest='id'/>
no  | >id</uniqueKey> => >none</uniqueKey>
no  | 'id' type='key' => 'id' type='key' multiValued='true'
no  | 'id' type='key' => 'id' type='key' default='1'
no  | 'id' type='key' => 'id' type='plong'
no  | <!--S--> => <field name='new' type='key' multivalued='true'/>
no  | <!--S--> => <dynamicField name='*_x' type='key' default='x'/>
no  | <!--S--> => <fieldType name='new' class='solr.TextField'/><field name='new' type='new' docValues='true'/>
no  | <str name='df'>id</str> => <str name='df'>id</str><int name='rows'>ten</int>
no  | <!--S--> => <field name='new' type='key' multiValue='true'/>
no  | <!--S--> => <dynamicField name='*_x' type='key' shelf='x'/>
no  | <!--S--> => <fieldType name='new' class='solr.IntPointField' precisionStep='8'/>
no  | <!--S--> => <similarity class='solr.BM25SimilarityFactory'><float name='b'>0,7</float></similarity>
no  | <!--C--> => <initParams path='/select'><lst name='defaults'><int name='rows'> 1</int></lst></initParams>
no  | <!--C--> => <initParams path='/select'><arr name='x'><float>0,1</float></arr></initParams>
no  | <!--C--> => <queryParser name='new' class='x' enable='false'><bool name='x'>flase</bool></queryParser>
no  | <filterCache => <maxBooleanClauses> 10</maxBooleanClauses><filterCache
no  | <updateLog/> => <updateLog/><autoCommit><maxTime>15s</maxTime></autoCommit>
no  | <config> => <?xml version='1.0' encoding='UTF-16'?><config>
no  | <config> => <?xml version='1.0' encoding='US-ASCII'?><!-- ö --><config>
no  | <!--C--> => <query>
no  | <!--C--> => <requestHandler name='/new'/>
no  | <!--C--> => <requestHandler class='solr.SearchHandler'/>
no  | <!--C--> => <searchComponent name='new'/>
no  | <!--C--> => <searchComponent class='solr.TermsComponent'/>
yes | <!--C--> => <requestHandler name='/new' class='solr.SearchHandler' enable='false'/>
yes | <!--C--> => <initParams path='/select'><float name='x'> 1f </float><bool name='y'>Yes </bool></initParams>
yes | <!--C--> => <initParams path='/select'><arr name='x'><arr><int>ten</int></arr></arr></initParams>
yes | <!--C--> => <int name='x'>ten</int>
yes | <config> => <?xml version='1.0' encoding='ISO-8859-1'?><!-- ö --><config>
yes | <!--S--> => <field name='new' type='key' xml:lang='en' large='flase'/>
yes | <!--S--> => <types><field name='new' type='strng'/></types>
yes | <!--S--> => <dynamicField name='*' type='key'/>
yes | <!--S--> => <copyField source='s*' dest='all'/>
yes | <!--S--> => <fields><field name='new' type='key'/></fields>
yes | <!--S--> => <fieldtype name='new' class='solr.StrField'/><field name='new' type='new'/>";

fn check_loads(version: &'static str) {
    let connect = Server::shared().chroot();
    let solr = SolrNode::of_version(version, &connect, "");
    solr.open_shop(1);
    let shop = Shop::adopt(&connect, |_| String::new());
    // The rule that `init` writes would refuse malformed XML first.
    let settings = "[[mount]]\nat = '/configs/shop'\nfrom = 'solr/configs/shop'\nlayout = 'files'\ndirectory_files = true\n";
    fs::write(shop.repository.path().join("treekeeper.toml"), settings).unwrap();

    let mut wrong = Vec::new();
    for case in LOAD_CASES.lines() {
        let (expected, replacement) = case.split_once(" | ").unwrap();
        let (from, to) = replacement.split_once(" => ").unwrap();
        commit(&shop, "string", str::to_owned);
        commit(&shop, "string", |text| text.replace(from, to));

        let review = shop
            .treekeeper
            .run_in(&shop.repository.path(), &["plan", "--base", "HEAD~", "--check"]);
        let forced = ["sync", "--force", "--allow-reindex", "shop"];
        shop.treekeeper.run(&forced).expect(0);
        let reloaded = solr.try_ask("admin/collections?action=RELOAD&name=products", "");

        let loads = expected.trim() == "yes";
        if reloaded.is_ok() != loads || review.stderr.contains("TK1035") == loads {
            wrong.push(format!("{case}: loaded {}\n{}", reloaded.is_ok(), review.stderr));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn review_fails_for_the_files_that_solr_cannot_load() {
    check_loads(SOLR_9);
    check_loads(SOLR_10);
}
