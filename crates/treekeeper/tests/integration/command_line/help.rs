//! The help of the program and of its commands.

use insta::assert_snapshot;

use crate::support::treekeeper::Treekeeper;

#[test]
fn the_help_of_the_program() {
    assert_snapshot!(Treekeeper::offline().stdout(&["--help"]), @"
    GitOps for Apache ZooKeeper: keeps a cluster's znodes in sync with a git repository

    Usage: treekeeper <COMMAND>

    Get started:
      init         Create a repository from a live cluster
      demo         Watch a short tour on an in-memory ZooKeeper
      doctor       Check the servers, permissions and repository
      config       Show or check the machine configuration
      explain      Explain an error code, such as TK0104

    Deploy:
      plan         Preview the changes that a sync would make
      sync         Deploy the newest commit to the cluster
      apply        Apply a plan that `plan --out` saved

    Inspect:
      status       Show the deployed commit, drift, hosts and the lock
      diff         Show drift: how the live tree differs from git
      history      List past deployments, heals and edits
      hosts        List the hosts and their versions; drain or remove one
      blame        Show the file, line and commit behind a znode
      ls           List the children of a znode
      tree         Print a live subtree with its data
      activity     Show the recent events of `treekeeper serve`
      audit        Show who stopped, paused, rolled back or overrode what

    Incidents:
      stop         Block all syncs and host deploys (ALL STOP)
      pause        Hold host deploys, automatic syncs or self-healing
      resume       End a stop or a pause
      rollback     Deploy an earlier commit, and pin the cluster to it
      unpin        Let syncs deploy the newest commit again after a rollback
      restore      Restore znodes from the backup of an operation
      lock         Show or break the cluster lock

    Run as a service:
      serve        Deploy every push, watch for drift, and serve the dashboard
      agent        Deploy each new version on this host
      monitor      Run a Nagios-style health check of this host or the cluster
      token        Create tokens for the API and the dashboard

    Files:
      validate     Check a repository's files without a cluster
      fmt          Format tree files
      capture      Copy drift into a clone, so that you can commit it
      export       Write a live subtree to files

    Low level:
      get          Print the data or one property of a znode
      set          Write the data or properties of a znode
      import       Load one tree file into the cluster, without git
      ln           Create a symbolic link between znodes
      resolve      Print the path that a symbolic link leads to
      parse        Print a tree file as JSON
      dev-server   Run an in-memory ZooKeeper for development and CI
      completions  Print a completion script for a shell
      man          Write the manual pages

    Options:
      -h, --help     Print help
      -V, --version  Print version

    Exit codes: 0 done or in sync, 1 error, 2 differences (where they are asked for), 3 refused by
    policy, 4 hosts not converged, 5 stopped, 6 lock held, 7 plan stale, 8 outcome unknown, 64 usage

    Options of every command, such as --zookeeper and --url: treekeeper help options
    ");
}

#[test]
fn the_help_of_sync() {
    assert_snapshot!(Treekeeper::offline().stdout(&["sync", "--help"]), @"
    Deploy the newest commit to the cluster

    With --server the leading daemon runs it, and --revision and every override need the role admin.

    Usage: treekeeper sync [OPTIONS]

    Options:
      -d, --dry-run
              Show the plan and change nothing

          --check
              Ask the server whether it would accept the plan, with transactions that cannot be applied;
              the lock is not taken

          --format <FORMAT>
              How to show the plan of a dry run [default: text]

              Possible values:
              - text:     For people
              - json:     As --json
              - markdown: A comment for a pull request, of at most 60,000 bytes

      -f, --force
              Override ALL STOP and hosts that have not converged; never overrides the lock, the delete
              budget or history

          --repair
              Repair drift: also plan when the version is equal already

          --no-backup
              Overwrite drift without backing it up

          --revision <REV>
              Sync this commit, tag or branch instead of the branch's tip

          --on-drift <MODE>
              What a sync does with drift [default: `on_drift` in the configuration]

              Possible values:
              - overwrite: Make the whole tree match the commit, after backing the drift up
              - keep:      Write only the znodes that the commit changed
              - refuse:    Exit with 3 instead of overwriting any drift

          --lock-wait <DURATION>
              Wait up to this long for the lock, such as 30s or 5min

          --allow-delete <N>
              Allow the plan to delete up to N znodes, and to remove as many properties, this once

          --take-over </ROOT>
              Let the first sync of this top-level znode delete what no tree file names; repeatable

          --allow-rewind
              Allow a commit that does not descend from the deployed one, this once

          --adopt
              Take over a tree that was managed with another repository, --path, --overlay or lock style

          --prune-roots
              Delete top-level znodes that earlier commits defined and this one doesn't

          --reason <TEXT>
              The reason, which the audit log records

          --no-wait
              With --server: return once the action is queued, instead of waiting for its outcome

          --server <URL>
              Ask `treekeeper serve` at this address: needs a token, but neither ZooKeeper nor git

          --token-file <FILE>
              File with the token for --server [default: the token in TREEKEEPER_TOKEN]

          --server-ca <FILE>
              File with the authorities that sign the server's certificate [default: those that the
              system trusts]

      -h, --help
              Print help (see a summary with '-h')

    Options of every command, such as --zookeeper and --url: treekeeper help options
    ");
}

#[test]
fn the_options_of_every_command_are_shown_once() {
    assert_snapshot!(Treekeeper::offline().stdout(&["help", "options"]), @"
    Options that every command takes, before or after its name

    Usage: treekeeper [OPTIONS] <COMMAND>

    Options:
      -z, --zookeeper <HOST:PORT[,HOST:PORT...][/CHROOT]>
              ZooKeeper servers and chroot [env: TREEKEEPER_ZOOKEEPER, then ZC_ZK_CONNECTION_STRING;
              default: 127.0.0.1:2181]

      -u, --url <GIT_URL>
              The git repository: ssh, https, or a local path

          --branch <NAME>
              The branch [default: the remote's HEAD]

          --path <DIR>
              Directory of the tree files in the repository; only files directly in it are read
              [default: its root]. Given again, or as BASE:PROD, each is a layer over those before it

      -t, --tree-directory <DIR>
              Directory of the bare mirror of the repository [default: in the user's state directory]

          --config <FILE>
              Configuration file [env: TREEKEEPER_CONFIG; default: treekeeper/treekeeper.toml in the
              user's and the system's configuration directory]

          --overlay <MODE>
              How .zkx files overlay .zk files: property by property, or replacing entire nodes as the
              original did

              Possible values:
              - merge:   Property by property; two overlays may not disagree
              - replace: Entire znodes, and the last file wins, as in zc.zkdeployment

          --lock <STYLE>
              Which other syncers the lock excludes

              Possible values:
              - zktools: /ZktoolsLocks/,hosts (zc.zkdeployment up to 0.14)
              - kazoo:   /hosts-lock (zc.zkdeployment from 0.14.1)
              - both:    Both of them

          --json
              Print JSON on standard output

      -v, --verbose...
              Explain each decision on standard error; -vv also shows the requests to ZooKeeper and git

      -q, --quiet
              Print errors only

          --log-format <FORMAT>
              Write the log, and all else on standard error, for programs: with times [default: for
              people]

              Possible values:
              - text: Time, level and message
              - json: One JSON object a line: time, level, code and message

          --color <WHEN>
              When to use colours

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
fn the_help_of_demo() {
    assert_snapshot!(Treekeeper::offline().stdout(&["demo", "--help"]), @"
    Watch a short tour on an in-memory ZooKeeper

    Needs only git. Runs treekeeper's own commands on a temporary git repository and ZooKeeper, beside
    the agents of two hosts: syncs, plans, a canary, a slow host, a deploy that fails and stops the
    cluster, a change by hand and its repair, a rollback, a daemon that follows the branch. Reads
    neither the environment nor configuration files. Exits with 0 only if every command ends as
    expected.

    With --zookeeper it runs on a real server instead, below a new znode `treekeeper-demo-...` in the
    given chroot. That znode is removed at the end, also after a failure or Ctrl-C; nothing else is
    written. If the server requires credentials or TLS, pass a file with them by --config: only its
    [auth] is used, and paths in it must be absolute.

    Usage: treekeeper demo [OPTIONS]

    Options:
          --keep
              Keep the server and the repository at the end, until Ctrl-C

          --fast
              Don't pause between the steps; without a terminal there are no pauses anyway

      -h, --help
              Print help (see a summary with '-h')

    Options of every command, such as --zookeeper and --url: treekeeper help options
    ");
}

#[test]
fn the_help_of_dev_server() {
    assert_snapshot!(Treekeeper::offline().stdout(&["dev-server", "--help"]), @"
    Run an in-memory ZooKeeper for development and CI

    Never use it in production.

    Runs in the foreground until Ctrl-C or SIGTERM, then exits with 0. Any ZooKeeper client can use it:
    it speaks the protocol of ZooKeeper 3.8, or does as ClickHouse Keeper (--dialect), without TLS, SASL
    and quotas. All data is lost when it ends.

    When it is ready it prints one line with the address to standard output, for scripts to wait for:
    `memkeeper serves at 127.0.0.1:2181 (development and tests only: everything is in memory)`. The tree
    of --import is loaded by then. If a file is wrong, every error is reported, no server starts, and it
    exits with 1.

    Usage: treekeeper dev-server [OPTIONS]

    Options:
          --listen <HOST:PORT>
              Address to listen on; port 0 picks a free one
              
              [default: 127.0.0.1:2181]

          --import <DIR>
              Start with the tree of the tree files (*.zk, *.zkx) directly in this directory, merged as
              a sync would

          --dialect <DIALECT>
              Server to behave as [default: zookeeper]

              Possible values:
              - zookeeper:  Apache ZooKeeper 3.8
              - keeper:     ClickHouse Keeper: a session ends with its connection
              - old-keeper: ClickHouse Keeper before 25.12, which has no persistent watches and no
                create2

          --allow-remote
              Allow --listen to name an address that other machines can reach; anyone there can read and
              write everything

      -h, --help
              Print help (see a summary with '-h')

    Options of every command, such as --zookeeper and --url: treekeeper help options
    ");
}

#[test]
fn units_start_commands_that_there_are() {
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
