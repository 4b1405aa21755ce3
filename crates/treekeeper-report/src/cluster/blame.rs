//! The report of `blame`: the line, commit and deployment behind a znode or property, and whether the live tree
//! matches.

use schemars::JsonSchema;
use serde::Serialize;
use treekeeper_model::{OwnershipRule, Phrase, Revision, RuleSource, Share, phrase, printable};
use treekeeper_plan::text_view::NumberedLine;

use crate::hint::Invocation;

/// The result of `blame`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(untagged)]
pub enum BlameReport {
    Defined(Box<DefinedReport>),
    /// No file defines the znode.
    UndefinedZnode(UndefinedZnode),
    /// No file sets the property.
    UndefinedProperty(UndefinedProperty),
}

/// A line of a tree file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct PlaceReport {
    pub file: String,
    /// The line number, starting at 1.
    pub line: usize,
    pub layer: LayerWord,
}

/// The kind of file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum LayerWord {
    Base,
    Overlay,
}

/// The last change of a line.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct ChangeReport {
    #[schemars(with = "String")]
    pub commit: Revision,
    pub author: String,
    /// RFC 3339.
    pub date: String,
    pub subject: String,
    /// The number of the line in that commit.
    pub line: usize,
}

/// The deployment that introduced the line; all fields are safe to print.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct DeployedReport {
    #[schemars(with = "String")]
    pub commit: Revision,
    pub by: String,
    pub at: String,
}

/// The ownership rule that leaves a znode to an application.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct OwnerReport {
    pub rule: Share,
    pub glob: String,
    pub source: RuleSource,
    /// An explanation of the rule; safe to print.
    #[serde(skip)]
    pub text: String,
}

impl OwnerReport {
    /// Returns the report of the rule that applies to a znode.
    pub fn of(rule: &OwnershipRule) -> OwnerReport {
        OwnerReport {
            rule: rule.share,
            glob: rule.written.to_string(),
            source: rule.source,
            text: rule.to_string(),
        }
    }

    /// Returns whether the data are the application's even if a file defines the znode.
    pub fn has_data(&self) -> bool {
        self.rule >= Share::CreateOnly
    }
}

/// The result of comparing the live tree with the files.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum LiveWord {
    Same,
    Differs,
    Missing,
    /// The file is encrypted, and could not be decrypted.
    #[serde(rename = "not-compared")]
    NotCompared,
}

/// A property of the znode.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct PropertyReport {
    pub key: String,
    pub place: PlaceReport,
    /// The property as plans show it, secrets masked; empty if the files don't have it.
    #[serde(skip)]
    pub text: String,
    /// How the live property compares, and its masked text if it exists.
    #[serde(skip)]
    pub live: (LiveWord, Option<String>),
    /// The lines of the files and of the live znode, secrets masked, if the property is a text.
    #[serde(skip)]
    pub lines: [Option<Vec<NumberedLine>>; 2],
    /// The last change of the property's value, if that was looked up.
    #[serde(skip)]
    pub last_change: Option<ChangeReport>,
}

/// The definition of a znode or one of its properties, with its history and its live state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[schemars(inline)]
pub struct DefinedReport {
    pub path: String,
    /// The property, if one was asked for.
    pub key: Option<String>,
    /// The commit whose files were read.
    #[schemars(with = "String")]
    pub commit: Revision,
    /// Always true.
    pub defined: bool,
    /// The line that takes effect.
    pub place: PlaceReport,
    /// The overridden lines, or the other lines that define the znode.
    pub others: Vec<PlaceReport>,
    /// The properties of the znode, if none was asked for.
    pub properties: Vec<PropertyReport>,
    /// Properties without a line of their own: the type of the znode, and properties that exist only in the live tree.
    #[serde(skip)]
    pub besides: Vec<PropertyReport>,
    pub last_change: ChangeReport,
    /// Whether that is the last change of a whole mounted file, and not of one value.
    #[serde(skip)]
    pub is_change_of_file: bool,
    /// The deployment that introduced the line.
    pub deployed: Option<DeployedReport>,
    pub live: LiveWord,
    /// The rule that leaves the znode to an application.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub owner: Option<OwnerReport>,
    /// The property that was asked for as plans show it, secrets masked.
    #[serde(skip)]
    pub property_text: Option<String>,
}

/// A znode that no file defines, with the reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[schemars(inline)]
pub struct UndefinedZnode {
    pub path: String,
    /// The commit whose files were read.
    #[schemars(with = "String")]
    pub commit: Revision,
    /// Always false.
    pub defined: bool,
    pub why: UndefinedWord,
    /// The rule that leaves the znode to an application.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub owner: Option<OwnerReport>,
    /// The session that owns the znode, if it is ephemeral.
    #[serde(skip)]
    pub session: Option<i64>,
}

/// The reason why no file defines a live znode or property.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum UndefinedWord {
    Ephemeral,
    /// The znode belongs to treekeeper, the hosts or the locks.
    Reserved,
    /// An earlier commit defined the znode.
    Orphan,
    /// Another client created it in the managed tree.
    Extra,
    /// `[ownership]` or a mount's `ignore` leaves the znode to an application.
    Application,
    /// The znode is not managed.
    #[serde(rename = "foreign")]
    Unmanaged,
}

/// A live property that no file sets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[schemars(inline)]
pub struct UndefinedProperty {
    pub path: String,
    pub key: String,
    /// The commit whose files were read.
    #[schemars(with = "String")]
    pub commit: Revision,
    /// Always false.
    pub defined: bool,
    /// `extra`, or `application` for a key of `[ownership.json]`.
    pub why: UndefinedWord,
}

impl UndefinedZnode {
    /// Returns the report for a znode that no file of `revision` defines.
    pub fn of(path: &str, revision: &Revision, why: UndefinedWord, session: Option<i64>) -> UndefinedZnode {
        UndefinedZnode {
            path: path.to_owned(),
            commit: revision.clone(),
            defined: false,
            why,
            owner: None,
            session,
        }
    }
}

impl UndefinedProperty {
    /// Returns the report for a property that no file of `revision` sets.
    pub fn of(path: &str, key: &str, revision: &Revision) -> UndefinedProperty {
        UndefinedProperty {
            path: path.to_owned(),
            key: key.to_owned(),
            commit: revision.clone(),
            defined: false,
            why: UndefinedWord::Extra,
        }
    }
}

impl BlameReport {
    /// Returns the report as text for people.
    pub fn text(&self, reader: &Invocation) -> String {
        match self {
            BlameReport::Defined(report) => report.text(reader),
            BlameReport::UndefinedZnode(report) => report.text(reader),
            BlameReport::UndefinedProperty(report) if report.why == UndefinedWord::Application => format!(
                "[ownership.json] assigns {} of {} to an application, so no sync changes this property.\n",
                printable(&report.key),
                printable(&report.path)
            ),
            BlameReport::UndefinedProperty(report) => format!(
                "No file in {:.12} sets {} of {}. The property was set outside git; {}.\n",
                report.commit,
                printable(&report.key),
                printable(&report.path),
                reader.complete(&phrase!(
                    "`treekeeper plan` shows whether the next sync removes it"
                ))
            ),
        }
    }
}

impl UndefinedZnode {
    /// Returns the sentence that explains why a znode exists although no file defines it.
    fn text(&self, reader: &Invocation) -> String {
        let explanation = match self.why {
            UndefinedWord::Ephemeral => format!(
                "the znode is ephemeral and will be deleted when session 0x{:x} ends",
                self.session.unwrap_or(0)
            ),
            UndefinedWord::Reserved => "the znode is reserved for treekeeper, hosts or locks".to_owned(),
            UndefinedWord::Orphan => reader
                .complete(&phrase!(
                    "an earlier commit defined the znode; `ignore` in [ownership] releases it, and \
                     `treekeeper plan --prune-roots` shows how to delete it"
                ))
                .to_string(),
            UndefinedWord::Extra => reader
                .complete(&phrase!(
                    "the znode was created outside git; `treekeeper plan` shows whether the next sync \
                     deletes it"
                ))
                .to_string(),
            UndefinedWord::Application => {
                let rule = self.owner.as_ref().map_or("", |owner| &owner.text);
                format!("the znode belongs to an application, and {rule}")
            }
            UndefinedWord::Unmanaged => "the znode is not managed, so treekeeper never writes it".to_owned(),
        };
        format!(
            "No file in {:.12} defines {}: {explanation}.\n",
            self.commit,
            printable(&self.path)
        )
    }
}

impl DefinedReport {
    /// Returns the rows that trace a znode or a property to its file, its commit and its sync.
    fn text(&self, reader: &Invocation) -> String {
        let mut out = printable(&self.path).into_owned();
        if let Some(text) = &self.property_text {
            out.push_str(&format!("  {text}"));
        }

        out.push_str(&format!("\nfile    {}\n", self.place.reported()));
        for other in &self.others {
            // A property overrides its other definitions, whereas several lines can define a znode together.
            let word = match self.property_text {
                Some(_) => "over",
                None => "and",
            };
            out.push_str(&format!("{word:<6}  {}\n", other.reported()));
        }

        out.push_str(&format!(
            "commit  {}  {}  {}\n        {}\n",
            self.last_change.commit,
            self.last_change.date,
            printable(&self.last_change.author),
            printable(&self.last_change.subject)
        ));
        out.push_str(&match &self.deployed {
            Some(DeployedReport { commit, by, at }) => format!("synced  {commit} by {by} at {at}\n"),
            None => "synced  not yet\n".to_owned(),
        });

        if let Some(owner) = &self.owner {
            out.push_str(&format!("owner   an application: {}\n", owner.text));
        }
        let live = Phrase::from(match self.live {
            // An application may change its own znode, so no comparison is shown.
            _ if self.owner.is_some() => "",
            LiveWord::Same => "live    matches the files\n",
            LiveWord::NotCompared => "live    encrypted, not compared\n",
            // A difference from a commit that is not deployed is not drift.
            LiveWord::Differs | LiveWord::Missing if self.deployed.is_none() => "live    differs\n",
            LiveWord::Differs => "live    differs: `treekeeper diff` shows the drift and how to repair it\n",
            LiveWord::Missing => "live    missing: `treekeeper diff` shows how to repair the znode\n",
        });
        out.push_str(&reader.complete(&live));

        for property in &self.properties {
            out.push_str(&format!("  {}  ({})\n", property.text, property.place.reported()));
        }
        out
    }
}

impl PlaceReport {
    fn reported(&self) -> String {
        let overlay = match self.layer {
            LayerWord::Base => "",
            LayerWord::Overlay => " (overlay)",
        };
        format!("{}:{}{overlay}", printable(&self.file), self.line)
    }
}
