//! State that a cluster's daemons share through ZooKeeper: leader election, queued requests and the heal history.

use std::time::Duration;

use jiff::Timestamp;
use serde_json::{Value, json};
use treekeeper_model::cluster::HEALS_PATH;
use treekeeper_model::lock_queue::CandidateOwner;
use treekeeper_model::{DataVersion, printable};
use treekeeper_sync::exchange::{Client, Found, Mode, ReadNode, Stat, create_below_own, create_own};

use crate::election::{self, LEADER_PATH};
use crate::requests::{POLL, REQUESTS_PATH, Request};
use crate::{Heals, Moment, Role};

/// One of a cluster's daemons.
#[derive(Debug, Default)]
pub struct Replica {
    /// The heal history. A new leader loads it from ZooKeeper before using it.
    pub heals: Option<Heals>,
    /// The session that last took part in the election.
    candidate: Option<i64>,
    /// The ACL version of the election's znode at which that session could last write it.
    writable_at: i32,
    /// Whether that session has created a candidate.
    has_znode: bool,
    /// Whether that session has a candidate, but may no longer write or list the election.
    is_demoted: bool,
    /// When that session first saw its candidate, by the client's clock.
    joined_at: Option<Duration>,
    /// When the server created that candidate, if this daemon leads.
    created_at: Option<Timestamp>,
}

/// The result of an election.
#[derive(Clone, Debug)]
pub struct Elected {
    pub role: Role,
    /// The leader's name, safe to print.
    pub leader: Option<String>,
    /// Since when and why the leader cannot fetch, if this daemon is a standby; safe to print.
    pub git_failure: Option<(String, String)>,
    /// When the leader's candidate was created, in milliseconds since 1970 by the server's clock.
    since_ms: i64,
}

impl Replica {
    /// Takes part in the election; `data` identifies this daemon. The candidate is created if this session has none.
    ///
    /// The leader keeps `git_failure`, the start and the reason of its failing fetches, in its candidate.
    pub async fn elect<C: Client>(
        &mut self,
        client: &C,
        data: &[u8],
        git_failure: Option<&(String, String)>,
    ) -> Result<Elected, C::Error> {
        if self.candidate.replace(client.id()) != Some(client.id()) {
            // The session is new, so another daemon may have led meanwhile. Drop the cached heal history.
            self.heals = None;
            self.writable_at = 0;
            self.has_znode = false;
            self.is_demoted = false;
            self.joined_at = None;
        }

        // A candidate that cannot see the election would keep all later ones waiting.
        let listed = client.children(LEADER_PATH).await;
        self.is_demoted |= self.has_znode && listed.as_ref().is_err_and(C::is_denied);
        let mut names = listed?;
        if election::role(&names, client.id()).is_none() {
            let path = format!("{LEADER_PATH}/{}", election::candidate(client.id()));
            self.joined_at = None;
            create_below_own(client, &path, data, Mode::EphemeralSequential).await?;
            self.has_znode = true;
            names = client.children(LEADER_PATH).await?;
        }

        self.joined_at.get_or_insert_with(|| client.now());

        // Somebody may have deleted the candidate already.
        let role = election::role(&names, client.id()).unwrap_or(Role::Standby);
        if role == Role::Standby {
            self.heals = None;
        }

        let path = election::first(&names).map(|first| format!("{LEADER_PATH}/{first}"));
        let leader = match &path {
            Some(path) if role == Role::Leader => self.read_own_candidate(client, path).await?,
            Some(path) => client.get(path).await?,
            None => None,
        };

        // The leader publishes its git failure when that changes, and the standbys return it.
        let stored = leader
            .as_ref()
            .and_then(|leader| serde_json::from_slice(&leader.data).ok());
        let mut stored: serde_json::Map<String, Value> = stored.unwrap_or_default();
        let reported: Option<(String, String)> = stored
            .remove("git_failure")
            .and_then(|it| serde_json::from_value(it).ok());
        if let Some(path) = path
            && role == Role::Leader
            && reported.as_ref() != git_failure
        {
            stored.extend(git_failure.map(|failure| ("git_failure".to_owned(), json!(failure))));
            // A denial must not cost the leadership.
            if let Err(error) = client
                .set(&path, json!(stored).to_string().as_bytes(), DataVersion::ANY)
                .await
                && !C::is_denied(&error)
            {
                return Err(error);
            }
        }

        let own = if role == Role::Leader {
            leader.as_ref()
        } else {
            None
        };
        self.created_at = own.and_then(|own| Timestamp::from_millisecond(own.stat.ctime_ms).ok());

        let since_ms = leader.as_ref().map_or(0, |leader| leader.stat.ctime_ms);
        let leader = leader.and_then(|leader| CandidateOwner::of(&String::from_utf8_lossy(&leader.data)));
        let leader_failure = if role == Role::Standby { reported } else { None };
        Ok(Elected {
            role,
            git_failure: leader_failure
                .map(|(since, why)| (printable(&since).into_owned(), printable(&why).into_owned())),
            leader: leader.map(|leader| printable(&leader.by).into_owned()),
            since_ms,
        })
    }

    /// Reads the leader's own candidate. Fails if a new ACL denies it the writes, which no read would show.
    async fn read_own_candidate<C: Client>(
        &mut self,
        client: &C,
        path: &str,
    ) -> Result<Option<ReadNode>, C::Error> {
        let [election, candidate] = client.get_all_permitted([LEADER_PATH, path]).await?;
        if let Found::Data(_, stat) = election
            && stat.acl_version != self.writable_at
        {
            // The server checks the ACL before the data version, so this write changes nothing.
            let written = client.set(LEADER_PATH, b"", DataVersion(i32::MAX)).await;
            self.is_demoted = written.as_ref().is_err_and(C::is_denied);
            written?;
            self.writable_at = stat.acl_version;
        }
        Ok(match candidate {
            Found::Data(data, stat) => Some(ReadNode { data, stat }),
            _ => None,
        })
    }

    /// Returns whether a session has a candidate, although it may no longer lead.
    pub fn is_demoted(&self, session: i64) -> bool {
        self.is_candidate(session) && self.is_demoted
    }

    /// Returns whether a session has taken part in the election.
    pub fn is_candidate(&self, session: i64) -> bool {
        self.candidate == Some(session)
    }

    /// Returns the time by the server's clock, which all replicas share; `None` unless this daemon leads.
    pub fn server_time(&self, client: &impl Client) -> Option<Timestamp> {
        let elapsed = client.now().saturating_sub(self.joined_at?);
        self.created_at?.checked_add(elapsed).ok()
    }

    /// Returns whether the leader is known to run another release.
    pub async fn is_leader_of_another_release<C: Client>(client: &C) -> Result<bool, C::Error> {
        let names = client.children(LEADER_PATH).await?;
        let Some(first) = election::first(&names) else {
            return Ok(false);
        };
        let leader = client.get(&format!("{LEADER_PATH}/{first}")).await?;
        Ok(leader.is_some_and(|leader| !election::is_of_this_release(&leader.data)))
    }

    /// Tells the leader that the branch may have moved.
    pub async fn forward<C: Client>(client: &C) -> Result<(), C::Error> {
        create_own(client, &format!("{REQUESTS_PATH}/{POLL}"), b"")
            .await
            .map(drop)
    }

    /// Stores heals for the next leader. Call it before healing: this daemon may die in between.
    pub async fn keep_heals<C: Client>(
        &self,
        client: &C,
        heals: &Heals,
        now: Moment,
        time: Timestamp,
    ) -> Result<(), C::Error> {
        let data = heals.to_bytes(now, time, self.server_time(client).unwrap_or(time));
        if client.set(HEALS_PATH, &data, DataVersion::ANY).await?.is_none() {
            create_own(client, HEALS_PATH, &data).await?;
        }
        Ok(())
    }
}

impl Elected {
    /// Returns the requests for the leader, oldest first, each with its metadata and its path; none for a standby.
    pub async fn requests<C: Client>(&self, client: &C) -> Result<Vec<(Stat, String, Request)>, C::Error> {
        let mut found = Vec::new();
        if self.role == Role::Standby {
            return Ok(found);
        }
        for name in client.children(REQUESTS_PATH).await? {
            let path = format!("{REQUESTS_PATH}/{name}");
            if let Some(node) = client.get(&path).await? {
                let request = Request::of(&name, &node.data, node.stat.ctime_ms, self.since_ms);
                found.push((node.stat, path, request));
            }
        }
        found.sort_by_key(|(stat, ..)| stat.czxid);
        Ok(found)
    }
}
