//! A sync refuses the commit that makes Solr refuse or misread a configset, unless Solr reports that itself.

use insta::assert_snapshot;

use crate::support::commands::solr_mock::Shop;

const MOUNT: &str = "[[mount]]\nat = '/configs'\nfrom = 'c'\nlayout = 'files'\n";
const SCHEMA: &str = "<schema version='1.6'><fieldType name='pint' class='solr.IntPointField'/>\
                      <fieldType name='plong' class='solr.LongPointField'/><field name='price' type='pint'/>\
                      <fieldType name='text' class='solr.TextField'><analyzer type='query'>\
                      <filter name='synonymGraph' synonyms='synonyms.txt'/></analyzer></fieldType></schema>";

/// Commits `shop`, which a collection uses, and the unused `spare`. An edit without a text deletes its file.
fn commit(shop: &Shop, edits: &[(&str, &str)]) {
    let mut files = vec![
        ("treekeeper.toml", MOUNT),
        ("c/logs/solrconfig.xml", "<config/>"),
        ("c/shop/solrconfig.xml", "<config/>"),
        ("c/shop/managed-schema.xml", SCHEMA),
        ("c/shop/synonyms.txt", "tv, television\n"),
        ("c/spare/solrconfig.xml", "<config/>"),
        ("c/spare/managed-schema.xml", SCHEMA),
        ("c/spare/synonyms.txt", "tv, television\n"),
    ];
    files.retain(|(name, _)| edits.iter().all(|(edited, _)| edited != name));
    files.extend(edits.iter().filter(|(_, text)| !text.is_empty()));
    shop.fixture.commit("next", &files);
}

fn with_solr() -> Shop {
    let shop = Shop::new("");
    commit(&shop, &[]);
    shop.run("sync").expect(0);
    shop
}

fn without_solr() -> Shop {
    let shop = Shop::new("");
    shop.fixture.configure("");
    commit(&shop, &[]);
    shop.run("sync").expect(0);
    shop
}

fn misspelled() -> String {
    SCHEMA.replace("type='pint'", "type='pint' multiValue='true'")
}

#[test]
fn fault_blocks_only_the_commit_that_introduces_it() {
    let shop = without_solr();
    let schema = ("c/shop/managed-schema.xml", &*misspelled());
    commit(&shop, &[schema]);
    assert_snapshot!(shop.said("sync", 3), @"
    refused[TK1035]: price: defined with multiValue instead of multiValued. Solr would fail to load shop.
    hint: correct the configset
    hint: or deploy <next short>, which ignores the finding: `treekeeper sync --revision <next short> --force=files`
    ");
    shop.run("sync --force").expect(0);

    commit(&shop, &[schema, ("c/shop/synonyms.txt", "couch, sofa\n")]);
    assert!(
        shop.said("sync", 0)
            .contains("warning: price: defined with multiValue")
    );
    commit(&shop, &[]);
    shop.run("sync").expect(0);
    assert!(
        shop.said("rollback 1", 0)
            .contains("warning: price: defined with multiValue")
    );
}

#[test]
fn fault_that_only_the_live_files_have_does_not_block() {
    let shop = without_solr();
    let settings = format!("on_drift = 'never-overwrite'\n{MOUNT}");
    let session = shop.fixture.session();
    session.set("/configs/shop/managed-schema.xml", misspelled().as_bytes());
    commit(
        &shop,
        &[
            ("treekeeper.toml", &settings),
            ("c/shop/synonyms.txt", "couch, sofa\n"),
        ],
    );
    assert!(
        shop.said("sync", 0)
            .contains("warning: price: defined with multiValue")
    );
}

#[test]
fn with_solr_only_the_faults_that_it_would_not_report_block() {
    let shop = with_solr();
    commit(&shop, &[("c/shop/synonyms.txt", "\u{feff}tv, television\n")]);
    assert!(
        shop.said("sync", 3)
            .contains("refused[TK1035]: synonyms.txt: saved with a byte order mark")
    );

    commit(&shop, &[("c/spare/managed-schema.xml", &misspelled())]);
    assert!(
        shop.said("sync", 3)
            .contains("fail to load a collection of spare")
    );

    // This node loads any schema.
    commit(&shop, &[("c/shop/managed-schema.xml", &misspelled())]);
    assert!(shop.said("sync", 0).contains("Reloaded the collection shop"));
}

#[test]
fn unused_configset_loses_its_schema_only_by_name_or_as_a_whole() {
    let shop = without_solr();
    let schema = ("c/spare/managed-schema.xml", "");
    commit(&shop, &[schema]);
    assert!(
        shop.said("sync", 3)
            .contains("refused[TK1035]: managed-schema.xml: deleted")
    );
    shop.run("sync --remove-configset spare").expect(0);

    commit(
        &shop,
        &[
            schema,
            ("c/spare/solrconfig.xml", ""),
            ("c/spare/synonyms.txt", ""),
        ],
    );
    shop.run("sync --allow-delete 100").expect(0);
}

#[test]
fn without_solr_a_change_that_would_break_an_index_needs_allow_reindex() {
    let shop = without_solr();
    let retyped = SCHEMA.replace("type='pint'", "type='plong'");
    commit(&shop, &[("c/spare/managed-schema.xml", &retyped)]);
    shop.run("sync").expect(0);

    commit(&shop, &[("c/shop/managed-schema.xml", &retyped)]);
    assert_snapshot!(shop.said("sync", 3), @r"
    refused[TK1031]: price: pint -> plong. If shop holds this field, Solr would refuse new documents and fail queries on it. The index cannot be checked: the machine configuration has no [solr].
    hint: add [solr] to the machine configuration, so that Solr can say which fields its indexes hold
    hint: or deploy <next short>, which changes the schema in place (then delete all documents, reload the collection, and reindex): `treekeeper sync --revision <next short> --allow-reindex shop`
    ");
    shop.run("sync --allow-reindex shop").expect(0);

    let session = shop.fixture.session();
    session.set("/configs/shop/managed-schema.xml", SCHEMA.as_bytes());
    for command in ["sync --repair", "rollback 1"] {
        assert!(shop.said(command, 0).contains("warning: price: "), "{command}");
    }
}

#[test]
fn forcing_a_fault_does_not_allow_a_broken_index() {
    let shop = without_solr();
    let both = misspelled().replace("type='pint'", "type='plong'");
    commit(&shop, &[("c/shop/managed-schema.xml", &both)]);
    assert!(shop.said("sync --force", 3).contains("refused[TK1031]"));
}

#[test]
fn schema_in_use_cannot_name_a_file_that_the_cluster_lacks() {
    let shop = without_solr();
    let schema = SCHEMA.replace("synonyms.txt", "synonym.txt");
    let schema = ("c/shop/managed-schema.xml", schema.as_str());
    commit(&shop, &[schema]);
    assert!(
        shop.said("sync", 3)
            .contains("refused[TK1035]: synonym.txt: not in the configset")
    );

    // Another program may own the file.
    let settings = format!("ownership.ignore = ['/configs/shop/synonym.txt']\n{MOUNT}");
    shop.fixture
        .session()
        .create("/configs/shop/synonym.txt", b"tv, television\n");
    commit(&shop, &[schema, ("treekeeper.toml", &settings)]);
    shop.run("sync").expect(0);
}
