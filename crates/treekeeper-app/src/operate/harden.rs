//! Compares the ACLs of treekeeper's own znodes, the hosts' znode and the locks with `[acl.hardening]`, and applies them.

use treekeeper_model::acl::{ALL, Acl, Identity};
use treekeeper_model::backup::BACKUPS_PATH;
use treekeeper_model::cluster::{LockStyle, OWN_PATH};
use treekeeper_model::code::Code;
use treekeeper_model::hardening::{AGENT_DIRECTORIES, Hardening, HardeningArea, PRINCIPALS_PATH};
use treekeeper_model::lock_queue::{AGENT_LOCKS, Queue, ROLE_LOCKS};
use treekeeper_model::{NAMED_DETAILED_MAX, Problem, ZnodePath, listed, printable};
use treekeeper_report::conclusion::Conclusion;
use treekeeper_report::hardening::{Difference, HardeningReport, root_advice};
use treekeeper_session::runtime::Tokio;
use treekeeper_session::{self as zk, OwnZnode, Session, SessionOptions, ZkError};
use treekeeper_sync::exchange::{Client, Kind, Mode};
use treekeeper_sync::operation::{Depth, Timestamp};

use super::audit;

/// Several passes are needed, because a process that read a parent's ACL just before a pass creates one more znode with
/// the old ACL.
const PASSES_MAX: usize = 4;

/// The hardening of one cluster, on one session.
pub struct Hardener<'a> {
    session: &'a Session,
    hardening: Hardening,
    /// The identities of the session; `None` if the server cannot name them.
    identities: Option<Vec<Identity>>,
    hosts: ZnodePath,
    lock: LockStyle,
}

impl<'a> Hardener<'a> {
    /// Finds the hosts' znode, and resolves `self` to the session's identities unless the configuration defines it.
    ///
    /// # Errors
    /// Fails if `self` has no identity, and on NoAuth or a lost session.
    pub async fn new(
        session: &'a Session,
        mut hardening: Hardening,
        lock: LockStyle,
    ) -> Result<Hardener<'a>, Problem> {
        let identities = session.identities().await?;
        if hardening.includes_session {
            let own: Vec<_> = identities
                .iter()
                .flatten()
                .filter(|it| it.is_authenticated())
                .cloned()
                .collect();
            if own.is_empty() {
                return Err(Problem::configuration(
                    "`self` is listed as a syncer in [acl.hardening] but has no identity",
                )
                .with_hint("configure credentials in [auth], or set `self` in [acl.principals]"));
            }
            hardening.syncers.extend(own);
        }

        let cluster = zk::read_cluster(session, Depth::Permitted).await?;
        let hosts = cluster.hosts_path.path().clone();
        Ok(Hardener {
            session,
            hardening,
            identities,
            hosts,
            lock,
        })
    }

    /// Returns the differences, and writes nothing.
    ///
    /// # Errors
    /// Fails if the session is lost or a request times out.
    pub async fn compare(&self) -> Result<HardeningReport, ZkError> {
        self.report(&zk::own_znodes(self.session, &self.hosts).await?)
            .await
    }

    /// Returns the report with whether the server enforces the ACLs of the covered znodes.
    ///
    /// # Errors
    /// Fails if the session is lost.
    pub async fn with_enforcement(
        &self,
        mut report: HardeningReport,
        options: &SessionOptions,
    ) -> Result<HardeningReport, ZkError> {
        let own = zk::own_znodes(self.session, &self.hosts).await?;
        let acls = own.into_iter().filter_map(|znode| Some((znode.path, znode.acl?)));
        report.note(&zk::enforcement(self.session, options, acls.collect()).await?);
        Ok(report)
    }

    /// Applies the ACLs in the name of `actor`, and returns the differences that are left.
    ///
    /// # Errors
    /// Fails if the session would lock itself out or the server rejects an ACL, and on NoAuth or a lost session.
    pub async fn apply(&self, actor: &str) -> Result<HardeningReport, Problem> {
        let before = self.compare().await?;
        if before.is_hardened() {
            return Ok(HardeningReport {
                changed: Some(0),
                ..before
            });
        }

        self.check_lockout().await?;
        // Create the missing directories now, so that they get their ACLs below.
        for path in self.directories() {
            match self.queues().find(|queue| queue.directory() == path) {
                _ if !before.missing.iter().any(|missing| missing == path) => {}
                Some(queue) => zk::prepare_queue(self.session, queue).await?,
                None => self.create(path).await?,
            }
        }

        // Other clients can create znodes meanwhile, so repeat until none differs.
        let mut znodes = zk::own_znodes(self.session, &self.hosts).await?;
        for _ in 0..PASSES_MAX {
            let wanted = znodes.iter().map(|znode| (znode, self.hardening.acl(znode.area)));
            let differs =
                |(znode, acl): &(&OwnZnode, Acl)| !znode.acl.as_ref().is_some_and(|it| it.is_same_as(acl));
            let mut changes: Vec<_> = wanted.filter(differs).collect();
            if changes.is_empty() {
                break;
            }
            // Agents must be able to look the digests up before any directory has them.
            changes.sort_by_key(|(znode, _)| znode.area != HardeningArea::Principals);
            zk::harden(self.session, &changes).await?;
            znodes = zk::own_znodes(self.session, &self.hosts).await?;
        }

        let mut report = self.report(&znodes).await?;
        let changed = (before.missing.len() + before.differing.len()).saturating_sub(report.differing.len());
        report.changed = Some(changed);
        // Keep the warning that online hosts may lose access, which only the earlier comparison has.
        report.advice.extend(before.lockout);

        let entry = audit::new_entry(&Tokio, actor, "harden", "acl harden", None);
        let conclusion = match failure(&report) {
            Some(problem) => (&problem).into(),
            None => Conclusion::done(report.summary()),
        };
        if let Err(problem) =
            audit::record(self.session, &entry.concluded(&conclusion, Timestamp::now())).await
        {
            report.advice.push(format!(
                "the change could not be recorded in the audit log: {problem}"
            ));
        }
        Ok(report)
    }

    /// Fails unless this session keeps every permission under the new ACLs.
    async fn check_lockout(&self) -> Result<(), Problem> {
        // Only syncers have access to the backup copies, so that area's ACL lists exactly the syncers.
        let syncers = self.hardening.acl(HardeningArea::Copies);
        let own = ZnodePath::fixed(OWN_PATH);
        // If our identities look sufficient, or the server cannot name them, try the ACL on a temporary
        // znode.
        if self
            .identities
            .as_ref()
            .is_none_or(|ours| syncers.granted_to(ours) == ALL)
        {
            if self.session.stat(OWN_PATH).await?.is_none() {
                self.create(OWN_PATH).await?;
            }
            // The probe's ACL includes the agents and the readers, in case the server rejects one of their schemes.
            if zk::probe_acl(self.session, &own, &self.hardening.acl(HardeningArea::Own)).await? {
                return Ok(());
            }
        }

        let mut ours: Vec<_> = self.identities.iter().flatten().map(Identity::label).collect();
        ours.sort();
        let named = if ours.is_empty() {
            String::new()
        } else {
            format!(" ({})", printable(&ours.join(", ")))
        };
        Err(Problem::refused(format!(
            "hardening would lock this client out: its identity{named} is not among the syncers"
        ))
        .with_code(Code::ACL_LOCKOUT)
        .with_hint("run the command with a syncer's credentials, or correct `syncers` in [acl.hardening]"))
    }

    async fn create(&self, path: &str) -> Result<(), ZkError> {
        let data: &[u8] = if path == AGENT_LOCKS { b"" } else { b"{}" };
        self.session
            .create(path, data, Kind::Own(Mode::Persistent))
            .await
            .map(drop)
    }

    fn queues(&self) -> impl Iterator<Item = Queue> {
        Queue::of(self.lock).iter().copied()
    }

    /// Returns the znodes that must exist, parents first: agents may not create them, and other clients must not.
    fn directories(&self) -> impl Iterator<Item = &'static str> {
        let own = [OWN_PATH, PRINCIPALS_PATH, BACKUPS_PATH, AGENT_LOCKS];
        own.into_iter()
            .chain(AGENT_DIRECTORIES)
            .chain(self.queues().map(|queue| queue.directory()))
    }

    /// Compares the ACLs of these znodes with the hardened ones, and adds advice on the root and the hosts.
    async fn report(&self, znodes: &[OwnZnode]) -> Result<HardeningReport, ZkError> {
        // A directory below a znode that may not be read could exist, so it does not count as missing.
        let is_missing = |path: &&str| {
            let is_there_or_hidden = |znode: &OwnZnode| {
                znode.path.as_str() == *path || (znode.acl.is_none() && path.starts_with(znode.path.as_str()))
            };
            !znodes.iter().any(is_there_or_hidden)
        };
        let root = zk::read_acls(self.session, &[ZnodePath::root()]).await?;
        let found = znodes
            .iter()
            .map(|znode| (&znode.path, znode.area, znode.acl.as_ref()));
        let compared = HardeningReport::of(&self.hardening, &self.hosts, found);

        let is_absent = |top: &&str| znodes.iter().all(|znode| znode.path.as_str() != *top);
        let absent: Vec<&str> = [self.hosts.as_str(), ROLE_LOCKS]
            .into_iter()
            .filter(is_absent)
            .collect();
        let advice = root_advice(root.values().next(), &self.hardening.syncers, &absent);

        // Warn if hardening removes ACL entries from the hosts' znode while agents are registered below it.
        let online = znodes
            .iter()
            .filter(|znode| znode.path.parent().as_ref() == Some(&self.hosts));
        let online: Vec<_> = online.map(|it| printable(it.path.name())).collect();
        let is_narrowed = |difference: &Difference| {
            difference.path == self.hosts.as_str()
                && difference
                    .excess
                    .as_ref()
                    .is_some_and(|excess| !excess.is_empty())
        };
        let lockout = (!online.is_empty() && compared.differing.iter().any(is_narrowed)).then(|| {
            format!(
                "each host that is online ({}) loses access unless its identity is among the agents; a host \
                 without access counts as missing and cannot report a failed deploy",
                listed(&online, NAMED_DETAILED_MAX)
            )
        });

        Ok(HardeningReport {
            missing: self.directories().filter(is_missing).map(str::to_owned).collect(),
            advice: lockout.iter().cloned().chain(advice).collect(),
            lockout,
            ..compared
        })
    }
}

/// Returns an error if differences remain after the ACLs were applied.
pub fn failure(report: &HardeningReport) -> Option<Problem> {
    (report.changed.is_some() && !report.is_hardened()).then(|| {
        Problem::error(format!("cannot change the ACL of {}", report.unhardened()))
            .with_code(Code::ACL_LOCKOUT)
            .with_hint(
                "for an ephemeral znode, restart the agent or daemon that owns it; otherwise run the command \
                 as an identity with the admin permission (`a`) on the znode",
            )
    })
}
