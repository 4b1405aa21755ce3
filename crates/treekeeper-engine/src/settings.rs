//! Parses the repository file, the `treekeeper.toml` beside the tree files: mounts, validation rules, encrypted files,
//! delete protection, ownership and ACL rules.
//!
//! A committer may configure nothing else. Every other key belongs in the machine configuration, and is an error here.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use serde::Deserialize;
use toml::Spanned;
use treekeeper_model::acl_rules::AclRule;
use treekeeper_model::code::Code;
use treekeeper_model::protect::{GLOBS_MAX, Glob, LIST_BYTES_MAX};
use treekeeper_model::{
    Allowance, Failure, JsonRule, Mount, OnDrift, Ownership, OwnershipRule, Revision, RuleSource, Share,
    SourceFile, phrase, printable, quoted,
};
use treekeeper_solr::DeclaredCollection;
use treekeeper_sources::validation::Rule;
use treekeeper_sources::{DeclaredMount, EncryptedFiles, Rules};
use treekeeper_treefile::Diagnostic;

use super::access_keys::{self, AclKeys, EncryptedKeys};
use super::allow_keys;
use super::collection_keys::Collections;
use super::validate_keys::{self, RuleKeys};

/// The size limit of the file, in bytes.
const BYTES_MAX: usize = 4 << 20;
/// The maximum number of mounts in one file. Each file of the commit is compared with all of them.
const MOUNTS_MAX: usize = 1_000;

/// The settings in the repository files of a commit.
#[derive(Clone, Debug, Default)]
pub struct RepositorySettings {
    /// The globs of the znodes that are never deleted.
    pub protect: Vec<Glob>,
    pub mounts: Vec<DeclaredMount>,
    pub validate: Vec<Rule>,
    pub collections: Collections,
    /// The rules of `[ownership]`, and the ignore rules of the mounts.
    pub ownership: Ownership,
    pub acl_rules: Arc<[AclRule]>,
    pub allowances: Vec<Allowance>,
    pub encrypted: Vec<EncryptedFiles>,
    /// The strictest mode of the layers that set one.
    pub on_drift: Option<OnDrift>,
    pub warnings: Vec<Diagnostic>,
}

impl RepositorySettings {
    /// Returns the settings with the mounts and ownership rules of the machine configuration added.
    pub fn with_configured(mut self, rules: &Rules) -> RepositorySettings {
        self.mounts
            .extend(rules.mounts.iter().map(DeclaredMount::configured));
        let ignored = rules
            .mounts
            .iter()
            .flat_map(|it| OwnershipRule::of_mount(it, RuleSource::Configuration));
        self.ownership = self
            .ownership
            .with(&rules.ownership)
            .with(&Ownership::new(ignored.collect()));
        self
    }

    /// Adds the settings of a later layer, whose paths are relative to its `directory`.
    pub fn add_layer(&mut self, layer: RepositorySettings, directory: &str) {
        // If the files disagree, the policy that `OnDrift` declares last wins.
        self.on_drift = self.on_drift.max(layer.on_drift);
        self.ownership = self.ownership.with(&layer.ownership);
        self.protect.extend(layer.protect);
        self.allowances.extend(layer.allowances);
        self.collections.add_layer(layer.collections);
        self.warnings.extend(layer.warnings);
        self.acl_rules = [&self.acl_rules[..], &layer.acl_rules].concat().into();

        self.validate
            .extend(layer.validate.into_iter().map(|rule| rule.below(directory)));
        self.encrypted
            .extend(layer.encrypted.into_iter().map(|rule| rule.below(directory)));
        self.mounts
            .extend(layer.mounts.into_iter().map(|declared| match directory {
                "" => declared,
                _ => declared.below(directory),
            }));
    }
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct Settings {
    on_drift: Option<OnDrift>,
    delete: DeleteSettings,
    mount: Vec<Spanned<Mount>>,
    validate: Vec<RuleKeys>,
    collection: Vec<Spanned<DeclaredCollection>>,
    ownership: OwnershipSettings,
    acl: AclKeys,
    allow: Vec<Spanned<allow_keys::AllowKeys>>,
    encrypted: Vec<EncryptedKeys>,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct OwnershipSettings {
    ignore: Vec<Spanned<String>>,
    create_only: Vec<Spanned<String>>,
    json: BTreeMap<String, Spanned<Vec<String>>>,
}

impl OwnershipSettings {
    fn json_rules(&self) -> Result<Vec<JsonRule>, SettingsFault> {
        let rule = |(text, keys): (&String, &Spanned<Vec<String>>)| match Glob::parse(text) {
            Ok(glob) => Ok(JsonRule {
                glob,
                keys: keys.get_ref().clone(),
            }),
            Err(error) => Err(SettingsFault::new(
                &format!("{} in [ownership.json]: {error}", quoted(text)),
                Some(keys.span()),
            )),
        };
        self.json.iter().map(rule).collect()
    }

    fn rules(&self) -> Result<Vec<OwnershipRule>, SettingsFault> {
        Ownership::check_size(self.ignore.len() + self.create_only.len() + self.json.len())
            .map_err(|message| SettingsFault::new(&message, None))?;
        let lists = [
            (&self.ignore, Share::Ignore),
            (&self.create_only, Share::CreateOnly),
        ];
        let all = lists
            .into_iter()
            .flat_map(|(list, share)| list.iter().map(move |text| (text, share)));
        let rules = all.map(|(text, share)| {
            OwnershipRule::parse(text.get_ref(), share, RuleSource::Repository)
                .map_err(|message| SettingsFault::new(&message, Some(text.span())))
        });
        rules.collect()
    }
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct DeleteSettings {
    protect: Vec<Spanned<String>>,
}

/// An error in a repository file.
#[derive(Debug)]
pub struct SettingsFault {
    /// Safe to print.
    pub message: String,
    /// The byte range of the error; `None` for the whole file.
    pub span: Option<Range<usize>>,
}

impl SettingsFault {
    /// The code that `explain` describes.
    pub const CODE: Code = Code::CONFIGURATION;

    /// Returns a hint on how to fix the error.
    pub fn hint(&self) -> &'static str {
        // Only an unknown section or key can belong to the machine configuration.
        if self.message.starts_with("unknown field") {
            "check the spelling: the repository file accepts only [[mount]], [[validate]], [[acl.rule]], \
             [[encrypted]], [[collection]], [[allow]], [ownership], `on_drift` and `delete.protect`; other \
             keys belong in the machine configuration (~/.config/treekeeper/treekeeper.toml, or --config FILE)"
        } else {
            "correct the repository file, then check the file with `treekeeper validate`"
        }
    }

    fn new(message: &str, span: Option<Range<usize>>) -> SettingsFault {
        SettingsFault {
            message: printable(message).into_owned(),
            span,
        }
    }
}

/// Parses a repository file.
///
/// # Errors
/// Fails if the file is not TOML, or has an unknown key, an invalid glob or an invalid mount.
pub fn repository_settings(file: &Arc<SourceFile>) -> Result<RepositorySettings, SettingsFault> {
    // These errors concern the whole file, so they have no position.
    let whole = |message: &str| SettingsFault::new(message, None);
    if file.bytes.len() > BYTES_MAX {
        return Err(whole(&format!("the file exceeds the limit of {BYTES_MAX} bytes")));
    }
    // Normalize the encoding and the line endings.
    let file = &file.readable();
    let text = std::str::from_utf8(&file.bytes).map_err(|_| whole("the file is not UTF-8"))?;
    let settings: Settings = toml::from_str(text)
        .map_err(|error| SettingsFault::new(&error.message().replace('\n', "; "), error.span()))?;

    let protect = settings.delete.protect;
    check_size(protect.iter().map(|text| text.get_ref().len())).map_err(|message| whole(&message))?;
    let parse = |text: &Spanned<String>| {
        glob(text.get_ref()).map_err(|message| SettingsFault::new(&message, Some(text.span())))
    };

    if settings.mount.len() > MOUNTS_MAX {
        let mounts = settings.mount.len();
        return Err(whole(&format!(
            "too many mounts ({mounts}); the limit is {MOUNTS_MAX}"
        )));
    }
    let declared = |mount: Spanned<Mount>| {
        let start = mount.span().start;
        DeclaredMount::new(mount.into_inner(), Arc::clone(file), start)
    };

    // A mount's ignore patterns are ownership rules too: they leave znodes to the application.
    let mut ownership = settings.ownership.rules()?;
    let mounts = settings.mount.iter().map(Spanned::get_ref);
    ownership.extend(mounts.flat_map(|it| OwnershipRule::of_mount(it, RuleSource::Repository)));
    let at = |(message, span): (String, Range<usize>)| SettingsFault::new(&message, Some(span));
    Ok(RepositorySettings {
        on_drift: settings.on_drift,
        allowances: allow_keys::allowances(&settings.allow).map_err(at)?,
        collections: Collections::of(settings.collection, file).map_err(at)?,
        warnings: super::wildcards::warnings(file, text),
        acl_rules: access_keys::acl_rules(settings.acl).map_err(at)?.into(),
        encrypted: access_keys::encrypted(settings.encrypted, file).map_err(at)?,
        ownership: Ownership::new(ownership).with_json(settings.ownership.json_rules()?),
        protect: protect.iter().map(parse).collect::<Result<_, _>>()?,
        mounts: settings.mount.into_iter().map(declared).collect(),
        validate: validate_keys::rules(settings.validate, file).map_err(at)?,
    })
}

/// Parses and merges the repository files of a commit.
///
/// # Errors
/// See [`repository_settings`].
pub(crate) fn settings_of(
    files: Vec<SourceFile>,
    revision: &Revision,
) -> Result<RepositorySettings, Failure> {
    let mut all = RepositorySettings::default();
    for file in files {
        let directory = file
            .name
            .rsplit_once('/')
            .map_or("", |(directory, _)| directory)
            .to_owned();
        all.add_layer(of_one(file, revision)?, &directory);
    }
    Ok(all)
}

fn of_one(file: SourceFile, revision: &Revision) -> Result<RepositorySettings, Failure> {
    let file = Arc::new(file).readable();
    repository_settings(&file).map_err(|fault| {
        let line = |span: Range<usize>| {
            let before = &file.bytes[..span.start.min(file.bytes.len())];
            format!(":{}", before.split(|byte| *byte == b'\n').count())
        };
        let hint = fault.hint();
        Failure::of_phrase(phrase!(
            "{}{} in commit {}: {}",
            printable(&file.name),
            fault.span.map(line).unwrap_or_default(),
            revision,
            fault.message
        ))
        .with_code(SettingsFault::CODE)
        .with_hint(hint)
    })
}

/// Parses a list of globs, keeping its order.
///
/// # Errors
/// Returns a message if a glob is invalid or there are too many. The message may contain any text from the input.
pub fn globs(texts: &[String]) -> Result<Vec<Glob>, String> {
    check_size(texts.iter().map(String::len))?;
    texts.iter().map(|text| glob(text)).collect()
}

/// Checks the number and total length of a list of globs.
fn check_size(lengths: impl ExactSizeIterator<Item = usize>) -> Result<(), String> {
    let globs = lengths.len();
    if globs > GLOBS_MAX {
        return Err(format!(
            "too many globs in `protect` ({globs}); the limit is {GLOBS_MAX}"
        ));
    }
    match lengths.sum::<usize>() {
        bytes if bytes > LIST_BYTES_MAX => Err(format!(
            "the globs in `protect` total {bytes} bytes; the limit is {LIST_BYTES_MAX}"
        )),
        _ => Ok(()),
    }
}

fn glob(text: &str) -> Result<Glob, String> {
    Glob::parse(text).map_err(|error| {
        let shown: String = text.chars().take(100).collect();
        format!("{} in `protect`: {error}", quoted(&shown))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &[u8]) -> String {
        let file = SourceFile {
            name: "treekeeper.toml".to_owned(),
            bytes: text.to_vec(),
        };
        let revision = Revision::parse(&"c".repeat(40)).unwrap();
        match settings_of(vec![file], &revision) {
            Ok(settings) => settings
                .protect
                .iter()
                .map(Glob::as_str)
                .collect::<Vec<_>>()
                .join(" "),
            Err(failure) => failure.message.into(),
        }
    }

    #[test]
    fn delete_section_accepts_only_a_bounded_list_of_protect_globs() {
        assert_eq!(read(b""), "");
        assert_eq!(read(b"[delete]\n"), "");
        assert_eq!(read(b"[delete]\nprotect = ['/b/**', '/a*']\n"), "/b/** /a*");
        insta::assert_snapshot!(read(b"zookeeper = 'x'\n"), @"treekeeper.toml:1 in commit cccccccccccc: unknown field `zookeeper`, expected one of `on_drift`, `delete`, `mount`, `validate`, `collection`, `ownership`, `acl`, `allow`, `encrypted`");
        insta::assert_snapshot!(read(b"[delete]\nprotect = []\nznodes_max = 9\n"), @"treekeeper.toml:3 in commit cccccccccccc: unknown field `znodes_max`, expected `protect`");
        insta::assert_snapshot!(read(b"[delete]\nprotect = ['roles']\n"), @r#"treekeeper.toml:2 in commit cccccccccccc: "roles" in `protect`: a glob must begin with a slash, such as /roles/**"#);
        insta::assert_snapshot!(read(b"[delete]\nprotect = ['/a\xff']\n"), @"treekeeper.toml in commit cccccccccccc: the file is not UTF-8");
        let many = format!("[delete]\nprotect = [{}]\n", "'/a',".repeat(101));
        insta::assert_snapshot!(read(many.as_bytes()), @"treekeeper.toml in commit cccccccccccc: too many globs in `protect` (101); the limit is 100");
        let long = format!(
            "[delete]\nprotect = [{}]\n",
            format!("'/{}',", "a".repeat(900)).repeat(20)
        );
        insta::assert_snapshot!(read(long.as_bytes()), @"treekeeper.toml in commit cccccccccccc: the globs in `protect` total 18020 bytes; the limit is 16384");
    }
}
