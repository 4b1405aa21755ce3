//! `blame`: finds the origin of a znode or property. It reports the line, the commit that wrote it, the sync that
//! deployed it, and whether the live tree matches.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::Arc;

use treekeeper_model::cluster::ClusterReading;
use treekeeper_model::code::Code;
use treekeeper_model::history::Entry;
use treekeeper_model::remedy::Inspect;
use treekeeper_model::{
    DesiredTree, Encrypted, Layout, Mount, NODE_DATA_FILE, Problem, Properties, Revision, SourceFile, Text,
    Value, ZnodePath, counted, file_path, printable, utc,
};
use treekeeper_report::blame::{
    BlameReport, ChangeReport, DefinedReport, DeployedReport, LayerWord, LiveWord, OwnerReport, PlaceReport,
    UndefinedProperty, UndefinedWord, UndefinedZnode,
};
use treekeeper_sources::{self as layer, DeclaredMount, Leaf, NodeOrigins, Origin, Rules};
use treekeeper_sync::operation::{KnownCommits, Timestamp};
use treekeeper_treefile::{self as treefile, FileTree};

pub use super::blame_input::BlameInput;
use treekeeper_engine::RepositorySource;
use treekeeper_git::{BlamedCommit, escape};
use treekeeper_session::ZkError;

use super::value_history::{self, Definition, Definitions};
use super::znode_comparison::{ZnodeComparison, is_sealed};

/// The most properties of a znode whose last change is looked up.
const PROPERTIES_MAX: usize = 1_000;

/// The properties that one tree file gives a znode, one by one, and all of them under `None`.
type Values = Definitions<Option<Text>, BTreeMap<Text, Value>>;

/// Returns where the znode or its property comes from, in the files of a source that names a commit.
///
/// # Errors
/// Fails if the files cannot be read or are invalid, or if the znode or property is neither in the files nor live.
pub(crate) fn blame(
    input: &BlameInput,
    source: RepositorySource,
    key: Option<&str>,
    rules: &Rules,
) -> Result<BlameReport, Problem> {
    let path = &input.path;
    let rules = &rules.without_write_limits();
    let mut repository = source.with_quick_fetch();
    let (revision, _) = repository.fetch(&KnownCommits::default())?;
    let (files, desired, mounts, rules) = parsed(rules, &mut repository, &revision)?;
    let rules = &rules;
    // The owner is the ownership rule, if any, that shares the znode with an application.
    let owner = desired.ownership.at(path).rule().map(OwnerReport::of);
    input.check_readable(&desired.ownership)?;

    if let Some(key) = key
        && desired
            .ownership
            .keys_at(path)
            .is_some_and(|keys| keys.0.contains(&key))
    {
        return Ok(BlameReport::UndefinedProperty(UndefinedProperty {
            why: UndefinedWord::Application,
            ..UndefinedProperty::of(path.as_str(), key, &revision)
        }));
    }

    // A znode that no tree file defines may still come from a mount.
    let Some(found) = layer::origins(&files, rules, path) else {
        return match mount_of(path, &desired, &mounts) {
            // The keys of a mounted file are blamed with the whole file.
            Some(mount) => of_mount(input, &desired, mount, rules, &revision, &mut repository),
            None => not_in_files(input, &revision, owner),
        };
    };

    let live = input.live_properties();
    let text_key = key.map(Text::from);
    let Some((origin, overridden, property)) = origin_of(&found, text_key.as_ref()) else {
        return no_such_property(path, key.unwrap_or_default(), &revision, live.as_ref());
    };

    // A znode changes with each of its definitions, and with the files that its values are read from.
    let mut wanted = vec![(text_key.clone(), &origin)];
    if text_key.is_none() {
        wanted.extend(overridden.iter().map(|origin| (None, origin)));
        let is_wanted = |origin: &Origin| input.blames_properties || file_of_value(origin).is_some();
        let properties = found
            .properties
            .iter()
            .filter(|it| is_wanted(&it.origin))
            .take(PROPERTIES_MAX);
        wanted.extend(properties.map(|it| (Some(it.key.clone()), &it.origin)));
    }
    let changes = last_changes(&wanted, path, rules, &revision, &mut repository)?;
    let mut blamed = changes[&text_key].clone();

    let mut place_of_value = place(&origin);
    let mut others = overridden.iter().map(place).collect::<Vec<_>>();
    if property.is_some()
        && let Some(file) = file_of_value(&origin)
    {
        let value = PlaceReport {
            file,
            line: 1,
            layer: place_of_value.layer,
        };
        others.insert(0, std::mem::replace(&mut place_of_value, value));
    }

    let both = ZnodeComparison::new(input, &desired, live, &rules.secret_names);
    let mut properties = match property {
        None => both.written(&found, place),
        Some(_) => Vec::new(),
    };
    if input.blames_properties {
        for property in &mut properties {
            let key = Some(Text::from(property.key.as_str()));
            property.last_change = changes.get(&key).map(change_report);
        }
    }
    if text_key.is_none() {
        let distinct = BTreeMap::from_iter(
            changes
                .into_values()
                .map(|change| (change.commit.clone(), change)),
        );
        for change in distinct.into_values() {
            blamed = later(blamed, change, &mut repository)?;
        }
    }

    Ok(BlameReport::Defined(Box::new(DefinedReport {
        deployed: deployed(&input.cluster, &input.history, &mut repository, &blamed)?,
        live: both.compared(text_key.as_ref()),
        owner: owner.filter(OwnerReport::has_data),
        // These are the desired or live properties that have no line of their own in a tree file.
        besides: both.besides(
            |key| found.properties.iter().any(|it| it.key == *key),
            &place(&origin),
        ),
        properties,
        path: path.as_str().to_owned(),
        key: property.as_ref().map(|(key, _)| key.to_str_lossy().into_owned()),
        commit: revision.clone(),
        defined: true,
        place: place_of_value,
        others,
        last_change: change_report(&blamed),
        is_change_of_file: false,
        property_text: property.as_ref().map(|(key, value)| both.text(key, value)),
    })))
}

/// Returns the last change of each wanted property, and of the whole znode for `None`. Git is asked for each file.
fn last_changes(
    wanted: &[(Option<Text>, &Origin)],
    path: &ZnodePath,
    rules: &Rules,
    revision: &Revision,
    repository: &mut RepositorySource,
) -> Result<BTreeMap<Option<Text>, BlamedCommit>, Problem> {
    let files = BTreeMap::from_iter(wanted.iter().map(|(_, it)| (&it.source.name, &it.source)));

    let mut changes = BTreeMap::new();
    for (name, source) in files {
        let own = wanted.iter().filter(|(_, origin)| origin.source.name == *name);
        let own = BTreeMap::from_iter(own.cloned());
        let mut values = definitions(Arc::clone(source), path, rules);
        values.retain(|key, _| own.contains_key(key));

        for (key, mut change) in across_moves(name, values, path, rules, revision, repository)? {
            // A value that is read from a file also changes with that file.
            if key.is_some()
                && let Some(file) = file_of_value(own[&key])
            {
                let of_file = repository.last_change(revision, &file)?;
                change = later(change, of_file, repository)?;
            }
            if let Some(of_other_file) = changes.remove(&key) {
                change = later(of_other_file, change, repository)?;
            }
            changes.insert(key, change);
        }
    }
    Ok(changes)
}

/// Returns the last changes of a file's values. A commit that has only moved them there is none.
fn across_moves(
    file: &str,
    values: Values,
    path: &ZnodePath,
    rules: &Rules,
    revision: &Revision,
    repository: &mut RepositorySource,
) -> Result<BTreeMap<Option<Text>, BlamedCommit>, Problem> {
    let parse = |source| definitions(source, path, rules);
    let mut changes = BTreeMap::new();

    // Each search begins at the parent of an earlier result, so the history bounds this loop.
    let mut searches = vec![(revision.clone(), file.to_owned(), values)];
    while let Some((revision, file, values)) = searches.pop() {
        let mut added = BTreeMap::<Revision, Vec<_>>::new();
        for (key, change) in value_history::last_changes(repository, &revision, &file, &values, parse)? {
            if let Some(parent) = &change.commit.parent
                && change.is_first
            {
                added.entry(parent.clone()).or_default().push(key.clone());
            }
            changes.insert(key, change.commit);
        }

        for (parent, keys) in added {
            let files = repository
                .read(&parent)
                .map(|(files, _)| files)
                .unwrap_or_default();
            for source in files.into_iter().filter(|source| source.name != file) {
                let name = source.name.clone();
                let mut earlier = parse(Arc::new(source));
                earlier.retain(|key, it| keys.contains(key) && it.value == values[key].value);
                if !earlier.is_empty() {
                    searches.push((parent.clone(), name, earlier));
                }
            }
        }
    }
    Ok(changes)
}

/// Returns the properties that one tree file gives a znode. The key `None` is the znode, with all of them.
fn definitions(source: Arc<SourceFile>, path: &ZnodePath, rules: &Rules) -> Values {
    let file = treefile::parse_with(source, &rules.parse_limits, &rules.files).0;
    let Some(found) = layer::origins(std::slice::from_ref(&file), rules, path) else {
        return Definitions::new();
    };
    let block = enclosing_lines(&file, &found);

    let mut all = Definitions::new();
    let mut whole = BTreeMap::new();
    for property in found.properties {
        let definition = Definition {
            line: property.origin.line(),
            has_more_lines: property.value.as_text().is_some_and(|text| text.contains('\n')),
            value: BTreeMap::from([(property.key.clone(), property.value)]),
            block: block.clone(),
        };
        whole.extend(definition.value.clone());
        all.insert(Some(property.key), definition);
    }
    all.insert(
        None,
        Definition {
            line: found.nodes[0].line(),
            value: whole,
            has_more_lines: true,
            block,
        },
    );
    all
}

/// Returns the lines from a znode's first definition to the next znode behind its last one; `None` if none follows.
fn enclosing_lines(file: &FileTree, found: &NodeOrigins) -> Option<RangeInclusive<usize>> {
    let properties = found.properties.iter().map(|it| &it.origin);
    let own = found.nodes.iter().chain(properties).map(|it| it.span().start);
    let first = own.clone().min()?;
    let last = own.max()?;

    let starts = file.nodes.iter().map(|node| node.at as usize);
    let next = starts.filter(|start| *start > last).min()?;
    // Git counts only line feeds.
    let line = |at: usize| file.source.bytes[..at].split(|byte| *byte == b'\n').count();
    Some(line(first)..=line(next))
}

/// Returns the second change if it descends from the first, and otherwise the first.
fn later(
    first: BlamedCommit,
    second: BlamedCommit,
    repository: &mut RepositorySource,
) -> Result<BlamedCommit, Problem> {
    let is_later = repository.is_behind(&first.commit, &second.commit)?;
    Ok(if is_later { second } else { first })
}

/// Reads and parses the commit's files, which must have no errors, and adds its mounts. The returned rules have the
/// files that values name.
fn parsed(
    rules: &Rules,
    repository: &mut RepositorySource,
    revision: &Revision,
) -> Result<(Vec<FileTree>, DesiredTree, Vec<DeclaredMount>, Rules), Problem> {
    let (files, settings) = repository.read(revision)?;
    let files: Vec<_> = files.into_iter().map(Arc::new).collect();
    let invalid = |errors: usize| {
        let shown = counted(errors, "error");
        Problem::error(format!("the tree files of {revision:.12} have {shown}"))
            .with_remedy(Inspect::Files(format!("{revision:.12}")))
    };

    let settings = settings.with_configured(rules);
    let mut evaluated = repository.assemble(revision, &files, &settings, rules)?;
    let desired = evaluated.take_tree().map_err(|found| invalid(found.len()))?;
    let rules = &evaluated.rules;

    // Blame also needs each file's own definitions with their lines, from before the merge.
    let parse = |file| treefile::parse_with(file, &rules.parse_limits, &rules.files).0;
    Ok((
        files.into_iter().map(parse).collect(),
        DesiredTree {
            ownership: settings.ownership,
            ..desired
        },
        evaluated.mounts.mounts,
        rules.clone(),
    ))
}

/// Returns the mount that a znode is in, the deepest if there are several.
fn mount_of<'a>(path: &ZnodePath, desired: &DesiredTree, mounts: &'a [DeclaredMount]) -> Option<&'a Mount> {
    desired.tree.find(path)?;
    let mounts = mounts.iter().map(|declared| &declared.mount);
    let mounts = mounts.filter(|mount| path.is_within(&mount.at));
    mounts.max_by_key(|mount| mount.at.as_str().len())
}

/// Returns the file and the line that define a mounted znode, and their last change.
fn place_in_mount(
    path: &ZnodePath,
    desired: &DesiredTree,
    mount: &Mount,
    rules: &Rules,
    revision: &Revision,
    repository: &mut RepositorySource,
) -> Result<(String, usize, BlamedCommit), Problem> {
    // The lines of an encrypted file do not identify a znode, so the whole file is blamed.
    if let Some(Encrypted { file, .. }) = desired.encrypted.get(path) {
        return Ok((file.clone(), 1, repository.last_change(revision, file)?));
    }

    let rest = path.as_str()[mount.at.as_str().len()..].trim_start_matches('/');
    if mount.layout == Layout::Leaves {
        let parse = |source| leaf_definition(&source, mount, rest, rules);
        let wanted = parse(Arc::new(repository.mounted_file(revision, &mount.from)?));
        let mut changes = value_history::last_changes(repository, revision, &mount.from, &wanted, parse)?;
        if let Some(change) = changes.remove(rest) {
            return Ok((mount.from.clone(), wanted[rest].line, change.commit));
        }
        return Ok((
            mount.from.clone(),
            1,
            repository.last_change(revision, &mount.from)?,
        ));
    }

    // A znode with both data and children is a directory, with its data in a file inside it.
    let id = desired.tree.find(path);
    let has_file = id
        .is_some_and(|id| !desired.tree.content(id).data.is_empty() && !desired.tree.children(id).is_empty());
    let mut file = mount.file_of(rest);
    if has_file {
        let inside = mount
            .data_files()
            .iter()
            .map(|name| file_path::below(&file, name));
        let mut existing = inside.filter(|name| {
            repository
                .mounted_file(revision, name)
                .is_ok_and(|found| !found.bytes.is_empty())
        });
        file = existing
            .next()
            .unwrap_or_else(|| file_path::below(&file, NODE_DATA_FILE));
    }
    let blamed = repository.last_change(revision, &file)?;
    Ok((file, 1, blamed))
}

/// Returns the text of one znode in a file of leaves. A znode without a key of its own has the line of its first
/// descendant, and no text.
fn leaf_definition<'a>(
    source: &Arc<SourceFile>,
    mount: &Mount,
    path: &'a str,
    rules: &Rules,
) -> Definitions<&'a str, Option<String>> {
    let read = layer::leaves(source, mount, &rules.layer_limits);
    let leaves = read.map(|read| read.leaves).unwrap_or_default();
    let is_below = |leaf: &&Leaf| path.is_empty() || leaf.path.starts_with(&format!("{path}/"));
    let own = leaves.iter().find(|leaf| leaf.path == path);
    let Some(leaf) = own.or_else(|| leaves.iter().find(is_below)) else {
        return Definitions::new();
    };

    let definition = Definition {
        line: source.readable().line_at(leaf.at.start),
        value: own.map(|leaf| leaf.text.clone()),
        has_more_lines: own.is_some_and(|leaf| leaf.text.contains('\n')),
        block: None,
    };
    Definitions::from([(path, definition)])
}

/// Returns where a mounted znode comes from.
fn of_mount(
    input: &BlameInput,
    desired: &DesiredTree,
    mount: &Mount,
    rules: &Rules,
    revision: &Revision,
    repository: &mut RepositorySource,
) -> Result<BlameReport, Problem> {
    let path = &input.path;
    let (file, line, blamed) = place_in_mount(path, desired, mount, rules, revision, repository)?;
    let data = desired.data_at(path);
    let live = input.live_properties();
    let place = PlaceReport {
        file,
        line,
        layer: LayerWord::Base,
    };

    Ok(BlameReport::Defined(Box::new(DefinedReport {
        deployed: deployed(&input.cluster, &input.history, repository, &blamed)?,
        live: match &input.live {
            None => LiveWord::Missing,
            // The file could not be decrypted, so the desired data are unknown.
            Some(_) if is_sealed(desired, path) => LiveWord::NotCompared,
            Some(live) if Some(&live.data) == data => LiveWord::Same,
            Some(live)
                if desired
                    .ownership
                    .keys_at(path)
                    .zip(data)
                    .is_some_and(|(keys, data)| keys.are_equal(data, &live.data)) =>
            {
                LiveWord::Same
            }
            Some(_) => LiveWord::Differs,
        },
        owner: desired
            .ownership
            .at(path)
            .rule()
            .map(OwnerReport::of)
            .filter(OwnerReport::has_data),
        properties: Vec::new(),
        // No property of a mounted znode has a line of its own, so all of them are listed here.
        besides: ZnodeComparison::new(input, desired, live, &rules.secret_names).besides(|_| false, &place),
        path: path.as_str().to_owned(),
        key: None,
        commit: revision.clone(),
        defined: true,
        place,
        others: Vec::new(),
        last_change: change_report(&blamed),
        is_change_of_file: mount.layout != Layout::Leaves,
        property_text: None,
    })))
}

type EffectiveOrigin = (Origin, Vec<Origin>, Option<(Text, Value)>);

/// Returns the line that takes effect and the ones it overrides.
fn origin_of(found: &NodeOrigins, key: Option<&Text>) -> Option<EffectiveOrigin> {
    match key {
        None => {
            let (first, others) = found.nodes.split_first()?;
            Some((first.clone(), others.to_vec(), None))
        }
        Some(key) => {
            let property = found.properties.iter().find(|property| property.key == *key)?;
            Some((
                property.origin.clone(),
                property.overridden.clone(),
                Some((property.key.clone(), property.value.clone())),
            ))
        }
    }
}

/// Returns the deployment that first brought the commit. The history keeps only the last hundred; if the
/// commit is older, this is the oldest recorded one.
fn deployed(
    cluster: &ClusterReading,
    history: &[Entry],
    repository: &mut RepositorySource,
    blamed: &BlamedCommit,
) -> Result<Option<DeployedReport>, Problem> {
    let Some(revision) = cluster.deployed() else {
        return Ok(None);
    };
    let Some(state) = cluster.state.state() else {
        return Ok(None);
    };
    // The change is deployed only if its commit is the deployed one or an ancestor of it.
    let mut commits = vec![revision.clone()];
    commits.extend(history.iter().filter_map(|entry| Revision::parse(&entry.commit)));
    let containing = repository.descendants(&blamed.commit, &commits)?;
    if !containing.contains(&revision) {
        return Ok(None);
    }

    let deployed_by = |commit: &Revision, by: &str, at: &str| DeployedReport {
        commit: commit.clone(),
        by: escape(by),
        at: escape(at),
    };
    let mut found = deployed_by(&revision, &state.by, &state.at);
    // Go back from the newest deployment for as long as the deployments contain the change.
    for entry in history.iter().rev() {
        let Some(commit) = Revision::parse(&entry.commit) else {
            break;
        };
        if !containing.contains(&commit) {
            break;
        }
        found = deployed_by(&commit, &entry.by, &entry.at);
    }
    Ok(Some(found))
}

/// Returns why the znode is in no file.
fn not_in_files(
    input: &BlameInput,
    revision: &Revision,
    owner: Option<OwnerReport>,
) -> Result<BlameReport, Problem> {
    let BlameInput { path, cluster, .. } = input;
    if owner.is_some() && (input.is_denied || input.live.is_some()) {
        let report = UndefinedZnode::of(path.as_str(), revision, UndefinedWord::Application, None);
        return Ok(BlameReport::UndefinedZnode(UndefinedZnode { owner, ..report }));
    }
    let Some(node) = &input.live else {
        return Err(ZkError::NoNode(path.as_str().to_owned()).into());
    };

    let state = cluster.state.state();
    let is_in = |roots: &BTreeSet<String>| path.prefixes().any(|root| roots.contains(root));
    let was_managed = state.is_some_and(|state| is_in(&state.roots));
    let is_orphan = state.is_some_and(|state| is_in(&state.orphans));
    let why = match node.ephemeral_owner {
        Some(_) => UndefinedWord::Ephemeral,
        None if path.is_reserved() => UndefinedWord::Reserved,
        // An earlier commit defined the znode's root.
        None if is_orphan => UndefinedWord::Orphan,
        // Another client created the znode inside the managed tree.
        None if was_managed => UndefinedWord::Extra,
        None => UndefinedWord::Unmanaged,
    };
    let report = UndefinedZnode::of(path.as_str(), revision, why, node.ephemeral_owner);
    Ok(BlameReport::UndefinedZnode(report))
}

fn no_such_property(
    path: &ZnodePath,
    key: &str,
    revision: &Revision,
    live: Option<&Properties>,
) -> Result<BlameReport, Problem> {
    let path_shown = printable(path.as_str());
    let key_shown = printable(key);
    if live.is_none_or(|live| live.get(key).is_none()) {
        return Err(Problem::error(format!(
            "{path_shown} has no property {key_shown} in the files or in the live tree"
        ))
        .with_code(Code::NO_PROPERTY)
        .with_remedy(Inspect::Properties(path.as_str().to_owned())));
    }
    let report = UndefinedProperty::of(path.as_str(), key, revision);
    Ok(BlameReport::UndefinedProperty(report))
}

/// Returns the file that is the value of a property, if its line names one.
fn file_of_value(origin: &Origin) -> Option<String> {
    let line = &origin.source.bytes[origin.span()];
    let path = treefile::named_in(std::str::from_utf8(line).ok()?)?;
    Some(file_path::below(
        treefile::directory_of(&origin.source.name),
        &path,
    ))
}

fn place(origin: &Origin) -> PlaceReport {
    PlaceReport {
        file: origin.source.name.clone(),
        line: origin.line(),
        layer: if origin.is_overlay() {
            LayerWord::Overlay
        } else {
            LayerWord::Base
        },
    }
}

fn change_report(blamed: &BlamedCommit) -> ChangeReport {
    let time = Timestamp::from_second(blamed.seconds);
    let date = time.map_or_else(|_| "at an invalid time".to_owned(), utc);
    ChangeReport {
        commit: blamed.commit.clone(),
        author: blamed.author.clone(),
        date,
        subject: blamed.subject.clone(),
        line: blamed.line,
    }
}
