//! The dashboard of `demo --keep`: a daemon, and a cluster with drift, a pending commit and hosts in various states.

use std::io::{BufRead, BufReader};
use std::process::{Child, Stdio};
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use treekeeper_convergence::roster::remember_host;
use treekeeper_model::cluster::{HOSTS_PATH, RosterEntry};
use treekeeper_model::{Problem, Text, Value, ZnodePath, utc};
use treekeeper_session as zk;
use treekeeper_session::short_lived::on_session;
use treekeeper_status::outcome::exit::Exit;

use super::stage::DemoEnvironment;
use crate::cli::runtime::block_on_to_the_end;

/// Commands that create a deployment, drift and a pending commit; the hosts' states are set between them.
const SCENE: [&str; 2] = [
    "sed 's/pool = .*/pool = 12/' shop.zk >new && mv new shop.zk && git commit -qam 'Twelve connections' && \
     treekeeper sync",
    "treekeeper set /shop/database pool=99 && sed 's/pool = .*/pool = 20/' shop.zk >new && mv new shop.zk && \
     git commit -qam 'Twenty connections'",
];
/// Undoes the demo's fixed commit time, because the dashboard shows the age of a commit.
const REAL_TIME: &str = "unset GIT_AUTHOR_DATE GIT_COMMITTER_DATE";
/// How long ago the missing host was last seen.
const MISSING_FOR: SignedDuration = SignedDuration::from_hours(3);
/// Creates a token, writes its line to the tokens file, and prints the token.
const TOKEN: &str = "treekeeper token new you --role admin 2>&1 >../tokens";
/// Runs the daemon until the script's standard input closes, which also happens when the demo is killed.
const SERVE: &str = "trap '' INT
\"$demo_program\" --config \"$demo_config\" --color never serve --listen 127.0.0.1:0 --tokens ../tokens --poll 2s &
read -r _
kill $!
wait $!";
/// The poll interval while the daemon shuts down, and the number of polls after which it is killed.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
const POLLS_MAX: usize = 500;

/// A daemon that serves the dashboard; it stops when this is dropped.
pub struct Dashboard {
    daemon: Child,
    /// The dashboard's URL.
    pub address: String,
    /// The token for signing in.
    pub token: String,
}

impl Dashboard {
    /// Prepares the cluster, and starts the daemon.
    ///
    /// # Errors
    /// A command that fails; a daemon that does not listen.
    pub fn open(environment: &DemoEnvironment) -> Result<Dashboard, Problem> {
        // db-1 has no agent. The other hosts deploy each version, but web-2 never finishes.
        environment.converge("db-1")?;
        environment.slow_down("web-2")?;
        // Deploy a commit, and then make db-1 appear as failed and web-3 as missing.
        run(environment, SCENE[0])?;
        fail(
            environment,
            "db-1",
            "the deploy exited with code 1: no space left on device",
        )?;
        miss(environment, "web-3")?;
        // Create drift, and a commit that is not deployed yet.
        run(environment, SCENE[1])?;

        let output = run(environment, TOKEN)?;
        let token = output.split_whitespace().find(|word| word.starts_with("tk_"));
        let token = token
            .ok_or_else(|| Problem::error("no token was created"))?
            .to_owned();

        // Start the daemon without colors ("never"), and read its address from its log.
        let mut command = environment.shell_of(SERVE, "never");
        let mut daemon = command
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()
            .map_err(|error| Problem::error(format!("cannot run a shell: {error}")))?;

        let messages = daemon.stderr.take().map(BufReader::new);
        let mut lines = messages
            .into_iter()
            .flat_map(BufRead::lines)
            .map_while(Result::ok);
        let address =
            lines.find_map(|line| line.split_once("treekeeper serves ").map(|(_, it)| it.to_owned()));
        // Drain the output, or the daemon would block on a full pipe.
        std::thread::spawn(move || lines.for_each(drop));

        let dashboard = Dashboard {
            daemon,
            address: address.unwrap_or_default(),
            token,
        };
        if dashboard.address.is_empty() {
            Err(Problem::error("the demo's daemon did not start listening"))
        } else {
            Ok(dashboard)
        }
    }
}

/// Makes a host report an error.
fn fail(environment: &DemoEnvironment, host: &str, error: &str) -> Result<(), Problem> {
    let path = ZnodePath::fixed(HOSTS_PATH).join(host);
    let changes = [(Text::from("error"), Value::String(Text::from(error)))];
    block_on_to_the_end(on_session(&environment.inner, async |session| {
        Ok(zk::change_host_property(session, &path, &changes).await?)
    }))
}

/// Adds a host to the roster only, so that it is listed as missing.
fn miss(environment: &DemoEnvironment, host: &str) -> Result<(), Problem> {
    let last_seen = utc(Timestamp::now() - MISSING_FOR);
    let known = RosterEntry::default().renewed(Some("web"), &last_seen);
    block_on_to_the_end(on_session(&environment.inner, async |session| {
        remember_host(session, host, |_, _| Some(known.clone())).await?;
        Ok(())
    }))
}

fn run(environment: &DemoEnvironment, command: &str) -> Result<String, Problem> {
    let ended = environment.run(&format!("{REAL_TIME}; {command}"), "never")?;
    if ended.code == Some(Exit::Done as i32) {
        Ok(ended.output)
    } else {
        Err(Problem::error(format!(
            "`{command}` failed: {}",
            ended.output.trim()
        )))
    }
}

impl Drop for Dashboard {
    fn drop(&mut self) {
        // A graceful shutdown closes the daemon's session, so that it leaves nothing on the user's server.
        drop(self.daemon.stdin.take());
        for _ in 0..POLLS_MAX {
            if !matches!(self.daemon.try_wait(), Ok(None)) {
                return;
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        let _ = self.daemon.kill();
        let _ = self.daemon.wait();
    }
}
