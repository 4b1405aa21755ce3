# Alerts about `treekeeper serve`. Replicas of one cluster share one alert: labels that tell them apart are dropped.
# Scrape each cluster with a label of its own if there are several.
#
# A timestamp is 0 from the start of a daemon until its first success. Rules about timestamps therefore take the newest
# value of their whole period, which survives a restart, and hold only if the metric existed before that period.
groups:
  - name: treekeeper
    rules:
      - alert: TreekeeperDown
        expr: absent(treekeeper_build_info)
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: No treekeeper answers
          description: New commits are not deployed, and drift is not seen.
      - alert: TreekeeperNotReconciling
        expr: |
          time() - max without (instance, pod) (max_over_time(treekeeper_reconcile_last_completed_timestamp_seconds[10m])) > 600
          and max without (instance, pod) (max_over_time(treekeeper_reconcile_last_completed_timestamp_seconds[5m] offset 10m))
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: No look at the newest commit has succeeded for ten minutes
          description: The log of treekeeper says why; so does /readyz.
      - alert: TreekeeperOutOfSync
        expr: max without (instance, pod, treekeeper_state) (treekeeper_state{treekeeper_state=~"applying|blocked|pending"}) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The newest commit is not deployed
          description: "`treekeeper plan` shows what would be deployed, and what refuses it."
      - alert: TreekeeperStopped
        expr: max without (instance, pod) (treekeeper_stopped) == 1
        labels:
          severity: critical
        annotations:
          summary: ALL STOP is set
          description: "`treekeeper status` shows who set it and why; `treekeeper resume` lifts it."
      - alert: TreekeeperStalled
        expr: max without (instance, pod, treekeeper_state) (treekeeper_state{treekeeper_state="stalled"}) == 1
        labels:
          severity: critical
        annotations:
          summary: Nothing has succeeded for ten minutes
          description: "`treekeeper status` and the log say what fails."
      - alert: TreekeeperStateUnknown
        expr: min without (instance, pod, treekeeper_state) (treekeeper_state{treekeeper_state="unknown"}) == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: No replica can read or compare the cluster
          description: "`treekeeper status --server URL` says what fails."
      - alert: TreekeeperHostFailed
        expr: max without (instance, pod) (treekeeper_hosts{state="failed"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} hosts report an error"
          description: "`treekeeper status` shows which."
      - alert: TreekeeperHostsBehind
        expr: max without (instance, pod) (treekeeper_convergence_age_seconds) > 3600
        labels:
          severity: warning
        annotations:
          summary: Hosts have not reached the deployed version for an hour
          description: The next commit waits for them.
      - alert: TreekeeperDrift
        expr: max without (instance, pod) (treekeeper_drift_znodes) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} znodes differ from the deployed commit"
          description: "`treekeeper diff` shows them, `treekeeper sync --repair` repairs them."
      - alert: TreekeeperContested
        expr: max without (instance, pod) (treekeeper_contested_paths) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} znodes are changed back after every heal"
          description: Another program writes what the commit defines.
      - alert: TreekeeperGitStale
        expr: |
          time() - max without (instance, pod) (max_over_time(treekeeper_git_last_success_timestamp_seconds[15m])) > 900
          and max without (instance, pod) (max_over_time(treekeeper_git_last_success_timestamp_seconds[5m] offset 15m))
          unless max without (instance, pod) (treekeeper_stopped) == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: Git has not answered for 15 minutes
          description: New commits are not seen.
      - alert: TreekeeperNotificationFailed
        expr: max without (instance, pod) (treekeeper_notifications_total{outcome="disabled"}) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.sink }} takes no notifications any more"
          description: It answered 410 Gone. Correct its configuration and reload treekeeper.
      - alert: TreekeeperNotificationRetried
        expr: max without (instance, pod) (increase(treekeeper_notifications_total{outcome="retried"}[15m])) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "Notifications to {{ $labels.sink }} have been failing for an hour"
          description: The log says what it answered. Check its address and its token.
      - alert: TreekeeperPausedLong
        expr: max without (instance, pod) (treekeeper_paused) == 1
        for: 2h
        labels:
          severity: warning
        annotations:
          summary: The cluster has been paused for two hours
          description: The next sync ends it.
