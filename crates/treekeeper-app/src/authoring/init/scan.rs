//! Reads a cluster for `init`, without the runtime state of known applications, which can be most of it.

use std::collections::BTreeSet;

use futures_util::stream::{self, StreamExt};
use treekeeper_adoption::{AdoptedSubtree, Adopter, AdoptionDepth, SkipKind, Skipped, Survey};
use treekeeper_engine::Updates;
use treekeeper_model::code::Code;
use treekeeper_model::{
    LiveNode, LiveTree, NodeId, Ownership, OwnershipRule, Phrase, Problem, RUN_TIME_ROOTS, RuleSource,
    SecretPaths, Share, Subtrees, Tree, ZnodePath, phrase, printable, run_time_root, shell_word,
};
use treekeeper_process::parallel;
use treekeeper_report::acl_rules::{ExportedRules, KnownIdentities, LiveAcls, subtree_glob};
use treekeeper_secrets::{SecretNames, is_secret_znode};
use treekeeper_session::{self as zk, SeenAcls, Session, SessionOptions, ZkError};
use treekeeper_sources::Rules;
use treekeeper_sync::operation::Scope;

use crate::authoring::export_files::check_mountable;
use crate::inspect::acls::{known_identities, live_acls};
use crate::settings::principals::Principals;

/// How many znodes are listed at once.
const LISTINGS_IN_FLIGHT: usize = 64;
/// How many znodes and levels are listed before the rest is read. Applications below that are still recognized.
const LISTINGS_MAX: usize = 3_000;
const LEVELS_MAX: usize = 10;
/// The children of a znode with more than this are not listed.
const CHILDREN_MAX: usize = 100;

const DECRYPTED: &str = "the znode contains data that treekeeper decrypted";
const NO_ACL_RULE: &str = "the znode has its own ACL, and no [[acl.rule]] can name its path";

/// The contents of a cluster.
#[derive(Debug, Default)]
pub struct ClusterScan {
    pub roots: Vec<AdoptedSubtree>,
    pub skipped: Vec<Skipped>,
    /// The names of the top-level znodes.
    pub tops: Vec<String>,
    /// The ACLs of the adopted znodes and of their parents.
    acls: LiveAcls,
    identities: KnownIdentities,
}

impl ClusterScan {
    /// Returns the rules that keep the ACLs of the adopted znodes, where a new znode would not inherit them.
    pub fn acl_rules(&self) -> ExportedRules {
        let mut adopted = Subtrees::default();
        for root in &self.roots {
            adopted.insert(root.path.clone());
        }
        ExportedRules::of_exceptions(&self.acls, &adopted, &self.identities)
    }
}

/// Reads everything but known runtime state, or only the subtree at `within`, and turns it into files.
///
/// # Errors
/// Fails if the root may not be listed, the state cannot be read, or the session is lost; or if `within` has nothing
/// to adopt.
pub async fn inspect(
    session: &Session,
    connection: &SessionOptions,
    rules: &Rules,
    principals: Principals,
    within: Option<&ZnodePath>,
    updates: &Updates,
) -> Result<ClusterScan, Problem> {
    if let Some(path) = within {
        let above = RUN_TIME_ROOTS.iter().find(|root| path.is_within(root));
        check_mountable(path, above.map(ZnodePath::as_str))?;
    }
    let tops = zk::top_level(session).await?;
    let mut survey = Survey::new(within);
    let state = known_state(session, &tops, &mut survey).await?;

    let paths = tops.iter().map(|name| ZnodePath::root().join(name));
    let (unread, read): (Vec<_>, Vec<_>) = paths.partition(|top| {
        top.is_reserved() || state.contains(top) || within.is_some_and(|path| !path.is_within(top))
    });
    // Ignore rules keep the read out of nested runtime state. They are globs, so a path with a star gets no
    // rule: it would match its siblings too.
    let literal = state
        .iter()
        .map(ZnodePath::as_str)
        .filter(|path| !path.contains('*'));
    let ignored =
        literal.filter_map(|path| OwnershipRule::parse(path, Share::Ignore, RuleSource::Configuration).ok());
    let scope = Scope::new(read, Vec::new()).ignoring(&Ownership::new(ignored.collect()));

    let seen_acls = SeenAcls::default();
    let reading = zk::observe_with_acls(session, &scope, Some(&seen_acls));
    let mut tree = updates.while_reading(session, reading).await?;
    // Add the skipped top-level znodes by name, so that the survey still sees them.
    for path in unread {
        tree.child_or(tree.root(), path.name(), LiveNode::unread());
    }

    // The list of decrypted znodes is read last, because a sync adds a znode to it before writing the data.
    let decrypted = decrypted(session, connection).await?;
    // A treekeeper with a shorter chroot may have decrypted data into this tree. Each list comes with the
    // path that our root has in it.
    let is_decrypted = |path: &ZnodePath| {
        let within = |chroot: &ZnodePath| path.names().fold(chroot.clone(), |path, name| path.join(name));
        decrypted.iter().any(|(chroot, paths)| paths.has(&within(chroot)))
    };
    let unnamable = unnamable_acls(session, &tree).await?;
    let exclusion = |path: &ZnodePath| {
        if is_decrypted(path) {
            return Some(DECRYPTED);
        }
        (unnamable.differs_from_parent(path) && subtree_glob(path).is_none()).then_some(NO_ACL_RULE)
    };
    let adopter = Adopter {
        rules,
        exclusion: &exclusion,
        depth: AdoptionDepth::Files(&|tree, top| secret_znodes(tree, top, &rules.secret_names)),
    };
    let (roots, skipped) = adopter.adopt_all(&mut tree, &mut survey, within);
    if let Some(path) = within
        && roots.is_empty()
    {
        return Err(nothing_to_adopt(session, &survey, path, &skipped).await);
    }
    let mut managed = Vec::new();
    for root in roots.iter().filter(|root| !root.files.is_empty()) {
        let below = tree
            .find(&root.path)
            .into_iter()
            .flat_map(|top| tree.walk_from(top));
        managed.extend(root.path.parent());
        managed.extend(below.map(|id| tree.path(id)));
    }
    let (acls, identities) = tokio::try_join!(
        zk::complete_acls(session, &seen_acls, &tree, managed),
        known_identities(session, principals)
    )?;
    Ok(ClusterScan {
        roots,
        skipped,
        tops,
        acls: LiveAcls(acls),
        identities,
    })
}

/// Returns the znodes of a subtree whose data must stay out of git.
fn secret_znodes(tree: &LiveTree, top: NodeId, names: &SecretNames) -> BTreeSet<NodeId> {
    let data_at = |path: &ZnodePath| tree.find(path).map(|id| &tree.content(id).data[..]);
    let is_secret = |id: &NodeId| is_secret_znode(&tree.path(*id), &tree.content(*id).data, names, data_at);
    BTreeSet::from_iter(parallel::filter(&Vec::from_iter(tree.walk_from(top)), is_secret))
}

/// Reads the ACLs of the znodes that no glob can name.
async fn unnamable_acls(session: &Session, tree: &LiveTree) -> Result<LiveAcls, ZkError> {
    let paths = tree
        .walk()
        .filter(|id| *id != tree.root())
        .map(|id| tree.path(id));
    live_acls(
        session,
        paths.filter(|path| subtree_glob(path).is_none()).collect(),
    )
    .await
}

/// Returns why the subtree that the operator has named is not adopted, with the next step.
async fn nothing_to_adopt(
    session: &Session,
    survey: &Survey,
    path: &ZnodePath,
    skipped: &[Skipped],
) -> Problem {
    let Some(first) = skipped.first() else {
        let problem = Problem::from(ZkError::NoNode(path.as_str().to_owned()));
        return problem.with_hint(phrase!("check the path and the chroot with `treekeeper ls /`"));
    };
    let message = printable(&format!("cannot adopt {}: {}", first.path, first.reason)).into_owned();
    match &first.kind {
        SkipKind::State => Problem::refused(message)
            .with_code(Code::RUN_TIME_ROOT)
            .with_hint(instead_of_state(session, survey, path).await),
        SkipKind::Suspected(parts) => Problem::refused(message).with_hint(phrase!(
            "if the subtree holds configuration, add it explicitly: `treekeeper init --add {}`",
            shell_word(parts.first().map_or(first.path.as_str(), ZnodePath::as_str))
        )),
        SkipKind::Other => Problem::error(message).with_hint(phrase!(
            "check the subtree with `treekeeper tree {}`, and name a part that has readable configuration",
            shell_word(path.as_str())
        )),
    }
}

/// Returns the next step for an operator who has named an application's state.
async fn instead_of_state(session: &Session, survey: &Survey, path: &ZnodePath) -> Phrase {
    if survey.is_managed_elsewhere(path) {
        return phrase!("change these znodes in the repository that manages that chroot");
    }
    for (settings, _) in survey.settings_near(path) {
        let children = zk::child_names(session, &settings).await;
        if settings != *path && children.is_ok_and(|children| !children.is_empty()) {
            return phrase!(
                "to adopt only the application's settings, run `treekeeper init --add {}`",
                shell_word(settings.as_str())
            );
        }
    }
    if run_time_root(path).is_some() {
        return phrase!("name only the application's configuration");
    }
    phrase!(
        "leave these znodes to the application; if they are your own, run `treekeeper export --layout files \
         --mount {} DIRECTORY`",
        shell_word(path.as_str())
    )
}

/// Returns the applications that the names of the upper znodes show.
///
/// # Errors
/// Fails if the root may not be listed, or the session is lost.
pub async fn recognized_applications(session: &Session, requested: &ZnodePath) -> Result<Survey, ZkError> {
    let mut survey = Survey::new(Some(requested));
    known_state(session, &zk::top_level(session).await?, &mut survey).await?;
    Ok(survey)
}

/// Lists the upper levels of the tree, and returns the subtrees that their names show to be runtime state.
async fn known_state(
    session: &Session,
    tops: &[String],
    survey: &mut Survey,
) -> Result<Vec<ZnodePath>, ZkError> {
    let mut tree: LiveTree = Tree::new(LiveNode::unread());
    let add = |tree: &mut LiveTree, parent, names: &[String]| -> Vec<NodeId> {
        names
            .iter()
            .map(|name| tree.add(parent, name, LiveNode::unread()))
            .collect()
    };

    let root = tree.root();
    let mut room = LISTINGS_MAX;
    let mut level = add(&mut tree, root, tops);
    for _ in 0..LEVELS_MAX {
        let roles = survey.roles(&tree);
        let above =
            |id: NodeId| std::iter::successors(Some(id), |id| (*id != root).then(|| tree.parent(*id)));
        // Do not descend into a subtree whose role is already final. A nested `treekeeper` znode is the
        // exception: its children show whether its parent is a chroot that treekeeper manages.
        level.retain(|id| {
            tree.name(*id) == "treekeeper" && tree.parent(*id) != root
                || !above(*id).any(|id| roles.is_settled(id))
        });
        level.truncate(room);
        room -= level.len();

        let paths: Vec<ZnodePath> = level.iter().map(|id| tree.path(*id)).collect();
        let listings = stream::iter(&paths).map(|path| zk::child_names(session, path));
        let listed: Vec<_> = listings.buffered(LISTINGS_IN_FLIGHT).collect().await;
        for (parent, names) in std::mem::take(&mut level).into_iter().zip(listed) {
            match names {
                // This pass only saves reads, so it can skip a znode that is gone or may not be listed.
                Err(ZkError::NoNode(_) | ZkError::Denied { .. }) => {}
                names => {
                    let children = add(&mut tree, parent, &names?);
                    if children.len() <= CHILDREN_MAX {
                        level.extend(children);
                    }
                }
            }
        }
    }

    Ok(survey.roles(&tree).state().collect())
}

/// Returns the lists of decrypted znodes of this cluster and of those with a shorter chroot, each with the path that
/// our root has in it.
async fn decrypted(
    session: &Session,
    connection: &SessionOptions,
) -> Result<Vec<(ZnodePath, SecretPaths)>, Problem> {
    let own = zk::decrypted_below(session, "").await?.ok_or_else(|| {
        Problem::error(
            "cannot read /treekeeper/state, which lists the znodes with decrypted data; nothing was written",
        )
        .with_hint("run init with the same credentials and treekeeper release that sync this cluster")
    })?;
    let mut all = vec![(ZnodePath::root(), own)];
    let chroot = session.chroot();
    if !chroot.is_empty() {
        let above = Session::open(&connection.without_chroot().for_reading()).await?;
        for (end, _) in chroot.match_indices('/') {
            let paths = zk::decrypted_below(&above, &chroot[..end]).await?;
            all.extend(ZnodePath::of_server(&chroot[end..]).zip(paths));
        }
        above.close().await;
    }
    all.retain(|(_, paths)| !paths.is_empty());
    Ok(all)
}
