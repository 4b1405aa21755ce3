//! The help of the program and of its commands.

use insta::assert_snapshot;

use crate::support::treekeeper::Treekeeper;

#[test]
fn top_level_help_matches_snapshot() {
    assert_snapshot!(Treekeeper::offline().stdout(&["--help"]), @"
    GitOps for Apache ZooKeeper: keeps a cluster's znodes in sync with a git repository

    Usage: treekeeper <COMMAND>

    Main commands:
      init         Create a repository from a live cluster
      validate     Check a repository's files without a cluster
      plan         Preview the changes that a sync would make
      sync         Deploy the newest commit to the cluster
      status       Show the sync status, health, hosts and lock
      diff         Show drift: how the live tree differs from git
      serve        Deploy every push, watch for drift, and serve the dashboard
      demo         Watch a short tour on an in-memory ZooKeeper

    More commands (described by `treekeeper help commands`):
      Get started       doctor config explain
      Deploy            apply approve promote reject retry collections
      Inspect           fleet history hosts blame ls tree activity audit acl
      Incidents         stop pause resume rollback unpin restore lock
      Run as a service  agent monitor token
      Files             fmt capture export
      Low level         get set import ln resolve parse dev-server completions man

    Options:
      -h, --help     Print help
      -V, --version  Print version

    Exit codes: 0 success or in sync, 1 error, 2 differences found, 3 blocked by policy, 4 hosts not
    converged, 5 stopped, 6 lock held, 7 plan stale, 8 outcome unknown, 9 deployment failed, 64 usage
    error

    For global options, such as --zookeeper and --url: treekeeper help options
    ");
}

#[test]
fn sync_help_matches_snapshot() {
    assert_snapshot!(Treekeeper::offline().stdout(&["sync", "--help"]), @"
    Deploy the newest commit to the cluster

    With --server, the leader runs the sync; --revision and all overrides then require the admin role.

    Usage: treekeeper sync [OPTIONS]

    Options:
          --revision <REV>
              Sync this commit, tag or branch instead of the newest commit of the branch

          --reason <TEXT>
              Reason to record in the audit log

      -h, --help
              Print help (see a summary with '-h')

    Preview:
      -d, --dry-run
              Show the plan without applying it

          --check
              Check that the server would accept the plan, without writing or taking the lock

          --format <FORMAT>
              Output format of a dry run [default: text]

              Possible values:
              - text:     Human-readable text
              - json:     The same as --json
              - markdown: A pull request comment of at most 60,000 bytes

          --show-secrets
              Show secrets in the plan of a dry run, and the output of commands that saw decrypted data
              (on a terminal only)

    Overrides:
      -f, --force[=<CAUSES>]
              Lift ALL STOP, and override unconverged hosts, misread files and an earlier failure of the
              commit; with a list, only these causes; never the lock, the delete limit or the history
              check
              
              [possible values: stop, hosts, files, failed]

          --allow-rewind
              Allow a commit that does not descend from the deployed commit

          --adopt
              Take over a tree that was managed with another repository, --path, --overlay or lock style

          --prune-roots
              Delete top-level znodes that earlier deployments defined and this commit no longer defines

          --drop-reload
              Discard the owed reloads and required commands before the sync, and clear their failures
              from the status

          --outside-stages
              Deploy even if the configuration lacks the stage or a safeguard that the cluster has
              recorded; with --adopt, remove those from the record

          --remove-configset <NAME>
              Allow deleting this Solr configset, its solrconfig.xml or its schema while a collection
              uses it; repeatable

          --allow-delete <N>
              Allow this plan to delete up to N znodes and remove up to N properties

          --allow-reindex <CONFIGSET>
              Deploy a schema that breaks the indexes of this Solr configset (reindex afterward);
              repeatable

          --take-over </ROOT>
              Let the first sync of this top-level znode delete descendants that are not in git;
              repeatable

    Drift:
          --no-backup
              Overwrite drift without backing it up

          --repair
              Repair drift, even if the commit is already deployed

          --on-drift <MODE>
              How a sync handles drift [default: `on_drift` in either configuration file, or keep]

              Possible values:
              - overwrite:       Make the whole tree match the commit, after backing up the drift
              - keep:            Write only the znodes that the commit changed
              - refuse:          Exit with 3 instead of overwriting any drift
              - never-overwrite: Like keep, but exit with 3 if the commit changes a znode that has
                drifted

          --overwrite <PATH>
              Back up and overwrite the drift of this znode; repeatable

    Waiting:
          --lock-wait <DURATION>
              Wait up to this long for the lock, such as 30s or 5min

          --wait
              Wait until the hosts have converged and the health period is over; exit with 9 if the
              deployment fails, 4 if the hosts do not converge in time, and 5 if the cluster is stopped
              [default with [health] and no daemon]

          --wait-timeout <DURATION>
              How long to wait; implies --wait [default: the health period plus 15m, or 1h with
              --server]

          --no-wait
              Do not wait for the health check; with --server, return once the sync is queued

    Server:
          --server <URL>
              Send the request to `treekeeper serve` at this URL; requires a token, but no access to
              ZooKeeper or git

          --token-file <FILE>
              File with the token for --server [default: the token in TREEKEEPER_TOKEN]

          --server-ca <FILE>
              CA file for the server's certificate [default: the system's certificate authorities]

    For global options, such as --zookeeper and --url: treekeeper help options
    ");
}

#[test]
fn help_options_lists_the_global_options() {
    assert_snapshot!(Treekeeper::offline().stdout(&["help", "options"]), @"
    Options that every command takes, before or after its name

    Usage: treekeeper [OPTIONS] <COMMAND>

    Options:
      -z, --zookeeper <HOST:PORT[,HOST:PORT...][/CHROOT]>
              ZooKeeper servers and chroot [env: TREEKEEPER_ZOOKEEPER, then ZC_ZK_CONNECTION_STRING;
              default: 127.0.0.1:2181]

          --cluster <NAME>
              Cluster to use, if the configuration or the daemon has several

      -u, --url <GIT_URL>
              Git repository: an ssh or https URL, or a local path [default: the current clone, or its
              remote]

          --branch <NAME>
              Branch to deploy [default: the remote's HEAD]

          --path <DIR>
              Directory of the tree files in the repository, not searched recursively [default: the
              root]. Repeat the flag, or write BASE:PROD, to layer directories in order

      -t, --tree-directory <DIR>
              Directory of the git mirror [default: in the user's state directory]

          --config <FILE>
              Machine configuration [env: TREEKEEPER_CONFIG; default: treekeeper/treekeeper.toml in the
              user's and the system's configuration directory]

          --overlay <MODE>
              Whether .zkx overlays merge properties or replace whole znodes

              Possible values:
              - merge:   An overlay sets individual properties; two overlays must not conflict
              - replace: An overlay replaces entire znodes, and the last file wins

          --lock <STYLE>
              Lock style, for mutual exclusion with other syncers

              Possible values:
              - zktools: The lock at /ZktoolsLocks/,hosts
              - kazoo:   The lock at /hosts-lock
              - both:    Both locks

          --json
              Print JSON on standard output

      -v, --verbose...
              Explain each decision on standard error; -vv also shows the requests to ZooKeeper and git

      -q, --quiet
              Suppress logs and summaries; print only errors and requested output

          --log-format <FORMAT>
              Write standard error as a structured log with timestamps [default: plain text]

              Possible values:
              - text: Time, level and message
              - json: One JSON object per line: time, level, code and message

          --color <WHEN>
              When to use color

              Possible values:
              - auto:   On a terminal, unless NO_COLOR is set
              - always: Always
              - never:  Never
              
              [default: auto]

      -h, --help
              Print help (see a summary with '-h')
    ");
}

#[test]
fn demo_help_matches_snapshot() {
    assert_snapshot!(Treekeeper::offline().stdout(&["demo", "--help"]), @"
    Watch a short tour on an in-memory ZooKeeper

    The demo needs only git. It runs real commands against a temporary repository, a temporary ZooKeeper
    and two agents, and shows syncs, plans, a mounted directory, a canary, a slow host, drift repair, a
    restore, a rollback, a failed deploy, the daemon and a promotion. It ignores your environment and
    configuration files, and exits with 0 only if every command behaves as expected.

    With --zookeeper it runs on a real server instead, below a new znode `treekeeper-demo-...` in the
    given chroot. That znode is removed at the end, even after a failure or Ctrl-C, and nothing else is
    written. If the server requires credentials or TLS, pass a file with --config: only its [auth]
    section is used, and its paths must be absolute.

    Usage: treekeeper demo [OPTIONS]

    Options:
          --keep
              Keep the server and the repository running at the end, until Ctrl-C

          --fast
              Do not pause between steps; without a terminal, the demo never pauses

      -h, --help
              Print help (see a summary with '-h')

    For global options, such as --zookeeper and --url: treekeeper help options
    ");
}

#[test]
fn dev_server_help_matches_snapshot() {
    assert_snapshot!(Treekeeper::offline().stdout(&["dev-server", "--help"]), @"
    Run an in-memory ZooKeeper for development and CI

    Never use this server in production.

    The server runs in the foreground until Ctrl-C or SIGTERM, then exits with 0 and discards all data.
    Any ZooKeeper client can connect: it speaks the protocol of ZooKeeper 3.8, or emulates ClickHouse
    Keeper (--dialect), without TLS, SASL or quotas.

    When the server is ready and has loaded --import, it prints one line on standard output for scripts
    to wait for: `memkeeper serves at 127.0.0.1:2181 (development and tests only: everything is in
    memory)`. If an imported file is invalid, it reports every error and exits with 1.

    Usage: treekeeper dev-server [OPTIONS]

    Options:
          --listen <HOST:PORT>
              Address to listen on; port 0 picks a free one
              
              [default: 127.0.0.1:2181]

          --import <DIR>
              Load the tree files (*.zk, *.zkx) in this directory at startup, merged as in a sync

          --dialect <DIALECT>
              Server to emulate [default: zookeeper]

              Possible values:
              - zookeeper:  Apache ZooKeeper 3.8
              - keeper:     ClickHouse Keeper: a session cannot be resumed
              - old-keeper: ClickHouse Keeper 24.12, which has no persistent watches and no create2

          --allow-remote
              Allow --listen on an address that other machines can reach; the server has no access
              control

      -h, --help
              Print help (see a summary with '-h')

    For global options, such as --zookeeper and --url: treekeeper help options
    ");
}

#[test]
fn systemd_units_use_valid_commands() {
    let units = concat!(env!("CARGO_MANIFEST_DIR"), "/../../contrib/systemd");
    let mut commands = 0;
    for unit in std::fs::read_dir(units).expect("the units are there").flatten() {
        let text = std::fs::read_to_string(unit.path()).expect("a text");
        for line in text
            .lines()
            .filter_map(|line| line.strip_prefix("ExecStart=/usr/bin/treekeeper "))
        {
            let arguments: Vec<&str> = line.split(' ').chain(["--help"]).collect();
            Treekeeper::offline().run(&arguments).expect(0);
            commands += 1;
        }
    }
    assert_eq!(commands, 3);
}

#[test]
fn commands_of_zkcli_get_one_line_with_the_alternative() {
    let treekeeper = Treekeeper::offline();
    let said = |words: &str| {
        treekeeper
            .run(&Vec::from_iter(words.split(' ')))
            .expect(64)
            .stderr
    };
    let commands = [
        "create",
        "delete",
        "deleteall",
        "rm",
        "rmr",
        "stat",
        "getAcl",
        "setAcl",
    ];
    assert_snapshot!(commands.map(|name| said(&format!("{name} /shop"))).concat(), @"
    error: `create` is not a command of treekeeper: add the znode to a file, commit and sync; without git, use `treekeeper import FILE`
    error: `delete` is not a command of treekeeper: remove the znode from its file, commit and sync; for a znode that is not in git, use zkCli
    error: `deleteall` is not a command of treekeeper: remove the znode from its file, commit and sync; for a znode that is not in git, use zkCli
    error: `rm` is not a command of treekeeper: remove the znode from its file, commit and sync; for a znode that is not in git, use zkCli
    error: `rmr` is not a command of treekeeper: remove the znode from its file, commit and sync; for a znode that is not in git, use zkCli
    error: `stat` is not a command of treekeeper: use zkCli for a znode's stat; `treekeeper blame PATH` shows its file and commit
    error: `getAcl` is not a command of treekeeper: use `treekeeper export --acl PATH`, or zkCli
    error: `setAcl` is not a command of treekeeper: add an [[acl.rule]] to treekeeper.toml, commit and sync, or use zkCli
    ");

    assert_eq!(said("-z zk:2181 rm -r /shop"), said("rm /shop"));
    assert!(said("rm /shop --json").contains("remove the znode"));
    // The word is another command's argument here.
    assert!(!said("lock delete").contains("zkCli"));
}
