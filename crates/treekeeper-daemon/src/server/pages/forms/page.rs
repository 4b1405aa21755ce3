//! The page of a form (`form.html`): the previews, with equal ones shared, and then the fields, the warnings and the
//! button, which are in view together.

use std::collections::BTreeSet;

use askama::Template;
use axum::Extension;
use axum::extract::RawQuery;
use axum::http::StatusCode;
use axum::response::Response;
use sha2::{Digest, Sha256};
use treekeeper_app::promotion::grant::{reindex_note, warnings};
use treekeeper_app::service::{Answer, new_action_id};
use treekeeper_model::{CommandLine, Phrase, Problem, Revision, ZnodePath, hex, phrase, shell_word};
use treekeeper_sync::action::{Action, ActionKind, ActionRequest};
use treekeeper_sync::remedies::SyncCommand;

use super::draft::{ALL, Draft, Scope};
use crate::server::form::{INPUTS, address};
use crate::server::pages::changes::ChangeRange;
use crate::server::pages::commit::{self, Commit};
use crate::server::pages::form::{Form, Place};
use crate::server::pages::offers::Offers;
use crate::server::pages::pipeline::Pipeline;
use crate::server::pages::plan::Outline;
use crate::server::pages::steps::sync_title;
use crate::server::pages::{Frame, Renewal, sentences, show};
use crate::server::{Context, answer};
use crate::supervisor::preview::{Effect, Preview, consequences};

/// The most commits that an approval lists.
const ADMITTED_MAX: usize = 100;

#[derive(Template)]
#[template(path = "form.html")]
struct FormPage<'a> {
    frame: Frame,
    draft: &'a Draft,
    title: &'static str,
    /// The fault of the input or of the last submission.
    error: Option<Phrase>,
    /// Why the caller cannot submit the form.
    denial: Option<Phrase>,
    /// Whether the user has yet to name a commit to which a rollback can go.
    asks_for_target: bool,
    /// The commit of an action that shows no plan of it.
    commit: Commit,
    /// The commits that an approval or a promotion admits, and how many more there are.
    pipeline: Pipeline,
    unlisted: usize,
    groups: Vec<Group>,
    /// The fields that the user does not edit.
    hidden: Vec<(String, String)>,
    /// The value and the label of each scope that can be chosen.
    scopes: Vec<(String, String)>,
    lifted: Vec<Phrase>,
    warnings: Vec<Phrase>,
    /// That the earlier stages have finished a reindex.
    reindex_note: Option<String>,
    /// The effects of the overrides, which the user must confirm.
    consequences: Vec<&'static str>,
    /// The znodes that have changed since the last preview, which the user may choose to overwrite.
    busy: BTreeSet<ZnodePath>,
    /// The address of the same rollback that also deletes the top-level znodes which this one keeps.
    pruning: Option<String>,
    /// Whether any cluster would accept the action.
    is_possible: bool,
    command: String,
}

/// Clusters with the same preview.
struct Group {
    heading: String,
    commit: Commit,
    problem: Option<Phrase>,
    outline: Option<Outline>,
}

/// Returns a form with its preview.
pub(crate) async fn show_form(
    Extension((form, place)): Extension<(Form, Place)>,
    context: Context,
    RawQuery(query): RawQuery,
) -> Response {
    let draft = match Draft::new(context.0, form, place, &query.unwrap_or_default()).await {
        Ok(draft) => draft,
        Err(problem) => return answer::problem(&problem),
    };
    match draft.request() {
        Ok(request) => render(&draft, &draft.previews(&request.action).await, None).await,
        // A field that the link leaves open is still to be filled in.
        Err(_) if draft.field("path").is_empty() && draft.target().is_empty() => {
            render(&draft, &[], None).await
        }
        Err(problem) => render(&draft, &[], Some(&problem)).await,
    }
}

/// Returns the page with the user's input; `error` is the reason why it is shown again.
pub(super) async fn render(draft: &Draft, previews: &[Preview], error: Option<&Problem>) -> Response {
    let Draft { context, form, .. } = draft;
    let request = draft.request().ok();
    let bound = Vec::from_iter(previews.iter().filter_map(|it| it.bound(request.as_ref()?).ok()));
    let action = bound.iter().chain(&request).map(|it| &it.action).next();

    // The overrides of a sync determine its title and its role.
    let title = match action {
        Some(Action::Sync(sync)) => sync_title(&sync.overrides),
        _ => form.title(),
    };
    let permitted = draft.permits(action.map_or(form.kind().role(), Action::role));
    let by_stages = action.map_or(Ok(()), |action| draft.check_stages(action));
    let is_refused = by_stages.is_err();
    let frame = frame(draft, previews, title);

    let commits = Vec::from_iter(previews.iter().map(Preview::commit));
    let admitted = admitted(draft);
    let listed = &admitted[..admitted.len().min(ADMITTED_MAX)];
    let mut ids = Vec::from_iter(commits.iter().flatten().chain(listed).map(Revision::to_string));
    let named = draft
        .on_commit
        .as_ref()
        .map_or(draft.field("commit"), |it| it.commit.as_str());
    ids.extend((!named.is_empty()).then(|| named.to_owned()));
    let known = commit::read(context, ids).await;

    let shows_named = matches!(form, Form::Reject | Form::Retry | Form::Resume);
    let commands = Vec::from_iter(previews.iter().filter_map(|it| it.command.as_ref()));
    let offers = Offers::new(context, &draft.facts, &context.fleet.statuses());
    let is_possible = !bound.is_empty() || !action.is_some_and(Action::takes_lock);
    let has_target = !previews.is_empty() && is_possible && !is_refused;
    let asks_for_target = *form == Form::Rollback && permitted.is_ok() && !has_target;
    let has_stop = check_stop(draft, previews);
    // The plan after a resume would only bury the answer.
    let previews = if has_stop.is_ok() { previews } else { &[] };
    let is_possible = is_possible && has_stop.is_ok();
    let available = permitted.and(by_stages).and(has_stop);
    let page = FormPage {
        draft,
        title,
        error: error.map(message),
        denial: available.err().map(|problem| message(&problem)),
        asks_for_target,
        commit: Commit::new(if shows_named { named } else { "" }, &known),
        pipeline: Pipeline::of(&offers, listed, &known).up_to(draft.stage_name().unwrap_or_default()),
        unlisted: admitted.len() - listed.len(),
        groups: groups(draft, previews, is_refused, |commit| {
            Commit::new(commit.as_str(), &known)
        }),
        hidden: hidden(draft, previews),
        scopes: draft
            .scopes()
            .into_iter()
            .map(|scope| choice(draft, scope))
            .collect(),
        lifted: sentences::by_cluster(
            previews
                .iter()
                .map(|it| (&it.cluster.name[..], it.lifted.clone())),
        ),
        warnings: all_warnings(draft, previews).await,
        reindex_note: draft
            .on_commit
            .as_ref()
            .and_then(|request| reindex_note(request, &draft.facts)),
        consequences: consequences(previews),
        busy: busy(draft, previews),
        pruning: pruning(draft, previews),
        is_possible,
        command: request
            .as_ref()
            .map(|request| command(draft, &frame, request, &commands))
            .unwrap_or_default(),
        frame,
    };

    // The target of a rollback is the only input that a preview can find wrong.
    let wrong_target = if page.is_possible {
        None
    } else {
        previews.iter().find_map(|it| it.problem.as_ref())
    };
    show(
        error.or(wrong_target).map_or(StatusCode::OK, answer::status_of),
        &page,
    )
}

/// Checks that a resume has something to lift. One that names a commit releases the hosts that hold their version.
fn check_stop(draft: &Draft, previews: &[Preview]) -> Result<(), Problem> {
    let is_running = |preview: &Preview| preview.is_read() && preview.lifted.is_empty();
    if draft.form == Form::Resume && draft.field("commit").is_empty() && previews.iter().all(is_running) {
        return Err(Problem::refused(
            "nothing is stopped, and no host deploys are paused",
        ));
    }
    Ok(())
}

/// Returns the frame of a form, whose content is never replaced.
fn frame(draft: &Draft, previews: &[Preview], title: &str) -> Frame {
    let part = if draft.place == Place::Fleet { "/fleet" } else { "" };
    let mut frame = Frame::new(&draft.context, part, title);
    let bindings = String::from_iter(previews.iter().map(|preview| preview.binding().1));
    frame.renewal = Renewal::Kept {
        source: draft.filled_address(),
        shown: if bindings.is_empty() {
            bindings
        } else {
            hex(&Sha256::digest(bindings))
        },
    };
    // A preview fetches by itself, and has its own warning.
    frame.git_failure.take_if(|_| draft.on_commit.is_none());
    frame
}

/// Returns the address of a rollback's form with `--prune-roots`, if that would delete more.
fn pruning(draft: &Draft, previews: &[Preview]) -> Option<String> {
    let mut plans = previews
        .iter()
        .filter_map(|preview| preview.plan()?.attempt().plan);
    if draft.form != Form::Rollback || !plans.any(|plan| plan.orphans > 0) {
        return None;
    }
    let value = |name| {
        if name == "prune_roots" {
            "true"
        } else {
            draft.field(name)
        }
    };
    Some(address(&draft.address(), &INPUTS.map(|name| (name, value(name)))))
}

fn message(problem: &Problem) -> Phrase {
    Phrase::from(problem.message().to_owned()).without_ending(&['.'])
}

/// Groups equal previews. If the stages refuse the action, a plan is shown only for review.
fn groups(
    draft: &Draft,
    previews: &[Preview],
    is_refused: bool,
    commit: impl Fn(&Revision) -> Commit,
) -> Vec<Group> {
    let mut alike: Vec<(&Preview, Vec<&str>)> = Vec::new();
    for preview in previews {
        match alike.iter_mut().find(|(other, _)| other.is_like(preview)) {
            Some((_, names)) => names.push(&preview.cluster.name),
            None => alike.push((preview, vec![&preview.cluster.name])),
        }
    }

    let page = draft.address();
    let parameters = INPUTS.map(|name| (name, draft.field(name)));
    let mut groups = Vec::new();
    for (preview, names) in alike {
        let mut outline = None;
        if let Some(Answer::Plan(plan, places)) = preview.answer.as_deref() {
            let range = ChangeRange {
                page: &page,
                parameters: &parameters,
                root: draft.field("root"),
                from: draft.field("from").parse().unwrap_or_default(),
                full: draft.field("full"),
            };
            outline = Some(Outline::of(plan, places, range).in_form(plan, &preview.blockers));
        }
        let heading = match preview.effect {
            Effect::Applied | Effect::DeployedNext if is_refused => "Would be refused",
            Effect::Applied => "Changes",
            Effect::Refused => "Would be refused",
            Effect::DeployedNext => "Deployed next",
            Effect::NotDeployedYet => "Not deployed yet",
            Effect::Healed => "Self-healing then reverts this drift",
            Effect::Nothing => "Nothing to deploy: the newest commit is deployed",
            Effect::Unknown => "No preview",
        };
        groups.push(Group {
            heading: match draft.scope {
                Scope::Cluster => heading.to_owned(),
                _ => format!("{}: {heading}", names.join(", ")),
            },
            commit: preview.commit().as_ref().map(&commit).unwrap_or_default(),
            problem: preview.problem.as_ref().map(message),
            outline,
        });
    }
    groups
}

/// Returns the fields that name the action's subject, and those that bind it to the previews.
fn hidden(draft: &Draft, previews: &[Preview]) -> Vec<(String, String)> {
    let mut fields = vec![("id", new_action_id())];
    // Unlike "one deployment back", a commit does not change with the next deployment.
    match previews.iter().find_map(Preview::commit) {
        Some(commit) if draft.form == Form::Rollback => fields.push(("target", commit.to_string())),
        _ if draft.form == Form::Sync => {}
        _ => fields.push(("commit", draft.field("commit").to_owned())),
    }
    fields.extend(["prune_roots", "only", "except"].map(|name| (name, draft.field(name).to_owned())));
    if draft.form == Form::Heal {
        fields.push(("previewed", draft.field("path").to_owned()));
    }
    if draft.form == Form::Unpause {
        fields.extend([
            ("what", draft.paused().to_owned()),
            ("path", draft.field("path").to_owned()),
        ]);
    }
    if draft.place == Place::Fleet && draft.scopes().is_empty() {
        fields.push(("stage", draft.stage_name().unwrap_or(ALL).to_owned()));
    }
    let filled = fields.into_iter().filter(|(_, value)| !value.is_empty());
    let named = filled.map(|(name, value)| (name.to_owned(), value));
    named.chain(previews.iter().map(Preview::binding)).collect()
}

/// Returns the znodes that have changed since the submitted preview, or that the operator has chosen to overwrite.
pub(super) fn busy(draft: &Draft, previews: &[Preview]) -> BTreeSet<ZnodePath> {
    let departed = previews
        .iter()
        .filter_map(|it| it.departures(draft.field(&it.binding().0)));
    departed.flatten().chain(draft.unbound()).collect()
}

/// Returns the warnings of the plans, the clusters and the stages; the last ones are next to the button.
async fn all_warnings(draft: &Draft, previews: &[Preview]) -> Vec<Phrase> {
    let of_cluster = |preview: &Preview| {
        let mut all = Vec::from_iter(
            preview
                .plan()
                .into_iter()
                .flat_map(Outline::warnings)
                .map(Phrase::from),
        );
        all.extend(preview.warnings.iter().cloned());
        all.extend(
            preview
                .waits
                .iter()
                .map(|wait| phrase!("nothing is deployed yet, because {}", wait)),
        );
        if preview.effect == Effect::Unknown && draft.scope != Scope::Cluster {
            all.push("there is no preview".into());
        }
        all
    };
    let mut all = sentences::by_cluster(previews.iter().map(|it| (&it.cluster.name[..], of_cluster(it))));

    let linked = draft.field("commit");
    let planned = previews.iter().find_map(Preview::commit);
    if draft.form == Form::Sync && !linked.is_empty() && planned.is_some_and(|it| !it.has_id(linked)) {
        all.push("another commit has replaced the one that you chose; review the plan above".into());
    }
    if draft.form == Form::Resume && !linked.is_empty() {
        all.push("all hosts deploy this commit, even those that run a newer one".into());
    }
    if let Some(request) = &draft.on_commit {
        all.extend(warnings(request, &draft.facts));
        all.extend(
            draft
                .context
                .fleet
                .unreceived(request, &draft.facts)
                .await
                .map(Phrase::from),
        );
    }
    all.iter()
        .map(|warning| draft.context.fleet.hidden().phrase(warning))
        .collect()
}

/// Returns the commits that an approval or a promotion brings to any cluster of its stage, newest first.
fn admitted(draft: &Draft) -> Vec<Revision> {
    match (&draft.on_commit, draft.stage(), draft.form) {
        (Some(request), Some(stage), Form::Approve | Form::Promote) => {
            draft.facts.admitted_by(stage, &request.commit)
        }
        _ => Vec::new(),
    }
}

fn choice(draft: &Draft, scope: Scope) -> (String, String) {
    match scope {
        Scope::Stage(stage) => {
            let name = &draft.facts.stages[stage].name;
            (name.clone(), format!("Stage {name}"))
        }
        _ => (ALL.to_owned(), "All clusters".to_owned()),
    }
}

/// Returns the equivalent command, or else the request to the API.
fn command(draft: &Draft, frame: &Frame, request: &ActionRequest, commands: &[&SyncCommand]) -> String {
    // No single command runs these.
    let is_for_one = !ActionKind::FLEET_ACTIONS.contains(&draft.form.kind()) && draft.on_commit.is_none();
    if draft.is_partial() || (is_for_one && draft.scope != Scope::Cluster) {
        return String::new();
    }

    let mut commands = commands.iter().copied().cloned();
    let accepted = commands.next().map(|mut first| {
        first.overrides = commands.fold(first.overrides, |all, next| all.union(&next.overrides));
        first
    });
    let line = match (&request.action, accepted) {
        (Action::Heal(heal), Some(accepted)) if heal.path.is_none() => {
            SyncCommand::repair(&accepted.commit).command_line()
        }
        (Action::Heal(_), _) => None,
        (_, Some(accepted)) if accepted.overrides.adopt => return String::new(),
        (_, Some(accepted)) => accepted.command_line(),
        (action, None) => action.command_line(),
    };
    if let Some(line) = line {
        let is_complete = draft.on_commit.is_some();
        return frame.command(&if is_complete { line } else { in_scope(draft, line) });
    }

    let context = &draft.context;
    let cluster = (!context.fleet.sources.is_empty()).then(|| format!("/clusters/{}", context.cluster.name));
    let url = format!(
        "{}/api/v1{}/{}",
        context.url,
        cluster.unwrap_or_default(),
        draft.form.into_str()
    );
    let mut call = format!(
        "curl -X POST -H \"Authorization: Bearer $TREEKEEPER_TOKEN\" {}",
        shell_word(&url)
    );
    if !draft.field("path").is_empty() {
        let body = serde_json::json!({ "path": draft.field("path") });
        call += &format!(" -d {}", shell_word(&body.to_string()));
    }
    call
}

fn in_scope(draft: &Draft, line: CommandLine) -> CommandLine {
    let line = match draft.scope {
        Scope::Cluster => line,
        Scope::Stage(stage) => line.with("--stage").with(&draft.facts.stages[stage].name),
        Scope::All => line.with("--all"),
    };
    let needs_reason = draft.form.needs_reason() || draft.form == Form::Pause;
    line.with_all(
        needs_reason
            .then_some(["--reason", "REASON"])
            .into_iter()
            .flatten(),
    )
}
