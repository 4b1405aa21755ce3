//! The bad values that the generator plants, which the simulated application and the checker recognize.

/// The way in which a value is bad.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Harm {
    /// Every health check fails.
    Unhealthy,
    /// One health check in four fails.
    Flapping,
    /// The reload fails.
    Refused,
    /// The deploy fails on every host.
    Undeployable,
}

/// A bad value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Planted {
    pub harm: Harm,
    /// The first stage whose application it harms.
    pub stage: usize,
    /// Unique in a run.
    pub number: u64,
}

/// The property that has it.
pub const VALUE: &str = "value";

/// The one file of Solr's configset.
pub const SOLR_FILE: &str = "/app/configs/shop/schema";

/// The cores of Solr's collection, one on each node.
pub const SOLR_CORES: [&str; 2] = ["shop_shard1_replica_n0", "shop_shard1_replica_n1"];

/// The data of a damaged record.
pub const DAMAGED: &[u8] = b"damaged";

const HARMS: [Harm; 4] = [Harm::Unhealthy, Harm::Flapping, Harm::Refused, Harm::Undeployable];

impl Planted {
    /// Returns it as a property's value.
    pub fn text(self) -> String {
        format!("{:?} {} {}", self.harm, self.stage, self.number)
    }

    /// Returns the bad value among the properties of a znode, if there is one.
    pub fn among(properties: &serde_json::Map<String, serde_json::Value>) -> Option<Planted> {
        let mut words = properties.get(VALUE)?.as_str()?.split(' ');
        let word = words.next()?;
        Some(Planted {
            harm: HARMS.into_iter().find(|harm| format!("{harm:?}") == word)?,
            stage: words.next()?.parse().ok()?,
            number: words.next()?.parse().ok()?,
        })
    }
}
