# `promtool test rules contrib/prometheus/rules_test.yaml`: each alert fires when it should, and not before.
rule_files:
  - rules.yaml
evaluation_interval: 1m
tests:
  - name: a healthy cluster with a standby is silent
    interval: 1m
    input_series:
      - series: treekeeper_build_info{instance="a"}
        values: 1x240
      - series: treekeeper_reconcile_last_completed_timestamp_seconds{instance="a"}
        values: 0+60x240
      - series: treekeeper_reconcile_last_completed_timestamp_seconds{instance="b"}
        values: 0x240
      - series: treekeeper_git_last_success_timestamp_seconds{instance="a"}
        values: 0+60x240
      - series: treekeeper_git_last_success_timestamp_seconds{instance="b"}
        values: 0x240
      - series: treekeeper_state{instance="a",treekeeper_state="ok"}
        values: 1x240
      - series: treekeeper_sync_status{instance="a",status="out-of-sync",reason="pending"}
        values: 0 1x10 0x229
      - series: treekeeper_stopped{instance="a"}
        values: 0x240
      - series: treekeeper_paused{instance="a"}
        values: 0x240
      - series: treekeeper_drift_znodes{instance="a"}
        values: 0 3x10 0x229
      - series: treekeeper_contested_paths{instance="a"}
        values: 0x240
      - series: treekeeper_hosts{instance="a",state="failed"}
        values: 0x240
      - series: treekeeper_convergence_age_seconds{instance="a"}
        values: 0x240
      - series: treekeeper_notifications_total{instance="a",sink="team",outcome="delivered"}
        values: 0+1x240
    promql_expr_test:
      - expr: count(ALERTS) or vector(0)
        eval_time: 4h
        exp_samples:
          - value: 0
  - name: nothing answers
    interval: 1m
    input_series: []
    alert_rule_test:
      - alertname: TreekeeperDown
        eval_time: 4m
      - alertname: TreekeeperDown
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: No treekeeper replica is responding
              description: New commits are not deployed, and drift is not detected.
  - name: a dead daemon is reported beside a running one, and a restart or an upgrade is not
    interval: 1m
    input_series:
      - series: treekeeper_build_info{env="prod",instance="a",version="1"}
        values: 1x60 stale
      - series: treekeeper_build_info{env="dev",instance="b",version="1"}
        values: 1x30 stale
      - series: treekeeper_build_info{env="dev",instance="c",version="2"}
        values: _x33 1x90
      - series: treekeeper_build_info{env="test",instance="d",version="1"}
        values: 1x120
    promql_expr_test:
      - expr: count by (env) (count_over_time(ALERTS{alertstate="firing"}[2h]))
        eval_time: 2h
        exp_samples:
          - labels: '{env="prod"}'
            value: 1
  - name: a rollout whose pods get new labels is silent, and a dead pod beside it is not
    interval: 1m
    input_series:
      - series: treekeeper_build_info{job="pods",namespace="ops",pod="a",instance="a",node="n1",pod_template_hash="1",chart="1"}
        values: 1x30 stale
      - series: treekeeper_cluster_info{job="pods",namespace="ops",pod="a",instance="a",node="n1",pod_template_hash="1",chart="1",cluster="dev"}
        values: 1x30 stale
      - series: treekeeper_build_info{job="pods",namespace="ops",pod="b",instance="b",node="n2",pod_template_hash="2",chart="2"}
        values: _x29 1x100
      - series: treekeeper_cluster_info{job="pods",namespace="ops",pod="b",instance="b",node="n2",pod_template_hash="2",chart="2",cluster="dev"}
        values: _x29 1x100
      - series: treekeeper_build_info{job="pods",namespace="ops",pod="c",instance="c",node="n2",pod_template_hash="3",chart="3"}
        values: 1x30 stale
      - series: treekeeper_cluster_info{job="pods",namespace="ops",pod="c",instance="c",node="n2",pod_template_hash="3",chart="3",cluster="prod"}
        values: 1x30 stale
      - series: treekeeper_build_info{job="pods",namespace="ops",pod="d",instance="d",node="n2",pod_template_hash="2",chart="4",env="test"}
        values: 1x30 stale
      - series: treekeeper_cluster_info{job="pods",namespace="ops",pod="d",instance="d",node="n2",pod_template_hash="2",chart="4",env="test",cluster="dev"}
        values: 1x30 stale
    promql_expr_test:
      - expr: count by (chart) (count_over_time(ALERTS{alertstate="firing"}[2h]))
        eval_time: 2h
        exp_samples:
          - labels: '{chart="3"}'
            value: 1
          - labels: '{chart="4"}'
            value: 1
  - name: a standby on another node is silent
    interval: 1m
    input_series:
      - series: treekeeper_build_info{pod="a",node="n1"}
        values: 1x60
      - series: treekeeper_reconcile_last_completed_timestamp_seconds{pod="a",node="n1"}
        values: 0+60x60
      - series: treekeeper_reconcile_last_completed_timestamp_seconds{pod="b",node="n2"}
        values: 0x60
      - series: treekeeper_git_last_success_timestamp_seconds{pod="a",node="n1"}
        values: 0+60x60
      - series: treekeeper_git_last_success_timestamp_seconds{pod="b",node="n2"}
        values: 0x60
      - series: treekeeper_state{pod="a",node="n1",treekeeper_state="unknown"}
        values: 0x60
      - series: treekeeper_state{pod="b",node="n2",treekeeper_state="unknown"}
        values: 1x60
    promql_expr_test:
      - expr: ALERTS
        eval_time: 1h
        exp_samples: []
  - name: a target of the job treekeeper that never responds is reported
    interval: 1m
    input_series:
      - series: treekeeper_build_info{job="treekeeper",env="dev",instance="a"}
        values: 1x30
      - series: up{job="treekeeper",env="prod",instance="b"}
        values: 0x30
    promql_expr_test:
      - expr: count by (env) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - labels: '{env="prod"}'
            value: 1
  - name: everything is wrong
    interval: 1m
    input_series:
      - series: treekeeper_build_info{instance="a"}
        values: 1x240
      - series: treekeeper_reconcile_last_completed_timestamp_seconds{instance="a"}
        values: 60x240
      - series: treekeeper_git_last_success_timestamp_seconds{instance="a"}
        values: 60x240
      - series: treekeeper_sync_status{instance="b",status="out-of-sync",reason="blocked"}
        values: 1x240
      - series: treekeeper_sync_status{instance="a",status="out-of-sync",reason="stalled"}
        values: 1x240
      - series: treekeeper_paused{instance="a"}
        values: 1x240
      - series: treekeeper_drift_znodes{instance="a"}
        values: 3x240
      - series: treekeeper_contested_paths{instance="a"}
        values: 1x240
      - series: treekeeper_deployment_failed{instance="a",cluster="dev-1"}
        values: 1x240
      - series: treekeeper_hosts{instance="a",state="failed"}
        values: 2x240
      - series: treekeeper_convergence_age_seconds{instance="a"}
        values: 0+60x240
      - series: treekeeper_notifications_disabled{instance="a",sink="team"}
        values: 0x199 1x40
      - series: treekeeper_notifications_total{instance="a",sink="forge",outcome="retried"}
        values: 0+1x240
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - labels: '{alertname="TreekeeperContested"}'
            value: 1
          - labels: '{alertname="TreekeeperDeploymentFailed"}'
            value: 1
          - labels: '{alertname="TreekeeperHostFailed"}'
            value: 1
          - labels: '{alertname="TreekeeperStalled"}'
            value: 1
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 210m
        exp_samples:
          - labels: '{alertname="TreekeeperContested"}'
            value: 1
          - labels: '{alertname="TreekeeperDeploymentFailed"}'
            value: 1
          - labels: '{alertname="TreekeeperDrift"}'
            value: 1
          - labels: '{alertname="TreekeeperGitStale"}'
            value: 1
          - labels: '{alertname="TreekeeperHostFailed"}'
            value: 1
          - labels: '{alertname="TreekeeperHostsBehind"}'
            value: 1
          - labels: '{alertname="TreekeeperNotReconciling"}'
            value: 1
          - labels: '{alertname="TreekeeperNotificationFailed"}'
            value: 1
          - labels: '{alertname="TreekeeperNotificationRetried"}'
            value: 1
          - labels: '{alertname="TreekeeperOutOfSync"}'
            value: 1
          - labels: '{alertname="TreekeeperPausedLong"}'
            value: 1
          - labels: '{alertname="TreekeeperStalled"}'
            value: 1
  - name: a wait for an approval or a window is silent, and a stuck stage is not
    interval: 1m
    input_series:
      - series: treekeeper_build_info{instance="a"}
        values: 1x120
      - series: treekeeper_state{instance="a",cluster="prod-1",treekeeper_state="waiting"}
        values: 1x120
      - series: treekeeper_sync_status{instance="a",cluster="prod-1",status="out-of-sync",reason="waiting"}
        values: 1x120
      - series: treekeeper_stage_stuck{instance="a",stage="prod"}
        values: 0x60 1x59
    promql_expr_test:
      - expr: count(ALERTS)
        eval_time: 1h
        exp_samples: []
      - expr: count by (alertname, stage) (ALERTS{alertstate="firing"})
        eval_time: 70m
        exp_samples:
          - labels: '{alertname="TreekeeperStageStuck",stage="prod"}'
            value: 1
  - name: the state is unknown only if no replica can read the cluster
    interval: 1m
    input_series:
      - series: treekeeper_state{instance="a",treekeeper_state="unknown"}
        values: 1x30
      - series: treekeeper_state{instance="b",treekeeper_state="unknown"}
        values: 0x30
      - series: treekeeper_state{instance="b",treekeeper_state="unreachable"}
        values: 0x15 1x14
    promql_expr_test:
      - expr: count(ALERTS{alertname="TreekeeperStateUnknown",alertstate="firing"}) or vector(0)
        eval_time: 14m
        exp_samples:
          - value: 0
      - expr: count(ALERTS{alertname="TreekeeperStateUnknown",alertstate="firing"}) or vector(0)
        eval_time: 25m
        exp_samples:
          - value: 1
  - name: a stop explains why a cluster is behind or stalled
    interval: 1m
    input_series:
      - series: treekeeper_sync_status{cluster="a",status="out-of-sync",reason="blocked"}
        values: 1x30
      - series: treekeeper_health_status{cluster="a",status="suspended",reason="stopped"}
        values: 1x30
      - series: treekeeper_sync_status{cluster="b",status="out-of-sync",reason="stalled"}
        values: 1x30
      - series: treekeeper_health_status{cluster="b",status="suspended",reason="stopped"}
        values: 1x30
    promql_expr_test:
      - expr: ALERTS{alertname!="TreekeeperDown"}
        eval_time: 30m
        exp_samples: []
  - name: a stopped cluster asks git for nothing
    interval: 1m
    input_series:
      - series: treekeeper_build_info{instance="a"}
        values: 1x60
      - series: treekeeper_stopped{instance="a"}
        values: 1x60
      - series: treekeeper_git_last_success_timestamp_seconds{instance="a"}
        values: 60x60
    alert_rule_test:
      - alertname: TreekeeperStopped
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: ALL STOP is set
              description: "`treekeeper status` shows who set it and why; `treekeeper resume` lifts it."
      - alertname: TreekeeperGitStale
        eval_time: 1h
  # The clock of a test starts at 0 too, so these daemons start an hour later.
  - name: a daemon whose first success takes five minutes is silent
    interval: 1m
    input_series:
      - series: treekeeper_build_info{instance="a"}
        values: _x60 1x60
      - series: treekeeper_reconcile_last_completed_timestamp_seconds{instance="a"}
        values: _x60 0x4 3900+60x55
      - series: treekeeper_git_last_success_timestamp_seconds{instance="a"}
        values: _x60 0x4 3900+60x55
      - series: treekeeper_state{instance="a",treekeeper_state="unknown"}
        values: _x60 1 0x59
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertname!="TreekeeperDown",alertstate="firing"}[2h])
        eval_time: 2h
        exp_samples: []
  - name: a restart is silent, also under another name
    interval: 1m
    input_series:
      - series: treekeeper_build_info{instance="a"}
        values: 1x120
      - series: treekeeper_reconcile_last_completed_timestamp_seconds{instance="a"}
        values: 0+60x59 stale
      - series: treekeeper_reconcile_last_completed_timestamp_seconds{instance="b"}
        values: _x60 0x4 3900+60x55
      - series: treekeeper_git_last_success_timestamp_seconds{instance="a"}
        values: 0+60x59 0x4 3900+60x55
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertname!="TreekeeperDown"}[2h])
        eval_time: 2h
        exp_samples: []
  - name: a daemon that never succeeds is reported after the usual time
    interval: 1m
    input_series:
      - series: treekeeper_build_info{instance="a"}
        values: 1x120
      - series: treekeeper_reconcile_last_completed_timestamp_seconds{instance="a"}
        values: _x60 0x60
      - series: treekeeper_git_last_success_timestamp_seconds{instance="a"}
        values: _x60 0x60
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 70m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 71m
        exp_samples:
          - labels: '{alertname="TreekeeperNotReconciling"}'
            value: 1
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 75m
        exp_samples:
          - labels: '{alertname="TreekeeperNotReconciling"}'
            value: 1
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 76m
        exp_samples:
          - labels: '{alertname="TreekeeperGitStale"}'
            value: 1
          - labels: '{alertname="TreekeeperNotReconciling"}'
            value: 1
  - name: a restart does not end an alert
    interval: 1m
    input_series:
      - series: treekeeper_build_info{instance="a"}
        values: 1x120
      - series: treekeeper_reconcile_last_completed_timestamp_seconds{instance="a"}
        values: 60x59 0x60
      - series: treekeeper_git_last_success_timestamp_seconds{instance="a"}
        values: 60x59 0x60
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 62m
        exp_samples:
          - labels: '{alertname="TreekeeperGitStale"}'
            value: 1
          - labels: '{alertname="TreekeeperNotReconciling"}'
            value: 1
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - labels: '{alertname="TreekeeperGitStale"}'
            value: 1
          - labels: '{alertname="TreekeeperNotReconciling"}'
            value: 1
  - name: a reindex is reported unless it ends soon
    interval: 1m
    input_series:
      - series: treekeeper_reindexes_owed{env="dev",instance="a"}
        values: 0 1x10 0x49
      - series: treekeeper_reindexes_owed{env="prod",instance="b"}
        values: 0 2x59
    promql_expr_test:
      - expr: count by (env) (count_over_time(ALERTS{alertname="TreekeeperReindexOwed",alertstate="firing"}[1h]))
        eval_time: 1h
        exp_samples:
          - labels: '{env="prod"}'
            value: 1
