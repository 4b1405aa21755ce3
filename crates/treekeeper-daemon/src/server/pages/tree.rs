//! The tree page: one live znode, its definition in the files, and its children.

use askama::Template;
use axum::extract::Query;
use axum::http::StatusCode;
use serde::Deserialize;
use treekeeper_app::inspect::browse::{ValueExcerpt, ZnodeDetails};
use treekeeper_app::service::{Answer, Query as ClusterQuery};
use treekeeper_controller::znode_path::live_path;
use treekeeper_model::problem::{Kind, Problem};
use treekeeper_model::{Ownership, Share, ZnodePath, printable, utc};
use treekeeper_plan::text_view::{NumberedLine, Row, side_by_side};
use treekeeper_report::blame::{
    BlameReport, ChangeReport, DefinedReport, DeployedReport, LiveWord, OwnerReport, UndefinedWord,
};
use treekeeper_report::znode::{ChildReport, LevelReport};
use treekeeper_sync::operation::Timestamp;

use super::code::{self, LINES_MAX, Line, untabbed};
use super::reads::{read, read_optional};
use super::side_tree::{self, Level};
use super::{Frame, search, show};
use crate::server::answer::Handled;
use crate::server::form::address;
use crate::server::{Context, RequestContext};

/// The tabs of a znode's page, with their labels.
const TABS: [(&str, &str); 4] = [
    ("data", "Data"),
    ("files", "Git and live"),
    ("stat", "Stat"),
    ("acl", "ACL"),
];

/// The query parameters of the tree page.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct TreeParams {
    path: String,
    /// The child after which the page begins.
    after: String,
    tab: String,
    /// The search text.
    text: String,
}

/// The page at `/tree`.
#[derive(Template)]
#[template(path = "tree.html")]
struct TreePage {
    frame: Frame,
    path: String,
    /// The znode's ancestors, and their links.
    steps: Vec<(String, String)>,
    tabs: Vec<(&'static str, String, bool)>,
    tab: &'static str,
    znode: ZnodeDetails,
    /// The znode's data as text, and the number of omitted lines.
    code: Option<(Vec<Line>, usize)>,
    levels: Vec<Level>,
    /// Badges of the znode itself.
    marks: Vec<&'static str>,
    stat: Vec<(&'static str, String)>,
    files: Option<Files>,
    children: Vec<Child>,
    total: usize,
    /// The link to the next page of children.
    next: String,
}

struct Child {
    /// `None` if the values were not read.
    value: Option<ValueExcerpt>,
    name: String,
    address: String,
    children: usize,
    marks: Vec<&'static str>,
}

/// A znode's definition in the files, compared with its live data.
#[derive(Default)]
struct Files {
    /// A one-sentence summary.
    sentence: String,
    differs: bool,
    place: String,
    change: Option<ChangeReport>,
    is_change_of_file: bool,
    /// The deployed commit, with its deployer and time.
    deployed: Option<DeployedReport>,
    rows: Vec<Pair>,
    /// A text in git and in the live znode, instead of `rows`.
    text: Vec<Row>,
}

/// A property in the files and in the live tree.
struct Pair {
    desired: String,
    live: String,
    /// File and line.
    place: String,
    /// The last change of the property's line, if it has one.
    last_change: Option<ChangeReport>,
    is_same: bool,
}

/// Returns the page of a znode, or the search results.
pub(crate) async fn tree(context: Context, Query(params): Query<TreeParams>) -> Handled {
    if !params.text.trim().is_empty() {
        return search::page(&context, params.text.trim()).await;
    }

    let path = live_path(if params.path.is_empty() { "/" } else { &params.path })?;
    let mut tabs = TABS.into_iter().map(|(tab, _)| tab);
    let tab = tabs.find(|tab| *tab == params.tab).unwrap_or(TABS[0].0);

    let level = read(&context, ClusterQuery::Level(path.clone(), params.after.clone()));
    let (level, znode) = tokio::join!(level, read(&context, ClusterQuery::Znode(path.clone())));
    let (level, znode) = match (level.as_deref(), znode.as_deref()) {
        (Ok(Answer::Level(level)), Ok(Answer::Znode(znode))) => (level, znode),
        (Err(problem), _) | (_, Err(problem)) => {
            return Err(explained(&context, &path, problem).await.into());
        }
        _ => unreachable!("a znode answers a question about one"),
    };

    let files = match tab {
        "files" => Some(files(&context, &path).await),
        _ => None,
    };
    let levels = side_tree::levels(&context, &path).await;
    // The data tab also shows the children's values, unless reading them fails or takes long.
    let mut values = None;
    if tab == "data" && !level.children.is_empty() {
        let paths = level.children.iter().map(|child| path.join(&child.name));
        values = read_optional(&context, ClusterQuery::Values(paths.collect())).await;
    }

    let mut frame = Frame::new(&context, "/tree", printable(path.as_str()));
    // No watch reports a change of an ACL, or one outside the managed tree.
    if !znode.is_managed || tab == "acl" {
        frame.poll();
    }
    let drifted = context.handle.snapshot().drifted;
    let mut page = page(frame, &path, tab, level, znode, &drifted, files);
    page.levels = levels;
    if let Some(Answer::Values(values)) = values.as_deref() {
        for (child, value) in page.children.iter_mut().zip(values) {
            child.value = Some(value.clone());
        }
    }
    Ok(show(StatusCode::OK, &page))
}

/// Adds to the error for a missing znode that git defines it.
async fn explained(context: &RequestContext, path: &ZnodePath, problem: &Problem) -> Problem {
    if problem.kind != Kind::Absent {
        return problem.clone();
    }
    match read_optional(context, ClusterQuery::Definition(path.clone()))
        .await
        .as_deref()
    {
        Some(Answer::Blame(BlameReport::Defined(found))) => {
            let message = format!(
                "{} does not exist, but the deployed commit defines it in {}",
                printable(path.as_str()),
                printable(&found.place.file)
            );
            Problem::absent(message).with_hint("`treekeeper diff` shows the drift and how to revert it")
        }
        _ => problem.clone(),
    }
}

/// Assembles the page of a znode, without the side tree and the values of its children.
fn page(
    frame: Frame,
    path: &ZnodePath,
    tab: &'static str,
    level: &LevelReport,
    znode: &ZnodeDetails,
    drifted: &[ZnodePath],
    files: Option<Files>,
) -> TreePage {
    let of = |path: &str, tab: &str| address("/tree", &[("path", path), ("tab", tab)]);
    // The steps are the breadcrumb links from the root to this znode.
    let mut steps = vec![("/".to_owned(), of("/", ""))];
    for prefix in path.prefixes() {
        let name = prefix.rsplit('/').next().unwrap_or_default();
        steps.push((name.to_owned(), of(&format!("/{prefix}"), "")));
    }

    let parameters = [
        ("path", path.as_str()),
        ("tab", tab),
        ("after", level.next.as_deref().unwrap_or_default()),
    ];
    TreePage {
        frame,
        path: path.as_str().to_owned(),
        steps,
        tabs: TABS
            .map(|(name, title)| (title, of(path.as_str(), name), name == tab))
            .into(),
        tab,
        stat: stat(znode),
        marks: marks(
            [
                znode.is_managed,
                znode.report.session.is_some(),
                znode.is_protected,
                drifted.contains(path),
            ],
            znode.ownership.share(path),
        ),
        znode: znode.clone(),
        code: znode.text.as_ref().map(|lines| {
            (
                code::highlighted(path.name(), lines),
                lines.len().saturating_sub(LINES_MAX),
            )
        }),
        levels: Vec::new(),
        files,
        children: level
            .children
            .iter()
            .map(|child| Child::new(path, child, drifted, &znode.ownership))
            .collect(),
        total: level.total,
        next: level
            .next
            .as_ref()
            .map(|_| address("/tree", &parameters))
            .unwrap_or_default(),
    }
}

/// Returns the badges of a znode: its owner, and whether it is ephemeral, protected or drifted.
fn marks(
    [is_managed, is_ephemeral, is_protected, has_drifted]: [bool; 4],
    share: Option<Share>,
) -> Vec<&'static str> {
    let marks = [
        (is_managed && share < Some(Share::CreateOnly), "managed"),
        (share == Some(Share::Ignore), "ignored"),
        (share == Some(Share::CreateOnly), "create only"),
        (share == Some(Share::MountIgnore), "never deleted"),
        (!is_managed, "not managed"),
        (is_ephemeral, "ephemeral"),
        (is_protected, "protected"),
        (has_drifted, "drifted"),
    ];
    marks
        .into_iter()
        .filter_map(|(is_so, mark)| is_so.then_some(mark))
        .collect()
}

impl Child {
    fn new(parent: &ZnodePath, child: &ChildReport, drifted: &[ZnodePath], ownership: &Ownership) -> Child {
        let path = parent.join(&child.name);
        let has_drifted = drifted.iter().any(|drifted| drifted.is_within(&path));
        let mut marks = marks(
            [child.managed, child.ephemeral, child.protected, has_drifted],
            ownership.share(&path),
        );
        if child.unread {
            marks.push("unreadable");
        }
        Child {
            value: None,
            name: child.name.clone(),
            address: address("/tree", &[("path", path.as_str())]),
            children: child.children,
            marks,
        }
    }
}

fn stat(znode: &ZnodeDetails) -> Vec<(&'static str, String)> {
    let report = &znode.report;
    let time = |ms| utc(Timestamp::from_millisecond(ms).unwrap_or_default());
    let session = report.session.as_ref();
    vec![
        ("bytes", report.bytes.to_string()),
        ("data version", report.version.to_string()),
        ("created", time(report.ctime)),
        ("last set", time(report.mtime)),
        ("creation zxid", format!("0x{:x}", report.czxid)),
        ("modification zxid", format!("0x{:x}", report.mzxid)),
        ("children", report.children.to_string()),
        (
            "session",
            session.map_or("none (persistent znode)".to_owned(), Clone::clone),
        ),
    ]
}

/// Returns the tab that compares a znode with git, or explains why git does not define it.
async fn files(context: &RequestContext, path: &ZnodePath) -> Files {
    let nothing = |sentence: String| Files {
        sentence,
        ..Files::default()
    };

    match read(context, ClusterQuery::Definition(path.clone()))
        .await
        .as_deref()
    {
        Ok(Answer::Blame(BlameReport::Defined(found))) => defined(found),
        Ok(Answer::Blame(BlameReport::UndefinedZnode(found))) => nothing(match found.why {
            UndefinedWord::Ephemeral => {
                "This znode is not in git: it is ephemeral and is deleted when its session ends.".to_owned()
            }
            UndefinedWord::Reserved => {
                "This znode is reserved for treekeeper, the hosts or the locks.".to_owned()
            }
            UndefinedWord::Orphan => {
                "This znode was removed from git but is kept until it is pruned.".to_owned()
            }
            UndefinedWord::Extra => "This znode was created outside git. A repair deletes it.".to_owned(),
            UndefinedWord::Application => found.owner.as_ref().map(owned).unwrap_or_default(),
            UndefinedWord::Unmanaged => "This znode is not managed.".to_owned(),
        }),
        Ok(_) => nothing("This znode is not in git.".to_owned()),
        Err(problem) => nothing(format!("The files cannot be compared: {}.", problem.message())),
    }
}

fn owned(owner: &OwnerReport) -> String {
    format!("This znode belongs to an application: {}.", owner.text)
}

/// Compares the definition of a znode in git with its live data.
fn defined(found: &DefinedReport) -> Files {
    let place = |place: &treekeeper_report::blame::PlaceReport| format!("{}:{}", place.file, place.line);
    // `besides` has the properties without a line in git: the znode's type, and those that are only live.
    let rows = found.properties.iter().chain(&found.besides);
    let are_all_same = rows.clone().all(|property| property.live.0 == LiveWord::Same);
    let rows = rows.map(|property| {
        let (live, text) = &property.live;
        Pair {
            is_same: *live == LiveWord::Same,
            desired: property.text.clone(),
            live: text.clone().unwrap_or_default(),
            place: place(&property.place),
            last_change: property.last_change.clone(),
        }
    });

    let lines = |lines: &[NumberedLine]| -> Vec<NumberedLine> {
        lines
            .iter()
            .take(LINES_MAX)
            .map(|(number, text)| (*number, untabbed(text)))
            .collect()
    };

    // A single value with lines of text is compared line by line, in place of the table of properties.
    let text = match &found.properties.iter().chain(&found.besides).collect::<Vec<_>>()[..] {
        [only] if let [Some(git), Some(live)] = &only.lines => side_by_side(&lines(git), &lines(live)),
        _ => Vec::new(),
    };

    Files {
        sentence: match found.live {
            // An ownership rule leaves this znode to an application, so a difference is expected.
            _ if found.owner.is_some() => found.owner.as_ref().map(owned).unwrap_or_default(),
            LiveWord::Same => "The live znode matches the deployed commit.".to_owned(),
            LiveWord::Differs if !text.is_empty() && text.iter().all(|row| row.is_same) => {
                "The live znode differs from the deployed commit. The difference is in a masked secret, in \
                 whitespace, or after the first 5,000 lines."
                    .to_owned()
            }
            LiveWord::Differs if are_all_same => {
                "The live znode has the values of the deployed commit, but in another format or order."
                    .to_owned()
            }
            LiveWord::NotCompared => "The file is encrypted and was not compared.".to_owned(),
            LiveWord::Differs => "The live znode differs from the deployed commit.".to_owned(),
            LiveWord::Missing => {
                "The deployed commit defines this znode, but the znode does not exist.".to_owned()
            }
        },
        differs: found.live != LiveWord::Same && found.owner.is_none(),
        place: place(&found.place),
        is_change_of_file: found.is_change_of_file,
        change: Some(found.last_change.clone()),
        deployed: found.deployed.clone(),
        rows: if text.is_empty() {
            rows.collect()
        } else {
            Vec::new()
        },
        text,
    }
}
