//! The layout of Dubbo's configuration center: `HOME/config/GROUP/NAME.KIND`.

use super::tree::{NodeId, Tree};

/// The group of nearly all rules, and the default name of the home.
pub const DEFAULT_GROUP: &str = "dubbo";
const MIGRATION_GROUP: &str = "DUBBO_SERVICEDISCOVERY_MIGRATION";

/// A kind of rule.
#[derive(Debug)]
pub struct RuleKind {
    /// The end of a rule's name, after a dot.
    pub suffix: &'static str,
    /// The only group in which Dubbo reads it.
    pub group: &'static str,
    /// Whether it can be named after a service, besides an application.
    pub is_for_services: bool,
    pub has_several_documents: bool,
    /// The JSON Schema of one document.
    pub schema: &'static str,
}

/// All kinds of rules.
pub static KINDS: [RuleKind; 7] = [
    RuleKind::of_service("condition-router", include_str!("dubbo/condition-router.json")),
    RuleKind::of_service("configurators", include_str!("dubbo/configurators.json")),
    RuleKind::of_service("affinity-router", include_str!("dubbo/affinity-router.json")),
    RuleKind::of_application("tag-router", include_str!("dubbo/tag-router.json")),
    RuleKind::of_application("script-router", include_str!("dubbo/script-router.json")),
    RuleKind {
        has_several_documents: true,
        ..RuleKind::of_application("MESHAPPRULE", include_str!("dubbo/MESHAPPRULE.json"))
    },
    RuleKind {
        group: MIGRATION_GROUP,
        ..RuleKind::of_application("migration", include_str!("dubbo/migration.json"))
    },
];

impl RuleKind {
    const fn of_application(suffix: &'static str, schema: &'static str) -> RuleKind {
        RuleKind {
            suffix,
            group: DEFAULT_GROUP,
            is_for_services: false,
            has_several_documents: false,
            schema,
        }
    }

    const fn of_service(suffix: &'static str, schema: &'static str) -> RuleKind {
        RuleKind {
            is_for_services: true,
            ..RuleKind::of_application(suffix, schema)
        }
    }

    /// Returns the kind with which a name ends.
    pub fn of_name(name: &str) -> Option<&'static RuleKind> {
        let (_, suffix) = name.rsplit_once('.')?;
        KINDS.iter().find(|kind| kind.suffix == suffix)
    }
}

/// Returns whether a znode is a configuration center. The top-level `config` is Spring's.
pub fn is_center<T>(tree: &Tree<T>, id: NodeId) -> bool {
    if id == tree.root() || tree.name(id) != "config" || tree.parent(id) == tree.root() {
        return false;
    }
    tree.name(tree.parent(id)) == DEFAULT_GROUP
        || KINDS.iter().any(|kind| tree.child(id, kind.group).is_some())
}

/// Returns whether a znode with these data is an empty group, which ZooKeeper reaps and Dubbo creates at any time.
pub fn is_empty_group<T>(tree: &Tree<T>, id: NodeId, data: &[u8]) -> bool {
    data.is_empty() && id != tree.root() && tree.children(id).is_empty() && is_center(tree, tree.parent(id))
}

/// Returns whether a name looks like that of a Java interface, such as `org.example.Cart`.
pub fn is_interface(name: &str) -> bool {
    name.rsplit_once('.').is_some_and(|(_, class)| {
        class.starts_with(|first: char| first.is_ascii_uppercase()) && class.contains(char::is_lowercase)
    })
}
