//! How each application takes a change, since a sync only writes the znodes.

use treekeeper_model::printable;

use super::{AdoptedSubtree, System};

const KAFKA: &str = "Kafka ignores a write to these znodes until its brokers restart.";
const SOLR_XML: &str = "Solr reads this file only at startup: restart Solr after a change.";
const TRAEFIK: &str =
    "Traefik detects changes only in its root's children: restart Traefik with [[after_sync]].";

impl AdoptedSubtree {
    /// Returns a warning if the application is known to ignore a write to this subtree; safe to print.
    pub fn ignored_writes(&self) -> Option<String> {
        let sentence = match self.system {
            System::Kafka => KAFKA,
            System::Solr if self.path.name() == "solr.xml" => SOLR_XML,
            System::Other if self.is_traefik => TRAEFIK,
            _ => return None,
        };
        let path = printable(self.path.as_str());
        Some(format!("{path}: {}", sentence.trim_end_matches('.')))
    }
}

/// Returns the comment above a subtree's mount.
pub(super) fn comment(root: &AdoptedSubtree) -> String {
    let text = match root.system {
        System::Solr if root.path.name() == "security.json" => "Solr applies changes immediately.",
        System::Solr if root.path.name() == "solr.xml" => SOLR_XML,
        System::Solr => {
            "Solr applies a change when its collections are reloaded; [solr] in the machine configuration \
             automates the reload."
        }
        System::Patroni => {
            "Patroni applies a change in its next loop. A rejected value is only logged, so add a [health] \
             check."
        }
        System::ClickHouse => {
            "ClickHouse reloads a change immediately. A rejected configuration is only logged, so add a \
             [health] check."
        }
        System::Dubbo => {
            "Dubbo applies rules immediately. It reads dubbo.properties only at startup, so restart the \
             application after you change that file."
        }
        System::Spring => {
            "Spring refreshes once for each changed znode; beans outside its refresh scope need a restart."
        }
        System::Kafka => KAFKA,
        System::Other if root.is_traefik => {
            return format!("{TRAEFIK}\n# Traefik's lists require numbered keys, such as servers/0/url.");
        }
        System::Helix | System::Other => {
            "A sync only writes these znodes: check whether the application watches them or needs a restart."
        }
    };
    text.to_owned()
}
