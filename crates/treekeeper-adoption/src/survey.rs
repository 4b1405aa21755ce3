//! The survey: classifies a cluster's subtrees as configuration of known applications, their runtime state, or unknown.
//!
//! A survey runs on growing trees: first on names alone, so that known state is never read, and then on the data.

use std::collections::{BTreeMap, BTreeSet};

use treekeeper_model::{LiveTree, NodeId, ZnodePath, run_time_root};

use super::Skipped;
use super::applications::{
    Application, RequestedSettings, System, TREEKEEPER, at_home, find, is_fragment, is_listed,
};
use super::file_names::is_plain_name;
use super::unknown::is_configuration_name;

/// A znode with more children is not divided into a mount for each: a repository file takes 1,000 mounts.
const MOUNTS_MAX: usize = 300;
/// More skipped subtrees of one znode than this are reported as one glob.
const ROWS_MAX: usize = 20;

/// The homes of the applications that were recognized so far.
#[derive(Default)]
pub struct Survey {
    homes: BTreeMap<ZnodePath, Vec<&'static Application>>,
    /// The subtree that the operator has named.
    requested: Option<ZnodePath>,
}

/// A subtree that may hold configuration.
#[derive(Clone, Debug)]
pub(crate) struct Candidate {
    pub path: ZnodePath,
    pub system: System,
    /// The znodes in it that applications write.
    pub foreign: Vec<Skipped>,
    /// Whether the operator has named it, so that it is adopted even if it looks like runtime state.
    pub is_requested: bool,
}

/// A cluster's subtrees, divided into candidates for adoption and skipped subtrees.
#[derive(Debug, Default)]
pub(crate) struct SurveyResult {
    pub candidates: Vec<Candidate>,
    pub skipped: Vec<Skipped>,
}

#[derive(Clone, Copy)]
enum Role {
    Configuration(System),
    State(&'static str),
    /// The znode has descendants with other roles; in ClickHouse's home, this holds the reason to skip all but
    /// fragments.
    Mixed(Option<&'static str>),
}

/// The roles of the znodes of one tree. A znode without a role is unknown, or is covered by an ancestor's role.
pub struct Roles<'a> {
    tree: &'a LiveTree,
    roles: BTreeMap<NodeId, Role>,
    homes: BTreeSet<NodeId>,
}

impl Survey {
    /// Returns a survey in which an application's settings are configuration if `requested` names them.
    pub fn new(requested: Option<&ZnodePath>) -> Survey {
        Survey {
            homes: BTreeMap::new(),
            requested: requested.cloned(),
        }
    }

    /// Returns the settings that can be adopted on request, of each application whose home is above or below `path`.
    pub fn settings_near(&self, path: &ZnodePath) -> Vec<(ZnodePath, System)> {
        // The root is the home of many applications, so only the names of an application's state lead to it.
        let top = path.names().next().unwrap_or_default();
        let is_near = |home: &ZnodePath, application: &Application| {
            home.is_within(path)
                || (path.is_within(home) && (!home.is_root() || is_listed(application.state, top)))
        };
        let mut found = Vec::new();
        for (home, applications) in &self.homes {
            let near = applications.iter().filter(|it| is_near(home, it));
            let settings = near.filter_map(|it| it.settings);
            found.extend(settings.map(|it| (home.join(it.directory), it.system)));
        }
        found
    }

    /// Returns whether a path lies in a chroot that another repository manages.
    pub fn is_managed_elsewhere(&self, path: &ZnodePath) -> bool {
        let mut above = self.homes.iter().filter(|(home, _)| path.is_within(home));
        above.any(|(_, applications)| applications.iter().any(|it| std::ptr::eq(*it, &TREEKEEPER)))
    }

    /// Returns the settings in a home that the operator has named.
    fn requested_settings(
        &self,
        home: &ZnodePath,
        applications: &[&Application],
    ) -> Option<&'static RequestedSettings> {
        let requested = self.requested.as_ref()?;
        let mut settings = applications.iter().filter_map(|it| it.settings);
        settings.find(|it| requested.is_within(&home.join(it.directory)))
    }

    /// Recognizes the applications in a tree, and remembers them for when their state is no longer in it.
    pub fn roles<'a>(&mut self, tree: &'a LiveTree) -> Roles<'a> {
        let mut roles = Roles {
            tree,
            roles: BTreeMap::new(),
            homes: BTreeSet::new(),
        };
        // A home is the znode below which an application keeps its data. These are known from earlier calls.
        let known: BTreeMap<NodeId, _> = self
            .homes
            .iter()
            .filter_map(|(path, all)| Some((tree.find(path)?, all.clone())))
            .collect();

        // Each znode is paired with the ClickHouse application, if the znode is in a ClickHouse home.
        let mut waiting: Vec<(NodeId, Option<&Application>)> = vec![(tree.root(), None)];
        while let Some((id, mut clickhouse)) = waiting.pop() {
            // A subtree that is reserved, or already classified as a whole, needs no further visit.
            if roles.is_settled(id) {
                continue;
            }

            let found = at_home(tree, id).chain(known.get(&id).into_iter().flatten().copied());
            let mut applications: Vec<&Application> = Vec::new();
            for application in found {
                if !applications.iter().any(|it| std::ptr::eq(*it, application)) {
                    applications.push(application);
                }
            }

            if !applications.is_empty() {
                let settings = self.requested_settings(&tree.path(id), &applications);
                roles.add_home(id, &applications, settings);
                let own = applications.iter().find(|it| it.system == System::ClickHouse);
                if id != tree.root() {
                    clickhouse = own.copied().or(clickhouse);
                }
                self.homes.insert(tree.path(id), applications);
            }

            if let Some(clickhouse) = clickhouse
                && !roles.is_settled(id)
            {
                roles.add_to_clickhouse(id, clickhouse);
            }
            if !roles.is_settled(id) {
                waiting.extend(tree.children(id).map(|child| (child, clickhouse)));
            }
        }
        roles
    }
}

impl Roles<'_> {
    /// Returns whether a znode's role is final, so that its descendants cannot change it.
    pub fn is_settled(&self, id: NodeId) -> bool {
        let is_reserved = || {
            id != self.tree.root()
                && self.tree.parent(id) == self.tree.root()
                && self.tree.path(id).is_reserved()
        };
        matches!(self.roles.get(&id), Some(Role::Configuration(_) | Role::State(_))) || is_reserved()
    }

    /// Returns the subtrees that are runtime state regardless of their data.
    pub fn state(&self) -> impl Iterator<Item = ZnodePath> {
        // The children of a `treekeeper` znode show whether its parent is a chroot that treekeeper manages.
        let is_state = |(id, role): &(&NodeId, &Role)| {
            matches!(role, Role::State(_)) && self.tree.name(**id) != "treekeeper"
        };
        self.roles
            .iter()
            .filter(is_state)
            .map(|(id, _)| self.tree.path(*id))
    }

    /// Divides the tree, which must have its data.
    pub(crate) fn divide(&self) -> SurveyResult {
        let tree = self.tree;
        let mut division = SurveyResult::default();
        for id in tree.children(tree.root()) {
            let path = tree.path(id);
            if !path.is_reserved() {
                self.divide_at(id, &mut division);
            } else if path.name() == "hosts" && tree.child(tree.root(), "treekeeper").is_none() {
                let reason = "reserved; if another program uses it, set `path` in [hosts] of the machine \
                              configuration";
                division.skipped.push(Skipped::new(&path, reason));
            }
        }
        division
    }

    /// Divides only the subtree at `path`, which the operator has named. The result is empty if it does not exist.
    pub(crate) fn divide_within(&self, path: &ZnodePath) -> SurveyResult {
        let mut division = SurveyResult::default();
        let mut id = self.tree.root();
        let mut configuration = None;
        for name in path.names() {
            match self.roles.get(&id) {
                Some(Role::State(reason)) => {
                    division.skipped.push(Skipped::state(path, reason));
                    return division;
                }
                Some(Role::Configuration(system)) => configuration = Some((id, *system)),
                _ => {}
            }
            let Some(child) = self.tree.child(id, name) else {
                return division;
            };
            id = child;
        }

        match configuration {
            Some((top, system)) => self.add_candidate(id, system, top, &mut division),
            None => self.divide_at(id, &mut division),
        }
        for candidate in &mut division.candidates {
            candidate.is_requested = candidate.path == *path;
        }
        division
    }

    /// Gives a znode a role unless it has one, and marks its ancestors as mixed.
    fn set(&mut self, mut id: NodeId, role: Role) {
        if !self.is_settled(id) {
            self.roles.insert(id, role);
        }
        while id != self.tree.root() && !self.roles.contains_key(&self.tree.parent(id)) {
            id = self.tree.parent(id);
            self.roles.insert(id, Role::Mixed(None));
        }
    }

    /// Marks the state and the configuration of the applications that were recognized at `home`.
    fn add_home(
        &mut self,
        home: NodeId,
        applications: &[&'static Application],
        settings: Option<&RequestedSettings>,
    ) {
        let tree = self.tree;
        let is_root = home == self.tree.root();
        let has = |system| applications.iter().any(|it| it.system == system);
        let is_managed = applications.iter().any(|it| std::ptr::eq(*it, &TREEKEEPER));

        // Skip the whole home if another repository manages it, or its applications keep only state.
        let has_only_state = settings.is_none() && applications.iter().all(|it| it.system == System::Other);
        if !is_root && (is_managed || has_only_state) {
            return self.set(home, Role::State(applications[0].reason));
        }
        // Spring gets a file for each child, or a single mount if there is none, or too many would need their own.
        let odd_names = || {
            tree.children(home)
                .filter(|id| !is_plain_name(tree.name(*id)))
                .count()
        };
        if has(System::Spring) && (tree.children(home).is_empty() || odd_names() > MOUNTS_MAX) {
            return self.set(home, Role::Configuration(System::Spring));
        }

        self.homes.insert(home);
        let at = |paths: &'static str| {
            paths
                .split_whitespace()
                .flat_map(move |path| find(tree, home, path))
        };
        if let Some(settings) = settings {
            at(settings.paths).for_each(|id| self.set(id, Role::Configuration(settings.system)));
        }
        // Below the root, `add_to_clickhouse` marks ClickHouse's state, since a configuration fragment may
        // have the same name as a state znode.
        for application in applications
            .iter()
            .filter(|it| is_root || it.system != System::ClickHouse)
        {
            at(application.state).for_each(|id| self.set(id, Role::State(application.reason)));
        }
        for application in applications {
            at(application.configuration)
                .for_each(|id| self.set(id, Role::Configuration(application.system)));
        }

        // All remaining children are state: `set` keeps the roles that were assigned above.
        if !is_root && !has(System::ClickHouse) {
            let directory = settings.and_then(|it| tree.child(home, it.directory));
            let others = tree.children(home).filter(|id| Some(*id) != directory);
            others.for_each(|id| self.set(id, Role::State(applications[0].reason)));
        }
    }

    /// Gives a role to a znode in ClickHouse's home, and to its children that are known state.
    fn add_to_clickhouse(&mut self, id: NodeId, clickhouse: &'static Application) {
        let tree = self.tree;
        let is_plain = |id| {
            let is_of_another = at_home(tree, id).any(|it| it.system != System::ClickHouse);
            !is_of_another && tree.name(id) != "task_queue" && tree.content(id).ephemeral_owner.is_none()
        };
        // A fragment is XML that ClickHouse's configuration can include with `from_zk`.
        let has_fragment = || tree.walk_from(id).any(|id| is_fragment(tree, id));

        if is_configuration_name(tree.name(id)) {
            // The directory is adopted whole if it has fragments and no runtime state. Otherwise it stays
            // `Mixed`, and its children are classified individually. Their data may not have been read yet.
            let is_directory = has_fragment() && tree.walk_from(id).all(is_plain);
            let role = Role::Configuration(System::ClickHouse);
            return self.set(
                id,
                if is_directory {
                    role
                } else {
                    Role::Mixed(Some(clickhouse.reason))
                },
            );
        }

        if is_fragment(tree, id) && tree.children(id).is_empty() {
            return self.set(id, Role::Configuration(System::ClickHouse));
        }

        self.set(id, Role::Mixed(Some(clickhouse.reason)));
        let state = tree
            .children(id)
            .filter(|child| is_listed(clickhouse.state, tree.name(*child)));
        state.for_each(|child| self.set(child, Role::State(clickhouse.reason)));
    }

    /// Adds a subtree to the candidates for adoption or to the skipped ones, or divides it further.
    fn divide_at(&self, id: NodeId, division: &mut SurveyResult) {
        let tree = self.tree;
        let path = self.tree.path(id);
        let system = match self.roles.get(&id) {
            Some(Role::State(reason)) => return division.skipped.push(Skipped::state(&path, reason)),
            // A znode whose descendants have different roles is divided, unless it belongs to no application
            // and has too many children for a mount each.
            Some(Role::Mixed(reason))
                if reason.is_some() || self.homes.contains(&id) || tree.children(id).len() <= MOUNTS_MAX =>
            {
                return self.divide_below(id, *reason, division);
            }
            _ if run_time_root(&path).is_some() => {
                return division
                    .skipped
                    .push(Skipped::state(&path, "runtime state of a known system"));
            }
            Some(Role::Configuration(system)) => *system,
            _ => System::Other,
        };

        self.add_candidate(id, system, id, division);
    }

    /// Adds a candidate, which is at or below `top`, the configuration of `system`.
    fn add_candidate(&self, id: NodeId, system: System, top: NodeId, division: &mut SurveyResult) {
        let tree = self.tree;
        let path = tree.path(id);
        let mut written = system.writes_within(&tree.path(top), &path);
        if let Some(whole) = written.iter().position(|it| it.path == path.as_str()) {
            return division.skipped.push(written.swap_remove(whole));
        }

        // The candidate must ignore the runtime state and the other applications within it.
        let foreign = |below: NodeId| match self.roles.get(&below)? {
            Role::State(reason) => Some(Skipped::state(&tree.path(below), reason)),
            _ => (self.homes.contains(&below) && below != id)
                .then(|| Skipped::new(&tree.path(below), "the subtree belongs to a known application")),
        };
        let foreign = tree.walk_from(id).filter_map(foreign).chain(written).collect();
        division.candidates.push(Candidate {
            path,
            system,
            foreign,
            is_requested: false,
        });
    }

    /// Divides the children of a znode that no mount may own, since applications create znodes in it.
    fn divide_below(&self, id: NodeId, reason: Option<&str>, division: &mut SurveyResult) {
        let tree = self.tree;
        let path = self.tree.path(id);
        let candidates = division.candidates.len();
        let skipped = division.skipped.len();
        tree.children(id)
            .for_each(|child| self.divide_at(child, division));

        // Children that are skipped for the same reason share one row.
        let rows = &division.skipped[skipped..];
        let first = rows.first().map(|it| it.reason.clone());
        let is_one_reason = rows.iter().all(|it| Some(&it.reason) == first.as_ref());
        if !is_one_reason {
            return;
        }
        let Some(reason) = first.or(reason.map(str::to_owned)) else {
            return;
        };
        // If no child became a candidate, the report lists the parent alone as skipped.
        if division.candidates.len() == candidates {
            division.skipped.truncate(skipped);
            division.skipped.push(Skipped::state(&path, &reason));
        } else if rows.len() > ROWS_MAX {
            division.skipped.truncate(skipped);
            division.skipped.push(Skipped::state(
                &path.join("*"),
                &format!("{reason}, except for the managed znodes"),
            ));
        }
    }
}
