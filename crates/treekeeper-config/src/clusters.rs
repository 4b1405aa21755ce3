//! Builds the configuration of one cluster by laying its `[clusters.NAME]` section over the shared keys.

use toml::{Table, Value};
use treekeeper_controller::access::is_fleet_name;
use treekeeper_model::{Problem, listed, printable, quoted};

use super::catalogue::sections;
use super::keys::Config;
use super::overrides::Overrides;
use super::{Layer, environment, fault, files};

/// One process has a thread and a session for each cluster.
const CLUSTERS_MAX: usize = 500;

/// The keys of `[serve]` that can differ between clusters.
const OF_A_CLUSTER: [&str; 6] = ["poll", "rescan", "stale_max", "session_timeout", "sync", "drift"];

/// The files and the environment, read once for all clusters.
pub struct Sources {
    pub(super) layers: Vec<Layer>,
    /// The configuration without any cluster's section.
    pub shared: Config,
}

impl Sources {
    /// Reads the files and the environment.
    ///
    /// # Errors
    /// Fails if a file or variable cannot be used, or a cluster name is invalid.
    pub fn read(overrides: &Overrides) -> Result<Sources, Problem> {
        let layers = files::layers(overrides)?;
        let shared = files::joined(&layers)?;
        if shared.clusters.len() > CLUSTERS_MAX {
            let message = format!("the configuration has more than {CLUSTERS_MAX} clusters");
            return Err(
                Problem::configuration(message).with_hint("divide the clusters among several daemons")
            );
        }
        if let Some(name) = shared.clusters.keys().find(|name| !is_fleet_name(name)) {
            return Err(Problem::configuration(format!(
                "{} is not a valid cluster name: use at most 64 letters, digits, `-` and `_`, starting with \
                 a letter or digit",
                quoted(name)
            )));
        }
        Ok(Sources { layers, shared })
    }

    /// Returns the name of the section that a command works on; `None` without `[clusters]`.
    ///
    /// # Errors
    /// Fails if the name is unknown, or is missing although there are several clusters.
    pub fn selected(&self, requested: Option<&str>) -> Result<Option<&str>, Problem> {
        let names: Vec<&str> = self.shared.clusters.keys().map(String::as_str).collect();
        let message = match (requested, &names[..]) {
            (None, [] | [_]) => return Ok(names.first().copied()),
            (Some(requested), []) if self.shared.cluster.as_deref() == Some(requested) => return Ok(None),
            (Some(requested), _) => match names.iter().find(|name| **name == requested) {
                Some(name) => return Ok(Some(name)),
                None => format!("the configuration has no cluster {}", quoted(requested)),
            },
            (None, _) => format!(
                "the configuration has {} clusters, but this command operates on a single cluster",
                names.len()
            ),
        };
        Err(Problem::usage(message).with_hint(if names.is_empty() {
            "omit --cluster, or add a section [clusters.NAME]".to_owned()
        } else {
            format!(
                "pass --cluster with one of {}; `fleet` lists all clusters",
                listed(&names, 10)
            )
        }))
    }

    /// Returns the configuration of a cluster on top of `defaults`, and the name of its stage.
    ///
    /// # Errors
    /// Fails if the section has a key that cannot be set for one cluster, or an invalid value.
    pub fn of_cluster(&self, name: &str, defaults: &Overrides) -> Result<(Config, Option<String>), Problem> {
        let mut layers = self.layers_of(name)?;
        let mut flags = Table::new();
        for (key, value) in defaults.keys() {
            environment::insert(&mut flags, key, value.into());
        }
        let place = layers.len() - 1;
        layers.insert(
            place,
            Layer {
                table: flags,
                source: layers[place].source.clone(),
            },
        );
        if self.shared.clusters.len() > 1 && !layers.iter().any(|it| it.table.contains_key("zookeeper")) {
            return Err(wrong(name, "`zookeeper` is required"));
        }
        let stage = match self.shared.clusters[name].get("stage") {
            Some(Value::String(stage)) => Some(stage.clone()),
            Some(_) => return Err(wrong(name, "stage must be the quoted name of a [[stage]]")),
            None => None,
        };
        Ok((files::joined(&layers)?, stage))
    }

    /// Returns whether a key, such as `git.path`, is set for all clusters or in the section of this one.
    pub fn sets(&self, cluster: Option<&str>, key: &str) -> bool {
        let section = cluster.and_then(|name| self.shared.clusters.get(name));
        let mut tables = self.layers.iter().map(|layer| &layer.table).chain(section);
        tables.any(|table| match key.split_once('.') {
            Some((section, key)) => table.get(section).is_some_and(|keys| keys.get(key).is_some()),
            None => table.contains_key(key),
        })
    }

    /// Returns the layers of a cluster, of which the last is its section.
    pub(super) fn layers_of(&self, name: &str) -> Result<Vec<Layer>, Problem> {
        let mut table = self.shared.clusters[name].clone();
        // Here `stage` names the cluster's stage; it must not override the shared `[[stage]]` list.
        table.remove("stage");
        check(&table, "").map_err(|why| wrong(name, &why))?;

        // A layer holds the keys of one source, such as a file. The section is attributed to the last source
        // that defines clusters.
        let owner = self
            .layers
            .iter()
            .rfind(|layer| layer.table.contains_key("clusters"));
        let source = owner
            .unwrap_or_else(|| unreachable!("a cluster comes from a layer"))
            .source
            .clone();

        let has_probe = table
            .get("health")
            .is_some_and(|health| health.get("run").or(health.get("url")).is_some());
        let defaults = self.layers.iter().map(|layer| {
            let is_shared = |(key, _): &(&String, &Value)| *key != "clusters";
            let mut table: Table = layer
                .table
                .iter()
                .filter(is_shared)
                .map(|(key, value)| (key.clone(), value.clone()))
                .collect();
            // A cluster's `url` replaces a default `run`, and the other way around.
            if has_probe && let Some(Value::Table(health)) = table.get_mut("health") {
                health.retain(|key, _| key != "run" && key != "url");
            }
            Layer {
                table,
                source: layer.source.clone(),
            }
        });
        Ok(defaults.chain([Layer { table, source }]).collect())
    }
}

fn wrong(cluster: &str, why: &str) -> Problem {
    Problem::configuration(format!("[clusters.{cluster}]: {}", printable(why)))
}

/// Checks each key on its own, so that the message can name it; `section` is empty or ends with a dot.
fn check(table: &Table, section: &str) -> Result<(), String> {
    for (name, value) in table {
        let key = format!("{section}{name}");
        let is_shared = matches!(&key[..], "cluster" | "clusters" | "webhook")
            || (section == "serve." && !OF_A_CLUSTER.contains(&&name[..]));
        if is_shared {
            return Err(format!("{key} cannot be set per cluster"));
        }
        if let Some(below) = value.as_table()
            && sections().iter().any(|section| section.name == key)
        {
            check(below, &format!("{key}."))?;
            continue;
        }

        // Parse a configuration that has only this key.
        let mut alone = Table::new();
        environment::insert(&mut alone, &key, value.clone());
        if let Err(error) = Config::from_table(&alone) {
            // Any other message can quote the value, which may be a secret.
            let is_unknown = error.message().starts_with("unknown field");
            return Err(if is_unknown {
                fault::sentence(error.message(), &key)
            } else {
                fault::redacted_sentence(error.message(), &key)
            });
        }
    }
    Ok(())
}
