//! The known applications: how each is recognized, and which of its znodes are configuration.
//!
//! An application's *home* is the znode that holds its top-level znodes, such as a chroot. All znodes in a home that
//! are not configuration are skipped. The root is shared with other applications, so only the listed state is skipped
//! there.

use At::{Anywhere, Below, Named, Recognized, Root, Top, WithXml};
use treekeeper_formats::{Document, Format};
use treekeeper_model::protect::name_matches;
use treekeeper_model::{LiveTree, NodeId, OwnedKeys, ZnodePath, dubbo};
use treekeeper_solr::layout;

use super::Skipped;

/// The system that reads a subtree.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "lowercase", const_into_str)]
pub enum System {
    Solr,
    Patroni,
    ClickHouse,
    Dubbo,
    Spring,
    Kafka,
    Helix,
    Other,
}

impl System {
    /// Returns the keys that the application itself writes into its JSON configuration.
    pub(super) fn owned_keys(self) -> Option<OwnedKeys<'static>> {
        (self == System::Patroni).then(|| OwnedKeys(vec!["pause"]))
    }

    /// Returns the reason for the warning about a subtree that is adopted only on request.
    pub(super) fn other_writers(self) -> Option<&'static str> {
        let all = [&KAFKA_SETTINGS, &HELIX_SETTINGS];
        all.iter().find(|it| it.system == self).map(|it| it.evidence)
    }

    /// Returns the globs of what the application writes among its configuration at `top`, narrowed to the subtree
    /// at `path`. They also cover znodes that do not exist yet.
    pub(super) fn writes_within(self, top: &ZnodePath, path: &ZnodePath) -> Vec<Skipped> {
        let (globs, reason): (&[&str], _) = match self {
            System::Solr => (layout::api_writes(top), "written by Solr's APIs"),
            System::Dubbo => (&["mapping"], "written by Dubbo's providers"),
            _ => return Vec::new(),
        };
        let narrowed = |glob: &&str| {
            let mut parts = glob.split('/');
            let mut pairs = path.names().skip(top.names().count()).zip(parts.by_ref());
            pairs
                .all(|(name, part)| is_listed(part, name))
                .then(|| Skipped::state(&parts.fold(path.clone(), |path, part| path.join(part)), reason))
        };
        globs.iter().filter_map(narrowed).collect()
    }
}

/// A known application. Lists are separated by spaces; their paths are relative to the home, and may contain `*`.
pub(super) struct Application {
    /// Why the application's znodes are skipped.
    pub reason: &'static str,
    pub system: System,
    /// A znode is the application's home if it is at such a location and has all of these paths.
    signatures: &'static [(At, &'static str)],
    pub configuration: &'static str,
    pub state: &'static str,
    pub settings: Option<&'static RequestedSettings>,
}

impl Application {
    const fn with_settings(self, settings: &'static RequestedSettings) -> Application {
        Application {
            settings: Some(settings),
            ..self
        }
    }
}

/// Settings that an application's own tools change, which are adopted only on request.
pub(super) struct RequestedSettings {
    pub system: System,
    /// The child of the home that has them, and their paths.
    pub directory: &'static str,
    pub paths: &'static str,
    /// The reason in the warning, which names the other clients that write the settings.
    pub evidence: &'static str,
}

const KAFKA_SETTINGS: RequestedSettings = RequestedSettings {
    system: System::Kafka,
    directory: "config",
    paths: "config/brokers config/clients config/ips config/topics config/users",
    evidence: "Kafka's settings, which its admin clients change",
};

const HELIX_SETTINGS: RequestedSettings = RequestedSettings {
    system: System::Helix,
    directory: "CONFIGS",
    paths: "CONFIGS",
    evidence: "Helix's settings, which its admin clients and instances change",
};

/// The allowed location of a home.
#[derive(Clone, Copy)]
enum At {
    Anywhere,
    Root,
    /// Anywhere but the root.
    Below,
    Named(&'static str),
    /// Anywhere but the root, if one of the znodes at the path holds XML.
    WithXml,
    /// A top-level znode with one of these names.
    Top(&'static str),
    /// Wherever this function returns true.
    Recognized(fn(&LiveTree, NodeId) -> bool),
}

const fn state_only(
    reason: &'static str,
    signatures: &'static [(At, &'static str)],
    state: &'static str,
) -> Application {
    Application {
        reason,
        system: System::Other,
        signatures,
        configuration: "",
        state,
        settings: None,
    }
}

/// Another repository manages this home, and only its state says which znodes hold decrypted data.
pub(super) static TREEKEEPER: Application = state_only(
    "treekeeper manages this subtree through a chroot",
    &[(Below, "treekeeper/state")],
    "",
);

#[rustfmt::skip]
static APPLICATIONS: [Application; 17] = [
    Application {
        reason: "Solr's runtime state",
        system: System::Solr,
        signatures: &[(Recognized(layout::is_home), "")],
        configuration: layout::CONFIGURATION,
        state: layout::STATE,
        settings: None,
    },
    Application {
        reason: "Patroni's runtime state",
        system: System::Patroni,
        signatures: &[
            (Anywhere, "initialize config"), (Anywhere, "initialize members"), (Anywhere, "initialize history"),
            (Anywhere, "config members leader"), (Anywhere, "config members status"), (Anywhere, "config optime/leader"),
        ],
        configuration: "config",
        state: "failover failsafe history initialize leader members optime status sync",
        settings: None,
    },
    // ClickHouse's configuration is any XML fragment in the home, which can be recognized only by its data.
    Application {
        reason: "ClickHouse's runtime state",
        system: System::ClickHouse,
        signatures: &[
            (Top("clickhouse clickhouse_* clickhouse-*"), ""), (Anywhere, "task_queue/ddl"),
            (WithXml, "remote_servers"), (WithXml, "macros"), (WithXml, "config.d/*"), (WithXml, "users.d/*"),
        ],
        configuration: "",
        state: "access backups databases discovery keeper_map named_collections s3queue sessions tables \
                task_queue user_defined workload zero_copy",
        settings: None,
    },
    // A replicated table or database.
    state_only("ClickHouse's runtime state", &[
        (Below, "replicas block_numbers"), (Below, "replicas/* log"), (Below, "replicas max_log_ptr"),
        (Below, "replicas metadata columns"),
    ], ""),
    state_only("ClickHouse Keeper's own data", &[(Top("keeper"), "")], ""),
    Application {
        reason: "Dubbo's registry",
        system: System::Dubbo,
        signatures: &[
            (Top("dubbo"), ""), (Below, "*.*/providers *.*/configurators"), (Below, "*.*/providers/*%3A%2F%2F*"),
            (Below, "*.*/consumers/consumer%3A*"), (Below, "config/*/dubbo.properties"),
(Recognized(has_dubbo_rules), ""),
        ],
        configuration: "config",
        state: "",
        settings: None,
    },
    state_only("Dubbo's metadata center", &[(Recognized(is_dubbo_metadata), "")], ""),
    // Each child is the context of an application, or of one of its profiles.
    Application {
        reason: "not a Spring Cloud context",
        system: System::Spring,
        signatures: &[
            (Top("config"), ""), (Named("config"), "application/*"), (Named("config"), "*,*/*"),
            (Below, "application/* *,*/*"), (Below, "*/spring.*.*"), (Below, "*/spring/datasource"),
            (Below, "*/spring/application"),
        ],
        configuration: "*",
        state: "",
        settings: None,
    },
    state_only("Kafka's runtime state", &[
        (Root, "brokers"), (Anywhere, "brokers/ids brokers/topics"), (Anywhere, "brokers controller"),
        (Anywhere, "brokers controller_epoch"), (Anywhere, "brokers isr_change_notification"),
    ], "admin brokers cluster config/brokers config/changes config/clients config/ips config/topics \
        config/users consumers controller controller_epoch delegation_token feature \
        isr_change_notification kafka-acl* latest_producer_id_block log_dir_event_notification migration")
    .with_settings(&KAFKA_SETTINGS),
    state_only("HBase's runtime state", &[
        (Top("hbase"), ""), (Anywhere, "hbaseid"), (Anywhere, "meta-region-server"), (Anywhere, "rs splitWAL"),
    ], "backup-masters balancer draining flush-table-proc hbaseid master master-maintenance \
        meta-region-server namespace online-snapshot replication rs running splitWAL switch table \
        table-lock tokenauth"),
    state_only("NiFi's runtime state", &[
        (Anywhere, "leaders/Primary*Node"), (Anywhere, "leaders/Cluster*Coordinator"), (Named("nifi"), "components"),
        (Anywhere, "components/*-*-1000-*-*"),
    ], "components leaders"),
    state_only("Pulsar's runtime state", &[
        (Anywhere, "managed-ledgers"), (Anywhere, "loadbalance/brokers"), (Anywhere, "admin/clusters admin/policies"),
        (Anywhere, "ledgers/LAYOUT"), (Anywhere, "ledgers/available"),
    ], "admin bookies counters ledgers loadbalance managed-ledgers namespace pulsar schemas stream"),
    state_only("Flink's runtime state", &[
        (Anywhere, "jobgraphs"), (Anywhere, "execution-plans leader"), (Anywhere, "leaderlatch leader"),
        (Anywhere, "leader/*/connection_info"), (Anywhere, "leader/latch"), (Anywhere, "jobs/*/checkpoint_id_counter"),
        (Anywhere, "checkpoint-counter"),
    ], "checkpoint-counter checkpoints execution-plans jobgraphs jobs leader leaderlatch \
        running_job_registry"),
    state_only("Storm's runtime state", &[
        (Anywhere, "assignments supervisors"), (Anywhere, "storms supervisors"), (Anywhere, "workerbeats"),
        (Anywhere, "nimbuses"),
    ], "assignments backpressure blobstore* credentials errors leader-info leader-lock logconfigs nimbuses \
        profilerconfigs storms supervisors workerbeats"),
    // Pinot keeps its cluster in Apache Helix.
    state_only("Pinot's or Helix's runtime state", &[
        (Anywhere, "IDEALSTATES"), (Anywhere, "LIVEINSTANCES"), (Anywhere, "PROPERTYSTORE"), (Anywhere, "EXTERNALVIEW"),
    ], "CONFIGS CONTROLLER EXTERNALVIEW IDEALSTATES INSTANCES LIVEINSTANCES PROPERTYSTORE STATEMODELDEFS")
    .with_settings(&HELIX_SETTINGS),
    state_only("Canal's runtime state", &[
        (Named("canal"), "destinations"), (Anywhere, "destinations/*/*/cursor"), (Anywhere, "destinations/*/running"),
        (Anywhere, "destinations/*/cluster cluster"),
    ], "cluster destinations"),
    state_only("runtime state of a known system", &[
        (Top("druid hadoop-ha hiveserver2 rmstore yarn-leader-election zookeeper-operator"), ""),
    ], ""),
];

/// Returns the applications that have this znode as their home.
pub(super) fn at_home(tree: &LiveTree, id: NodeId) -> impl Iterator<Item = &'static Application> {
    let is_root = id == tree.root();
    let name = tree.name(id);
    let fits = move |(at, paths): &(At, &str)| {
        let is_at = match at {
            Anywhere => true,
            Root => is_root,
            Recognized(is_home) => is_home(tree, id),
            Below => !is_root,
            WithXml => !is_root && find(tree, id, paths).into_iter().any(|id| is_fragment(tree, id)),
            Named(wanted) => name == *wanted,
            Top(names) => !is_root && tree.parent(id) == tree.root() && is_listed(names, name),
        };
        is_at
            && paths
                .split_whitespace()
                .all(|path| !find(tree, id, path).is_empty())
    };
    let is_candidate = !tree.children(id).is_empty() || tree.parent(id) == tree.root();
    let all = std::iter::once(&TREEKEEPER).chain(&APPLICATIONS);
    all.filter(move |it| is_candidate && it.signatures.iter().any(fits))
}

/// Returns whether a subtree is Traefik's root or a part of it.
pub(super) fn is_traefik(tree: &LiveTree, top: NodeId) -> bool {
    let has_routers = |id| {
        let protocols = ["http/routers", "tcp/routers", "udp/routers"];
        protocols.iter().any(|path| !find(tree, id, path).is_empty())
    };
    let mut above =
        std::iter::successors(Some(top), |id| Some(tree.parent(*id))).take_while(|id| *id != tree.root());
    above.any(|id| tree.name(id) == "traefik" || has_routers(id))
}

fn has_dubbo_rules(tree: &LiveTree, id: NodeId) -> bool {
    let is_rule = |rule| {
        dubbo::RuleKind::of_name(tree.name(rule))
            .is_some_and(|kind| kind.group == tree.name(tree.parent(rule)))
    };
    id != tree.root() && find(tree, id, "config/*/*").into_iter().any(is_rule)
}

/// Returns whether a znode is a part of a metadata center, whose root can have any name.
fn is_dubbo_metadata(tree: &LiveTree, id: NodeId) -> bool {
    let is_interface = |id| dubbo::is_interface(tree.name(id));
    let has_definition = |id| {
        is_interface(id)
            && tree
                .walk_from(id)
                .any(|side| is_listed("provider consumer", tree.name(side)))
    };
    let is_revision = |id| tree.name(id).len() == 32 && tree.content(id).data.starts_with(b"{\"app\"");
    match tree.name(id) {
        "mapping" => !tree.children(id).is_empty() && tree.children(id).all(is_interface),
        "metadata" => tree
            .children(id)
            .any(|child| has_definition(child) || tree.children(child).any(is_revision)),
        _ => false,
    }
}

/// Returns whether a list has a name.
pub(super) fn is_listed(list: &str, name: &str) -> bool {
    list.split_whitespace()
        .any(|it| name_matches(it.as_bytes(), name.as_bytes()))
}

/// Returns the znodes at a relative path.
pub(super) fn find(tree: &LiveTree, home: NodeId, path: &str) -> Vec<NodeId> {
    path.split('/').fold(vec![home], |above, part| {
        let above = above.into_iter();
        if part.contains('*') {
            let children = above.flat_map(|id| tree.children(id));
            children.filter(|id| is_listed(part, tree.name(*id))).collect()
        } else {
            above.filter_map(|id| tree.child(id, part)).collect()
        }
    })
}

/// Returns whether a znode holds XML that ClickHouse's `from_zk` can include.
pub(super) fn is_fragment(tree: &LiveTree, id: NodeId) -> bool {
    let node = tree.content(id);
    let text = Document::new(&node.data, Format::XmlFragment).text;
    node.ephemeral_owner.is_none() && text.trim_start().starts_with('<') && text.trim_end().ends_with('>')
}
