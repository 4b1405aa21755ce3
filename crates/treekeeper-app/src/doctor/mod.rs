//! `doctor`: checks the prerequisites of a sync, and reports a finding for each, with a fix if it fails.
//!
//! The checks change nothing, and every request has a deadline: a server that does not respond causes a finding, never
//! a hang. `verdict` and `cluster` interpret the responses.

mod cluster;
mod hardening;
mod verdict;

use std::sync::Arc;
use std::time::{Duration, Instant};

use treekeeper_controller::admission::ServiceRules;
use treekeeper_controller::store::status;
use treekeeper_engine::solr::{self, Solr};
use treekeeper_git as git;
use treekeeper_model::cluster::{ClusterReading, LockStyle, OWN_PATH, STATE_PATH};
use treekeeper_model::hardening::Hardening;
use treekeeper_model::lock_queue::Queue;
use treekeeper_model::remedy::Fix;
use treekeeper_model::safeguards::Safeguards;
use treekeeper_model::{DesiredTree, Problem, ZnodePath, counted, printable};
use treekeeper_report::enforcement::Enforcement;
use treekeeper_report::findings::{Finding, Level};
use treekeeper_session::{self as zk, Session, SessionOptions, ZkError};
use treekeeper_sources::{self as layer, Rules};
use treekeeper_status::observation::ReadingWithRecords;
use treekeeper_sync::operation::{KnownCommits, Scope, Timestamp};
use treekeeper_sync::remedies::{Command, sentence, sentences};

use self::verdict::Product;
use super::repository::Repository;
use crate::repository::memory::{GenerationOrigin, GenerationRecord};

/// Timeout of one ZooKeeper request.
const REQUEST_MAX: Duration = Duration::from_secs(5);

/// The settings that ZooKeeper is checked against.
pub struct DoctorOptions<'a> {
    pub connection: &'a SessionOptions,
    /// The configured lock.
    pub lock: LockStyle,
    pub transaction_bytes_max: usize,
    pub newest: NewestCommit,
    /// The local record of the cluster's last seen generation.
    pub memory: Option<GenerationRecord>,
    pub solr: Option<Solr>,
    pub hardening: Option<Hardening>,
    pub safeguards: Safeguards,
    /// This machine's clock, read once the servers have reported the newest write.
    pub clock: fn() -> Timestamp,
}

/// The znodes of the newest commit.
#[derive(Default)]
pub struct NewestCommit {
    /// The subtrees that it manages.
    scope: Scope,
    desired: Option<DesiredTree>,
}

/// Returns an error as a finding.
fn finding_of(subject: &'static str, problem: &Problem) -> Finding {
    Finding {
        subject,
        level: Level::Fail,
        text: problem.message().to_owned(),
        fix: sentences(problem.remedies(), Command::Sync),
    }
}

/// Checks git and the repository, if one is configured; also returns the znodes of its newest commit.
pub fn repository(
    repository: Option<Result<Repository, Problem>>,
    rules: &Rules,
) -> (Vec<Finding>, NewestCommit) {
    let git = match git::version() {
        Ok(version) => verdict::git(&version),
        Err(error) => finding_of("git", &error.into()),
    };
    let Some(repository) = repository else {
        let missing = Finding::warning(
            "repository",
            "not configured: serve needs one, as do sync and plan outside a clone",
            sentence(&Fix::ConfigureRepository.into(), Command::Sync),
        );
        return (vec![git, missing], NewestCommit::default());
    };

    let mut newest = NewestCommit::default();
    let started = Instant::now();
    let inspected = repository.and_then(|repository| {
        let mut source = repository.source(None).with_quick_fetch();
        let (revision, _) = source.fetch(&KnownCommits::default())?;
        let took = started.elapsed();

        let (files, settings) = source.read(&revision)?;
        let files: Vec<_> = files.into_iter().map(Arc::new).collect();
        let mut with_values = source.with_file_values(&revision, files.iter().map(|file| &**file), rules)?;
        // A vault without decryption programs is enough, because parsing needs only placeholders.
        let mut vault = layer::Vault::new((), &settings.encrypted);
        if let Some(rules) = &mut with_values {
            vault.replace_encrypted_values(&mut rules.files);
        }
        let (desired, errors) = layer::read(&files, with_values.as_ref().unwrap_or(rules));

        let scope = &mut newest.scope;
        let defined = desired.iter().flat_map(|desired| desired.roots.keys());
        scope
            .subtrees
            .extend(defined.map(|root| ZnodePath::root().join(root)));
        scope.subtrees.extend(source.mount_points(&revision, &settings)?);
        scope.ignored = settings.ownership.with(&rules.ownership);
        newest.desired = if settings.encrypted.is_empty() && settings.mounts.is_empty() {
            desired
        } else {
            source.tree_in_mirror(&revision, &Arc::new(rules.clone()))?
        };
        Ok((revision, took, (files.len(), settings.mounts.len()), errors.len()))
    });

    // The warning about a file that cannot be decrypted here replaces the usual finding.
    let sealed = newest.desired.as_ref().and_then(not_decrypted);
    let repository = sealed.unwrap_or_else(|| match inspected {
        Err(problem) => finding_of("repository", &problem),
        Ok((revision, _, (0, 0), _)) => Finding::warning(
            "repository",
            format!("{revision:.12} has no tree files (*.zk, *.zkx)"),
            "specify the directory of the tree files with --path DIR, or `path` in [git]; subdirectories are \
             not searched",
        ),
        Ok((revision, _, _, errors @ 1..)) => Finding::fail(
            "repository",
            format!(
                "the tree files of {revision:.12} have {}",
                counted(errors, "error")
            ),
            "`treekeeper validate DIR` lists the errors",
        ),
        Ok((revision, took, (files, mounts), _)) => Finding::ok(
            "repository",
            format!(
                "fetched {revision:.12} in {}; the commit has {}{}",
                treekeeper_model::brief_duration(took),
                counted(files, "tree file"),
                match mounts {
                    0 => String::new(),
                    mounts => format!(" and {}", counted(mounts, "mount")),
                }
            ),
        ),
    });
    (vec![git, repository], newest)
}

/// Returns a warning if this machine cannot decrypt a file: it can review commits, but not sync them.
fn not_decrypted(desired: &DesiredTree) -> Option<Finding> {
    let (file, why) = desired
        .encrypted
        .values()
        .find_map(|it| Some((&it.file, it.plaintext.fault()?)))?;
    let text = format!(
        "{} cannot be decrypted, so a sync would fail: {why}",
        printable(file)
    );
    Some(Finding::warning(
        "repository",
        text,
        "`treekeeper explain TK1140` describes how to troubleshoot decryption",
    ))
}

/// Checks ZooKeeper; stops at the first failure to connect.
pub async fn zookeeper(subject: &DoctorOptions<'_>) -> Vec<Finding> {
    let options = SessionOptions {
        request_timeout: subject.connection.request_timeout.min(REQUEST_MAX),
        ..subject.connection.clone()
    };
    let opening = async {
        let started = Instant::now();
        (Session::open(&options).await, started.elapsed())
    };
    let (servers, (opened, opening_time)) = tokio::join!(zk::servers(&options), opening);
    let product = if opened.as_ref().is_ok_and(Session::is_keeper) {
        Product::Keeper
    } else {
        Product::ZooKeeper
    };
    let mut findings: Vec<Finding> = servers
        .iter()
        .map(|(address, answer)| verdict::server(address, answer, options.tls.is_some(), product))
        .collect();

    let session = match opened {
        Ok(session) => session,
        Err(error) => {
            findings.push(finding_of("session", &error.into()));
            return findings;
        }
    };
    findings.push(verdict::session(
        opening_time,
        options.session_timeout,
        session.timeout(),
        product,
    ));

    let on_session = async {
        if let Err(problem) = check_on_session(subject, &options, &session, &mut findings).await {
            findings.push(finding_of("session", &problem));
        }
        session.close().await;
    };
    // This probe opens its own session, because the server may drop the connection.
    let large = large_requests(subject.transaction_bytes_max, &options, product);
    let ((), large) = tokio::join!(Box::pin(on_session), Box::pin(large));
    findings.push(large);
    findings
}

/// Runs the checks that need only this session.
async fn check_on_session(
    subject: &DoctorOptions<'_>,
    options: &SessionOptions,
    session: &Session,
    findings: &mut Vec<Finding>,
) -> Result<(), Problem> {
    if options.is_authenticated() {
        findings.push(verdict::identity(zk::identities(session).await));
    }
    findings.push(verdict::round_trip(zk::round_trip(session).await?));
    if session.is_keeper() {
        findings.push(Finding::ok(
            "features",
            "on ClickHouse Keeper, `serve` detects drift at each rescan",
        ));
    } else {
        findings.push(verdict::features(
            zk::supports_multi_read(session).await?,
            zk::persistent_watches(session).await?,
        ));
    }
    match zk::check_ephemerals(session).await {
        Err(error @ ZkError::LocalSessions) => findings.push(finding_of("ephemerals", &error.into())),
        other => other?,
    }

    let rules = ServiceRules {
        lock: subject.lock,
        safeguards: subject.safeguards.clone(),
        ..ServiceRules::default()
    };
    let mut observation = status::observe(session, &rules).await?;
    // `memory` is this machine's record of the last state that it saw. It reveals a state that was deleted
    // or, below, one that went back to an earlier generation.
    if let Some(memory) = &subject.memory {
        memory.compare(&mut observation.cluster);
    }
    let cluster = &observation.cluster;
    findings.push(cluster::state(cluster));
    for fault in observation.record_faults() {
        findings.push(finding_of("records", &fault.into()));
    }

    if let Some(why) = rules.why_unguarded(&observation.records) {
        let fix = "to sync or serve with this configuration, add these settings; `treekeeper explain TK1039` \
                   shows how to drop them";
        // Only a machine with a repository has a memory, and any other one is not meant to sync.
        let finding = if subject.memory.is_some() {
            Finding::fail
        } else {
            Finding::warning
        };
        findings.push(finding("safeguards", why, fix));
    }
    findings.extend(cluster::daemon(observation.records.daemon));
    findings.extend(restore_warning(subject, &observation).map(cluster::rewound));

    // Check the roots that are managed now, and those that the newest commit defines.
    let mut managed = cluster::managed(cluster);
    managed.extend(subject.newest.scope.subtrees.iter().cloned());
    managed.sort();
    managed.dedup();
    let (permissions, quotas, contenders, lock_nodes, newest) = tokio::join!(
        Box::pin(permissions(subject, options, session, cluster, &managed)),
        quotas(options, session, &managed),
        zk::contenders(session, LockStyle::Both),
        zk::lock_nodes(session),
        zk::newest_write_ms(session),
    );
    findings.extend(permissions?);
    findings.extend(quotas);
    findings.push(cluster::lock_style(cluster, subject.lock));
    findings.push(cluster::syncers(subject.lock, &contenders?, lock_nodes?));
    findings.push(verdict::clock(newest?, (subject.clock)().as_millisecond()));
    if let Some(solr) = &subject.solr {
        findings.extend(solr::findings(solr, session).await?);
    }
    Ok(())
}

/// Checks this identity's permissions, the open znodes, the hardening and the ACLs of new znodes.
async fn permissions(
    subject: &DoctorOptions<'_>,
    options: &SessionOptions,
    session: &Session,
    cluster: &ClusterReading,
    managed: &[ZnodePath],
) -> Result<Vec<Finding>, ZkError> {
    let mut findings = Vec::new();
    let mut nodes = managed.to_vec();
    nodes.extend([
        ZnodePath::root(),
        cluster.hosts_path.path().clone(),
        ZnodePath::fixed(OWN_PATH),
        ZnodePath::fixed(STATE_PATH),
    ]);
    nodes.extend(
        Queue::of(subject.lock)
            .iter()
            .map(|queue| ZnodePath::fixed(queue.directory())),
    );

    let roots = subject
        .newest
        .scope
        .subtrees
        .iter()
        .map(|path| &path.as_str()[1..]);
    let scope = Scope::of_roots(roots).ignoring(&subject.newest.scope.ignored);
    let places = [&[ZnodePath::root()][..], managed].concat();
    // `reach` has our permissions on the znodes that a sync writes, and lists those open to anyone.
    let (reach, own, acls, tree, is_reader, restricted) = tokio::join!(
        zk::reach(session, &nodes),
        zk::own_znodes(session, cluster.hosts_path.path()),
        zk::read_acls(session, &nodes),
        zk::observe_expecting(session, &scope, subject.newest.desired.as_ref()),
        zk::is_reader(session),
        zk::restricted_in(session, &places),
    );
    let mut reach = reach?;
    let own = own?;
    let mut acls = acls?;
    let tree = tree?;

    hardening::add_open(&mut reach.open, &own);
    acls.extend(
        own.iter()
            .filter_map(|znode| Some((znode.path.clone(), znode.acl.clone()?))),
    );

    let decrypted = cluster.state.decrypted();
    let secret = tree
        .walk()
        .map(|id| tree.path(id))
        .find(|path| decrypted.has(path));
    acls.extend(zk::read_acls(session, secret.as_slice()).await?);
    let enforcement = zk::enforcement(session, options, acls).await?;
    if let Enforcement::NotEnforced(_) = enforcement {
        let is_relied_on = subject.hardening.is_some() || hardening::is_closed(&own) || !decrypted.is_empty();
        return Ok(vec![hardening::not_enforced(&enforcement, is_relied_on)]);
    }
    // In a hardened cluster, an identity that is not a syncer is expected to lack write permission.
    findings.push(if is_reader {
        hardening::not_a_syncer()
    } else {
        cluster::reach(&reach, &cluster.hosts_path, managed.len())
    });
    findings.extend(cluster::unreadable_hosts(cluster));
    findings.extend(cluster::unreadable_znodes(&tree, &scope));
    findings.push(cluster::open_acls(&reach, subject.connection.is_authenticated()));

    if enforcement.warning().is_some() || (enforcement == Enforcement::NothingToTry && reach.open.is_empty())
    {
        findings.push(hardening::not_checked(&enforcement));
    }

    // Only a syncer can read every ACL.
    let configured = if is_reader {
        None
    } else {
        subject.hardening.as_ref()
    };
    findings.extend(hardening::findings(configured, subject.lock, session, &own).await?);
    findings.push(cluster::new_acls(restricted));
    Ok(findings)
}

/// Quotas are above every chroot, so reading them needs a session without one.
async fn quotas(options: &SessionOptions, session: &Session, managed: &[ZnodePath]) -> Option<Finding> {
    if session.is_keeper() {
        return None;
    }
    let request = async {
        let bare = Session::open(&options.without_chroot()).await?;
        let found = zk::quotas(&bare, session.chroot(), managed).await;
        bare.close().await;
        found
    };
    Some(cluster::quotas(request.await))
}

/// Sends a request that is as large as the largest transaction and is built to be refused. It uses a separate session,
/// because the server may drop the connection.
async fn large_requests(bytes: usize, options: &SessionOptions, product: Product) -> Finding {
    let request = async {
        let session = Session::open(options).await?;
        let taken = zk::accepts_request_size(&session, bytes).await;
        session.close().await;
        taken
    };
    verdict::large_requests(bytes, request.await, product)
}

/// Returns the warning of a restore of ZooKeeper that this machine has noticed, unless a daemon has recorded it.
fn restore_warning(subject: &DoctorOptions<'_>, observation: &ReadingWithRecords) -> Option<String> {
    let memory = subject.memory.as_ref()?;
    let generation = observation.cluster.state.state()?.generation;
    memory.seen_generations(&observation.records);
    memory.note_generation(generation, GenerationOrigin::Read)
}
