//! The stable error codes, such as `TK0104`: each is a constant here and nowhere else.
//!
//! `explain` documents the meaning of each code.

use std::fmt;

use schemars::JsonSchema;
use serde::Serialize;

/// The stable code of a diagnostic, a refusal or a failure. `explain` has a page for each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, JsonSchema)]
#[serde(transparent)]
pub struct Code(#[schemars(pattern("^TK[0-9]{4}$"))] &'static str);

/// The first code of refusals and failures; lower codes are about tree files.
const FIRST_OF_REFUSALS: &str = "TK1000";
/// Prefix of the codes about values in tree files.
const VALUES: &str = "TK02";
/// Prefix of the warnings about tree files, for content that is valid but probably unintended.
const WARNINGS: &str = "TK05";
/// Prefix of the warnings about mounted files.
const MOUNT_WARNINGS: &str = "TK136";

impl Code {
    /// Returns the code as printed.
    pub const fn as_str(self) -> &'static str {
        self.0
    }

    /// Returns whether the code is about tree files, and so carried by a `Diagnostic`.
    pub fn is_of_tree_files(self) -> bool {
        self.0 < FIRST_OF_REFUSALS
    }

    /// Returns whether the code is about a property value.
    pub fn is_of_a_value(self) -> bool {
        self.0.starts_with(VALUES)
    }

    /// Returns whether the code is only a warning: the tree files are valid.
    pub fn is_warning(self) -> bool {
        self.0.starts_with(WARNINGS) || self.0.starts_with(MOUNT_WARNINGS)
    }

    /// Returns whether a finding with this code makes a file wrong, and so blocks the commit that introduces it.
    pub fn is_misreading(self) -> bool {
        [
            Code::COMPUTED_TEXT,
            Code::CONFLICT_IN_TEXT,
            Code::GROUPED_NUMBER,
            Code::UNRESOLVED_ESCAPE,
            Code::UNPARSABLE,
            Code::CIPHERTEXT,
            Code::CONFLICT_IN_DATA,
            Code::UNSUPPORTED_WILDCARD,
            Code::SLASH_IN_KEY,
            Code::INVALID_BYTE,
            Code::DEFAULT_PROFILE,
            Code::UNREADABLE_RULE,
        ]
        .contains(&self)
    }

    /// Returns whether such a file is wrong by itself, and not through the way in which it is mounted.
    pub fn is_fault_of_file(self) -> bool {
        [Code::CONFLICT_IN_DATA, Code::UNLOADABLE].contains(&self)
    }

    /// Returns whether such a finding blocks even if it is inherited, unless the cluster is known to have it already.
    pub fn needs_deployed_precedent(self) -> bool {
        [
            Code::UNSUPPORTED_WILDCARD,
            Code::CONFLICT_IN_TEXT,
            Code::CONFLICT_IN_DATA,
            Code::CIPHERTEXT,
        ]
        .contains(&self)
    }

    /// Returns the code with this text, if there is one.
    pub fn find(text: &str) -> Option<Code> {
        Code::ALL.iter().copied().find(|code| code.0 == text)
    }
}

impl fmt::Display for Code {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(self.0)
    }
}

/// Declares the codes and the list of all codes.
macro_rules! codes {
    ($($(#[$doc:meta])* $name:ident = $code:literal;)*) => {
        impl Code {
            $($(#[$doc])* pub const $name: Code = Code($code);)*

            /// Every code, in declaration order.
            pub const ALL: &[Code] = &[$(Code::$name),*];
        }
    };
}

codes! {
    /// A line that is neither a node, a property, a link nor a comment.
    UNRECOGNIZED_LINE = "TK0101";
    /// A line with an arrow that is not a link: no name, no target, or too many words.
    BAD_LINK = "TK0102";
    /// An indent that matches no line above.
    INDENT = "TK0103";
    /// A line indented below a property.
    BELOW_PROPERTY = "TK0104";
    /// A node that is already defined.
    DUPLICATE_NODE = "TK0105";
    /// A property that is already defined.
    DUPLICATE_PROPERTY = "TK0106";
    /// A property that belongs to no node.
    ROOT_PROPERTY = "TK0107";
    /// A name that the server rejects or that misleads readers.
    BAD_NAME = "TK0108";
    /// A node called `.` or `..`.
    RELATIVE_NAME = "TK0109";
    /// A file that is not UTF-8.
    NOT_UTF8 = "TK0110";
    /// A byte order mark anywhere but at the start of a file.
    BYTE_ORDER_MARK = "TK0111";
    /// A NUL byte.
    NUL_BYTE = "TK0112";
    /// A lone string_value that is not a byte string.
    LONE_STRING_VALUE = "TK0113";
    /// A byte string beside other properties that is not UTF-8.
    BYTES_BESIDE_PROPERTIES = "TK0114";
    /// A link target with a character that moves, hides or reorders text.
    BAD_TARGET = "TK0115";
    /// A pointer of Git LFS in place of the file.
    LFS_POINTER = "TK0116";
    /// A merge that was committed with its conflict.
    CONFLICT_MARKER = "TK0117";
    /// A file that git-crypt has encrypted.
    GIT_CRYPT = "TK0118";
    /// The value is not a complete expression.
    SYNTAX = "TK0201";
    /// The value uses a name; only True, False, None and their JSON forms have a value.
    NAME_IN_VALUE = "TK0202";
    /// The value calls something; calls are never evaluated.
    CALL = "TK0203";
    /// The value reads an attribute; attributes are never evaluated.
    ATTRIBUTE = "TK0204";
    /// The value uses Python syntax that no value needs.
    UNSUPPORTED_PYTHON = "TK0205";
    /// A malformed string in the value.
    BAD_STRING = "TK0206";
    /// A malformed number in the value.
    BAD_NUMBER = "TK0207";
    /// An operator does not accept these types.
    WRONG_TYPES = "TK0208";
    /// The value cannot be computed.
    ARITHMETIC = "TK0209";
    /// A format string and its arguments do not match.
    FORMAT_STRING = "TK0210";
    /// An index or key does not exist.
    MISSING_KEY = "TK0211";
    /// A byte string is not text where text is required.
    NOT_TEXT = "TK0212";
    /// The value exceeds a limit.
    VALUE_TOO_LARGE = "TK0213";
    /// The value cannot be stored as JSON.
    NOT_JSON = "TK0214";
    /// The value names a file that cannot be used as a value.
    FILE_VALUE = "TK0215";
    /// A reserved top-level node.
    RESERVED_NODE = "TK0301";
    /// A top-level node defined by two .zk files.
    ROOT_TWICE = "TK0302";
    /// A property set to different values by two overlays.
    OVERLAYS_DIFFER = "TK0303";
    /// A node written as a path whose parent no file defines.
    MISSING_PARENT = "TK0304";
    /// A node defined twice, once as a path.
    NODE_TWICE = "TK0305";
    /// A file longer than limits.file_bytes.
    FILE_TOO_LONG = "TK0401";
    /// A line longer than limits.line_bytes.
    LINE_TOO_LONG = "TK0402";
    /// A node deeper than limits.depth.
    TOO_DEEP = "TK0403";
    /// A path longer than limits.path_bytes.
    PATH_TOO_LONG = "TK0404";
    /// More nodes than limits.znodes.
    TOO_MANY_NODES = "TK0405";
    /// Node data longer than limits.node_data_bytes.
    DATA_TOO_LONG = "TK0406";
    /// Child names of one node longer than limits.child_names_bytes.
    CHILD_NAMES_TOO_LONG = "TK0407";
    /// More errors than limits.diagnostics.
    TOO_MANY_ERRORS = "TK0408";
    /// Files that expand to more than limits.expanded_bytes.
    TREE_TOO_LARGE = "TK0409";
    /// A property whose name begins with a slash.
    SLASH_IN_PROPERTY = "TK0501";
    /// Arithmetic that was probably meant as text.
    COMPUTED_TEXT = "TK0502";
    /// A link of a tree file that leads nowhere or in a circle.
    DANGLING_LINK = "TK0503";
    /// Marks of a git conflict within a text.
    CONFLICT_IN_TEXT = "TK0504";
    /// A property whose name has quotes around it, which are a part of the name.
    QUOTES_IN_NAME = "TK0505";
    /// A number that its commas split into a list.
    GROUPED_NUMBER = "TK0506";
    /// An escape of JSON that stays in a string.
    UNRESOLVED_ESCAPE = "TK0507";
    /// A list of two numbers that looks like a fraction.
    DECIMAL_COMMA = "TK0508";
    /// A znode without a rule that is not in the format that its name promises.
    UNPARSABLE = "TK0580";
    /// A validation rule that checks nothing.
    IDLE_RULE = "TK0581";
    /// A znode that the files define and `[ownership]` ignores.
    IGNORED_ZNODE = "TK0582";
    /// Encrypted data that no rule decrypts.
    CIPHERTEXT = "TK0583";
    /// The data of a znode hold the markers of a merge conflict.
    CONFLICT_IN_DATA = "TK0584";
    /// A glob with a wildcard of another program.
    UNSUPPORTED_WILDCARD = "TK0585";
    /// A Solr handler names a field or an update chain that its configset lacks.
    CONTRADICTORY_CONFIGSET = "TK0586";
    /// A configset's `solrconfig.xml` is not at its top.
    MISPLACED_CONFIG = "TK0587";
    /// A declared collection whose configset or schema is not in the repository.
    MISSING_CONFIGSET = "TK0588";
    /// Solr will convert a configset's `schema.xml`, and then ignore it.
    REPLACED_SCHEMA = "TK0589";
    /// The cluster is stopped.
    STOPPED = "TK1001";
    /// A host has not reached its target version.
    NOT_CONVERGED = "TK1002";
    /// The deployed commit is not an ancestor of the new one.
    HISTORY = "TK1003";
    /// The tree was deployed from another repository.
    OTHER_REPOSITORY = "TK1004";
    /// Earlier syncs of this tree used another lock.
    OTHER_LOCK = "TK1005";
    /// The cluster is pinned at a commit.
    PINNED = "TK1006";
    /// The plan deletes more znodes than the policy allows.
    DELETE_BUDGET = "TK1007";
    /// Another client holds the cluster lock.
    LOCK_HELD = "TK1008";
    /// The plan is stale: its base has changed.
    PLAN_STALE = "TK1009";
    /// A znode that must not be edited by hand.
    RESERVED = "TK1010";
    /// The plan deletes a protected znode.
    PROTECTED = "TK1012";
    /// A commit has lost all its tree files and mounts.
    NO_FILES = "TK1013";
    /// Earlier syncs of this tree read the files of a commit differently.
    OTHER_MEANING = "TK1014";
    /// The first sync of a top-level znode would delete znodes that no file defines.
    NOT_TAKEN_OVER = "TK1015";
    /// The hosts of the cluster are at another node than the configured one.
    OTHER_HOSTS = "TK1016";
    /// The plan changes the own znodes of another cluster.
    OTHER_CLUSTER = "TK1017";
    /// Hosts are missing.
    MISSING_HOSTS = "TK1018";
    /// The plan overwrites drift under `on_drift = "refuse"`.
    DRIFT = "TK1019";
    /// The data that the plan overwrites cannot be backed up.
    NO_BACKUP = "TK1020";
    /// A command of `[[before_sync]]` refused the plan.
    BEFORE_SYNC = "TK1021";
    /// An ACL rule exceeds the limits of the machine configuration.
    ACL_RULE = "TK1022";
    /// An ACL would lock treekeeper out.
    ACL_LOCKOUT = "TK1023";
    /// Anyone could read decrypted data or a secret.
    WORLD_READABLE = "TK1024";
    /// The commit has failed in this cluster before.
    FAILED_COMMIT = "TK1025";
    /// The cluster's stage may not deploy the commit yet.
    PROMOTION = "TK1026";
    /// A watched deployment has failed.
    DEPLOYMENT_FAILED = "TK1027";
    /// The plan undoes another client's write under `on_drift = "never-overwrite"`.
    CONFLICT = "TK1028";
    /// A reload or a required command has no verdict, and stays pending.
    RELOAD_OWED = "TK1029";
    /// The plan deletes an essential file of a configset that Solr uses.
    CONFIGSET_IN_USE = "TK1030";
    /// A schema change would break the index of a Solr collection.
    BREAKS_INDEX = "TK1031";
    /// The repository's HEAD names another branch than the cluster follows.
    OTHER_BRANCH = "TK1032";
    /// A Solr node could not read a file of a configset.
    SOLR_BUFFER = "TK1033";
    /// One layer's file is skipped now, so only the other layers would define its znodes.
    SKIPPED_FILE = "TK1034";
    /// The commit introduces a fault for which Solr would refuse or misread a configset.
    UNLOADABLE = "TK1035";
    /// A pause holds a sync that names no commit.
    PAUSED = "TK1036";
    /// ZooKeeper holds an older state than this machine has seen.
    RESTORED = "TK1037";
    /// The commit introduces a finding that makes a file wrong.
    MISREAD = "TK1038";
    /// The configuration lacks a safeguard that the cluster has recorded.
    SAFEGUARDS = "TK1039";
    /// Whether the write was applied could not be determined.
    OUTCOME_UNKNOWN = "TK1101";
    /// The ZooKeeper session was lost.
    SESSION_LOST = "TK1102";
    /// No ZooKeeper server could be reached before the timeout.
    UNREACHABLE = "TK1103";
    /// An ACL denies the request.
    DENIED = "TK1104";
    /// The server refused the credentials.
    AUTH_FAILED = "TK1105";
    /// The znode does not exist.
    NO_NODE = "TK1106";
    /// The chroot of the connection string does not exist.
    NO_CHROOT = "TK1107";
    /// ZooKeeper did not answer in time.
    DEADLINE = "TK1108";
    /// The server or the client returned some other error.
    SERVER_REFUSED = "TK1109";
    /// The configuration cannot be used.
    CONFIGURATION = "TK1110";
    /// The cluster lock was lost while the plan was being applied.
    LOCK_LOST = "TK1111";
    /// A single change does not fit into a transaction.
    TOO_LARGE = "TK1112";
    /// The live tree does not allow the plan.
    OBSTACLE = "TK1113";
    /// `/hosts` has no valid version.
    HOSTS_VERSION = "TK1114";
    /// Treekeeper's state cannot be read.
    STATE_UNREADABLE = "TK1115";
    /// The connection broke every time the plan was sent.
    CONNECTION_BREAKS = "TK1116";
    /// There is no version to restore, or nothing to resume from.
    NOTHING_TO_RESUME = "TK1117";
    /// A link leads nowhere or in a circle.
    BROKEN_LINK = "TK1118";
    /// The znode does not have the property.
    NO_PROPERTY = "TK1119";
    /// The history does not reach back that far.
    NO_WAY_BACK = "TK1120";
    /// The file is not a plan that can be applied.
    PLAN_FILE = "TK1121";
    /// The server would refuse the plan.
    NOT_ACCEPTED = "TK1122";
    /// The file is not a snapshot that can be planned against.
    SNAPSHOT_FILE = "TK1123";
    /// The snapshot lacks a znode that the commit defines.
    SNAPSHOT_LACKS = "TK1124";
    /// There is nothing to compare the live tree with.
    NOTHING_TO_COMPARE = "TK1127";
    /// The node to remove is not a lock candidate, or is a different one by now.
    NO_CANDIDATE = "TK1130";
    /// Interrupted before it was done.
    INTERRUPTED = "TK1131";
    /// The servers that answer have no quorum.
    NO_QUORUM = "TK1132";
    /// The server does not know a request that treekeeper needs.
    TOO_OLD = "TK1133";
    /// The servers have no SASL, and the session would be anonymous.
    ANONYMOUS = "TK1134";
    /// The servers drop requests as large as the plan's.
    REQUEST_DROPPED = "TK1135";
    /// `/hosts` holds too much besides its version.
    HOSTS_TOO_LONG = "TK1136";
    /// The znode holds text, and a property beside it would turn it into something else.
    NOT_PROPERTIES = "TK1137";
    /// A part of the export cannot be represented in a tree file.
    EXPORT_INCOMPLETE = "TK1138";
    SERVER_SETUP = "TK1139";
    /// An encrypted file cannot be decrypted.
    NOT_DECRYPTED = "TK1140";
    /// An encrypted file cannot be converted to the znodes that the commit defines.
    ENCRYPTED_FILE = "TK1141";
    /// Ciphertext would replace decrypted data.
    REPLACES_DECRYPTED = "TK1142";
    /// Some drift could not be written into the working copy.
    CAPTURE_INCOMPLETE = "TK1150";
    /// The working directory is not in a clone.
    NO_CLONE = "TK1151";
    /// A URL, name or directory that must not be passed to git.
    GIT_ARGUMENT = "TK1201";
    /// The git command could not be run.
    GIT_MISSING = "TK1202";
    /// The repository mirror cannot be used.
    MIRROR = "TK1203";
    /// Git could not fetch, or had to be stopped.
    FETCH_FAILED = "TK1204";
    /// No branch, tag or commit has this name.
    NO_REVISION = "TK1205";
    /// The tree-file directory is not in the commit.
    NO_DIRECTORY = "TK1206";
    /// Something named like a tree file is not a regular file.
    NOT_A_FILE = "TK1207";
    /// The tree files are too many or too large.
    TOO_MUCH_TEXT = "TK1208";
    /// A file or a directory could not be read or written.
    FILE_SYSTEM = "TK1209";
    /// The directory of the tree files contains none.
    NO_TREE_FILES = "TK1210";
    /// A mount whose directory or file is outside of that of the tree files.
    MOUNT_OUTSIDE = "TK1301";
    /// A mount whose directory or file is not in the commit, or has no files.
    MOUNT_EMPTY = "TK1302";
    /// A mount that overlaps the runtime state of a known system.
    RUN_TIME_ROOT = "TK1303";
    /// A znode that a mount and something else define.
    MOUNTED_TWICE = "TK1304";
    /// A symbolic link or a special file in a mount.
    NOT_MOUNTABLE = "TK1305";
    /// A file of a mount whose name no znode can have.
    BAD_FILE_NAME = "TK1306";
    /// A file of a `leaves` mount that cannot be parsed into keys.
    BAD_LEAVES = "TK1307";
    /// A key whose znode or value is ambiguous.
    AMBIGUOUS_LEAF = "TK1308";
    /// A submodule in a mount.
    SUBMODULE = "TK1309";
    /// A file of a `leaves` mount with a YAML tag.
    ANCHOR_OR_TAG = "TK1310";
    /// A warning: a key that a properties file repeats.
    REPEATED_KEY = "TK1360";
    /// A warning: a file of git or of a desktop in a mount.
    STRAY_FILE = "TK1361";
    /// An encrypted file was not decrypted.
    NOT_COMPARED = "TK1362";
/// A warning: a key that Spring ignores in ZooKeeper, or cannot bind.
SPRING_KEY = "TK1363";
/// A warning: a rule that Dubbo ignores.
DUBBO_RULE = "TK1364";
    /// The name of a file in a `leaves` directory selects an unexpected znode.
    MISLEADING_NAME = "TK1365";
    /// A tree file makes a recursive mount skip a subdirectory.
    SKIPPED_DIRECTORY = "TK1366";
    /// A slash in a properties key becomes a level.
    SLASH_IN_KEY = "TK1367";
    /// A key or a value of a properties file is not UTF-8.
    INVALID_BYTE = "TK1368";
    /// `profiles = []` selects other documents than Spring does without an active profile.
    DEFAULT_PROFILE = "TK1369";
    /// A document that names a profile, in a mount without `profiles`.
    NO_PROFILES = "TK1370";
    /// YAML aliases that expand to too much, or without end.
    ALIAS_EXPANSION = "TK1371";
    /// A rule that Dubbo's YAML parser refuses for a tab or its encoding.
    UNREADABLE_RULE = "TK1372";
    /// A znode that is not in the format that a rule names.
    BAD_CONTENT = "TK1380";
    /// A znode that does not match the schema that a rule names.
    SCHEMA_VIOLATION = "TK1381";
    /// A schema that is missing, invalid, or refers to something outside of the commit.
    BAD_SCHEMA = "TK1382";
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_codes_are_sorted_and_unique() {
        assert!(Code::ALL.windows(2).all(|pair| pair[0] < pair[1]));
        assert_eq!(Code::find("TK1001"), Some(Code::STOPPED));
        assert_eq!(Code::find("stopped"), None);
        assert!(Code::BAD_STRING.is_of_a_value() && Code::BAD_STRING.is_of_tree_files());
        assert!(!Code::STOPPED.is_of_tree_files());
        assert!(Code::DANGLING_LINK.is_warning() && !Code::BAD_STRING.is_warning());
    }
}
