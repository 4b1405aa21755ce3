//! README.md, the page on Solr, and failures of either side, beside a real SolrCloud.
#![allow(clippy::unwrap_used)]

mod busy;
mod collections;
mod limits;
mod refusals;
mod reindex;
mod replicas;
mod schema;
mod secured;

use std::fs;
use std::net::TcpListener;

use serde_json::json;
use treekeeper_testkit::repository::Repository;
use treekeeper_testkit::waiting::wait;

use crate::parts::program;
use crate::solr_cloud::{SOLR_9, SOLR_10, SolrNode};
use crate::support::foreground::Foreground;
use crate::support::other_client::OtherClient;
use crate::support::pages::{Shell, play, play_section};
use crate::support::server::Server;
use crate::support::treekeeper::{Output, Treekeeper};

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

fn play_beside_solr(version: &'static str, play: impl FnOnce(&mut Shell)) {
    let mut shell = Shell::new();
    shell.is_other_version = version != SOLR_10;
    shell.names.push((SOLR_10, version.to_owned()));
    let solr = SolrNode::of_version(version, shell.fixture.connect(), "");
    solr.open_shop(1);
    std::os::unix::fs::symlink(
        program("curl"),
        shell.fixture.repository.place("bin").join("curl"),
    )
    .unwrap();
    shell
        .names
        .push(("http://localhost:8983", solr.url().replace("/solr", "")));
    play(&mut shell);
    assert_eq!(solr.hits("couch"), Some(1));
}

#[test]
fn readme_solr_commands_behave_as_documented() {
    play_beside_solr(SOLR_10, |shell| {
        play_section(
            &format!("{ROOT}/README.md"),
            "Example: Solr configsets",
            shell.forget_repository(),
        )
    });
}

#[test]
fn solr_guide_commands_behave_as_documented() {
    for version in [SOLR_9, SOLR_10] {
        play_beside_solr(version, |shell| {
            play(&format!("{ROOT}/docs/adopt/solr.md"), shell, 25)
        });
    }
}

/// A repository that has adopted the cluster.
struct Shop {
    repository: Repository,
    treekeeper: Treekeeper,
}

impl Shop {
    fn adopt(connect: &str, configuration: impl FnOnce(&Treekeeper) -> String) -> Shop {
        let repository = Repository::new();
        let treekeeper = Treekeeper::new(connect, repository.path());
        treekeeper.configure(&configuration(&treekeeper));
        let said = treekeeper
            .run_in(&repository.path(), &["init", "--yes", "--json"])
            .expect(0)
            .stdout;
        let secrets = serde_json::from_str::<serde_json::Value>(&said).unwrap()["secrets"].to_string();
        assert!(!secrets.contains("/configs"), "{said}");
        let shop = Shop {
            repository,
            treekeeper,
        };
        shop.commit();
        shop.treekeeper.run(&["sync", "--no-wait"]).expect(0);
        shop
    }

    fn edit(&self, name: &str, change: impl FnOnce(String) -> String) {
        let file = self.repository.path().join("solr/configs/shop").join(name);
        fs::write(&file, change(fs::read_to_string(&file).unwrap_or_default())).unwrap();
    }

    fn commit(&self) -> String {
        self.repository.git(&["add", "--all"]);
        self.repository.commit_index("Configure the shop")
    }

    fn commit_and_sync(&self) -> Output {
        self.commit();
        self.treekeeper.run(&["sync"])
    }
}

/// Returns the first block in a language after a text of a guide.
fn block_after(guide: &str, text: &str, language: &str) -> String {
    let page = fs::read_to_string(format!("{ROOT}/docs/adopt/{guide}")).unwrap();
    let (_, rest) = page.split_once(text).unwrap();
    let (_, rest) = rest.split_once(&format!("```{language}\n")).unwrap();
    rest.split_once("```").unwrap().0.to_owned()
}

#[test]
fn search_check_of_the_guide_fails_without_hits() {
    let connect = Server::shared().chroot();
    let solr = SolrNode::start(&connect, "");
    solr.open_shop(1);
    let with_solr = format!("solr.url = '{}'\n", solr.url());
    let shop = Shop::adopt(&connect, |_| with_solr.clone());
    let check = block_after("solr.md", "To check search results", "toml")
        .replace("http://localhost:8983/solr", &solr.url())
        .replace("curl", program("curl").to_str().unwrap());
    shop.treekeeper.configure(&format!(
        "{with_solr}{check}every = '1s'\nperiod = '1s'\nfailures = 2\ntimeout = '30s'\n"
    ));

    shop.edit("synonyms.txt", |text| text + "\ncouch, sofa\n");
    assert!(shop.commit_and_sync().expect(0).stderr.contains("has passed"));
    shop.edit("synonyms.txt", |text| text.replace("couch, sofa", "couch, soda"));
    assert!(shop.commit_and_sync().expect(9).stderr.contains("health check"));
    assert_eq!(solr.hits("couch"), Some(0));
}

#[test]
fn solr_takes_the_include_and_the_property_of_the_layers_guide() {
    let connect = Server::shared().chroot();
    let solr = SolrNode::start(&connect, "");
    solr.open_shop(1);
    let shop = Shop::adopt(&connect, |_| format!("solr.url = '{}'", solr.url()));
    for (name, text) in [
        ("solrconfig.xml", "Write `base/solr"),
        ("caches.xml", "Dev replaces only"),
    ] {
        shop.edit(name, |_| block_after("layers.md", text, "xml"));
    }
    shop.commit_and_sync().expect(0);

    let config = &solr.ask("products/config", "")["config"];
    assert_eq!(config["query"]["filterCache"]["size"], "64");
    assert_eq!(config["updateHandler"]["autoSoftCommit"]["maxTime"], 60000);
}

#[test]
fn reload_survives_a_killed_sync_and_a_fix_recovers_a_failed_core() {
    let connect = Server::shared().chroot();
    let (mut solr, session) = (SolrNode::start(&connect, ""), OtherClient::connect(&connect));
    solr.open_shop(1);
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let shop = Shop::adopt(&connect, |_| {
        format!(
            "limits.session_timeout = '4s'\nsolr.url = 'http://{}/solr'",
            silent.local_addr().unwrap()
        )
    });
    shop.edit("synonyms.txt", |text| text + "\ncouch, sofa\n");
    let commit = shop.commit();
    let sync = shop.treekeeper.start(&["sync"]);
    wait("the write", || session.json("/hosts")["version"] == commit);
    sync.kill();
    assert_eq!(solr.hits("couch"), Some(0));
    let with_solr = format!("solr.url = '{}'", solr.url());
    shop.treekeeper.configure(&with_solr);
    shop.treekeeper.run(&["sync"]).expect(0);
    assert_eq!(solr.hits("couch"), Some(1));

    shop.treekeeper.configure("");
    shop.edit("solrconfig.xml", |text| {
        text.replace("solr.SearchHandler", "solr.SerchHandler")
    });
    shop.commit();
    shop.treekeeper
        .run(&["sync", "--outside-stages", "--adopt"])
        .expect(0);
    solr.restart();
    wait("the core to fail", || {
        solr.ask("admin/cores?action=STATUS", "")["initFailures"] != json!({})
    });
    assert_eq!(solr.hits("couch"), None);
    shop.treekeeper.configure(&with_solr);
    shop.edit("solrconfig.xml", |text| {
        text.replace("solr.SerchHandler", "solr.SearchHandler")
    });
    shop.commit_and_sync().expect(0);
    wait("the revived core", || solr.hits("couch") == Some(1));
}

#[test]
fn rollback_from_a_bare_clone_ends_with_solr_on_the_good_files() {
    for has_daemon in [false, true] {
        let connect = Server::shared().chroot();
        let solr = SolrNode::start(&connect, "");
        solr.open_shop(1);
        let shop = Shop::adopt(&connect, |_| format!("solr.url = '{}'", solr.url()));
        shop.edit("synonyms.txt", |text| text + "\ncouch, sofa\n");
        shop.commit_and_sync().expect(0);
        assert_eq!(solr.hits("couch"), Some(1));

        let serve = ["serve", "--listen", "127.0.0.1:0", "--poll", "1h"];
        let mut daemon = has_daemon.then(|| Foreground::start_with_messages(&shop.treekeeper, &serve));
        if let Some(daemon) = &mut daemon {
            daemon.line_with("treekeeper serves http://");
        }

        let laptop = Treekeeper::without_repository(&connect);
        let clone = laptop.home().join("clone");
        shop.repository
            .git(&["clone", "--quiet", ".", clone.to_str().unwrap()]);
        let rollback = laptop.run_in(&clone, &["rollback", "1", "--lock-wait", "30s"]);
        if !has_daemon {
            assert!(rollback.expect(8).stderr.contains("is owed"));
            assert_eq!(solr.hits("couch"), Some(1));
            // The pin refuses the newest commit, but not the reload.
            shop.treekeeper.run(&["sync"]).expect(3);
        }
        wait("the good files", || solr.hits("couch") == Some(0));
    }
}

#[test]
fn configset_is_deleted_only_when_unused_and_loads_when_added_again() {
    let connect = Server::shared().chroot();
    let solr = SolrNode::start(&connect, "");
    let shop = Shop::adopt(&connect, |_| format!("solr.url = '{}'", solr.url()));
    let directory = shop.repository.path().join("solr/configs/shop");
    fs::create_dir(&directory).unwrap();
    for file in fs::read_dir(format!("{ROOT}/examples/layouts/solr/shop"))
        .unwrap()
        .flatten()
    {
        fs::copy(file.path(), directory.join(file.file_name())).unwrap();
    }
    shop.commit_and_sync().expect(0);
    solr.ask(
        "admin/collections?action=CREATE&name=products&numShards=1&collection.configName=shop",
        "",
    );
    solr.ask("products/select?q=*:*", "");

    let removed = shop.treekeeper.home().join("removed");
    fs::rename(&directory, &removed).unwrap();
    let said = shop.commit_and_sync().expect(3).stderr;
    assert!(said.contains("TK1030") && said.contains("products"), "{said}");
    solr.ask("admin/collections?action=DELETE&name=products", "");
    shop.treekeeper.run(&["sync"]).expect(0);
    assert!(!OtherClient::connect(&connect).exists("/configs/shop"));

    fs::rename(removed, directory).unwrap();
    shop.edit("solrconfig.xml", |text| {
        text.replace(
            "</config>",
            "<requestHandler name='/again' class='solr.SearchHandler'/></config>",
        )
    });
    shop.commit_and_sync().expect(0);
    solr.ask(
        "admin/collections?action=CREATE&name=products&numShards=1&collection.configName=shop",
        "",
    );
    solr.ask("products/again?q=*:*", "");
}

#[test]
fn solr_loads_included_files_and_the_schema_reported_by_the_plan() {
    for version in [SOLR_9, SOLR_10] {
        let connect = Server::shared().chroot();
        let solr = SolrNode::of_version(version, &connect, "");
        solr.open_shop(1);
        let shop = Shop::adopt(&connect, |_| format!("solr.url = '{}'", solr.url()));
        let include =
            |href: &str| format!("<xi:include xmlns:xi='http://www.w3.org/2001/XInclude' href='{href}'/>");
        let handler = format!(
            "<requestHandler name='/find' class='solr.SearchHandler'>{}</requestHandler>",
            include("../defaults.xml")
        );
        shop.edit("lang/find.xml", |_| handler);
        shop.edit("solrconfig.xml", |text| {
            text.replace("</config>", &(include("lang/find.xml") + "</config>"))
        });
        shop.edit("managed-schema.xml", |text| {
            text.replace("</schema>", &(include("field.xml") + "</schema>"))
        });
        let has_field = |name: &str| solr.ask("products/schema/fields", "").to_string().contains(name);
        let assert_loaded = |mark: &str| {
            assert_eq!(
                solr.ask("products/find?q=*:*&echoParams=all", "")["responseHeader"]["params"]["mark"],
                mark
            );
            assert!(has_field(mark), "{version}");
        };

        for mark in ["first", "second"] {
            shop.edit("defaults.xml", |_| {
                format!("<lst name='defaults'><str name='mark'>{mark}</str></lst>")
            });
            shop.edit("field.xml", |_| format!("<field name='{mark}' type='string'/>"));
            shop.commit_and_sync().expect(0);
            assert_loaded(mark);
        }

        shop.edit("field.xml", |text| text.replace("string", "strong"));
        shop.commit_and_sync().expect(9);
        solr.ask("admin/collections?action=RELOAD&name=products", "");
        assert_loaded("second");

        shop.edit("field.xml", |text| text.replace("strong", "string"));
        let schema = OtherClient::connect(&connect).text("/configs/shop/managed-schema.xml");
        for (file, field) in [("schema.xml", "classic"), ("managed-schema", "legacy")] {
            shop.edit(file, |_| {
                schema.replace(
                    "</schema>",
                    &format!("<field name='{field}' type='string'/></schema>"),
                )
            });
            let said = shop.commit_and_sync().expect(0).stderr;
            assert_eq!(
                said.contains("has no effect"),
                !has_field(field),
                "{version}: {said}"
            );
        }
    }
}

#[test]
fn failed_change_blocks_syncs_until_its_own_configset_is_fixed() {
    let connect = Server::shared().chroot();
    let solr = SolrNode::start(&connect, "");
    solr.open_shop(1);
    solr.ask("admin/configs?action=CREATE&name=blog&baseConfigSet=_default", "");
    solr.ask(
        "admin/collections?action=CREATE&name=posts&numShards=1&collection.configName=blog",
        "",
    );
    let shop = Shop::adopt(&connect, |_| format!("solr.url = '{}'", solr.url()));
    shop.edit("managed-schema.xml", |text| {
        text.replace("\"synonyms.txt", "\"furniture.txt")
    });
    shop.commit_and_sync().expect(9);

    shop.edit("../blog/synonyms.txt", |text| text + "\npost, article\n");
    let said = shop.commit_and_sync().expect(3).stderr;
    assert!(
        said.contains("TK1025") && said.contains("/configs/shop/managed-schema.xml"),
        "{said}"
    );

    shop.edit("furniture.txt", |_| "couch, sofa\n".to_owned());
    shop.commit_and_sync().expect(0);
    assert_eq!(solr.hits("couch"), Some(1));
}

#[test]
fn removing_the_default_field_fails_and_suggests_check_handlers() {
    let connect = Server::shared().chroot();
    let solr = SolrNode::start(&connect, "");
    solr.open_shop(1);
    let shop = Shop::adopt(&connect, |_| format!("solr.url = '{}'", solr.url()));
    shop.edit("solrconfig.xml", |text| {
        text.replace(r#"<str name="df">_text_</str>"#, "")
    });
    let said = shop.commit_and_sync().expect(9).stderr;
    assert!(said.contains("`check_handlers = false`"), "{said}");
}

#[test]
fn chroot_inside_configs_fails_a_sync_and_only_warns_in_a_rollback() {
    let connect = Server::shared().chroot();
    let solr = SolrNode::start(&connect, "");
    solr.open_shop(1);
    let repository = Repository::new();
    let treekeeper = Treekeeper::new(&format!("{connect}/configs"), repository.path());
    let mount = "[[mount]]\nat = '/shop/stopwords.txt'\nfrom = 'words'\nlayout = 'files'\n";
    fs::write(repository.path().join("treekeeper.toml"), mount).unwrap();
    let sync = |words: &str| {
        fs::write(repository.path().join("words"), words).unwrap();
        repository.git(&["add", "--all"]);
        repository.commit_index(words);
        treekeeper.run(&["sync"])
    };
    sync("one").expect(0);
    sync("two").expect(0);

    treekeeper.configure(&format!("solr.url = '{}'", solr.url()));
    let fault = "[solr] cannot reload collections from the chroot";
    assert!(sync("three").expect(1).stderr.contains(fault));
    assert!(
        treekeeper
            .run(&["rollback", "1"])
            .expect(0)
            .stderr
            .contains(fault)
    );
    assert_eq!(
        OtherClient::connect(&connect).get("/configs/shop/stopwords.txt"),
        b"one"
    );
}
