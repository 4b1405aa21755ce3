//! Which server the suites run on, by `TREEKEEPER_TEST_SERVER`.

/// The variable that chooses the server.
pub const VARIABLE: &str = "TREEKEEPER_TEST_SERVER";

/// The server that the suites run on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Debian's package, in its own process.
    ZooKeeper,
    /// Our own, in this process.
    Memkeeper,
    /// Our own, which does as ClickHouse Keeper before 25.12.
    Keeper,
}

impl Kind {
    /// Returns the kind that the environment chooses; memkeeper by default.
    pub fn chosen() -> Kind {
        match std::env::var_os(VARIABLE) {
            None => Kind::Memkeeper,
            Some(word) => Kind::parse(&word.to_string_lossy()),
        }
    }

    /// Parses a kind; any other word panics, or a run would be on the wrong server.
    pub fn parse(word: &str) -> Kind {
        match word {
            "zookeeper" => Kind::ZooKeeper,
            "memkeeper" => Kind::Memkeeper,
            "keeper" => Kind::Keeper,
            other => panic!("{VARIABLE} is {other:?}: it takes zookeeper, memkeeper or keeper"),
        }
    }

    /// Returns its name for display.
    pub fn name(self) -> &'static str {
        match self {
            Kind::ZooKeeper => "Apache ZooKeeper",
            Kind::Memkeeper => "memkeeper",
            Kind::Keeper => "memkeeper as ClickHouse Keeper",
        }
    }

    /// Prints that this test runs on it: `scripts/test` counts the tests that print so, not those that ran.
    pub fn announce(self) {
        println!("this test runs on {}", self.name());
    }
}
