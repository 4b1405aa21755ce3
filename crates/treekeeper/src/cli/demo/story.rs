//! The demo's story as data: chapters of commands as a user would type them.
//!
//! The commands run exactly as shown. Other modules run and display them.

use super::hosts::HostsCondition;

/// The tree file of the story.
pub const TREE_FILE: &str = "shop.zk";

/// The initial text of the tree file.
pub const TREE: &str = "\
/shop : web shop
  workers = 2
  /database
    pool = 10
  /preview
    percent = 5
";

/// The other files of the repository: a mounted directory, and the repository file that mounts it.
pub const FILES: [(&str, &str); 3] = [
    (
        "treekeeper.toml",
        "[[mount]]\nat = \"/configs\"\nfrom = \"solr\"\nlayout = \"files\"\n",
    ),
    (
        "solr/shop/solrconfig.xml",
        "<config>\n  <!-- The shop's search index. -->\n  <luceneMatchVersion>9.12</luceneMatchVersion>\n  \
         <query>\n    <filterCache size=\"512\"/>\n  </query>\n</config>\n",
    ),
    ("solr/shop/stopwords.txt", "a\nthe\n"),
];

/// One idea, shown by a few commands.
pub struct Chapter {
    pub title: &'static str,
    /// Why the reader should care, in one sentence.
    pub why: &'static str,
    pub acts: &'static [StoryStep],
}

impl Chapter {
    /// Returns whether this build has every command of the chapter.
    pub fn is_possible(&self) -> bool {
        cfg!(feature = "serve") || !self.acts.iter().any(|act| matches!(act, StoryStep::Serve(_)))
    }
}

/// One step of a chapter.
pub enum StoryStep {
    /// Shows the command and runs it in a shell in the repository; it must exit with this code.
    Run(&'static str, Show, Exit),
    /// Shows `treekeeper` with these arguments, and runs it in the background for the rest of the chapter.
    Serve(&'static str),
    /// Waits until the daemon prints a line with these words, and shows the line.
    AwaitLine(&'static str),
    /// Edits the tree file: replaces the first text by the second.
    Edit(&'static str, &'static str),
    /// Replaces the cluster by three clusters in two stages, for the rest of the chapter; the remark is shown.
    Multiply(&'static str),
    /// Starts the hosts' agents, which then deploy each version in `/hosts`.
    Start,
    /// Blocks a host's next deploy until the story waits for all hosts.
    Slow(&'static str),
    /// Waits until the hosts are in this state; the remark is shown.
    See(HostsCondition, &'static str),
}

/// How much of a command's output is shown.
#[derive(Clone, Copy)]
pub enum Show {
    All,
    /// The first N lines.
    First(usize),
    /// The last N lines; an earlier chapter has shown the others.
    Last(usize),
}

use HostsCondition::{Canary, Converged, Stopped};
use Show::{All, First, Last};
use StoryStep::{AwaitLine, Edit, Multiply, Run, See, Serve, Slow, Start};
use treekeeper_status::outcome::exit::Exit;

/// The whole story, in order.
pub const STORY: &[Chapter] = &[
    Chapter {
        title: "The tree lives in git",
        why: "A tree file defines znodes with properties, and a mount turns a directory into znodes.",
        acts: &[
            Run("cat shop.zk", All, Exit::Done),
            Run("cat treekeeper.toml", All, Exit::Done),
        ],
    },
    Chapter {
        title: "The first sync",
        why: "ZooKeeper is empty. A sync writes the differences in one transaction, under a lock.",
        acts: &[
            Run("treekeeper sync", All, Exit::Done),
            Run("treekeeper tree /shop", All, Exit::Done),
            Start,
            See(
                Converged,
                "the agents on web-1 and web-2 deploy and report this version",
            ),
        ],
    },
    Chapter {
        title: "A change and its plan",
        why: "Commit the change, preview it, and sync.",
        acts: &[
            Edit("workers = 2", "workers = 4"),
            Edit("  /preview\n    percent = 5\n", ""),
            Run("git diff -U0 | grep '^[-+] '", All, Exit::Done),
            Run("git commit -qam 'Four workers, no preview'", All, Exit::Done),
            Run("treekeeper plan", All, Exit::Done),
            Slow("web-2"),
            Run("treekeeper sync", Last(1), Exit::Done),
            See(
                Canary,
                "web-1, the canary, deploys first; web-2 follows, but is slow",
            ),
        ],
    },
    Chapter {
        title: "A slow host blocks the next sync",
        why: "A new commit waits until every host has deployed the previous one.",
        acts: &[
            Edit("pool = 10", "pool = 20"),
            Run("git commit -qam 'A bigger pool'", All, Exit::Done),
            Run("treekeeper sync", Last(3), Exit::NotConverged),
            See(Converged, "web-2 has caught up"),
            Run("treekeeper sync", Last(1), Exit::Done),
            See(Converged, "both hosts deploy the change"),
        ],
    },
    Chapter {
        title: "Drift",
        why: "Someone edits the live tree. The diff shows the drift, and a repair reverts it.",
        acts: &[
            Run("treekeeper set /shop workers=99", All, Exit::Done),
            Run("treekeeper diff", All, Exit::Done),
            Run("treekeeper sync --repair", Last(1), Exit::Done),
        ],
    },
    Chapter {
        title: "A rollback",
        why: "The bigger pool was a mistake: roll back now, and revert the commit later.",
        acts: &[
            Run("treekeeper rollback 1", All, Exit::Done),
            See(Converged, "both hosts deploy the change"),
            Run("treekeeper sync", Last(2), Exit::Refused),
            Run("git revert --no-edit HEAD", First(1), Exit::Done),
            Run("treekeeper unpin", All, Exit::Done),
            Run("treekeeper sync", Last(1), Exit::Done),
            See(Converged, "both hosts deploy the change"),
        ],
    },
    Chapter {
        title: "A failed deploy",
        why: "The deploy fails on the canary, which raises ALL STOP to protect the other hosts.",
        acts: &[
            Edit("workers = 4", "workers = 0"),
            Run("git commit -qam 'No workers'", All, Exit::Done),
            Run("treekeeper sync", Last(1), Exit::Done),
            See(Stopped, "the deploy fails on web-1 and never starts on web-2"),
            Run("treekeeper status", All, Exit::Done),
            Run("git revert --no-edit HEAD", First(1), Exit::Done),
            Run("treekeeper sync --force", Last(1), Exit::Done),
            See(Converged, "both hosts deploy the fix"),
        ],
    },
    Chapter {
        title: "A mounted directory",
        why: "Solr's configsets remain ordinary files, and the plan shows the changed lines.",
        acts: &[
            Run("echo and >> solr/shop/stopwords.txt", All, Exit::Done),
            Run("treekeeper plan --worktree .", Last(5), Exit::Done),
            Run("git commit -qam 'Add a stop word'", All, Exit::Done),
            Run("treekeeper sync", Last(1), Exit::Done),
            See(Converged, "both hosts deploy the change"),
        ],
    },
    Chapter {
        title: "Nothing is lost",
        why: "A repair backs up data that is not in git, so you can restore it and commit it.",
        acts: &[
            Run(
                "echo hotfix | treekeeper set /configs/shop/stopwords.txt --raw -",
                Last(1),
                Exit::Done,
            ),
            Run("treekeeper sync --repair", Last(3), Exit::Done),
            Run("treekeeper restore 12", Last(2), Exit::Done),
            Run("treekeeper capture", First(2), Exit::Done),
            Run("git commit -qam 'Keep the hotfix'", All, Exit::Done),
            Run("treekeeper sync", Last(1), Exit::Done),
            Run("treekeeper resume --heal", All, Exit::Done),
            See(Converged, "both hosts deploy the change"),
        ],
    },
    Chapter {
        title: "A daemon automates syncs",
        why: "The daemon follows the branch: a push is live in seconds, and self-healing reverts drift.",
        acts: &[
            Serve("serve --listen 127.0.0.1:0 --poll 1s --drift heal"),
            AwaitLine("treekeeper serves"),
            Edit("workers = 4", "workers = 6"),
            Run("git commit -qam 'Six workers'", All, Exit::Done),
            AwaitLine("Synced to"),
            See(Converged, "both hosts deploy the change"),
            Run("treekeeper set /shop workers=99", Last(1), Exit::Done),
            AwaitLine("Healed"),
            Run("treekeeper get /shop", All, Exit::Done),
        ],
    },
    Chapter {
        title: "From dev to prod",
        why: "One daemon serves many clusters. A commit soaks in dev, and prod needs an approval.",
        acts: &[
            Multiply("there are now three clusters: dev-1 in stage dev, prod-1 and prod-2 in prod"),
            Edit("workers = 6", "workers = 8"),
            Run("git commit -qam 'Eight workers'", All, Exit::Done),
            Run("treekeeper plan --fleet", All, Exit::Done),
            Serve("serve --listen 127.0.0.1:0"),
            AwaitLine("[dev-1] Synced to"),
            AwaitLine("[prod-1] Holding back"),
            Run(
                "treekeeper approve prod $(git rev-parse HEAD)",
                Last(1),
                Exit::Done,
            ),
            AwaitLine("[prod-1] Synced to"),
            AwaitLine("[prod-2] Synced to"),
            AwaitLine("[prod-2] "),
            Run("treekeeper fleet", All, Exit::Done),
        ],
    },
];
