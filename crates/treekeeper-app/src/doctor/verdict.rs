//! Turns the responses of git and the servers into findings. Sends no requests.

use std::time::Duration;

use treekeeper_model::acl::Identity;
use treekeeper_model::{brief_duration, printable};
use treekeeper_report::findings::Finding;
use treekeeper_session::{PersistentWatches, ServerAnswer, ZkError};

/// The first git that knows every option in use (`fetch --no-write-fetch-head`).
const GIT_MIN: (u32, u32) = (2, 31);
/// With slower answers, a sync in batches waits more than it works.
const ROUND_TRIP_MAX: Duration = Duration::from_millis(100);
/// A shorter session expires during a pause that is normal on a busy machine.
const SESSION_MIN: Duration = Duration::from_secs(6);
/// Clock skew that is tolerated.
const CLOCK_MAX_MS: i64 = 2_000;

/// The program that the servers run, whose settings a fix must name.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Product {
    ZooKeeper,
    Keeper,
}

/// Checks git's version.
pub(crate) fn git(version: &str) -> Finding {
    let mut numbers = version.split('.').map_while(|part| part.parse::<u32>().ok());
    match (numbers.next(), numbers.next()) {
        (Some(major), Some(minor)) if (major, minor) < GIT_MIN => Finding::fail(
            "git",
            format!("{version} does not support options that treekeeper requires"),
            format!("install git {}.{} or newer", GIT_MIN.0, GIT_MIN.1),
        ),
        _ => Finding::ok("git", version),
    }
}

/// Checks the release and the state that a server reports.
pub(crate) fn server(address: &str, answer: &ServerAnswer, tls: bool, product: Product) -> Finding {
    let facts = match answer {
        ServerAnswer::Facts(facts) => facts,
        ServerAnswer::Silent => {
            let fix = if product == Product::Keeper {
                "allow srvr in keeper_server.four_letter_word_allow_list; the server version cannot be \
                 queried over TLS"
            } else if tls {
                "the server version cannot be queried over TLS: run `zkServer.sh version` on the server"
            } else {
                "add 4lw.commands.whitelist=srvr to the server's zoo.cfg (if `cons` is also allowed, \
                 `lock show` prints addresses)"
            };
            let text = format!("{address} does not report its version (srvr)");
            return Finding::warning("server", text, fix);
        }
        ServerAnswer::NotServing => {
            let text = format!("{address} is running but is not part of a quorum");
            return Finding::warning("server", text, "start the missing servers and check their logs");
        }
        ServerAnswer::Hanging => {
            let text = format!("{address} accepts connections but does not respond");
            let fix = "check the server's log, restart the server, or remove it from the connection string \
                       (--zookeeper)";
            return Finding::warning("server", text, fix);
        }
        ServerAnswer::Absent => {
            let text = format!(
                "{address} is unreachable: no server is listening, or a firewall blocks the connection"
            );
            let fix = "start the server, or remove it from the connection string (--zookeeper)";
            return Finding::warning("server", text, fix);
        }
    };

    let mode = match facts.mode.as_str() {
        "" => String::new(),
        mode => format!(" ({mode})"),
    };
    let reported = format!("{address} runs {}{mode}", facts.release);
    match fault(&facts.release) {
        None => Finding::ok("server", reported),
        Some(Fault::Worse(why, fix)) => Finding::fail("server", format!("{reported}: {why}"), fix),
        Some(Fault::Known(why, fix)) => Finding::warning("server", format!("{reported}: {why}"), fix),
    }
}

enum Fault {
    /// The release may lose committed data.
    Worse(&'static str, &'static str),
    /// The release has known bugs.
    Known(&'static str, &'static str),
}

/// Returns the known fault of a release.
fn fault(release: &str) -> Option<Fault> {
    if release.contains("memkeeper") {
        return Some(Fault::Known(
            "this server keeps all data in memory and loses it on exit",
            "use a real server for data that must persist",
        ));
    }

    let number = |text: &str| {
        text.split(|end: char| !end.is_ascii_digit())
            .next()?
            .parse::<u32>()
            .ok()
    };
    if let Some(version) = release.strip_prefix("ClickHouse Keeper v") {
        let (year, month) = version.split_once('.')?;
        return keeper_fault((number(year)?, number(month)?));
    }

    let mut parts = release.split('.').map(number);
    let numbers = (parts.next()??, parts.next()??, parts.next()??);

    let upgrade_8 = "upgrade to 3.8.6 or newer";
    let upgrade_9 = "upgrade to 3.9.6 or newer";
    match numbers {
        (3, 9, 3) => Some(Fault::Worse(
            "this release may lose committed transactions (ZOOKEEPER-4925)",
            "upgrade to 3.9.6 or newer as soon as possible",
        )),
        (3, 8, 0) => Some(Fault::Known(
            "this release may hang on a `sync` request and has other known bugs",
            upgrade_8,
        )),
        (3, 8, ..6) => Some(Fault::Known(
            "this release has known bugs that are fixed in 3.8.6",
            upgrade_8,
        )),
        (3, 9, 5) => Some(Fault::Known(
            "this release does not check the ACLs of watches that a client restores",
            upgrade_9,
        )),
        (3, 9, ..5) => Some(Fault::Known(
            "this release has known bugs that are fixed in 3.9.6",
            upgrade_9,
        )),
        (..3, ..) | (3, ..8, _) => Some(Fault::Known(
            "this release line is no longer maintained",
            upgrade_9,
        )),
        _ => None,
    }
}

fn keeper_fault(release: (u32, u32)) -> Option<Fault> {
    let why = if release < (24, 10) {
        "this release mishandles transactions that an ACL denies, and drops `world:anyone` from ACLs"
    } else if release < (25, 8) {
        "this release drops `world:anyone` from ACLs"
    } else {
        return None;
    };
    Some(Fault::Known(why, "upgrade to 25.8 or newer if you use ACLs"))
}

/// Checks the session timeout.
pub(crate) fn session(took: Duration, requested: Duration, granted: Duration, product: Product) -> Finding {
    let text = format!(
        "opened in {} with a timeout of {} s",
        brief_duration(took),
        granted.as_secs_f64()
    );
    if granted < SESSION_MIN.min(requested) {
        let setting = match product {
            Product::ZooKeeper => "maxSessionTimeout (or tickTime) in zoo.cfg",
            Product::Keeper => "session_timeout_ms in coordination_settings",
        };
        let fix = format!(
            "raise {setting}: a client that pauses for longer than the session timeout loses its lock"
        );
        return Finding::warning(
            "session",
            format!(
                "{text}, although the requested timeout is {} s",
                requested.as_secs_f64()
            ),
            fix,
        );
    }
    Finding::ok("session", text)
}

/// Checks the latency.
pub(crate) fn round_trip(median: Duration) -> Finding {
    if median > ROUND_TRIP_MAX {
        return Finding::warning(
            "round trip",
            format!(
                "{}: a batched sync needs hundreds of round trips",
                brief_duration(median)
            ),
            "run treekeeper closer to the servers, and check the servers' load",
        );
    }
    Finding::ok("round trip", brief_duration(median))
}

/// Checks which features the servers support.
pub(crate) fn features(multi_read: bool, watches: PersistentWatches) -> Finding {
    if watches == PersistentWatches::RefusedByManager {
        return Finding::warning(
            "features",
            format!(
                "{}: `serve` detects drift only at each rescan",
                ZkError::WatchManager
            ),
            "remove zookeeper.watchManagerName from the options of every server",
        );
    }

    let absent: Vec<&str> = [
        (multi_read, "multi-reads"),
        (watches == PersistentWatches::Supported, "persistent watches"),
    ]
    .iter()
    .filter(|(has, _)| !has)
    .map(|(_, what)| *what)
    .collect();
    if absent.is_empty() {
        return Finding::ok("features", "multi-reads, persistent watches");
    }
    Finding::warning(
        "features",
        format!(
            "the server does not support {}, so reading is slower",
            absent.join(" and ")
        ),
        "upgrade to ZooKeeper 3.6 or newer",
    )
}

/// Checks whether the largest transaction gets through.
pub(crate) fn large_requests(bytes: usize, taken: Result<bool, ZkError>, product: Product) -> Finding {
    match taken {
        Ok(true) => Finding::ok(
            "request size",
            format!("the server accepts {bytes} bytes, the size of the largest transaction"),
        ),
        Ok(false) => Finding::fail(
            "request size",
            format!("the server drops requests of {bytes} bytes, the size of the largest transaction"),
            match product {
                Product::ZooKeeper => {
                    "set `jute_maxbuffer` in [limits] to the servers' jute.maxbuffer, or raise \
                     jute.maxbuffer on every server"
                }
                Product::Keeper => {
                    "raise max_request_size in coordination_settings, or lower `transaction_bytes` in \
                     [limits]"
                }
            },
        ),
        Err(error) => Finding::warning(
            "request size",
            format!("unknown: {error}"),
            "run `treekeeper doctor` again",
        ),
    }
}

/// Checks this machine's clock against the newest write, which cannot be in the future.
pub(crate) fn clock(newest_ms: Option<i64>, now_ms: i64) -> Finding {
    let ahead = newest_ms.map(|newest| newest - now_ms);
    match ahead {
        Some(ahead) if ahead > CLOCK_MAX_MS => Finding::warning(
            "clock",
            format!(
                "this machine's clock is at least {} s behind the servers' clocks",
                ahead / 1_000
            ),
            "synchronize the clocks with NTP; clock skew distorts the times in status and history",
        ),
        _ => Finding::ok("clock", "no znode has a timestamp in the future"),
    }
}

/// Reports our identities as the server sees them, which is how ACLs must name them.
pub(crate) fn identity(identities: Option<Vec<Identity>>) -> Finding {
    let Some(identities) = identities else {
        return Finding::ok(
            "identity",
            "unknown: only ZooKeeper 3.7 and newer report the identity",
        );
    };
    let named = identities.iter().filter(|it| it.scheme != "ip");
    let named: Vec<String> = named.map(Identity::label).collect();
    if named.is_empty() {
        return Finding::warning(
            "identity",
            "anonymous, although [auth] has credentials",
            "check the servers' authProvider settings",
        );
    }
    Finding::ok("identity", printable(&named.join(", ")).into_owned())
}

#[cfg(test)]
mod tests {
    use treekeeper_report::findings::Level;
    use treekeeper_session::ServerFacts;

    use super::*;

    fn line(finding: Finding) -> String {
        let fix = finding.fix.map(|fix| format!(" | {fix}")).unwrap_or_default();
        format!("{:?}: {}{fix}", finding.level, finding.text)
    }

    #[test]
    fn server_check_reports_releases_with_known_bugs() {
        let said = |release: &str| {
            let facts = ServerFacts {
                release: release.to_owned(),
                mode: "leader".to_owned(),
            };
            line(server(
                "zk1:2181",
                &ServerAnswer::Facts(facts),
                false,
                Product::ZooKeeper,
            ))
        };
        insta::assert_snapshot!(said("3.9.3-c26634f"), @"Fail: zk1:2181 runs 3.9.3-c26634f (leader): this release may lose committed transactions (ZOOKEEPER-4925) | upgrade to 3.9.6 or newer as soon as possible");
        insta::assert_snapshot!(said("3.8.0--1"), @"Warning: zk1:2181 runs 3.8.0--1 (leader): this release may hang on a `sync` request and has other known bugs | upgrade to 3.8.6 or newer");
        insta::assert_snapshot!(said("3.8.5-x"), @"Warning: zk1:2181 runs 3.8.5-x (leader): this release has known bugs that are fixed in 3.8.6 | upgrade to 3.8.6 or newer");
        insta::assert_snapshot!(said("3.9.4"), @"Warning: zk1:2181 runs 3.9.4 (leader): this release has known bugs that are fixed in 3.9.6 | upgrade to 3.9.6 or newer");
        insta::assert_snapshot!(said("3.7.2"), @"Warning: zk1:2181 runs 3.7.2 (leader): this release line is no longer maintained | upgrade to 3.9.6 or newer");
        insta::assert_snapshot!(said("3.8.6"), @"Ok: zk1:2181 runs 3.8.6 (leader)");
        insta::assert_snapshot!(said("3.9.5"), @"Warning: zk1:2181 runs 3.9.5 (leader): this release does not check the ACLs of watches that a client restores | upgrade to 3.9.6 or newer");
        insta::assert_snapshot!(said("3.9.6-y"), @"Ok: zk1:2181 runs 3.9.6-y (leader)");
        insta::assert_snapshot!(said("3.10.0"), @"Ok: zk1:2181 runs 3.10.0 (leader)");
        insta::assert_snapshot!(said("4.0.0"), @"Ok: zk1:2181 runs 4.0.0 (leader)");
        insta::assert_snapshot!(said("what"), @"Ok: zk1:2181 runs what (leader)");
        insta::assert_snapshot!(line(server("zk1:2181", &ServerAnswer::Silent, false, Product::ZooKeeper)), @"Warning: zk1:2181 does not report its version (srvr) | add 4lw.commands.whitelist=srvr to the server's zoo.cfg (if `cons` is also allowed, `lock show` prints addresses)");
        insta::assert_snapshot!(line(server("zk1:2181", &ServerAnswer::Absent, false, Product::ZooKeeper)), @"Warning: zk1:2181 is unreachable: no server is listening, or a firewall blocks the connection | start the server, or remove it from the connection string (--zookeeper)");
        insta::assert_snapshot!(line(server("zk1:2281", &ServerAnswer::Silent, true, Product::ZooKeeper)), @"Warning: zk1:2281 does not report its version (srvr) | the server version cannot be queried over TLS: run `zkServer.sh version` on the server");
    }

    #[test]
    fn git_older_than_2_31_fails_the_check() {
        insta::assert_snapshot!(line(git("2.30.2")), @"Fail: 2.30.2 does not support options that treekeeper requires | install git 2.31 or newer");
        assert_eq!(git("2.31.0").level, Level::Ok);
        assert_eq!(git("2.39.5 (Apple Git-154)").level, Level::Ok);
        assert_eq!(git("3.0").level, Level::Ok);
    }

    #[test]
    fn timeout_size_and_clock_checks_report_problems() {
        let seconds = Duration::from_secs;
        insta::assert_snapshot!(line(session(seconds(0), seconds(20), seconds(20), Product::ZooKeeper)), @"Ok: opened in 0s with a timeout of 20 s");
        insta::assert_snapshot!(line(session(seconds(3), seconds(20), seconds(4), Product::ZooKeeper)), @"Warning: opened in 3s with a timeout of 4 s, although the requested timeout is 20 s | raise maxSessionTimeout (or tickTime) in zoo.cfg: a client that pauses for longer than the session timeout loses its lock");
        insta::assert_snapshot!(line(round_trip(Duration::from_micros(700))), @"Ok: 0s");
        insta::assert_snapshot!(line(round_trip(Duration::from_millis(250))), @"Warning: 250ms: a batched sync needs hundreds of round trips | run treekeeper closer to the servers, and check the servers' load");
        insta::assert_snapshot!(line(features(true, PersistentWatches::Supported)), @"Ok: multi-reads, persistent watches");
        insta::assert_snapshot!(line(features(false, PersistentWatches::Unknown)), @"Warning: the server does not support multi-reads and persistent watches, so reading is slower | upgrade to ZooKeeper 3.6 or newer");
        insta::assert_snapshot!(line(large_requests(524_288, Ok(false), Product::ZooKeeper)), @"Fail: the server drops requests of 524288 bytes, the size of the largest transaction | set `jute_maxbuffer` in [limits] to the servers' jute.maxbuffer, or raise jute.maxbuffer on every server");
        insta::assert_snapshot!(line(large_requests(524_288, Err(ZkError::AuthFailed), Product::ZooKeeper)), @"Warning: unknown: ZooKeeper refused the credentials | run `treekeeper doctor` again");
        insta::assert_snapshot!(line(clock(Some(70_000), 10_000)), @"Warning: this machine's clock is at least 60 s behind the servers' clocks | synchronize the clocks with NTP; clock skew distorts the times in status and history");
        insta::assert_snapshot!(line(clock(Some(9_000), 10_000)), @"Ok: no znode has a timestamp in the future");
        insta::assert_snapshot!(line(clock(None, 10_000)), @"Ok: no znode has a timestamp in the future");
    }
}
