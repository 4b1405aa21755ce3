//! Runs the health check of `[health]`, which is a program or a URL.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use hyper::Method;
use tokio::sync::Mutex;
use treekeeper_config::Config;
use treekeeper_config::duration::duration;
use treekeeper_controller::Written;
use treekeeper_engine::solr::Solr;
use treekeeper_http::{Address, Authorities, Call, Client};
use treekeeper_model::{Problem, Revision, quoted};
use treekeeper_process::plaintext;
use treekeeper_process::program::{self, Output, Program, ProgramError};
use treekeeper_promotion::{Stage, WatchRules};
use treekeeper_report::findings::Finding;
use treekeeper_secrets::SecretNames;

use crate::deploy::hooks::HookEnvironment;

/// Each check is followed by a write to ZooKeeper.
const EVERY_MIN: Duration = Duration::from_millis(100);

/// A busy machine can need a second just to start a program.
const DEFAULT_TIMEOUT_MIN: Duration = Duration::from_secs(2);

/// The health check of one cluster, and the rules of its watch.
#[derive(Clone)]
pub struct HealthCheck {
    pub rules: WatchRules,
    probe: Option<Probe>,
    /// The Solr that the URL is on, whose login the request uses.
    solr: Option<Solr>,
    /// The timeout of one check.
    timeout: Duration,
    environment: HookEnvironment,
    secret_names: SecretNames,
    /// The cached znodes that the last checked commit wrote, since finding them evaluates two commits.
    pub(crate) written: Arc<Mutex<Option<Arc<Written>>>>,
}

#[derive(Clone)]
enum Probe {
    Program(Vec<String>),
    Url(Address),
}

impl HealthCheck {
    /// Returns the check that a configuration describes.
    ///
    /// # Errors
    /// Fails if a value cannot be used.
    pub(crate) fn of(
        config: &Config,
        solr: Option<Solr>,
        stage: Option<&Stage>,
        environment: HookEnvironment,
    ) -> Result<HealthCheck, Problem> {
        let keys = config.health.clone().unwrap_or_default();
        let wrong = |why: &str| Problem::configuration(format!("[health]: {why}"));
        let probe = match (keys.run, &keys.url) {
            (Some(_), Some(_)) => return Err(wrong("set either `run` or `url`, not both")),
            (Some(run), _) if run.is_empty() => return Err(wrong("`run` must name a program")),
            (Some(run), _) => Some(Probe::Program(run)),
            (_, Some(url)) => Some(Probe::Url(
                Address::parse(url).map_err(|why| wrong(&format!("url: {why}")))?,
            )),
            (None, None) => None,
        };

        let every = duration("health.every", &keys.every)?;
        let period = duration("health.period", &keys.period)?;
        let timeout = keys
            .timeout
            .map(|text| duration("health.timeout", &text))
            .transpose()?;
        if every.min(timeout.unwrap_or(every)) < EVERY_MIN || keys.failures == 0 {
            return Err(wrong(
                "`every` and `timeout` must be at least 100ms; `failures` must be at least 1",
            ));
        }

        Ok(HealthCheck {
            rules: WatchRules {
                every,
                period: if probe.is_some() { period } else { Duration::ZERO },
                soak: stage.map(|stage| stage.soak).unwrap_or_default(),
                failures: keys.failures,
                on_failure: keys.on_failure.unwrap_or_default(),
                timeout: stage.map(|stage| stage.timeout),
            },
            probe,
            solr: solr.filter(|solr| solr.health_url.is_some()),
            timeout: timeout.unwrap_or(every.max(DEFAULT_TIMEOUT_MIN)),
            environment,
            secret_names: config.secrets.clone(),
            written: Arc::default(),
        })
    }

    /// Returns whether only the hosts decide, so that a check runs nothing.
    pub fn is_of_hosts(&self) -> bool {
        self.probe.is_none()
    }

    /// Returns a warning if the check cannot run, which would fail every deployment.
    pub fn warning(&self) -> Option<String> {
        if let Some(Solr { login: Err(why), .. }) = &self.solr {
            return Some(format!(
                "the health check cannot use the login in [solr], so every deployment will fail: {why}"
            ));
        }
        let Some(Probe::Program(words)) = &self.probe else {
            return None;
        };
        program::located(&words[0], Path::new(".")).is_none().then(|| {
            let name = quoted(&words[0]);
            format!(
                "the health check {name} does not exist or is not executable, so every deployment will fail"
            )
        })
    }

    /// Requests the check's URL; `None` if there is none, or the checks of `[solr]` request it.
    async fn url_finding(&self) -> Option<Finding> {
        let Some(Probe::Url(address)) = &self.probe else {
            return None;
        };
        if self.solr.is_some() {
            return None;
        }
        Some(match self.request(address).await {
            Ok(()) => Finding::ok("health", format!("the health check at {address} passes")),
            Err(why) => Finding::warning(
                "health",
                format!(
                    "the health check {}, so a deployment would fail now",
                    self.secret_names.mask(&why)
                ),
                "check `url` in [health], and that the application is running",
            ),
        })
    }

    /// Runs the check once; `is_secret` says whether the commit wrote decrypted data, and is awaited only after a failure.
    ///
    /// # Errors
    /// Returns the reason why the cluster is not healthy, with secrets masked.
    pub async fn run(&self, commit: &Revision, is_secret: impl Future<Output = bool>) -> Result<(), String> {
        let result = match &self.probe {
            None => Ok(()),
            Some(Probe::Program(words)) => self.run_program(words, commit, is_secret).await,
            Some(Probe::Url(address)) => self.request(address).await,
        };
        result.map_err(|why| format!("the health check {}", self.secret_names.mask(&why)))
    }

    /// Runs the check's program, and returns why it failed. Output that may be secret is withheld.
    async fn run_program(
        &self,
        words: &[String],
        commit: &Revision,
        is_secret: impl Future<Output = bool>,
    ) -> Result<(), String> {
        let variables = self.environment.variables(commit.as_str());
        let program = Program {
            words,
            input: b"",
            variables: &variables,
            timeout: self.timeout,
            output: Output::WithErrors,
        };
        let Err(error) = program.run().await else {
            return Ok(());
        };

        Err(match &error {
            ProgramError::Failed {
                status,
                last_line,
                output,
            } => {
                let how = status
                    .code()
                    .map_or_else(|| error.to_string(), |code| format!("exited with {code}"));
                if last_line.is_empty() {
                    how
                } else if is_secret.await {
                    plaintext::withhold(&words[0], output);
                    format!("{how}; {}", plaintext::WITHHELD)
                } else {
                    format!("{how} ({last_line})")
                }
            }
            ProgramError::NotStarted(_) => format!("{} {error}", quoted(&words[0])),
            _ => error.to_string(),
        })
    }

    async fn request(&self, address: &Address) -> Result<(), String> {
        let call = Call {
            method: Method::GET,
            address: address.clone(),
            headers: Default::default(),
            body: Default::default(),
        };
        let sent = match &self.solr {
            Some(solr) => solr.send(call.address, self.timeout).await,
            None => Client::new(Authorities::System, self.timeout).send(call).await,
        };
        match sent {
            Ok(reply) if reply.status().is_success() => Ok(()),
            Ok(reply) => Err(format!("responded with {}", reply.status())),
            Err(error) => Err(format!("received no response ({error})")),
        }
    }
}

/// Requests the URL of `[health]` once, for `doctor`. A configured command is never run, since it may have effects.
pub async fn doctor_finding(check: Result<Option<HealthCheck>, Problem>) -> Option<Finding> {
    match check {
        Ok(check) => check?.url_finding().await,
        Err(problem) => Some(Finding::warning(
            "health",
            problem.message(),
            "correct [health] in the machine configuration",
        )),
    }
}
