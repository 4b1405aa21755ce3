//! Parses the `[[acl.rule]]` and `[[encrypted]]` sections of the repository file.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use serde::Deserialize;
use toml::Spanned;
use treekeeper_model::acl::permissions;
use treekeeper_model::acl_rules::AclRule;
use treekeeper_model::protect::Glob;
use treekeeper_model::{FilePattern, SourceFile, quoted};
use treekeeper_sources::EncryptedFiles;
use treekeeper_treefile::Label;

/// The maximum number of globs in all ACL rules of a file.
const ACL_GLOBS_MAX: usize = 10_000;
/// The maximum number of globs with a wildcard in their first segment. Each of them may walk the whole tree.
const BROAD_GLOBS_MAX: usize = 100;
/// The maximum number of principals in one rule.
const PRINCIPALS_MAX: usize = 100;
/// The maximum number of patterns in all `[[encrypted]]` sections of a file. Each mounted file is matched against all
/// of them.
const PATTERNS_MAX: usize = 100;

/// An error message and its byte range in the file.
type Fault = (String, Range<usize>);

/// The `[acl]` section of the repository file.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct AclKeys {
    rule: Vec<RuleKeys>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RuleKeys {
    paths: Spanned<Vec<Spanned<String>>>,
    grant: BTreeMap<String, Spanned<String>>,
}

/// One `[[encrypted]]` section.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct EncryptedKeys {
    files: Spanned<Vec<Spanned<String>>>,
    with: Spanned<String>,
    suffix: Option<Spanned<String>>,
}

/// Returns the ACL rules, or the error of the first invalid rule.
pub(super) fn acl_rules(keys: AclKeys) -> Result<Vec<AclRule>, Fault> {
    // The limits apply to all rules together.
    let mut globs = 0;
    let mut broad = 0;
    let mut glob = |text: &Spanned<String>| {
        let glob =
            Glob::parse(text.get_ref()).map_err(|error| (format!("in `paths`: {error}"), text.span()))?;
        globs += 1;
        broad += usize::from(glob.prefix().is_root());
        let limit = || {
            format!(
                "[[acl.rule]] is limited to {ACL_GLOBS_MAX} globs, of which at most {BROAD_GLOBS_MAX} may \
                 begin with a wildcard"
            )
        };
        if globs > ACL_GLOBS_MAX || broad > BROAD_GLOBS_MAX {
            Err((limit(), text.span()))
        } else {
            Ok(glob)
        }
    };

    let grant = |(name, letters): (String, Spanned<String>)| {
        // The letters are ZooKeeper's: create, delete, read, write and admin.
        let wrong = || format!("the permissions of {} must be letters from cdrwa", quoted(&name));
        let granted = permissions(letters.get_ref()).ok_or_else(|| (wrong(), letters.span()))?;
        Ok((name, granted))
    };

    let rule = |RuleKeys { paths, grant: grants }| {
        if paths.get_ref().is_empty() || !(1..=PRINCIPALS_MAX).contains(&grants.len()) {
            let message = format!(
                "an [[acl.rule]] requires a glob in `paths` and 1 to {PRINCIPALS_MAX} principals in `grant`"
            );
            return Err((message, paths.span()));
        }
        Ok(AclRule {
            paths: paths.get_ref().iter().map(&mut glob).collect::<Result<_, _>>()?,
            grant: grants.into_iter().map(grant).collect::<Result<_, Fault>>()?,
        })
    };
    keys.rule.into_iter().map(rule).collect()
}

/// Returns the rules that select encrypted files, or the error of the first invalid section.
pub(super) fn encrypted(
    keys: Vec<EncryptedKeys>,
    file: &Arc<SourceFile>,
) -> Result<Vec<EncryptedFiles>, Fault> {
    let mut patterns = 0;
    let section = |EncryptedKeys { files, with, suffix }| {
        patterns += files.get_ref().len();
        if files.get_ref().is_empty() || patterns > PATTERNS_MAX {
            let message = format!(
                "`files` requires at least one pattern; the limit is {PATTERNS_MAX} patterns across all \
                 [[encrypted]] sections"
            );
            return Err((message, files.span()));
        }
        if with.get_ref().is_empty() {
            return Err((
                "`with` must name a [decrypt.NAME] section of the machine configuration".to_owned(),
                with.span(),
            ));
        }
        if let Some(suffix) = suffix.as_ref().filter(|it| it.get_ref().contains('/')) {
            return Err(("`suffix` must not contain a slash".to_owned(), suffix.span()));
        }

        let pattern = |text: &Spanned<String>| {
            FilePattern::parse(text.get_ref()).map_err(|fault| (format!("in `files`: {fault}"), text.span()))
        };
        Ok(EncryptedFiles {
            files: files.get_ref().iter().map(pattern).collect::<Result<_, _>>()?,
            with: with.into_inner(),
            suffix: suffix.map(Spanned::into_inner).unwrap_or_default(),
            // This is the directory of the repository file, which `settings_of` fills in later.
            beside: ".".to_owned(),
            declared: Label::new(file, files.span()),
        })
    };
    keys.into_iter().map(section).collect()
}
