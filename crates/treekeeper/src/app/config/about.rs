//! What each configuration key is for: the text of the example file, of treekeeper.toml(5) and of the reference.

/// Sections, as the file has them; the empty one holds the keys before the first header.
pub const SECTIONS: &[(&str, &str)] = &[
    ("", "The cluster, and how it is synced."),
    ("git", "The repository with the tree files."),
    (
        "hosts",
        "Where the hosts are, and which of them a sync and a rollout wait for.",
    ),
    ("roots", "Top-level znodes of running systems."),
    (
        "delete",
        "The delete budget: a plan that deletes more is refused until it is allowed once, with --allow-delete.",
    ),
    ("secrets", "What is not printed."),
    (
        "limits",
        "Bytes, counts and times. The defaults fit most; what goes over a limit is refused before anything is written.",
    ),
    (
        "auth",
        "Identity and credentials for ZooKeeper. Secrets are never in this file: it says where they are, as \
         { file = \"/etc/treekeeper/digest\" } or { env = \"NAME\" }.",
    ),
    (
        "auth.tls",
        "TLS to ZooKeeper, with PEM files; an empty section trusts the authorities that the system trusts.",
    ),
    ("serve", "The daemon, `treekeeper serve`."),
    (
        "serve.tls",
        "TLS of the daemon, with PEM files; they are read again when they change.",
    ),
    ("agent", "The hosts' side, `treekeeper agent`."),
    (
        "commit_status",
        "What the code host shows beside a commit: whether it is deployed.",
    ),
    (
        "webhook",
        "Webhooks of the git server, which make a push live at once.",
    ),
];

/// Keys, in the order of the file.
pub const KEYS: &[(&str, &str)] = &[
    (
        "zookeeper",
        "The servers, and a chroot if there is one: \"zk1:2181,zk2:2181/prod\".",
    ),
    (
        "overlay",
        "How .zkx files overlay .zk files: \"merge\" keeps the properties that an overlay doesn't name, \"replace\" \
         replaces entire znodes, as zc.zkdeployment does.",
    ),
    (
        "lock",
        "Which other syncers the lock excludes: \"zktools\" (zc.zkdeployment up to 0.14), \"kazoo\" (from 0.14.1) or \
         \"both\".",
    ),
    ("lock_wait", "How long a sync waits for the lock."),
    (
        "bump",
        "Which commits move the hosts: \"commit\" is each, \"tree\" only those that change the tree, so that no host \
         deploys when a README is edited.",
    ),
    (
        "repair",
        "Makes every sync compare the tree, also when the newest commit is deployed already.",
    ),
    (
        "mount",
        "Directories and files of the repository that are znodes as they are, beside those that its own treekeeper.toml \
         mounts.",
    ),
    (
        "after_sync",
        "Commands that run after syncs, each with `run` and the `paths` whose changes it is for.",
    ),
    (
        "cluster",
        "The cluster's name in notifications, statuses and metrics.",
    ),
    (
        "notify",
        "Who is notified of deployments, refusals, drift and failures: each has a `command`, a `url` or `slack`.",
    ),
    (
        "git.url",
        "The repository: ssh, https or a local path, such as \"git@git.example.com:ops/trees.git\".",
    ),
    ("git.branch", "The branch that is deployed."),
    (
        "git.path",
        "The directory of the tree files in the repository; only files directly in it are read. Of a list, each is a layer \
         over those before it.",
    ),
    ("git.mirror", "The directory of the bare mirror."),
    (
        "git.history",
        "\"fast-forward\" refuses a commit that does not descend from the deployed one, \"any\" accepts it.",
    ),
    ("git.retries", "How often a failed fetch is repeated."),
    ("git.retry_pause", "The pause before each retry."),
    (
        "git.environment",
        "Variables that git gets beside the usual ones, such as [\"GIT_TRACE\"]; -v lists what it doesn't get.",
    ),
    (
        "hosts.path",
        "The top-level znode whose `version` hosts follow. The cluster remembers it.",
    ),
    (
        "hosts.gate",
        "Which hosts a sync waits for: \"live\" are those that are there, \"seen\" those that ever were, \"listed\" those of \
         `list`.",
    ),
    ("hosts.missing_after", "How long a sync waits for a missing host."),
    ("hosts.min", "The fewest hosts that must be there."),
    ("hosts.list", "The hosts, for gate = \"listed\"."),
    ("hosts.canary", "Hosts, or roles, that deploy a version first."),
    (
        "hosts.soak",
        "How long they must run it before the others deploy it.",
    ),
    (
        "roots.allow",
        "Those that tree files may define although a running system writes there, such as [\"/collections\"].",
    ),
    ("delete.znodes_max", "How many znodes one plan may delete."),
    (
        "delete.percent_max",
        "How much of one top-level znode a plan may delete, in percent, where that is more than 20 znodes; the same \
         holds for properties.",
    ),
    (
        "delete.take_over",
        "Top-level znodes, such as [\"/kafka\"], that may lose at their first sync what no file names.",
    ),
    (
        "delete.protect",
        "Globs of znodes that are never deleted, such as [\"/roles/**\"]: * is within one name, ** is any number of \
         names, also none. A repository can protect its own in its treekeeper.toml, and the list of the deployed \
         commit holds too.",
    ),
    (
        "delete.prune_roots",
        "Makes every sync delete the top-level znodes that an earlier commit defined and no file does now.",
    ),
    (
        "secrets.names",
        "Parts of property names whose values are not printed, beside the built-in ones such as password: [\"pin\"].",
    ),
    ("limits.file_bytes", "Of one tree file."),
    (
        "limits.repository_bytes",
        "Of all tree files of a commit, and of what git may store.",
    ),
    ("limits.line_bytes", "Of one line."),
    ("limits.znodes", "Of one tree."),
    ("limits.depth", "Levels of a tree."),
    ("limits.path_bytes", "Of one path."),
    (
        "limits.node_data_bytes",
        "Of one znode's data; the default fits a server with the default jute.maxbuffer.",
    ),
    (
        "limits.child_names_bytes",
        "Of the names of one znode's children.",
    ),
    (
        "limits.transaction_bytes",
        "Of one transaction; a larger plan is applied in batches.",
    ),
    ("limits.transaction_operations", "Of one transaction."),
    ("limits.batch_bytes", "Of one batch."),
    ("limits.diagnostics", "How many errors are shown for each file."),
    ("limits.connect_timeout", "How long to try to connect."),
    ("limits.request_timeout", "Of one request to ZooKeeper."),
    (
        "limits.session_timeout",
        "The session timeout to request from the servers.",
    ),
    ("limits.git_timeout", "Of one git command."),
    (
        "limits.git_memory_bytes",
        "The address space of one git command; 0 is no limit.",
    ),
    ("auth.digest", "Where user:password of the digest scheme is."),
    ("auth.sasl", "Where user:password of SASL DIGEST-MD5 is."),
    (
        "auth.allow_plaintext",
        "Allows sending credentials to other machines without TLS.",
    ),
    (
        "auth.acl",
        "The ACL of new znodes: \"inherit\" is that of their parent, \"open\" gives everybody every right, \"creator\" \
         only treekeeper, and a list such as [\"world:anyone:r\", \"auth::cdrwa\"] is what it says. Those of existing \
         znodes are never changed.",
    ),
    (
        "auth.tls.ca",
        "The authorities that signed the servers' certificates.",
    ),
    ("auth.tls.certificate", "The client's certificate chain."),
    ("auth.tls.key", "The client's private key."),
    (
        "serve.listen",
        "Where the daemon answers HTTP; port 0 takes a free one.",
    ),
    (
        "serve.poll",
        "How often git is asked for a new commit; a webhook makes a push live at once.",
    ),
    (
        "serve.rescan",
        "How often the tree is compared with the deployed commit.",
    ),
    (
        "serve.sync",
        "\"auto\" deploys each new commit, \"manual\" plans it and waits for a sync.",
    ),
    (
        "serve.drift",
        "What is done about changes that others make: \"off\", \"report\", or \"heal\", which reverts them.",
    ),
    (
        "serve.stale_max",
        "How long git may be silent before nothing is healed any more.",
    ),
    (
        "serve.session_timeout",
        "The session timeout to request from the servers: a replica that dies is replaced after it.",
    ),
    (
        "serve.tokens",
        "The file that says whose requests are answered; `treekeeper token new` makes its lines.",
    ),
    (
        "serve.hosts",
        "Names by which browsers and programs reach the daemon, beside its address: [\"treekeeper.example.com\"].",
    ),
    (
        "serve.allow_plaintext",
        "Allows an address that other machines can reach without TLS: behind a proxy that has it.",
    ),
    (
        "serve.metrics",
        "Who may read /metrics: \"token\" is whoever has one, \"open\" everybody.",
    ),
    (
        "serve.tls.certificate",
        "The daemon's certificate, and those that it is signed by.",
    ),
    ("serve.tls.key", "Its private key."),
    ("agent.host", "The name of the host's node below /hosts."),
    ("agent.role", "What the host is for."),
    (
        "agent.run_directory",
        "Where the agent keeps the deployed version and its status.",
    ),
    (
        "agent.deploy",
        "The program that deploys a version, and its arguments: [\"/usr/local/bin/deploy\"]. It gets the version in \
         TREEKEEPER_VERSION, and as JSON on standard input.",
    ),
    ("agent.after", "What runs after it, also after a failure."),
    ("agent.timeout", "How long each of the two may take."),
    ("agent.lock", "Hosts with the same lock deploy one at a time."),
    (
        "agent.max_parallel",
        "How many hosts may deploy at once: a number, or a share such as \"25%\".",
    ),
    ("agent.retries", "How often a failed deploy is tried again."),
    (
        "agent.retry_pause",
        "The pause before the first retry, doubled before each further one.",
    ),
    (
        "agent.session_timeout",
        "The session timeout to request from the servers: how long a dead host counts as alive.",
    ),
    ("agent.metrics", "Where the agent answers Prometheus."),
    (
        "agent.file",
        "Files that are made of the tree, each with `path` and `from`: docs/agent.md.",
    ),
    (
        "agent.on_failure",
        "What a failed deploy does: \"stop\" raises ALL STOP, \"report\" only reports it.",
    ),
    (
        "webhook.secret",
        "Where the secret is that the git server signs its webhooks with; at least 16 bytes.",
    ),
    (
        "webhook.previous",
        "Where the secret before it is, while it is being replaced.",
    ),
    (
        "commit_status.forge",
        "The kind of the code host: \"github\", \"gitlab\", \"gitea\", \"forgejo\" or \"bitbucket\".",
    ),
    ("commit_status.url", "Where its API is."),
    ("commit_status.token", "Where the token for it is."),
    ("commit_status.repository", "The repository's name there."),
    (
        "commit_status.success",
        "When a commit is a success: once the hosts run it, or once the tree has it.",
    ),
    ("commit_status.link", "Where a click on the status leads."),
];

/// An example for each key whose default is no value that a file could have.
pub const EXAMPLES: &[(&str, &str)] = &[
    ("git.url", "\"git@git.example.com:ops/trees.git\""),
    ("git.branch", "\"main\""),
    ("git.mirror", "\"/var/lib/treekeeper/mirror\""),
    ("hosts.path", "\"/hosts\""),
    ("auth.digest", "{ file = \"/etc/treekeeper/digest\" }"),
    ("auth.sasl", "{ file = \"/etc/treekeeper/sasl\" }"),
    ("auth.tls.ca", "\"/etc/treekeeper/ca.pem\""),
    ("auth.tls.certificate", "\"/etc/treekeeper/client.pem\""),
    ("auth.tls.key", "\"/etc/treekeeper/client.key\""),
    ("cluster", "\"production\""),
    ("hosts.missing_after", "\"24h\""),
    ("agent.max_parallel", "\"25%\""),
    ("serve.tokens", "\"/etc/treekeeper/tokens\""),
    ("serve.tls.certificate", "\"/etc/treekeeper/serve.pem\""),
    ("serve.tls.key", "\"/etc/treekeeper/serve.key\""),
    ("agent.lock", "\"/shop\""),
    ("agent.metrics", "\"127.0.0.1:9110\""),
    ("commit_status.forge", "\"github\""),
    ("commit_status.url", "\"https://git.example.com/api/v1\""),
    ("commit_status.token", "{ file = \"/etc/treekeeper/forge\" }"),
    ("commit_status.repository", "\"ops/trees\""),
    ("commit_status.link", "\"https://treekeeper.example.com\""),
    ("agent.host", "\"web-1\""),
    ("agent.role", "\"web\""),
    ("webhook.secret", "{ file = \"/etc/treekeeper/webhook\" }"),
    ("webhook.previous", "{ file = \"/etc/treekeeper/webhook.old\" }"),
];

/// Returns the row of a key or a section; empty if nobody wrote one.
pub fn find(table: &[(&str, &'static str)], name: &str) -> &'static str {
    table
        .iter()
        .find(|(known, _)| *known == name)
        .map_or("", |(_, text)| text)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::app::config::defaults::{self, Preset};
    use crate::app::config::keys::Config;

    fn names(table: &[(&'static str, &str)]) -> BTreeSet<&'static str> {
        table.iter().map(|(name, _)| *name).collect()
    }

    #[test]
    fn every_key_and_section_says_what_it_is_for() {
        let keys: BTreeSet<&str> = defaults::KEYS.iter().map(|key| key.name).collect();
        assert_eq!(names(KEYS), keys);
        let section = |key: &&'static str| key.rsplit_once('.').map_or("", |(section, _)| section);
        assert_eq!(names(SECTIONS), keys.iter().map(section).collect());
    }

    #[test]
    fn every_key_has_a_default_or_an_example_that_the_file_takes() {
        let has_none = |key: &&defaults::Key| matches!(key.preset, Preset::Words(_));
        let without: BTreeSet<&str> = defaults::KEYS
            .iter()
            .filter(has_none)
            .map(|key| key.name)
            .collect();
        assert_eq!(names(EXAMPLES), without);
        for (key, example) in EXAMPLES {
            let parsed = toml::from_str::<Config>(&format!("{key} = {example}"));
            assert!(parsed.is_ok(), "{key} = {example}: {parsed:?}");
        }
    }
}
