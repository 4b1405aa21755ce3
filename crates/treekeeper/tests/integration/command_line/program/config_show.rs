//! `config`: where each value comes from, what is wrong, and the example file.

use insta::assert_snapshot;

use crate::support::treekeeper::Treekeeper;

fn home(treekeeper: &Treekeeper) -> String {
    treekeeper.home().display().to_string()
}

/// Returns the output without the directory, which differs in each run.
fn shown(treekeeper: &Treekeeper, arguments: &[&str]) -> String {
    treekeeper.stdout(arguments).replace(&home(treekeeper), "HOME")
}

#[test]
fn config_show_prints_defaults_without_config_files() {
    assert_snapshot!(shown(&Treekeeper::offline(), &["config", "show"]), @r#"
    # /etc/treekeeper/treekeeper.toml: not found
    # HOME/.config/treekeeper/treekeeper.toml: not found
    zookeeper = "127.0.0.1:2181"                 # default
    overlay = "merge"                            # default
    lock = "zktools"                             # default
    lock_wait = "0s"                             # default
    bump = "commit"                              # default
    repair = false                               # default
    # on_drift                                   # not set: `on_drift` in the repository file, or else "keep"
    allow_from_git = []                          # default
    mount = []                                   # default
    after_sync = []                              # default
    before_sync = []                             # default
    # cluster                                    # not set: the connection string
    notify = []                                  # default
    decrypt = {  }                               # default
    stage = []                                   # default
    clusters = {  }                              # default

    [git]
    # url                                        # not set: most commands use the clone that they run in, or its remote; `serve` needs a URL
    # branch                                     # not set: the remote's default branch; if `url` is a non-bare clone, the cluster's recorded branch
    path = "."                                   # default
    # mirror                                     # not set: a per-repository directory in the user's state directory
    history = "fast-forward"                     # default
    retries = 3                                  # default
    retry_pause = "3s"                           # default
    environment = []                             # default

    [hosts]
    # path                                       # not set: the recorded znode, or else /hosts
    gate = "live"                                # default
    # missing_after                              # not set: until the host returns, or is drained or removed
    min = 0                                      # default
    list = []                                    # default
    canary = []                                  # default
    soak = "0s"                                  # default

    # [health]
    # run                                        # not set: `url` is checked; without `url`, only the hosts are checked
    # url                                        # not set: `run` is used; without `run`, only the hosts are checked
    # every = "10s"                              # default
    # timeout                                    # not set: `every`, but at least 2s
    # period = "2m"                              # default
    # failures = 3                               # default
    # on_failure = "report"                      # default

    # [solr]
    # url                                        # not set: the [solr] section is invalid
    # credentials                                # not set: `token` is used, or else no authentication
    # token                                      # not set: `credentials` is used, or else no authentication
    # ca                                         # not set: the system's certificate authorities
    # certificate                                # not set: no client certificate
    # key                                        # not set: no client certificate
    # parallel = 4                               # default
    # timeout = "10m"                            # default
    # check_handlers = true                      # default

    [roots]
    allow = []                                   # default

    [delete]
    znodes_max = 100                             # default
    percent_max = 30                             # default
    take_over = []                               # default
    protect = []                                 # default
    prune_roots = false                          # default

    [ownership]
    ignore = []                                  # default
    create_only = []                             # default

    [backup]
    bytes_max = 16777216                         # default

    [secrets]
    names = []                                   # default
    not_secret = []                              # default

    [limits]
    file_bytes = 268435456                       # default
    repository_bytes = 2147483648                # default
    expanded_bytes = 268435456                   # default
    repeated_file_bytes = 268435456              # default
    line_bytes = 2097152                         # default
    znodes = 2000000                             # default
    depth = 256                                  # default
    path_bytes = 1024                            # default
    jute_maxbuffer = 1048575                     # default
    node_data_bytes = 1040000                    # default
    child_names_bytes = 524288                   # default
    transaction_bytes = 524288                   # default
    transaction_operations = 5000                # default
    batch_bytes = 64000                          # default
    diagnostics = 500                            # default
    connect_timeout = "6s"                       # default
    request_timeout = "60s"                      # default
    session_timeout = "20s"                      # default
    git_timeout = "300s"                         # default
    git_memory_bytes = 2147483648                # default

    [auth]
    # digest                                     # not set: no credentials
    # sasl                                       # not set: no credentials
    allow_plaintext = false                      # default
    acl = "inherit"                              # default

    # [auth.tls]
    # ca                                         # not set: the system's certificate authorities, if TLS is enabled
    # certificate                                # not set: no client certificate
    # key                                        # not set: no client certificate

    # [auth.kerberos]
    # principal                                  # not set: the first principal in the keytab or the ticket cache
    # keytab                                     # not set: the ticket cache of `kinit`
    # service                                    # not set: zookeeper
    # server_principal                           # not set: derived from `service`

    [acl]
    mode = "report"                              # default
    scope = []                                   # default
    principals = {  }                            # default

    # [acl.hardening]
    # syncers = ["self"]                         # default
    # agents = []                                # default
    # readers = []                               # default

    [serve]
    listen = "127.0.0.1:7070"                    # default
    poll = "60s"                                 # default
    rescan = "900s"                              # default
    stale_max = "900s"                           # default
    session_timeout = "10s"                      # default
    sync = "auto"                                # default
    drift = "report"                             # default
    # tokens                                     # not set: the dashboard and API are read-only and local
    hosts = []                                   # default
    allow_plaintext = false                      # default
    # base_path                                  # not set: the X-Forwarded-Prefix header is used
    # url                                        # not set: notifications omit the server, and the dashboard uses the URL in the browser
    metrics = "token"                            # default

    [serve.tls]
    # certificate                                # not set: plain HTTP
    # key                                        # not set: plain HTTP

    # [serve.oidc]
    # issuer                                     # not set: no single sign-on
    # client_id                                  # not set: no single sign-on
    # client_secret                              # not set: a public client
    # session_secret                             # not set: no single sign-on
    # redirect_url                               # not set: /login/callback at the address that the browser uses
    # scopes = ["profile", "email"]              # default
    # name_claim                                 # not set: the first of email, preferred_username and sub
    # rule = []                                  # default

    [agent]
    # host                                       # not set: the machine's host name
    # role                                       # not set
    run_directory = "/var/lib/treekeeper/agent"  # default
    deploy = []                                  # default
    after = []                                   # default
    timeout = "600s"                             # default
    # lock                                       # not set: hosts do not wait for each other
    retries = 0                                  # default
    retry_pause = "10s"                          # default
    on_failure = "stop"                          # default
    # max_parallel                               # not set: all hosts at once
    session_timeout = "10s"                      # default
    # metrics                                    # not set: no port is opened
    file = []                                    # default

    [commit_status]
    # forge                                      # not set: no commit statuses
    # url                                        # not set: the code host's public address
    # token                                      # not set: commit statuses cannot be sent
    # repository                                 # not set: taken from git.url
    success = "converged"                        # default
    # link                                       # not set

    [webhook]
    # secret                                     # not set: all webhooks are rejected
    # previous                                   # not set
    "#);
}

#[test]
fn config_show_prints_the_source_of_each_value() {
    let treekeeper = Treekeeper::offline().with_environment("ZC_ZK_CONNECTION_STRING", "zk9:2181/staging");
    treekeeper.configure("zookeeper = 'zk1:2181'\nlock = 'both'\n[git]\nurl = 'https://jim:hunter2@git.example.com/trees.git'\n\
         branch = 'main'\n[secrets]\nnames = ['pin']\n[auth]\ndigest = { file = '/etc/treekeeper/digest' }\n",
    );
    let arguments = ["config", "show", "--lock", "kazoo", "--branch", "prod"];
    let text = shown(&treekeeper, &arguments);
    let reported = |key: &str| {
        let line = text.lines().find(|line| line.starts_with(&format!("{key} = ")));
        let words: Vec<&str> = line.unwrap().split_whitespace().collect();
        words.join(" ")
    };
    let keys = ["zookeeper", "lock", "overlay", "url", "branch", "names", "digest"];
    assert_snapshot!(keys.map(reported).join("\n"), @r#"
    zookeeper = "zk9:2181/staging" # environment variable ZC_ZK_CONNECTION_STRING
    lock = "kazoo" # flag --lock
    overlay = "merge" # default
    url = "https://***@git.example.com/trees.git" # file HOME/.config/treekeeper/treekeeper.toml
    branch = "prod" # flag --branch
    names = ["pin"] # file HOME/.config/treekeeper/treekeeper.toml
    digest = { file = "/etc/treekeeper/digest" } # file HOME/.config/treekeeper/treekeeper.toml
    "#);
    assert!(!text.contains("hunter2"), "{text}");
    let json: serde_json::Value =
        serde_json::from_str(&shown(&treekeeper, &["config", "show", "--json"])).unwrap();
    assert_eq!(json["schema"], 3);
    let row = |key: &str| {
        let rows = json["values"].as_array().unwrap();
        rows.iter().find(|row| row["key"] == key).unwrap().to_string()
    };
    let keys = [
        "zookeeper",
        "lock",
        "git.url",
        "git.mirror",
        "auth.digest",
        "limits.depth",
    ];
    assert_snapshot!(keys.map(row).join("\n"), @r#"
    {"key":"zookeeper","source":{"kind":"environment","name":"ZC_ZK_CONNECTION_STRING"},"value":"zk9:2181/staging"}
    {"key":"lock","source":{"kind":"file","name":"HOME/.config/treekeeper/treekeeper.toml"},"value":"both"}
    {"key":"git.url","source":{"kind":"file","name":"HOME/.config/treekeeper/treekeeper.toml"},"value":"https://***@git.example.com/trees.git"}
    {"key":"git.mirror","source":{"kind":"default"},"value":null}
    {"key":"auth.digest","source":{"kind":"file","name":"HOME/.config/treekeeper/treekeeper.toml"},"value":{"file":"/etc/treekeeper/digest"}}
    {"key":"limits.depth","source":{"kind":"default"},"value":256}
    "#);
    assert_snapshot!(json["files"].to_string(), @r#"[{"path":"/etc/treekeeper/treekeeper.toml","read":false},{"path":"HOME/.config/treekeeper/treekeeper.toml","read":true}]"#);
}

#[test]
fn config_check_rejects_invalid_settings_and_warns_about_missing_programs() {
    let treekeeper = Treekeeper::offline();
    for (text, status, said) in [
        ("[[after_sync]]\nrun = ['true']", 1, "requires a glob in `paths`"),
        ("[decrypt.age]\nrun = ['true']\npaths = ['a']", 1, "decrypt"),
        ("[serve]\ntokens = 'absent'", 1, "absent"),
        ("[serve.tls]\ncertificate = 'absent'\nkey = 'absent'", 1, "absent"),
        (
            "[[notify]]\ncommand = ['./absent']",
            0,
            "\"./absent\" in [[notify]] does not exist",
        ),
    ] {
        treekeeper.configure(text);
        let stderr = treekeeper.run(&["config", "check"]).expect(status).stderr;
        assert!(stderr.contains(said), "{text}: {stderr}");
    }
}

#[test]
fn config_show_output_round_trips_as_a_config_file() {
    let treekeeper = Treekeeper::offline();
    treekeeper.configure("lock_wait = '5m'\n[limits]\ndepth = 7\n[auth]\nsasl = { env = 'SECRET' }\n[auth.tls]\nca = '/ca.pem'\n",
    );
    let values = |text: &str| {
        let lines = text.lines().filter_map(|line| line.split_once("  # "));
        lines
            .map(|(value, _)| value.trim_end().to_owned())
            .collect::<Vec<_>>()
    };
    let text = treekeeper.stdout(&["config", "show"]);
    treekeeper.file("copy.toml", &text);
    let copy = treekeeper.stdout(&["config", "show", "--config", "copy.toml"]);
    assert_eq!(values(&copy), values(&text));
}

#[test]
fn config_show_reports_an_invalid_file_without_leaking_secrets() {
    let treekeeper = Treekeeper::offline();
    treekeeper.configure("[auth]\ndigest = 'jim:hunter2'\n");
    let output = treekeeper.run(&["config", "show"]).expect(1);
    assert!(!output.stderr.contains("hunter2"), "{}", output.stderr);
    assert_snapshot!(output.stderr.replace(&home(&treekeeper), "HOME"), @r#"
    error[TK1110]: HOME/.config/treekeeper/treekeeper.toml:2:10: invalid value in [auth]; the value is hidden because it may be a secret
    hint: refer to the secret instead: `digest = { file = "/path" }` or `digest = { env = "NAME" }`
    "#);
}

#[test]
fn every_key_can_be_set_in_the_environment() {
    let treekeeper = Treekeeper::offline()
        .with_environment("TREEKEEPER_CONFIG", "mine.toml")
        .with_environment("TREEKEEPER_GIT_URL", "https://git.example.com/trees.git")
        .with_environment("TREEKEEPER_DELETE_PROTECT", "['/roles/**']")
        .with_environment("TREEKEEPER_GIT_RETRIES", "7")
        .with_environment("TREEKEEPER_GIT_BRANCH", "");
    treekeeper.configure("lock = 'both'\n");
    treekeeper.file(
        "mine.toml",
        "[git]\nurl = 'https://git.example.com/others.git'\nbranch = 'main'\nretries = 2\n",
    );
    let text = shown(&treekeeper, &["config", "show"]);
    let is_set =
        |line: &&str| line.contains("  # env") || line.contains("  # file") || line.starts_with("# mine");
    let set: Vec<&str> = text.lines().filter(is_set).collect();
    assert_snapshot!(set.join("\n"), @r#"
    # mine.toml: read
    url = "https://git.example.com/trees.git"    # environment variable TREEKEEPER_GIT_URL
    branch = "main"                              # file mine.toml
    retries = 7                                  # environment variable TREEKEEPER_GIT_RETRIES
    protect = ["/roles/**"]                      # environment variable TREEKEEPER_DELETE_PROTECT
    "#);
    let said = treekeeper.run(&["config", "check"]).expect(0).stderr;
    assert_snapshot!(said, @"The configuration is valid (sources: mine.toml, TREEKEEPER_GIT_URL, TREEKEEPER_GIT_RETRIES, TREEKEEPER_DELETE_PROTECT).");
}

#[test]
fn config_check_reports_every_invalid_setting() {
    let treekeeper =
        Treekeeper::offline().with_environment("TREEKEEPER_GIT_URI", "https://git.example.com/trees.git");
    treekeeper.configure(
        "lock_wait = 'long'\n[git]\nurl = 'ftp://git.example.com/trees.git'\n[serve]\npoll = '0s'\n[agent]\ntimeout = 'long'\n\
         deploy = ['/bin/true']\n[webhook]\nsecret = { env = 'NOWHERE' }\n",
    );
    let said = treekeeper.run(&["config", "check"]).expect(1).stderr;
    assert_snapshot!(said, @r#"
    warning: the environment variable TREEKEEPER_GIT_URI does not match any configuration key; `treekeeper config example` lists the keys
    error[TK1110]: lock_wait = "long" is not a valid duration; expected a value such as "30s", up to one year
    error[TK1201]: refused the git URL "ftp://git.example.com/trees.git": unsupported scheme; use ssh://HOST/PATH, USER@HOST:PATH, https://HOST/PATH or a local path
    error[TK1110]: serve.poll and serve.rescan must be at least 1s
    error[TK1110]: the environment variable for [webhook] is not set
    error[TK1110]: agent.timeout = "long" is not a valid duration; expected a value such as "30s", up to one year
    "#);
    let treekeeper = treekeeper.with_environment("TREEKEEPER_REPAIR", "yes");
    let said = treekeeper.run(&["config", "check"]).expect(1).stderr;
    assert_snapshot!(said, @r#"
    warning: the environment variable TREEKEEPER_GIT_URI does not match any configuration key; `treekeeper config example` lists the keys
    error[TK1110]: TREEKEEPER_REPAIR in the environment: repair must be true or false, not "yes"
    "#);
    let secret = treekeeper
        .with_environment("TREEKEEPER_REPAIR", "")
        .with_environment("TREEKEEPER_AUTH_DIGEST", "ada:hunter2");
    let said = secret.run(&["config", "check"]).expect(1).stderr;
    assert_snapshot!(said, @"
    warning: the environment variable TREEKEEPER_GIT_URI does not match any configuration key; `treekeeper config example` lists the keys
    error[TK1110]: TREEKEEPER_AUTH_DIGEST in the environment: invalid value for auth.digest; the value is hidden because it may be a secret
    ");
}

#[test]
fn config_show_output_is_a_valid_equivalent_configuration() {
    let treekeeper = Treekeeper::offline();
    let secret = treekeeper
        .file("secret", "a secret of some length")
        .display()
        .to_string();
    let text = format!(
        "cluster = 'a \"b\"'\n[git]\npath = ['base', 'prod']\n[webhook]\nsecret = {{ file = {secret:?} }}\n\
         [[notify]]\ncommand = ['true']\n[serve]\npoll = '90s'\n"
    );
    treekeeper.file("first.toml", text);
    let values = |file: &str| -> (toml::Table, String) {
        let shown = treekeeper.stdout(&["--config", file, "config", "show"]);
        (shown.parse().expect("TOML"), shown)
    };
    let (first, shown) = values("first.toml");
    treekeeper.file("second.toml", shown);
    assert_eq!(values("second.toml").0, first);
    treekeeper
        .run(&["--config", "second.toml", "config", "check"])
        .expect(0);
    assert!(
        first.get("solr").is_none() && first["auth"].get("kerberos").is_none(),
        "{first}"
    );
    assert_eq!(first["cluster"].as_str(), Some("a \"b\""));
}

#[test]
fn config_show_redacts_credentials_in_notification_urls() {
    let treekeeper = Treekeeper::offline();
    treekeeper.configure("[[notify]]\nurl = 'https://ada:hunter2@example.com/x?token=hunter2'\n");
    let shown = treekeeper.stdout(&["config", "show"]);
    assert!(
        shown.contains("example.com/x") && !shown.contains("hunter2"),
        "{shown}"
    );
}

#[test]
fn config_check_rejects_invalid_branch_names_and_paths() {
    let treekeeper = Treekeeper::offline();
    let file = treekeeper.file("file", "");
    for (keys, cause) in [
        ("git.branch = 'a..b'".to_owned(), "is not a valid branch name"),
        ("git.path = '../x'".to_owned(), "expected a relative path"),
        (
            format!("git.mirror = {:?}", file.join("below")),
            "is not a directory",
        ),
        (
            "[[agent.file]]\npath = 'relative'\nfrom = '/a'".to_owned(),
            "is not an absolute",
        ),
    ] {
        treekeeper.configure(&format!("git.url = '/repository'\n{keys}\n"));
        let said = treekeeper.run(&["config", "check"]).expect(1).stderr;
        assert!(said.contains(cause), "{keys}: {said}");
    }
}

#[test]
fn config_show_for_a_staged_cluster_is_valid_and_redacts_passwords() {
    let treekeeper = Treekeeper::offline();
    treekeeper.configure(
        "git.url = '/repository'\n[[notify]]\ncommand = ['true', '--password=canary5']\n[[stage]]\nname = 'a'\n[[stage]]\nname = 'b'\n\
         [clusters.a]\nstage = 'a'\nzookeeper = 'a:1'\n[clusters.b]\nstage = 'b'\nzookeeper = 'b:1'\n",
    );
    let shown = treekeeper.stdout(&["config", "show", "--cluster", "b"]);
    assert!(!shown.contains("canary5"), "{shown}");
    treekeeper.configure(&shown);
    treekeeper.run(&["config", "check"]).expect(0);
}
