//! `explain` without a code: the list of all codes.

use insta::assert_snapshot;

use crate::support::treekeeper::Treekeeper;

#[test]
fn explain_without_arguments_lists_all_codes() {
    assert_snapshot!(Treekeeper::offline().stdout(&["explain"]), @"
    TK0101  unrecognized-line        a line is not a node, property, link or comment
    TK0102  bad-link                 a link has no name, no target or too many words
    TK0103  indent                   the indentation does not match any earlier line
    TK0104  below-property           a line is indented under a property
    TK0105  duplicate-node           a node is defined twice
    TK0106  duplicate-property       a property is defined twice
    TK0107  root-property            a property is outside any node
    TK0108  bad-name                 a name contains an invalid or misleading character
    TK0109  relative-name            a node is named `.` or `..`
    TK0110  not-utf8                 a file is not valid UTF-8
    TK0111  byte-order-mark          a file has a byte order mark in the middle
    TK0112  nul-byte                 a line contains a NUL byte
    TK0113  lone-string-value        a lone string_value is not a byte string
    TK0114  bytes-beside-properties  a node mixes non-UTF-8 bytes with other properties
    TK0115  bad-target               a link target contains a character that moves, hides or reorders text
    TK0116  lfs-pointer              a file is a Git LFS pointer
    TK0117  conflict-marker          a file contains an unresolved merge conflict
    TK0118  git-crypt                a file is encrypted with git-crypt
    TK0201  syntax                   a value is not a complete expression
    TK0202  name-in-value            a value uses a name other than True, False, None or their JSON forms
    TK0203  call                     a value contains a function call
    TK0204  attribute                a value accesses an attribute
    TK0205  unsupported-python       a value uses an unsupported Python feature
    TK0206  bad-string               a string is malformed
    TK0207  bad-number               a number is malformed
    TK0208  wrong-types              an operator does not support these types
    TK0209  arithmetic               a value cannot be computed
    TK0210  format-string            a format string does not match its arguments
    TK0211  missing-key              an index or key does not exist
    TK0212  not-text                 a byte string is not valid text
    TK0213  value-too-large          a computed value exceeds a limit
    TK0214  not-json                 a value cannot be stored as JSON
    TK0215  file-value               a value refers to a file that cannot be used
    TK0301  reserved-node            a top-level node is reserved
    TK0302  root-twice               two .zk files define the same top-level node
    TK0303  overlays-differ          two overlays set a property to different values
    TK0304  missing-parent           a node is written as a path, but its parent is not defined
    TK0305  node-twice               a node is defined twice, once as a path
    TK0401  file-too-long            a file exceeds limits.file_bytes
    TK0402  line-too-long            a line exceeds limits.line_bytes
    TK0403  too-deep                 a node is nested deeper than limits.depth
    TK0404  path-too-long            a path exceeds limits.path_bytes
    TK0405  too-many-nodes           the node count exceeds limits.znodes
    TK0406  data-too-long            a node's data exceeds limits.node_data_bytes
    TK0407  child-names-too-long     a node's child names exceed limits.child_names_bytes
    TK0408  too-many-errors          the error count exceeds limits.diagnostics
    TK0409  tree-too-large           the files expand beyond limits.expanded_bytes
    TK0501  slash-in-property        a property name starts with a slash
    TK0502  computed-text            unquoted text is evaluated as arithmetic
    TK0503  dangling-link            a link is dangling or circular
    TK0504  conflict-in-text         a string contains a merge conflict
    TK0505  quotes-in-name           the quotes become part of the name
    TK0506  grouped-number           a comma splits a number into a list
    TK0507  unresolved-escape        the backslash of an escape stays in the string
    TK0508  decimal-comma            a fraction with a comma is a list
    TK0580  unparsable               a znode with a JSON, XML or YAML extension does not parse
    TK0581  idle-rule                a validation rule checks nothing
    TK0582  ignored-znode            the files define a znode that is ignored
    TK0583  ciphertext               a znode would hold encrypted data
    TK0584  conflict-in-data         a znode would hold a merge conflict
    TK0585  unsupported-wildcard     a glob uses an unsupported wildcard
    TK0586  contradictory-configset  a Solr configset contradicts itself
    TK0587  misplaced-config         solrconfig.xml is not at the top of its configset
    TK0588  missing-configset        a collection needs files that the repository lacks
    TK0589  replaced-schema          Solr will convert schema.xml, and then ignore it
    TK1001  stopped                  the cluster is stopped (exit code 5)
    TK1002  not-converged            a host has not reached the expected version (exit code 4)
    TK1003  history                  the deployed commit is not an ancestor of the new one (exit code 3)
    TK1004  other-repository         the tree was deployed from another repository (exit code 3)
    TK1005  other-lock               earlier syncs used a different lock style (exit code 3)
    TK1006  pinned                   the cluster is pinned to a commit (exit code 3)
    TK1007  delete-budget            the plan exceeds the delete budget (exit code 3)
    TK1008  lock-held                another client holds the cluster lock (exit code 6)
    TK1009  plan-stale               the cluster changed after the plan was made (exit code 7)
    TK1010  reserved                 a reserved znode cannot be written directly (exit code 3)
    TK1012  protected                the plan deletes a protected znode (exit code 3)
    TK1013  no-files                 the commit has no tree files and no mounts (exit code 3)
    TK1014  other-meaning            earlier syncs used a different path or overlay mode (exit code 3)
    TK1015  not-taken-over           the first sync of a top-level znode would delete existing data (exit code 3)
    TK1016  other-hosts              the cluster uses a different hosts znode (exit code 3)
    TK1017  other-cluster            the plan modifies another cluster's state (exit code 3)
    TK1018  missing-hosts            required hosts are missing (exit code 4)
    TK1019  drift                    the sync would overwrite drift (exit code 3)
    TK1020  no-backup                a backup cannot be created (exit code 3)
    TK1021  before-sync              a before_sync command rejected the plan (exit code 3)
    TK1022  acl-rule                 an ACL rule exceeds the machine configuration's limits (exit code 3)
    TK1023  acl-lockout              an ACL denies or would deny treekeeper access (exit code 3)
    TK1024  world-readable           anyone could read decrypted data or a secret (exit code 3)
    TK1025  failed-commit            the commit failed in this cluster before (exit code 3)
    TK1026  promotion                a stage holds this commit (exit code 3)
    TK1027  deployment-failed        a reload, a health check or a host failed (exit code 9)
    TK1028  conflict                 the sync would undo another client's write (exit code 3)
    TK1029  reload-owed              a reload or a required command has no verdict (exit code 8)
    TK1030  configset-in-use         the plan would break a Solr collection (exit code 3)
    TK1031  breaks-index             a schema change would break a Solr index (exit code 3)
    TK1032  other-branch             the repository's HEAD is not the cluster's branch (exit code 3)
    TK1033  solr-buffer              a file is too large for a Solr node (exit code 3)
    TK1034  skipped-file             a deployed file is skipped now (exit code 3)
    TK1035  unloadable               Solr would refuse or misread a configset (exit code 3)
    TK1036  paused                   a pause holds this sync (exit code 10)
    TK1037  restored                 ZooKeeper was restored from an older copy (exit code 3)
    TK1038  misread                  the commit introduces a file that would be misread (exit code 3)
    TK1039  safeguards               the configuration lacks a recorded safeguard (exit code 3)
    TK1101  outcome-unknown          the outcome of a write is unknown (exit code 8)
    TK1102  session-lost             the ZooKeeper session expired
    TK1103  unreachable              no ZooKeeper server was reachable before the timeout
    TK1104  denied                   an ACL denied permission
    TK1105  auth-failed              authentication failed
    TK1106  no-node                  the znode does not exist
    TK1107  no-chroot                the chroot in the connection string does not exist
    TK1108  deadline                 a ZooKeeper request timed out
    TK1109  server-refused           the server or client reported another error
    TK1110  configuration            the configuration is invalid
    TK1111  lock-lost                the cluster lock was lost while applying the plan
    TK1112  too-large                a change is too large for one transaction
    TK1113  obstacle                 the plan cannot be applied to the live tree
    TK1114  hosts-version            `/hosts` has no valid version
    TK1115  state-unreadable         treekeeper's state cannot be read
    TK1116  connection-breaks        the connection dropped on every attempt to send the plan
    TK1117  nothing-to-resume        there is no stop or pause to end, or no version to restore
    TK1118  broken-link              a link is dangling or circular
    TK1119  no-property              the znode has no such property
    TK1120  no-way-back              the history does not go back that far
    TK1121  plan-file                the plan file is invalid
    TK1122  not-accepted             the server would reject the plan
    TK1123  snapshot-file            the snapshot file is invalid
    TK1124  snapshot-lacks           the snapshot lacks a znode that the commit defines
    TK1127  nothing-to-compare       there is nothing to compare the live tree with
    TK1130  no-candidate             the lock candidate does not exist or has changed
    TK1131  interrupted              the command was interrupted
    TK1132  no-quorum                the servers respond but have no quorum
    TK1133  too-old                  the server does not support a required request
    TK1134  anonymous                SASL is not enabled on the servers
    TK1135  request-dropped          the servers drop requests of this size
    TK1136  hosts-too-long           the hosts znode is too large
    TK1137  not-properties           the znode contains plain text, not properties
    TK1138  export-incomplete        some znodes cannot be exported to a tree file
    TK1139  server-setup             the server configuration is not supported
    TK1140  not-decrypted            an encrypted file cannot be decrypted
    TK1141  encrypted-file           an encrypted file cannot be used where the commit puts it
    TK1142  replaces-decrypted       ciphertext would replace decrypted data
    TK1150  capture-incomplete       some drift could not be captured
    TK1151  no-clone                 the current directory is not in a git clone
    TK1201  git-argument             a URL, revision or directory is not safe to pass to git
    TK1202  git-missing              the git command could not be run
    TK1203  mirror                   the repository mirror is unusable
    TK1204  fetch-failed             git fetch failed or exceeded a limit
    TK1205  no-revision              the branch, tag or commit was not found
    TK1206  no-directory             the tree file directory is not in the commit
    TK1207  not-a-file               a tree file is not a regular file
    TK1208  too-much-text            the tree files exceed a count or size limit
    TK1209  file-system              a file or directory could not be read or written
    TK1210  no-tree-files            no tree files were found
    TK1301  mount-outside            a mount is outside the tree file directory
    TK1302  mount-empty              a mount has no files
    TK1303  run-time-root            a mount overlaps an application's runtime state
    TK1304  mounted-twice            a mount defines a znode that is already defined
    TK1305  not-mountable            a mount contains a symbolic link or special file
    TK1306  bad-file-name            a mounted file's name is not a valid znode name
    TK1307  bad-leaves               a file cannot be parsed as keys and values
    TK1308  ambiguous-leaf           a key has an ambiguous path or value
    TK1309  submodule                a mount contains a submodule
    TK1310  anchor-or-tag            a YAML file contains a tag
    TK1360  repeated-key             a properties file repeats a key
    TK1361  stray-file               a mount contains a git or desktop metadata file
    TK1362  not-compared             an encrypted file was not decrypted
    TK1363  spring-key               a key does not work for Spring in ZooKeeper
    TK1364  dubbo-rule               Dubbo ignores a rule
    TK1365  misleading-name          a file's name selects an unexpected znode
    TK1366  skipped-directory        a tree file hides a subdirectory
    TK1367  slash-in-key             a slash in a properties key becomes a level
    TK1368  invalid-byte             a key or a value of a properties file is not UTF-8
    TK1369  default-profile          an empty list of profiles is not Spring's default
    TK1370  no-profiles              a document requires a profile, but the mount has no `profiles`
    TK1371  alias-expansion          YAML aliases are recursive or expand too far
    TK1372  unreadable-rule          Dubbo cannot parse a rule because of a tab or its encoding
    TK1380  bad-content              a znode is not in the format that a validation rule requires
    TK1381  schema-violation         a znode does not match a validation rule's JSON Schema
    TK1382  bad-schema               a validation rule's JSON Schema cannot be loaded
    ");
}
