# Alerts for `treekeeper serve`. The rules drop per-replica labels, so the replicas of a cluster share one alert.
# A daemon with [clusters] labels its metrics with `cluster`. Give separate daemons distinct labels in the scrape configuration.
# The rules that compare replicas also drop a pod's node and revision; add any other label that differs between yours.
#
# Timestamp metrics are 0 from startup until the first success. To survive restarts, rules on timestamps use the
# maximum over their whole time window, and fire only if the metric existed before that window.
groups:
  - name: treekeeper
    rules:
      - alert: TreekeeperDown
        # Among several daemons, one is down if it has responded within a day, or its job is called treekeeper.
        # A pod is replaced, whatever its other labels, by one with the same job, namespace, env and cluster.
        expr: |
          absent(treekeeper_build_info)
          or on () (
            (
              max without (instance, pod, node, pod_template_hash, controller_revision_hash, version) (
                max_over_time(treekeeper_build_info[1d])
                unless on (job, namespace, env, pod) (
                  max_over_time(treekeeper_cluster_info{pod!=""}[1d])
                  and on (job, namespace, env, cluster) treekeeper_cluster_info
                )
              )
              or max without (instance, pod, node, pod_template_hash, controller_revision_hash) (up{job="treekeeper"}) == 0
            )
            unless max without (instance, pod, node, pod_template_hash, controller_revision_hash, version) (treekeeper_build_info)
          )
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: No treekeeper replica is responding
          description: New commits are not deployed, and drift is not detected.
      - alert: TreekeeperNotReconciling
        expr: |
          time() - max without (instance, pod, node, pod_template_hash, controller_revision_hash) (max_over_time(treekeeper_reconcile_last_completed_timestamp_seconds[10m])) > 600
          and max without (instance, pod, node, pod_template_hash, controller_revision_hash) (max_over_time(treekeeper_reconcile_last_completed_timestamp_seconds[5m] offset 10m))
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: No reconciliation has succeeded for ten minutes
          description: Check the treekeeper log or /readyz for the cause.
      - alert: TreekeeperOutOfSync
        # A stop, a pause and a live failure have alerts of their own.
        expr: |
          max without (instance, pod, status, reason) (
            treekeeper_sync_status{reason=~"applying|blocked|pinned|pending"}
            unless ignoring (status, reason) treekeeper_health_status{reason=~"stopped|paused|failed"}
          ) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The newest commit is not deployed
          description: "Run `treekeeper plan` to see the pending changes and any blockers."
      - alert: TreekeeperStopped
        expr: max without (instance, pod) (treekeeper_stopped) == 1
        labels:
          severity: critical
        annotations:
          summary: ALL STOP is set
          description: "`treekeeper status` shows who set it and why; `treekeeper resume` lifts it."
      - alert: TreekeeperStalled
        expr: |
          max without (instance, pod, status, reason) (
            treekeeper_sync_status{reason="stalled"}
            unless ignoring (status, reason) treekeeper_health_status{reason=~"stopped|paused|failed"}
          ) == 1
        labels:
          severity: critical
        annotations:
          summary: treekeeper has been stalled for ten minutes
          description: "Check `treekeeper status` and the log for the cause."
      - alert: TreekeeperStateUnknown
        expr: |
          min without (instance, pod, node, pod_template_hash, controller_revision_hash) (
            max without (treekeeper_state) (treekeeper_state{treekeeper_state=~"unknown|unreachable"})
          ) == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: No replica can read or compare the cluster
          description: "Run `treekeeper status --server URL` to see the cause."
      - alert: TreekeeperDeploymentFailed
        expr: max without (instance, pod) (treekeeper_deployment_failed) == 1
        labels:
          severity: warning
        annotations:
          summary: The newest deployment has failed
          description: "`treekeeper status` shows why, and whether it was rolled back. Push a fix."
      - alert: TreekeeperStageStuck
        expr: max without (instance, pod) (treekeeper_stage_stuck) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Stage {{ $labels.stage }} is stuck"
          description: Its commit has not passed within the stage's timeout. `treekeeper fleet` names the cluster and the cause.
      - alert: TreekeeperHostFailed
        expr: max without (instance, pod) (treekeeper_hosts{state="failed"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} hosts report an error"
          description: "Run `treekeeper status` to see the hosts and their errors."
      - alert: TreekeeperHostsBehind
        expr: max without (instance, pod) (treekeeper_convergence_age_seconds) > 3600
        labels:
          severity: warning
        annotations:
          summary: Hosts have been behind the deployed version for an hour
          description: The next sync is blocked until they converge.
      - alert: TreekeeperDrift
        expr: max without (instance, pod) (treekeeper_drift_znodes) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} znodes differ from the deployed commit"
          description: "Run `treekeeper diff` to see the drift and the command that reverts it."
      - alert: TreekeeperReindexOwed
        expr: max without (instance, pod) (treekeeper_reindexes_owed) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} Solr collections owe a reindex"
          description: "Solr may refuse documents or return wrong results. `treekeeper status` shows the progress."
      - alert: TreekeeperContested
        expr: max without (instance, pod) (treekeeper_contested_paths) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} znodes drift again after every heal"
          description: Another client keeps overwriting znodes that are managed in git.
      - alert: TreekeeperGitStale
        expr: |
          time() - max without (instance, pod, node, pod_template_hash, controller_revision_hash) (max_over_time(treekeeper_git_last_success_timestamp_seconds[15m])) > 900
          and max without (instance, pod, node, pod_template_hash, controller_revision_hash) (max_over_time(treekeeper_git_last_success_timestamp_seconds[5m] offset 15m))
          unless max without (instance, pod, node, pod_template_hash, controller_revision_hash) (treekeeper_stopped) == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: Git has been unreachable for 15 minutes
          description: New commits are not fetched.
      - alert: TreekeeperNotificationFailed
        expr: max without (instance, pod) (treekeeper_notifications_disabled) == 1
        labels:
          severity: warning
        annotations:
          summary: "Notifications to {{ $labels.sink }} are disabled"
          description: The recipient responded with 410 Gone. Fix its configuration and reload treekeeper.
      - alert: TreekeeperNotificationRetried
        expr: max without (instance, pod) (increase(treekeeper_notifications_total{outcome="retried"}[15m])) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "Notifications to {{ $labels.sink }} have been failing for an hour"
          description: The log shows the recipient's response. Check its URL and token.
      - alert: TreekeeperPausedLong
        expr: max without (instance, pod) (treekeeper_paused) == 1
        for: 2h
        labels:
          severity: warning
        annotations:
          summary: The cluster has been paused for two hours
          description: Run `treekeeper status` to see each pause and the command that ends it.
