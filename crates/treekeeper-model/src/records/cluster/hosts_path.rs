//! The configurable path of the hosts' znode.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize, de};
use smart_default::SmartDefault;

use super::HOSTS_PATH;
use crate::{ZnodePath, printable};

/// The top-level znode whose `version` is the version that hosts should run, and below which they report their own.
#[derive(Clone, Debug, PartialEq, Eq, SmartDefault, Serialize, JsonSchema)]
#[schemars(with = "String")]
pub struct HostsPath(#[default(ZnodePath::fixed(HOSTS_PATH))] ZnodePath);

impl HostsPath {
    /// Parses the path.
    ///
    /// # Errors
    /// Why the path is invalid, as the end of a sentence; safe to print.
    pub fn parse(text: &str) -> Result<HostsPath, String> {
        let path = ZnodePath::parse(text).map_err(|error| printable(&error.to_string()).into_owned())?;
        let is_taken = path.is_reserved() && path.as_str() != HOSTS_PATH;
        match path.names().count() {
            1 if is_taken => Err("the znode is reserved for treekeeper, ZooKeeper or a lock".to_owned()),
            1 => Ok(HostsPath(path)),
            _ => Err("expected a top-level znode, such as /hosts".to_owned()),
        }
    }

    /// Returns the znode.
    pub fn path(&self) -> &ZnodePath {
        &self.0
    }

    /// Returns whether the path is `/hosts`.
    pub(crate) fn is_default(&self) -> bool {
        self.0.as_str() == HOSTS_PATH
    }
}

impl fmt::Display for HostsPath {
    /// Writes the path, safe to print.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&printable(self.0.as_str()))
    }
}

impl<'de> Deserialize<'de> for HostsPath {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<HostsPath, D::Error> {
        let text = String::deserialize(deserializer)?;
        HostsPath::parse(&text).map_err(|wrong| de::Error::custom(format!("{}: {wrong}", printable(&text))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_path_must_be_an_unreserved_top_level_znode() {
        for right in ["/hosts", "/web-hosts"] {
            assert_eq!(HostsPath::parse(right).unwrap().to_string(), right);
        }
        for wrong in [
            "/",
            "hosts",
            "/a/b",
            "/treekeeper",
            "/zookeeper",
            "/hosts-lock",
            "/hosts/",
        ] {
            assert!(HostsPath::parse(wrong).is_err(), "{wrong}");
        }
    }
}
