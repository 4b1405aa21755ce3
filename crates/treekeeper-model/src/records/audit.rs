//! The storage layout of the audit log: one sequential znode per entry, named after the id of its action.

/// The parent of the entries.
pub const AUDIT_PATH: &str = "/treekeeper/audit";
/// The number of entries that are kept.
pub const ENTRIES_MAX: usize = 1_000;

/// The name of an entry's znode; names sort oldest first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct EntryName {
    sequence: u64,
    id: String,
}

impl EntryName {
    /// Returns the path to which the server appends the sequence number of a new entry.
    pub fn prefix(id: &str) -> String {
        format!("{AUDIT_PATH}/{id}-")
    }

    /// Returns the entries among the children of [`AUDIT_PATH`], oldest first.
    pub fn sorted(children: &[String]) -> Vec<EntryName> {
        let parse = |name: &String| {
            let (id, sequence) = name.rsplit_once('-')?;
            let id = id.to_owned();
            let sequence = sequence.parse().ok()?;
            Some(EntryName { sequence, id })
        };
        let mut names: Vec<EntryName> = children.iter().filter_map(parse).collect();
        names.sort();
        names
    }

    /// Returns the id of the entry's action.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// Returns the path of the entry's znode.
    pub fn path(&self) -> String {
        format!("{}{:010}", EntryName::prefix(&self.id), self.sequence)
    }
}
