//! The request that the fields of a form describe, with its scope.

use std::sync::Arc;

use serde_json::{Value, json};
use treekeeper_app::promotion::grant::{
    UnresolvedCommitRequest, check_commit_id, commit_named, idle_promotion, ruling, stage_named,
};
use treekeeper_config::duration::until;
use treekeeper_model::{NAMED_MAX, Problem, ZnodePath, listed};
use treekeeper_promotion::{CommitRequest, Facts};
use treekeeper_sync::action::{Action, ActionRequest, Role};

use crate::server::RequestContext;
use crate::server::form::{INPUTS, address, field, fields};
use crate::server::pages::form::{Form, Place};
use crate::supervisor::Cluster;
use crate::supervisor::preview::{Preview, Proposal};

/// The value of the field `stage` for all clusters; no stage can have this name.
pub(super) const ALL: &str = "*";

/// The clusters that an action applies to.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
    /// The cluster that the request names.
    Cluster,
    /// A stage, by its index.
    Stage(usize),
    All,
}

/// A form with the input of its link or of its submission.
pub(super) struct Draft {
    pub(super) context: Arc<RequestContext>,

    pub(super) form: Form,
    pub(super) place: Place,
    pub(super) scope: Scope,
    pub(super) facts: Facts,
    /// The resolved request of an action on a commit in a fleet with stages.
    pub(super) on_commit: Option<CommitRequest>,
    fields: Vec<(String, String)>,
}

impl Draft {
    /// Reads URL-encoded fields.
    ///
    /// # Errors
    /// A stage or a commit that does not exist, or a stage that the caller may not see.
    pub(super) async fn new(
        context: Arc<RequestContext>,

        form: Form,
        place: Place,
        encoded: &str,
    ) -> Result<Draft, Problem> {
        let mut draft = Draft {
            facts: context.fleet.facts(),
            context,
            form,
            place,
            scope: Scope::Cluster,
            on_commit: None,
            fields: fields(encoded),
        };
        draft.scope = draft.named_scope()?;
        if draft.clusters().is_empty() {
            return Err(Problem::usage("no cluster has any of these names"));
        }

        if let Some(action) = form.on_commit()
            && draft.scope != Scope::Cluster
            // Without stages, each cluster retries by itself.
            && (form != Form::Retry || !draft.facts.stages.is_empty())
        {
            if draft.scope == Scope::All && matches!(form, Form::Approve | Form::Promote) {
                return Err(Problem::usage("`stage` and `commit` are required"));
            }
            // A retry lets the stage take its newest commit.
            if form == Form::Retry {
                draft.context.fleet.refresh().await;
            }
            draft.context.fleet.commit(draft.field("commit")).await?;
            draft.facts = draft.context.fleet.facts();
            let request = UnresolvedCommitRequest {
                action,
                stage: draft.stage_name(),
                commit: draft.field("commit"),
            };
            draft.on_commit = Some(request.resolved(&draft.facts, draft.author(), draft.reason())?);
        }
        Ok(draft)
    }

    fn named_scope(&self) -> Result<Scope, Problem> {
        let name = match (self.place, &self.context.cluster.stage) {
            // The clusters of a stage share their verdicts.
            (Place::Cluster, Some(stage)) if self.form == Form::Retry => stage,
            (Place::Cluster, _) => return Ok(Scope::Cluster),
            (Place::Fleet, _) => self.field("stage"),
        };
        match name {
            "" => Ok(self.scopes().first().copied().unwrap_or(Scope::All)),
            ALL => Ok(Scope::All),
            name => Ok(Scope::Stage(stage_named(&self.facts.stages, name)?)),
        }
    }

    /// Returns the scopes that the caller can choose from; only the fleet's stop has a choice.
    pub(super) fn scopes(&self) -> Vec<Scope> {
        if (self.form, self.place) != (Form::Stop, Place::Fleet) || self.is_partial() {
            return Vec::new();
        }
        let stages = [None].into_iter().chain(self.facts.shown_stages().map(Some));
        stages
            .filter(|stage| self.context.permits(&self.facts, *stage, Role::Operator).is_ok())
            .map(|stage| stage.map_or(Scope::All, Scope::Stage))
            .collect()
    }

    /// Returns the form's path.
    pub(super) fn address(&self) -> String {
        self.form.address(self.place)
    }

    /// Returns a field without surrounding blanks; empty if it is absent.
    pub(super) fn field(&self, name: &str) -> &str {
        field(&self.fields, name).unwrap_or_default().trim()
    }

    /// Returns the znodes that the operator has chosen to overwrite, whatever they hold.
    pub(super) fn unbound(&self) -> Vec<ZnodePath> {
        let chosen = self.fields.iter().filter(|(name, _)| name == "unbound");
        chosen
            .filter_map(|(_, path)| ZnodePath::parse(path).ok())
            .collect()
    }

    /// Returns the commit of a rollback as the operator has named it.
    pub(super) fn target(&self) -> &str {
        match self.field("target") {
            "" => self.field("commit"),
            target => target,
        }
    }

    /// Returns whether a heal was submitted with another path than that of its preview.
    pub(super) fn is_path_edited(&self) -> bool {
        self.form == Form::Heal
            && !self.field("id").is_empty()
            && self.field("path") != self.field("previewed")
    }

    /// Returns the form's address with its input.
    pub(super) fn filled_address(&self) -> String {
        address(&self.address(), &INPUTS.map(|name| (name, self.field(name))))
    }

    /// Returns whether the page lists only a part of the previewed changes.
    pub(super) fn lists_part(&self) -> bool {
        !self.field("root").is_empty() || !matches!(self.field("from"), "" | "0")
    }

    /// Returns the subject of a pause.
    pub(super) fn paused(&self) -> &str {
        match (self.field("what"), self.field("path")) {
            ("", "") => "sync",
            ("", _) => "heal",
            (what, _) => what,
        }
    }

    /// Returns the duration of a pause.
    pub(super) fn duration(&self) -> &str {
        match self.field("until") {
            "" => "2h",
            duration => duration,
        }
    }

    pub(super) fn reason(&self) -> Option<&str> {
        Some(self.field("reason")).filter(|reason| !reason.is_empty())
    }

    fn author(&self) -> &str {
        self.context
            .caller
            .holder
            .as_ref()
            .map_or("", |holder| &holder.name)
    }

    pub(super) fn stage(&self) -> Option<usize> {
        match self.scope {
            Scope::Stage(stage) => Some(stage),
            Scope::Cluster | Scope::All => None,
        }
    }

    pub(super) fn stage_name(&self) -> Option<&str> {
        Some(&self.facts.stages[self.stage()?].name)
    }

    /// Returns the clusters of the scope.
    pub(super) fn clusters(&self) -> Vec<Arc<Cluster>> {
        let stages = self
            .on_commit
            .as_ref()
            .map(|request| self.facts.stages_of(request));
        let is_in_scope = |cluster: &&Arc<Cluster>| {
            let stage = cluster.stage.as_deref().and_then(|name| self.facts.stage(name));
            match (&stages, self.scope) {
                (Some(stages), _) => stage.is_some_and(|stage| stages.contains(&stage)),
                (None, Scope::Cluster) => cluster.name == self.context.cluster.name,
                (None, Scope::Stage(named)) => stage == Some(named) && self.is_selected(&cluster.name),
                (None, Scope::All) => self.is_selected(&cluster.name),
            }
        };
        self.context
            .fleet
            .clusters
            .iter()
            .filter(is_in_scope)
            .cloned()
            .collect()
    }

    /// Returns whether the form is for some clusters of its scope, such as those of a row of the pipeline.
    pub(super) fn is_partial(&self) -> bool {
        let has_list = !self.field("only").is_empty() || !self.field("except").is_empty();
        has_list && self.scope != Scope::Cluster && self.on_commit.is_none()
    }

    fn is_selected(&self, cluster: &str) -> bool {
        let lists = |name: &str| self.field(name).split(',').any(|it| it == cluster);
        (self.field("only").is_empty() || lists("only")) && !lists("except")
    }

    /// Returns the clusters of the scope in words; `None` if the header or a field of the form names them.
    pub(super) fn subject(&self) -> Option<String> {
        match self.scope {
            _ if self.is_partial() => {
                let clusters = self.clusters();
                Some(listed(
                    &Vec::from_iter(clusters.iter().map(|it| &it.name[..])),
                    NAMED_MAX,
                ))
            }
            _ if !self.scopes().is_empty() => None,
            Scope::Cluster => None,
            Scope::Stage(_) => Some(format!("stage {}", self.stage_name()?)),
            Scope::All => Some("all clusters".to_owned()),
        }
    }

    /// Returns the request without the options that a preview adds. It is parsed as a body of the API is.
    ///
    /// # Errors
    /// A field that is missing or invalid.
    pub(super) fn request(&self) -> Result<ActionRequest, Problem> {
        let path = self.field("path");
        let commit = self.field("commit");
        let body = match self.form {
            Form::Sync | Form::Stop | Form::Unpin | Form::Abort => json!({}),
            Form::Resume => json!({ "version": commit }),
            Form::Pause if self.paused() != "heal" && !path.is_empty() => {
                return Err(Problem::usage("a path applies only to a pause of self-healing"));
            }
            Form::Pause if self.paused() == "hosts" => json!({ "what": "hosts" }),
            Form::Pause => {
                json!({ "what": self.paused(), "path": path, "until": until(self.duration())?.to_string() })
            }
            Form::Unpause => json!({ "what": self.paused(), "path": path, "until": "0s" }),
            Form::Rollback if self.target().is_empty() => return Err(Problem::usage("choose a commit")),
            Form::Rollback => {
                // A number of deployments could take each cluster to another commit.
                if self.scope != Scope::Cluster {
                    check_commit_id(self.target())?;
                }
                json!({ "target": self.target(), "prune_roots": self.field("prune_roots") == "true" })
            }
            Form::Heal => json!({ "path": path }),
            Form::Drain | Form::RemoveHost if self.field("host").is_empty() => {
                return Err(Problem::usage("name a host"));
            }
            Form::Drain | Form::RemoveHost => json!({ "host": self.field("host") }),
            Form::Approve | Form::Promote | Form::Reject | Form::Retry => {
                json!({ "commit": commit, "stage": self.stage_name() })
            }
        };
        let Value::Object(mut body) = body else {
            unreachable!("every body is an object");
        };
        body.retain(|_, value| *value != "");
        body.insert("reason".to_owned(), self.reason().into());

        let mut request = self
            .form
            .kind()
            .parse(body, self.author())
            .map_err(Problem::usage)?;
        treekeeper_app::service::check_action(&request.action)?;
        // A form that shows only pauses must not lift a stop, and neither must its command.
        let paused = Vec::from_iter(self.clusters().iter().map(|it| it.handle.are_hosts_paused()));
        if paused.contains(&true) {
            let may_have_stop = paused.contains(&false);
            request.action.limit_to_pause(if may_have_stop {
                self.context.caller.role()
            } else {
                Role::Operator
            });
        }
        Ok(request)
    }

    /// Returns the previews of all clusters of the scope; none for an action that only restricts.
    pub(super) async fn previews(&self, action: &Action) -> Vec<Preview> {
        if self.form.only_restricts() {
            return Vec::new();
        }
        let proposal = Proposal {
            action,
            on_commit: self.on_commit.as_ref(),
            facts: &self.facts,
            unbound: &self.unbound(),
            clusters: self.clusters(),
            is_of_several: self.scope != Scope::Cluster,
        };
        proposal.previews().await
    }

    /// Checks that the caller has a role in the whole scope.
    pub(super) fn permits(&self, role: Role) -> Result<(), Problem> {
        let stage = match self.scope {
            Scope::Cluster => self
                .context
                .cluster
                .stage
                .as_deref()
                .and_then(|name| self.facts.stage(name)),
            _ => self.stage(),
        };
        match &self.on_commit {
            Some(request) => self.context.permits_on_commit(&self.facts, request, role),
            None => self.context.permits(&self.facts, stage, role),
        }
    }

    /// Checks that the stages would accept an action.
    pub(super) fn check_stages(&self, action: &Action) -> Result<(), Problem> {
        if let Some(request) = &self.on_commit {
            ruling(request, &self.facts)?;
            return idle_promotion(request, &self.facts).map_or(Ok(()), |why| Err(Problem::refused(why)));
        }
        let Action::Rollback(rollback) = action else {
            return Ok(());
        };
        if self.scope == Scope::Cluster || self.is_partial() {
            return Ok(());
        }

        let commit = commit_named(&self.facts, &rollback.target)?;
        if self
            .stage()
            .is_some_and(|stage| !self.facts.can_roll_back(stage, &commit))
        {
            return Err(Problem::refused(
                "the stage can roll back only to a commit that it deployed earlier and that has not failed \
                 in any cluster",
            ));
        }
        Ok(())
    }
}
