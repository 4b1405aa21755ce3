//! `plan --base` on Solr's files: schemas outside a whole configset, and files that Solr cannot load.

use super::base::PullRequest;

const SCHEMA: &str = "<schema version='1.6'><uniqueKey>id</uniqueKey>\n\
                      <field name='id' type='string'/><field name='price' type='pint'/><!--more-->\n\
                      <fieldType name='string' class='solr.StrField'/>\
                      <fieldType name='pint' class='solr.IntPointField'/></schema>";

fn mount(at: &str, from: &str) -> String {
    format!("[[mount]]\nat = '{at}'\nfrom = '{from}'\nlayout = 'files'\ntrim = false\n")
}

/// Returns a pull request that changes the type of a field in a repository with only this schema.
fn retyped(settings: &str, file: &str) -> PullRequest {
    let others = [("treekeeper.toml", settings), ("other/notes", "")];
    let new = SCHEMA.replace("type='pint'", "type='string'");
    PullRequest::new(
        &[&others[..], &[(file, SCHEMA)]].concat(),
        &[&others[..], &[(file, &new)]].concat(),
    )
}

#[test]
fn schema_is_compared_without_its_solrconfig() {
    for name in ["schema.xml", "managed-schema", "managed-schema.xml", "books.xml"] {
        let request = retyped(&mount("/configs/shop", "solr/shop"), &format!("solr/shop/{name}"));
        let output = request.printed("--check", 3);
        assert!(output.contains("price: pint -> string"), "{name}: {output}");
        assert!(!output.contains("warning"), "{name}: {output}");
    }
}

#[test]
fn schema_outside_a_configset_is_reported_with_its_mount() {
    let mut warnings = String::new();
    for (at, from, file) in [
        ("/shop", "solr/shop", "solr/shop/schema.xml"),
        ("/configs", "shop/conf", "shop/conf/schema.xml"),
        ("/solr", "solr", "solr/shop/schema.xml"),
        ("/solr", "solr", "solr/shop/conf/managed-schema"),
        ("/shop/schema.xml", "shop/schema.xml", "shop/schema.xml"),
        ("/other", "other", "solr/shop/schema.xml"),
    ] {
        let json = retyped(&mount(at, from), file).json("--check");
        warnings += &format!("{}\n", json["warnings"][0].as_str().unwrap());
    }
    insta::assert_snapshot!(warnings, @r#"
    the schema /shop/schema.xml was not compared, because it is in no configset: mount solr/shop with `at = "/configs/shop"`
    the schema /configs/schema.xml was not compared, because it is in no configset: mount shop/conf with `at = "/configs/shop"`
    the schema /solr/shop/schema.xml was not compared, because it is in no configset: mount solr with `at = "/configs"`
    the schema /solr/shop/conf/managed-schema was not compared, because it is in no configset: mount solr with `at = "/configs"` and `subdirectory = "conf"`
    the schema /shop/schema.xml was not compared, because it is in no configset: mount shop/schema.xml with `at = "/configs/shop/schema.xml"`
    the schema solr/shop/schema.xml was not compared, because it is in no configset: mount solr/shop with `at = "/configs/shop"`
    "#);
}

#[test]
fn other_programs_schemas_are_not_reported() {
    let settings = mount("/configs/billing", "billing") + &mount("/types", "types");
    let files = |text| {
        [
            ("treekeeper.toml", &*settings),
            ("billing/schema.xml", text),
            ("types/schema.xml", text),
        ]
    };
    let request = PullRequest::new(
        &files("<schema><element name='a'/></schema>"),
        &files("<schema><element name='b'/></schema>"),
    );
    assert!(!request.printed("--check", 0).contains("warning"));
}
