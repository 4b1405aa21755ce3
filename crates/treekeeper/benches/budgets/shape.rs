//! Repositories as people have them, each with everything below one top-level znode.

use std::fmt::Write as _;

use treekeeper_testkit::repository::Repository;

/// The layout of a benchmark repository.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Shape {
    /// One `files` mount of Solr configsets.
    Solr,
    /// The same, with a `[[validate]]` rule for its XML files and an ACL rule for every znode.
    SolrWithRules,
    /// A `leaves` mount of a YAML file for each Spring application.
    Spring,
    /// A tree file for each service, and one overlay that writes to every service.
    Overlays,
    /// A tree file for each team, with branches that are 20 levels deep.
    Deep,
    /// One `files` mount of files with about 80 kB.
    LargeValues,
}

/// A name and its content.
pub type File = (String, String);

/// The files of a configset, which has two directories: about as many as in those that Solr ships.
pub const CONFIGSET_FILES: usize = 50;
const APPLICATION_ZNODES: usize = 250;
const SERVICE_ZNODES: usize = 1_000;
const DEPTH: usize = 20;
const LARGE_VALUE_LINES: usize = 2_500;
const SOLR_MOUNT: &str = "[[mount]]\nat = '/configs'\nfrom = 'configs'\nlayout = 'files'\n";
const SOLR_RULES: &str = "[[validate]]\npaths = ['/configs/*/*.xml']\nformat = 'xml'\n\
                          [[acl.rule]]\npaths = ['/configs/**']\ngrant = { anyone = 'cdrwa' }\n";

impl Shape {
    /// Returns its name in the table.
    pub fn name(self) -> &'static str {
        match self {
            Shape::Solr => "Solr configsets",
            Shape::SolrWithRules => "Solr with rules",
            Shape::Spring => "Spring leaves",
            Shape::Overlays => "tree files with overlays",
            Shape::Deep => "a deep tree",
            Shape::LargeValues => "large values",
        }
    }

    /// Returns the top-level znode.
    pub fn root(self) -> &'static str {
        match self {
            Shape::Solr | Shape::SolrWithRules => "/configs",
            Shape::Spring => "/config",
            Shape::Overlays | Shape::Deep => "/services",
            Shape::LargeValues => "/data",
        }
    }

    /// Returns znodes that hold data, taken from each of this many groups in turn.
    pub fn leaves(self, groups: usize) -> impl Iterator<Item = String> {
        let places = if self == Shape::LargeValues {
            1
        } else {
            CONFIGSET_FILES - 2
        };
        (0..groups * places).map(move |index| {
            let group = index % groups;
            // A configset's word lists are numbered from 2.
            let place = index / groups + 2;
            match self {
                Shape::Solr | Shape::SolrWithRules => format!("/configs/c{group}/lang/stopwords_{place}.txt"),
                Shape::Spring => format!("/config/app{group}/client{}/setting{place}", place / 9 * 9),
                Shape::Overlays => format!("/services/s{group}/n{place}"),
                Shape::Deep => format!("/services/s{group}/b{place}{}", "/level".repeat(DEPTH - 1)),
                Shape::LargeValues => format!("/data/part{group}.csv"),
            }
        })
    }

    /// Returns how many configsets, applications or services make about this many znodes.
    pub fn groups(self, znodes: usize) -> usize {
        znodes.div_ceil(match self {
            Shape::Solr | Shape::SolrWithRules => CONFIGSET_FILES + 2,
            Shape::Spring => APPLICATION_ZNODES,
            Shape::Overlays | Shape::Deep => SERVICE_ZNODES,
            Shape::LargeValues => 1,
        })
    }

    /// Returns all files of a repository with this many groups.
    pub fn files(self, groups: usize) -> Vec<File> {
        let mut files: Vec<File> = (0..groups).map(|group| self.changed(group, 0)).collect();
        let each = |text: fn(usize) -> String| (0..groups).map(text).collect::<String>();
        let settings = |text: String| ("treekeeper.toml".to_owned(), text);
        match self {
            Shape::Solr | Shape::SolrWithRules => {
                files.extend((0..groups).flat_map(configset));
                let rules = if self == Shape::Solr { "" } else { SOLR_RULES };
                files.push(settings(format!("{SOLR_MOUNT}{rules}")));
            }
            Shape::Spring => files.push(settings(each(|app| {
                format!("[[mount]]\nat = '/config/app{app}'\nfrom = 'app{app}.yml'\nlayout = 'leaves'\n")
            }))),
            Shape::Overlays => {
                let overlay = each(|service| format!("  /s{service}\n    /n1\n      weight = 7\n"));
                files.push(("prod.zkx".to_owned(), format!("/services\n{overlay}")));
                files.push(("root.zk".to_owned(), "/services\n".to_owned()));
            }
            Shape::Deep => files.push(("root.zk".to_owned(), "/services\n".to_owned())),
            Shape::LargeValues => files.push(settings(SOLR_MOUNT.replace("configs", "data"))),
        }
        files
    }

    /// Returns the file of a group in which one value is `value`.
    pub fn changed(self, group: usize, value: usize) -> File {
        let value = |place: usize| if place == 0 { value } else { group };
        let mut text = String::new();
        match self {
            Shape::Solr | Shape::SolrWithRules => {
                for cache in 0..50 {
                    let size = value(cache);
                    let _ = writeln!(
                        text,
                        "  <cache name='cache{cache}' size='{size}' autowarmCount='0'/>"
                    );
                }
                (
                    format!("configs/c{group}/solrconfig.xml"),
                    format!("<config>\n{text}</config>\n"),
                )
            }
            Shape::Spring => {
                for key in 0..APPLICATION_ZNODES * 9 / 10 {
                    if key % 9 == 0 {
                        let _ = writeln!(text, "client{key}:");
                    }
                    let _ = writeln!(text, "  setting{key}: https://api-{}.example.com", value(key));
                }
                (format!("app{group}.yml"), text)
            }
            Shape::Overlays => {
                for node in 0..SERVICE_ZNODES - 1 {
                    let _ = writeln!(
                        text,
                        "  /n{node}\n    host = 'web-{node}.example.com:8080'\n    weight = {}\n    \
                         tags = ['a', 'b']\n    enabled = True",
                        value(node)
                    );
                }
                (format!("s{group}.zk"), format!("/services/s{group}\n{text}"))
            }
            Shape::Deep => {
                for node in 0..SERVICE_ZNODES {
                    let branch = node / DEPTH;
                    let level = node % DEPTH;
                    let name = if level == 0 {
                        format!("b{branch}")
                    } else {
                        "level".to_owned()
                    };
                    let indent = "  ".repeat(level + 1);
                    let _ = writeln!(text, "{indent}/{name}\n{indent}  weight = {}", value(node));
                }
                (format!("s{group}.zk"), format!("/services/s{group}\n{text}"))
            }
            Shape::LargeValues => {
                for line in 0..LARGE_VALUE_LINES {
                    let _ = writeln!(text, "{line},{},product name {line},in stock", value(line));
                }
                (format!("data/part{group}.csv"), text)
            }
        }
    }
}

/// Returns the files of a configset besides `solrconfig.xml`; no two files have the same content.
fn configset(set: usize) -> impl Iterator<Item = File> {
    let field = |field| format!("  <field name='f{set}_{field}' type='string' indexed='true'/>\n");
    let fields: String = (0..60).map(field).collect();
    let schema = format!("<schema>\n  <fieldType name='string' class='solr.StrField'/>\n{fields}</schema>\n");
    let stopwords = (2..CONFIGSET_FILES).map(move |language| {
        let words = (0..30).map(|word| format!("w{set}x{language}y{word}\n"));
        (
            format!("configs/c{set}/lang/stopwords_{language}.txt"),
            words.collect(),
        )
    });
    stopwords.chain([(format!("configs/c{set}/managed-schema.xml"), schema)])
}

/// Commits files on top of what is there, without a work tree: writing one would take longer than what is measured.
pub fn commit(repository: &Repository, files: &[File]) {
    let mut stream =
        "commit refs/heads/main\ncommitter a <a@example.com> 1700000000 +0000\ndata 0\n".to_owned();
    if !repository.git(&["for-each-ref"]).is_empty() {
        stream += "from refs/heads/main^0\n";
    }
    for (name, text) in files {
        let _ = write!(stream, "M 100644 inline {name}\ndata {}\n{text}\n", text.len());
    }
    repository.git_with(&["fast-import", "--quiet"], stream.as_bytes());
}
