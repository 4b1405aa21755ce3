//! The actions that an operator can request. Each is declared once, with its body, its name and its role.
//!
//! The name is the action's route below `/api/v1`, and its kind in the audit log.

mod bodies;
mod force;
mod overrides;
mod path_text;
mod pause_end;
mod reviewed;
mod role;
mod step;

use std::fmt;

use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use treekeeper_model::pauses::Hold;
use treekeeper_model::{NAMED_MAX, Reason, ZnodePath, listed, printable};
use treekeeper_secrets::masked_reason;

pub use bodies::{
    CommitBody, DrainBody, GrantBody, HealBody, HostBody, LockBody, PauseBody, RestoreBody, ResumeBody,
    RollbackBody, SyncBody,
};
pub use force::{Force, ForceCause};
pub use overrides::{AfterInterruption, Declaration, Deployer, Override, OverrideKind, Overrides};
pub use path_text::{PathText, root as managed_root};
pub use pause_end::PauseEnd;
pub use reviewed::Reviewed;
pub use role::Role;
pub use step::{Step, StepAction, StepKind, Subject};

macro_rules! actions {
    ($(#[doc = $summary:literal] $variant:ident $(($body:ty))? = $name:literal, $role:ident;)*) => {
        /// An action with its arguments.
        #[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(tag = "order")]
        pub enum Action {
            $(#[doc = $summary] #[serde(rename = $name)] $variant $(($body))?,)*
        }

        /// An action without its arguments.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, strum::VariantArray)]
        pub enum ActionKind {
            $(#[doc = $summary] $variant,)*
        }

        impl Action {
            /// Returns the action's kind.
            pub fn kind(&self) -> ActionKind {
                match self { $(Action::$variant { .. } => ActionKind::$variant,)* }
            }
        }

        impl ActionKind {
            /// Returns the action's name.
            pub const fn name(self) -> &'static str {
                match self { $(ActionKind::$variant => $name,)* }
            }

            /// Returns the path of the action's route.
            pub const fn route(self) -> &'static str {
                match self { $(ActionKind::$variant => concat!("/api/v1/", $name),)* }
            }

            /// Returns the path of the action's route for several clusters, if it is one of [`ActionKind::FLEET_ACTIONS`].
            pub const fn fleet_route(self) -> &'static str {
                match self { $(ActionKind::$variant => concat!("/api/v1/fleet/", $name),)* }
            }

            /// Returns the least role that may request the action.
            pub const fn role(self) -> Role {
                match self { $(ActionKind::$variant => Role::$role,)* }
            }

            /// Returns a one-line summary of the action.
            pub const fn summary(self) -> &'static str {
                match self { $(ActionKind::$variant => $summary.trim_ascii_start(),)* }
            }

            fn arguments(self) -> fn(&mut SchemaGenerator) -> Schema {
                match self { $(ActionKind::$variant => [$(<$body>::json_schema,)? no_arguments][0],)* }
            }
        }
    };
}

// Stopping needs a lesser role than resuming, because it is the safe direction.
actions! {
    /// Deploy the newest commit
    Sync(SyncBody) = "sync", Operator;
    /// Raise ALL STOP
    Stop = "stop", Operator;
    /// Lift ALL STOP, or end a pause of the hosts
    Resume(ResumeBody) = "resume", Admin;
    /// Pause host deploys, self-healing or automatic syncs
    Pause(PauseBody) = "pause", Operator;
    /// Roll back to an earlier commit, and pin the cluster there
    Rollback(RollbackBody) = "rollback", Admin;
    /// Unpin the cluster
    Unpin = "unpin", Admin;
    /// Abort the running operation
    Abort = "abort", Operator;
    /// Revert drift now, including znodes that self-healing skips
    Heal(HealBody) = "heal", Admin;
    /// Restore the znodes of a backup
    Restore(RestoreBody) = "restore", Admin;
    /// Take a host out of service
    Drain(DrainBody) = "drain", Admin;
    /// Remove a host from the roster
    RemoveHost(HostBody) = "remove-host", Admin;
    /// Remove one holder or waiter of the cluster lock
    BreakLock(LockBody) = "lock-break", Admin;
    /// Approve one commit for a stage
    Approve(GrantBody) = "approve", Operator;
    /// Send a commit to a stage without waiting for its gates; it requires a reason
    Promote(GrantBody) = "promote", Admin;
    /// Withdraw a commit from promotion
    Reject(CommitBody) = "reject", Operator;
    /// Give a failed or rejected commit another chance, with all of its gates
    Retry(CommitBody) = "retry", Operator;
}

/// An action, who requests it, and why.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ActionRequest {
    #[serde(flatten)]
    pub action: Action,
    /// The actor, or the name of a token.
    pub by: String,
    pub reason: Option<Reason>,
    /// The preview that a form's action is bound to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reviewed: Option<Reviewed>,
}

impl ActionKind {
    /// Returns the least role that may request the action in any form.
    pub fn least_role(self) -> Role {
        match self {
            ActionKind::Resume => Role::Operator,
            _ => self.role(),
        }
    }

    /// The actions that can run on a stage or on all clusters.
    pub const FLEET_ACTIONS: [ActionKind; 5] = [
        ActionKind::Stop,
        ActionKind::Resume,
        ActionKind::Pause,
        ActionKind::Rollback,
        ActionKind::Unpin,
    ];

    /// Returns the schema of the action's request body in the API.
    pub fn body_schema(self) -> Value {
        let settings = SchemaSettings::draft2020_12().with(|it| it.inline_subschemas = true);
        let mut schema = self.arguments()(&mut settings.into_generator()).to_value();
        schema["additionalProperties"] = false.into();
        schema["properties"]["reason"] = json!({
            "description": "The reason, which is recorded in the audit log. A long one is shortened.", "type": ["string", "null"],
        });
        schema
    }

    /// Returns the request that a body of the API describes.
    ///
    /// # Errors
    /// A field that is unknown, missing or invalid.
    pub fn parse(self, mut body: Map<String, Value>, by: &str) -> Result<ActionRequest, String> {
        let known = self.body_schema()["properties"].take();
        if let Some(field) = body.keys().find(|field| known.get(field).is_none()) {
            return Err(format!("unknown field `{}`", printable(field)));
        }
        let reason = serde_json::from_value(body.remove("reason").unwrap_or_default());
        let reason: Option<String> = reason.map_err(|error| error.to_string())?;
        body.insert("order".to_owned(), self.name().into());
        let action = serde_json::from_value(Value::Object(body)).map_err(|error| error.to_string())?;
        Ok(ActionRequest {
            action,
            by: by.to_owned(),
            reason: reason.as_deref().map(masked_reason),
            reviewed: None,
        })
    }
}

impl ActionRequest {
    /// Returns the request as one that every cluster of a stage gets.
    #[must_use]
    pub fn of_stage(mut self) -> ActionRequest {
        if let Action::Rollback(rollback) = &mut self.action {
            rollback.is_of_stage = true;
        }
        self
    }

    /// Returns the request body for the API, whose route names the action.
    pub fn body(&self) -> Value {
        let mut body =
            serde_json::to_value(&self.action).unwrap_or_else(|_| unreachable!("it is plain JSON"));
        body["reason"] = self.reason.as_deref().into();
        if let Some(fields) = body.as_object_mut() {
            fields.remove("order");
        }
        body
    }
}

impl Action {
    /// Returns the least role that may request the action with these arguments.
    pub fn role(&self) -> Role {
        match self {
            Action::Sync(sync) if sync.overrides.overrides_anything() || sync.revision.is_some() => {
                Role::Admin
            }
            Action::Resume(resume) if resume.only_ends_pause() => Role::Operator,
            _ => self.kind().role(),
        }
    }

    /// Limits a resume of paused hosts to the end of that pause, if the caller's role permits no more.
    pub fn limit_to_pause(&mut self, role: Role) {
        if let Action::Resume(resume) = self {
            resume.pause_only |= role < ActionKind::Resume.role();
        }
    }

    /// Returns whether the action is `resume --sync`.
    pub fn resumes_syncs(&self) -> bool {
        matches!(
            self,
            Action::Pause(PauseBody(Hold::Sync {
                until: PauseEnd::Resume
            }))
        )
    }

    /// Returns whether the action takes the cluster lock; of several daemons, only the leader runs such an action.
    pub fn takes_lock(&self) -> bool {
        matches!(
            self,
            Action::Sync(_) | Action::Rollback(_) | Action::Restore(_) | Action::Heal(_)
        )
    }

    /// Returns the options of an action that takes the lock.
    pub fn overrides(&self) -> Overrides {
        match self {
            Action::Sync(sync) => sync.overrides.clone(),
            Action::Rollback(rollback) => rollback.overrides(),
            Action::Restore(restore) => Overrides {
                lock_wait_ms: restore.lock_wait_ms,
                no_backup: restore.no_backup,
                ..Overrides::default()
            },
            _ => Overrides::default(),
        }
    }

    /// Returns the action's kind in the audit log, where the end of a pause is a resume.
    pub fn audit_name(&self) -> &'static str {
        match self {
            Action::Pause(PauseBody(Hold::Sync { until } | Hold::Heal { until, .. }))
                if *until == PauseEnd::Resume =>
            {
                ActionKind::Resume.name()
            }
            _ => self.kind().name(),
        }
    }
}

impl fmt::Display for Action {
    /// Describes the action for the audit log; safe to print.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let overrides = self.overrides();
        let text = match self {
            Action::Sync(SyncBody {
                commit: Some(commit), ..
            }) => format!("sync of {commit:.12}{overrides}"),
            Action::Sync(SyncBody {
                revision: Some(revision),
                ..
            }) => format!("sync of {revision}{overrides}"),
            Action::Rollback(RollbackBody { target, .. }) => format!("rollback {target}{overrides}"),
            Action::Restore(RestoreBody { number, paths, .. }) if paths.is_empty() => {
                format!("restore backup {number}{overrides}")
            }
            Action::Restore(RestoreBody { number, paths, .. }) => {
                format!(
                    "restore {} from backup {number}{overrides}",
                    listed(paths, NAMED_MAX)
                )
            }
            Action::Drain(DrainBody { host, end: false }) => format!("drain host {host}"),
            Action::Drain(DrainBody { host, end: true }) => format!("stop draining host {host}"),
            Action::RemoveHost(HostBody { host }) => format!("remove host {host}"),
            Action::BreakLock(LockBody { node }) => format!("lock break of {node}"),
            Action::Heal(HealBody { commit, path }) => {
                let path = path.iter().map(|path| format!(" {path}"));
                let commit = commit.iter().map(|commit| format!(" to {commit:.12}"));
                format!("heal{}", path.chain(commit).collect::<String>())
            }
            Action::Resume(ResumeBody {
                pause_only: _,
                version: Some(version),
                force,
            }) => {
                let overrides = Overrides::from_iter(force.then_some(Override::Force(None)));
                format!("resume with {version}{overrides}")
            }
            Action::Pause(PauseBody(hold)) => described(hold),
            _ => format!("{}{overrides}", self.kind().name()),
        };
        formatter.write_str(&printable(&text))
    }
}

fn described(hold: &Hold<PauseEnd>) -> String {
    match hold {
        Hold::Hosts => "pause host deploys".to_owned(),
        Hold::Sync {
            until: PauseEnd::Resume,
        } => "resume automatic syncs".to_owned(),
        Hold::Sync { until } => format!("pause automatic syncs {}", until.clause()),
        Hold::Heal {
            path,
            until: PauseEnd::Resume,
        } => {
            format!(
                "resume self-healing of {}",
                path.as_ref().map_or("/", ZnodePath::as_str)
            )
        }
        Hold::Heal { path: None, until } => format!("pause self-healing {}", until.clause()),
        Hold::Heal {
            path: Some(path),
            until,
        } => format!("pause self-healing of {path} {}", until.clause()),
    }
}

fn no_arguments(_: &mut SchemaGenerator) -> Schema {
    schemars::json_schema!({ "type": "object" })
}

#[cfg(test)]
mod tests {
    use strum::VariantArray;

    use super::*;

    #[test]
    fn every_action_has_a_role() {
        let line = |kind: &ActionKind| format!("{}: {}", kind.name(), kind.role().into_str());
        insta::assert_snapshot!(ActionKind::VARIANTS.iter().map(line).collect::<Vec<_>>().join("\n"), @"
        sync: operator
        stop: operator
        resume: admin
        pause: operator
        rollback: admin
        unpin: admin
        abort: operator
        heal: admin
        restore: admin
        drain: admin
        remove-host: admin
        lock-break: admin
        approve: operator
        promote: admin
        reject: operator
        retry: operator
        ");
    }

    #[test]
    fn action_body_is_parsed_strictly_and_survives_a_round_trip() {
        let parse = |kind: ActionKind, body: &Value| kind.parse(body.as_object().unwrap().clone(), "jim");
        for (kind, body) in [
            (ActionKind::Stop, json!({"reason": "why"})),
            (ActionKind::Sync, json!({"allow_delete": 3, "revision": "v1"})),
            (
                ActionKind::Pause,
                json!({"what": "heal", "path": "/a", "until": "2026-01-02T03:04:05Z"}),
            ),
        ] {
            let request = parse(kind, &body).unwrap();
            assert_eq!(parse(kind, &request.body()).unwrap(), request);
            for (name, value) in body.as_object().unwrap() {
                assert_eq!(request.body()[name], *value);
            }
        }
        for (kind, body) in [
            (ActionKind::Stop, json!({"order": "resume"})),
            (ActionKind::Rollback, json!({"target": "1", "repair": true})),
            (ActionKind::Pause, json!({"what": "sync"})),
            (ActionKind::Heal, json!({"path": "a"})),
        ] {
            assert!(parse(kind, &body).is_err(), "{body}");
        }
    }
}
