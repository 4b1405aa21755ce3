//! The help of the program and of its commands.

use insta::assert_snapshot;

use crate::support::treekeeper::Treekeeper;

#[test]
fn the_help_of_the_program() {
    assert_snapshot!(Treekeeper::offline().stdout(&["--help"]), @"
    GitOps for Apache ZooKeeper: keeps the tree of a cluster equal to tree files in git

    Usage: treekeeper <COMMAND>

    Commands:
      sync         Deploy the newest commit: make the live tree equal to its files, then set the version
                   of /hosts
      plan         Show what sync would do, per znode and property
      apply        Apply a plan that `plan --out` saved: exactly its operations, and only if nothing has
                   changed since
      blame        Show where a znode or property comes from: file and line, the commit that wrote it,
                   and whether the live tree has it
      status       Show the state of the cluster in one sentence, then versions, drift, hosts and the
                   lock
      diff         Show drift: how the live tree differs from the deployed commit, and when and in which
                   transaction it was changed
      capture      Write drift into the working copy of a clone, so that it can be committed
      serve        Follow the branch until Ctrl-C: deploy each new commit, report or revert drift
      hosts        Show the hosts: versions, who is missing since when, and the rollout
      activity     Show the last 500 things that `treekeeper serve` did or heard: syncs, refusals,
                   drift, orders, webhooks
      audit        Show the audit log, newest first: the last 1,000 stops, resumes, pauses, rollbacks,
                   overrides and other actions
      token        Make tokens: who may use `treekeeper serve`, and for what
      agent        Run on a host: deploy the version that /hosts names, and report it
      monitor      Say in one line whether this host, or all of them, run what they should: for Nagios
                   and its kind
      stop         ALL STOP: set the version of /hosts to None, so that no host deploys and no sync runs
      resume       End a stop or a pause: put a version back
      pause        Set the version of /hosts to False: hosts hold; the next sync does not wait for hosts
                   to converge, and ends the pause
      history      Show the last deployments, heals and edits, newest first
      rollback     Go back to an earlier commit and stay there: the cluster is pinned until `unpin`
      restore      Put back the znodes that a sync, heal or edit overwrote and backed up
      unpin        Lift a pin: the next sync deploys the newest commit again
      lock         Show the cluster lock, and remove a holder that hangs
      validate     Check tree files offline, and report every error
      fmt          Format tree files: indents, spaces around signs, line ends; comments and values stay
      parse        Print a parsed tree file as JSON
      tree         Print the live tree, ephemeral znodes included
      export       Print the live tree as a tree file, or write it into a directory
      import       Import one tree file at a path, with the same planner, lock and transactions as sync
      get          Print a znode's properties as JSON, or one property, links followed
      set          Set properties of a znode, and leave the others; or replace its data
      ln           Set a symbolic link: TARGET is where it leads, SOURCE the path of the link
      resolve      Print the real path, symbolic links resolved
      doctor       Check everything that a sync needs, and print a fix for whatever fails
      demo         Show in twenty seconds what treekeeper does, on an in-memory ZooKeeper of its own
      dev-server   Serve an in-memory ZooKeeper, for development and CI: never for production
      explain      Explain a code such as TK0104, or a refusal such as stopped; without one, list them
                   all
      config       Show or check the configuration, or print an example
      completions  Print a completion script for a shell
      man          Write manual pages
      help         Print this message or the help of the given subcommand(s)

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
    Deploy the newest commit: make the live tree equal to its files, then set the version of /hosts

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
    Show in twenty seconds what treekeeper does, on an in-memory ZooKeeper of its own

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
    Serve an in-memory ZooKeeper, for development and CI: never for production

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
