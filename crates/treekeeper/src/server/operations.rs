//! The operations of the API, from which its OpenAPI document is made.

use treekeeper_core::access::Action;

/// One thing that the API does.
pub(super) struct Operation {
    pub(super) method: &'static str,
    pub(super) path: &'static str,
    pub(super) action: Action,
    pub(super) summary: &'static str,
    pub(super) parameters: &'static [Parameter],
    /// The properties of the body of an order, besides its reason.
    pub(super) body: &'static [Parameter],
    /// What its properties need of each other, as a schema; empty for nothing.
    pub(super) rules: &'static str,
    /// The schema of the answer; none for a stream of events.
    pub(super) answer: &'static str,
}

/// Something that a request may name.
pub(super) struct Parameter {
    pub(super) name: &'static str,
    pub(super) is_required: bool,
    pub(super) about: &'static str,
    pub(super) kind: Kind,
}

#[derive(Clone, Copy)]
pub(super) enum Kind {
    Text,
    /// Not empty.
    Word,
    Reason,
    Number,
    Flag,
    Path,
    Paths,
    Time,
    OneOf(&'static [&'static str]),
}

const fn needed(name: &'static str, kind: Kind, about: &'static str) -> Parameter {
    Parameter {
        name,
        is_required: true,
        about,
        kind,
    }
}

pub(super) const fn optional(name: &'static str, kind: Kind, about: &'static str) -> Parameter {
    Parameter {
        name,
        is_required: false,
        about,
        kind,
    }
}

const fn reading(
    path: &'static str,
    answer: &'static str,
    summary: &'static str,
    parameters: &'static [Parameter],
) -> Operation {
    Operation {
        method: "get",
        path,
        action: Action::Read,
        summary,
        parameters,
        body: &[],
        rules: "",
        answer,
    }
}

const fn order(
    path: &'static str,
    action: Action,
    summary: &'static str,
    body: &'static [Parameter],
) -> Operation {
    Operation {
        method: "post",
        path,
        action,
        summary,
        parameters: &[],
        body,
        rules: "",
        answer: "serve-order",
    }
}

/// A pause of the hosts has no end, and the others have one.
const PAUSES: &str = r#"{"oneOf": [
    {"properties": {"what": {"const": "hosts"}, "path": {"type": "null"}, "until": {"type": "null"}}},
    {"properties": {"what": {"const": "heal"}, "until": {"type": "string"}}, "required": ["until"]},
    {"properties": {"what": {"const": "sync"}, "path": {"type": "null"}, "until": {"type": "string"}},
     "required": ["until"]}
]}"#;

const FORCE: Parameter = optional(
    "force",
    Kind::Flag,
    "Overrides ALL STOP and hosts that have not converged; needs the role admin",
);

const NO_BACKUP: Parameter = optional(
    "no_backup",
    Kind::Flag,
    "Overwrites drift without a backup; needs the role admin",
);

const COMMIT: Parameter = optional(
    "commit",
    Kind::Text,
    "The full id of the reviewed commit; any other is refused",
);
const TEXT: Parameter = optional("text", Kind::Flag, "Add the text that the command prints");
const HOST: Parameter = needed("host", Kind::Word, "The name of the host's znode");
const ALLOW_DELETE: Parameter = optional(
    "allow_delete",
    Kind::Number,
    "Allows this many deletions; needs the role admin",
);
const PRUNE_ROOTS: Parameter = optional(
    "prune_roots",
    Kind::Flag,
    "As --prune-roots; needs the role admin",
);
const ON_DRIFT: Parameter = optional(
    "on_drift",
    Kind::OneOf(&["overwrite", "keep", "refuse"]),
    "As --on-drift; needs the role admin",
);
const LOCK_WAIT: Parameter = optional(
    "lock_wait_ms",
    Kind::Number,
    "How long to wait for the lock, at most an hour",
);

/// Everything that the API does.
pub(super) const OPERATIONS: &[Operation] = &[
    reading("/api/v1/status", "serve-status", "The state of the cluster", &[]),
    reading(
        "/api/v1/plan",
        "plan",
        "What a sync of the newest commit would do",
        &[
            optional("back_to", Kind::Text, "Plan a rollback to this commit instead"),
            optional("restore", Kind::Number, "Plan the restore of this backup instead"),
            optional(
                "path",
                Kind::Paths,
                "Of a restore: only these znodes and those below them",
            ),
            TEXT,
        ],
    ),
    reading(
        "/api/v1/drift",
        "plan",
        "What others have changed since the deployed commit",
        &[TEXT],
    ),
    reading("/api/v1/hosts", "hosts", "The hosts and their versions", &[TEXT]),
    reading(
        "/api/v1/history",
        "history",
        "The last deployments, newest first",
        &[TEXT],
    ),
    reading(
        "/api/v1/history/{number}",
        "history-show",
        "What one deployment changed",
        &[needed("number", Kind::Number, "As the history lists it"), TEXT],
    ),
    reading(
        "/api/v1/tree",
        "serve-tree",
        "The children of a znode, up to 200",
        &[
            needed("path", Kind::Path, "The znode"),
            optional(
                "after",
                Kind::Text,
                "Only children whose names come after this one",
            ),
        ],
    ),
    reading(
        "/api/v1/znode",
        "serve-znode",
        "A znode, its secrets masked",
        &[needed("path", Kind::Path, "The znode")],
    ),
    reading(
        "/api/v1/blame",
        "blame",
        "Where a znode comes from: file, line, commit, deployment",
        &[
            needed("path", Kind::Path, "The znode"),
            optional("key", Kind::Text, "One property"),
            optional(
                "revision",
                Kind::Text,
                "Use the files of this commit instead of the deployed one",
            ),
            TEXT,
        ],
    ),
    reading(
        "/api/v1/search",
        "serve-search",
        "The managed znodes whose path or properties have a text in them, up to 200",
        &[needed("text", Kind::Word, "The text; its case doesn't matter")],
    ),
    reading(
        "/api/v1/activity",
        "serve-activity",
        "The last 500 things that happened",
        &[],
    ),
    reading(
        "/api/v1/audit",
        "audit",
        "The audit log: the last 1,000 actions",
        &[],
    ),
    reading(
        "/api/v1/actions/{id}",
        "serve-order",
        "An action and its outcome",
        &[needed("id", Kind::Word, "As the answer to the action has it")],
    ),
    reading(
        "/api/v1/events",
        "",
        "Server-sent events with the names of what has changed; Last-Event-ID resumes them",
        &[],
    ),
    reading("/api/v1/openapi.json", "openapi", "This description", &[]),
    order(
        "/api/v1/sync",
        Action::Sync,
        "Deploy the newest commit",
        &[
            FORCE,
            NO_BACKUP,
            COMMIT,
            optional(
                "revision",
                Kind::Text,
                "Deploy this commit, tag or branch instead; needs the role admin",
            ),
            optional("repair", Kind::Flag, "As --repair; needs the role admin"),
            optional(
                "allow_rewind",
                Kind::Flag,
                "As --allow-rewind; needs the role admin",
            ),
            optional("adopt", Kind::Flag, "As --adopt; needs the role admin"),
            optional("take_over", Kind::Paths, "As --take-over; needs the role admin"),
            ALLOW_DELETE,
            PRUNE_ROOTS,
            ON_DRIFT,
            LOCK_WAIT,
        ],
    ),
    order("/api/v1/stop", Action::Stop, "Raise ALL STOP", &[]),
    order(
        "/api/v1/resume",
        Action::Resume,
        "End a stop or a pause of the hosts",
        &[
            optional(
                "version",
                Kind::Text,
                "The version to put back; without it, the one that the stop replaced",
            ),
            optional(
                "force",
                Kind::Flag,
                "Lets hosts run `version` although the tree is that of another commit",
            ),
        ],
    ),
    Operation {
        rules: PAUSES,
        ..order(
            "/api/v1/pause",
            Action::Pause,
            "Hold the hosts, healing or syncs",
            &[
                needed("what", Kind::OneOf(&["hosts", "heal", "sync"]), "What is held"),
                optional("path", Kind::Path, "Of a pause of healing: only here and below"),
                optional(
                    "until",
                    Kind::Time,
                    "When it ends; hosts hold until the next sync",
                ),
            ],
        )
    },
    order(
        "/api/v1/rollback",
        Action::Rollback,
        "Go back to an earlier commit, and pin the cluster there",
        &[
            needed(
                "target",
                Kind::Word,
                "A commit, tag or branch, or how many deployments to go back",
            ),
            FORCE,
            COMMIT,
            ALLOW_DELETE,
            PRUNE_ROOTS,
            ON_DRIFT,
            LOCK_WAIT,
        ],
    ),
    order("/api/v1/unpin", Action::Unpin, "Lift a pin", &[]),
    order(
        "/api/v1/abort",
        Action::Abort,
        "End the operation that runs now",
        &[],
    ),
    order(
        "/api/v1/heal",
        Action::Heal,
        "Revert changes of others now, also those that came back after every heal",
        &[optional("path", Kind::Path, "Only here and below"), COMMIT],
    ),
    order(
        "/api/v1/restore",
        Action::Restore,
        "Restore the znodes of a backup",
        &[
            needed("number", Kind::Number, "As the history lists it"),
            optional("paths", Kind::Paths, "Only these znodes and those below them"),
            LOCK_WAIT,
        ],
    ),
    order(
        "/api/v1/drain",
        Action::Drain,
        "Take a host out of service",
        &[HOST, optional("end", Kind::Flag, "Put it back into service")],
    ),
    order(
        "/api/v1/remove-host",
        Action::Drain,
        "Forget a host that is gone for good",
        &[HOST],
    ),
];
