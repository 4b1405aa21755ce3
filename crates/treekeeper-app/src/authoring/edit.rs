//! Manual edits of the live tree: `import`, `set` and `ln`, through the planner, the lock and the fence.

use std::collections::BTreeSet;
use std::sync::Arc;

use treekeeper_controller::znode_path::znode_path;
use treekeeper_engine::Job;
use treekeeper_model::cluster::HostsPath;
use treekeeper_model::code::Code;
use treekeeper_model::links::{self, LinkError};
use treekeeper_model::remedy::Fix;
use treekeeper_model::{
    Overlay, Problem, RESERVED_ROOTS, RootScope, SourceFile, Text, Value, ZnodePath, printable, quoted,
};
use treekeeper_plan::Trim;
use treekeeper_secrets::{MASK, SecretNames, looks_secret};
use treekeeper_session::{self as zk, Session};
use treekeeper_sources::{self as layer, Graft, Rules, merge_at};
use treekeeper_sync::operation::{Edit, EditOptions, Operation};
use treekeeper_treefile::{self as treefile, Diagnostic, FileTree, expression};

use crate::deploy::syncer::Syncer;
use crate::inspect::{link_problem, resolve};

/// Returns the path to import to.
///
/// # Errors
/// Fails if the path is invalid or reserved.
pub fn import_place(at: &str) -> Result<ZnodePath, Problem> {
    let base = znode_path(at)?;
    if base.is_reserved() {
        Err(reserved(&base))
    } else {
        Ok(base)
    }
}

/// The tree that a file defines for an import.
#[derive(Debug)]
pub struct ImportedTree {
    pub graft: Graft,
    /// The reserved top-level znodes of the file, which are left out.
    pub skipped: BTreeSet<String>,
}

/// Returns the desired tree that a file defines below `base`.
///
/// # Errors
/// Returns all diagnostics of the file, in order.
pub fn graft(source: SourceFile, base: &ZnodePath, rules: &Rules) -> Result<ImportedTree, Vec<Diagnostic>> {
    let (mut tree, diagnostics) = treefile::parse_with(Arc::new(source), &rules.parse_limits, &rules.files);
    let skipped = if base.is_root() {
        skip_reserved(&mut tree)
    } else {
        BTreeSet::new()
    };
    let closed = if diagnostics.is_empty() {
        treefile::closed_znodes(&tree)
    } else {
        Vec::new()
    };
    let merged = merge_at(vec![tree], Overlay::Merge, &rules.layer_limits, base);
    let mut graft = match merged {
        Ok(graft) if diagnostics.is_empty() => graft,
        Ok(_) => return Err(diagnostics),
        Err(more) => return Err(layer::joined_diagnostics(diagnostics, more)),
    };
    for scope in Arc::make_mut(&mut graft.desired.roots).values_mut() {
        *scope = RootScope::Trim;
    }
    graft.closed = closed;
    Ok(ImportedTree { graft, skipped })
}

/// Removes the reserved top-level znodes that an export of a whole cluster has, and returns their paths. A file
/// without other znodes is left as it is, and so is refused.
fn skip_reserved(tree: &mut FileTree) -> BTreeSet<String> {
    let mut skipped = BTreeSet::new();
    let mut kept = Vec::new();
    for &child in &tree.nodes[0].children {
        match tree.nodes[child as usize].parts().next() {
            Some(top) if RESERVED_ROOTS.contains(&top) => drop(skipped.insert(format!("/{top}"))),
            _ => kept.push(child),
        }
    }
    if kept.is_empty() {
        return BTreeSet::new();
    }
    tree.nodes[0].children = kept;
    skipped
}

/// A request for one import.
#[derive(Clone, Debug)]
pub struct ImportRequest {
    pub base: ZnodePath,
    /// Whether to delete the znodes that the file does not define, below those that it does.
    pub trim: bool,
    pub dry_run: bool,
    /// The number of deletions that are always allowed.
    pub allow_delete: Option<usize>,
}

/// Returns the job that imports the tree of a file.
pub fn import(syncer: &Syncer, mut graft: Graft, request: ImportRequest) -> Job {
    graft.desired.ownership = syncer.policy.rules.ownership.clone();
    let trim = if request.trim { Trim::ByRoot } else { Trim::Never };
    let edit = EditOptions {
        dry_run: request.dry_run,
        policy: syncer.policy.of_edit(request.allow_delete),
        base: request.base,
        edit: Edit::Tree(graft, trim),
    };
    let context = syncer.context();
    syncer.job(Operation::edit(edit, context), None)
}

/// Resolves the path and, like zc.zk, refuses to write a znode with broken property links.
///
/// # Errors
/// Fails on a broken link, NoAuth or a lost session.
pub async fn settable(session: &Session, path: &str) -> Result<ZnodePath, Problem> {
    let path = resolve(session, path).await?;
    let asked = zk::read_links(session, |known| {
        let properties = known.properties(&path)?;
        for (key, _) in properties.iter() {
            let plain = key.as_str().and_then(|key| key.strip_suffix(" =>"));
            if let Some(plain) = plain.filter(|plain| properties.get(plain).is_none()) {
                links::property(path.as_str(), plain, known)?;
            }
        }
        Ok::<_, LinkError>(())
    });
    asked.await?.map_err(|error| link_problem(&error))?;
    Ok(path)
}

/// A property and its new value.
pub type PropertyAssignment = (Text, Value);

/// Returns a symbolic link as the znode that holds it and the property that stores it.
///
/// # Errors
/// Fails if the link's path, name or target is invalid.
pub fn link(target: &str, source: &str) -> Result<(ZnodePath, PropertyAssignment), Problem> {
    let (base, name) = match source.rsplit_once('/') {
        Some((base, name)) if !name.is_empty() => {
            (znode_path(if base.is_empty() { "/" } else { base })?, name)
        }
        _ => {
            return Err(Problem::usage(format!(
                "{} is not a valid link path: expected a znode path, a slash and the link's name",
                quoted(source)
            )));
        }
    };
    if target.is_empty() || name.contains(char::is_whitespace) || target.contains(char::is_whitespace) {
        return Err(Problem::usage(
            "a link's name and target must not be empty and must not contain spaces",
        ));
    }
    let target = match target.strip_suffix('/') {
        Some(_) => format!("{target}{name}"),
        None => target.to_owned(),
    };
    let key = Text::from(format!("{name} ->"));
    Ok((base, (key, Value::String(Text::from(target)))))
}

/// The znode whose properties are set, and the way in which it is written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EditTarget {
    /// A znode in the tree, which is written by a plan under the lock.
    Tree(ZnodePath),
    /// A host's znode, which belongs to its agent and to operators. It is written without a lock or plan.
    Host(ZnodePath),
}

/// Returns how properties of a znode are written.
///
/// # Errors
/// Fails if the znode or the property must not be edited by hand.
pub fn place(
    path: ZnodePath,
    changes: &[PropertyAssignment],
    hosts: &HostsPath,
) -> Result<EditTarget, Problem> {
    if path.is_within(hosts.path()) {
        if path == *hosts.path() && changes.iter().any(|(key, _)| *key == "version") {
            let problem = Problem::refused("the cluster version cannot be set as a property");
            return Err(problem
                .with_code(Code::RESERVED)
                .with_remedy(Fix::UseVersionCommands));
        }
        return Ok(EditTarget::Host(path));
    }
    if path.is_reserved() {
        Err(reserved(&path))
    } else {
        Ok(EditTarget::Tree(path))
    }
}

/// Sets properties of a znode in the tree; other properties are kept.
pub fn set(syncer: &Syncer, path: ZnodePath, changes: Vec<PropertyAssignment>) -> Job {
    change(syncer, path, Edit::Properties(changes))
}

/// Returns the job that replaces the data of a znode in the tree.
///
/// # Errors
/// Fails if the znode is reserved or belongs to the hosts.
pub fn set_raw(syncer: &Syncer, path: ZnodePath, data: Vec<u8>, hosts: &HostsPath) -> Result<Job, Problem> {
    if path.is_reserved() || path.is_within(hosts.path()) {
        Err(reserved(&path))
    } else {
        Ok(change(syncer, path, Edit::Bytes(data.into())))
    }
}

fn change(syncer: &Syncer, base: ZnodePath, edit: Edit) -> Job {
    let edit = EditOptions {
        dry_run: false,
        policy: syncer.policy.of_edit(None),
        base,
        edit,
    };
    let context = syncer.context();
    syncer.job(Operation::edit(edit, context), None)
}

/// Sets properties of a host.
///
/// # Errors
/// Fails on NoAuth, an unknown host or a lost session.
pub async fn set_host(
    session: &Session,
    path: &ZnodePath,
    changes: &[PropertyAssignment],
) -> Result<(), Problem> {
    Ok(zk::change_host_property(session, path, changes).await?)
}

fn reserved(path: &ZnodePath) -> Problem {
    Problem::refused(format!(
        "{} is reserved and cannot be edited",
        printable(path.as_str())
    ))
    .with_code(Code::RESERVED)
}

/// Parses `KEY=EXPR`, with the expression syntax of tree files. Errors never show a value that looks secret.
///
/// # Errors
/// Fails if the key is missing or the expression is invalid.
pub fn setting(text: &str, secret_names: &SecretNames) -> Result<PropertyAssignment, Problem> {
    let shown = if looks_secret(text, secret_names) {
        quoted(MASK)
    } else {
        quoted(text)
    };

    // In zkCli, the argument is the znode's data.
    let malformed = |fault: &str| {
        Problem::usage(format!("{shown} {fault}"))
            .with_hint("to replace the znode's data, pipe it to `treekeeper set PATH --raw -`")
    };
    let Some((key, source)) = text.split_once('=') else {
        return Err(malformed("is not of the form KEY=EXPR"));
    };
    let key = key.trim();
    if key.is_empty() || key.contains(char::is_whitespace) {
        return Err(malformed("has no key before the ="));
    }

    let value = expression::evaluate(source.trim()).and_then(|value| value.to_property_value(key));
    let value = value.map_err(|error| {
        if looks_secret(key, secret_names) {
            let what = "is invalid; details are hidden because the value may be a secret";
            return Problem::usage(format!("the value of {} {what}", printable(key)));
        }
        let problem = Problem::usage(format!("invalid value for {}: {}", printable(key), error.message));
        match error.help {
            Some(help) => problem.with_hint(help),
            None => problem,
        }
    })?;
    Ok((Text::from(key), value))
}
