# Alerts for Prometheus: add this file to `rule_files`. The annotation `runbook` is the page of
# the manual that says what to do.
# Every series has the label `cluster`. If your targets have one too, set `honor_labels` for them.
groups:
  - name: libraft
    rules:
      # A node that is down reports nothing, and may have left the list of targets. So these three
      # go by the nodes that have reported in the last day.
      - alert: LibraftClusterDown
        expr: count by (cluster) (last_over_time(libraft_info[1d])) unless on (cluster) libraft_info
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "[{{ $labels.cluster }}] No node reports metrics: the cluster is down, or Prometheus cannot reach it."
          runbook: docs/runbooks/member-is-down.md
      - alert: LibraftNodeDown
        expr: >-
          count by (cluster, node, job, instance) (last_over_time(libraft_info[1d]))
          and on (job, instance) up == 0 unless on (cluster, node) libraft_info
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "[{{ $labels.cluster }}] Node {{ $labels.node }} at {{ $labels.instance }} is down, or Prometheus cannot reach it."
          runbook: docs/runbooks/member-is-down.md
      - alert: LibraftNoMetrics
        expr: absent_over_time(libraft_info[1d])
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "No node of any cluster has reported metrics in the last day, so no other alert can fire."
          runbook: docs/operations/monitoring.md
      # Summed over the leaders, so that it is one alert for a node, whoever leads.
      - alert: LibraftMemberNotHealthy
        expr: sum by (cluster, peer) (libraft_unhealthy_members) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "[{{ $labels.cluster }}] Groups in which node {{ $labels.peer }} is down, cut off, behind, or has a bad disk: {{ $value }}."
          runbook: docs/runbooks/member-is-down.md
      - alert: LibraftNoLeader
        expr: libraft_group_leader == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "[{{ $labels.cluster }}] Group {{ $labels.group }} has no leader that {{ $labels.instance }} knows of: nobody can write."
          runbook: docs/runbooks/no-leader.md
      - alert: LibraftNoFailureTolerated
        expr: libraft_group_failures_tolerated == 0 and libraft_group_voters > 2
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "[{{ $labels.cluster }}] Group {{ $labels.group }} stops if one more member fails: a voter is down, cut off, behind, or has a bad disk."
          runbook: docs/runbooks/member-is-down.md
      - alert: LibraftNodeFailed
        expr: libraft_failed == 1
        labels: {severity: critical}
        annotations:
          summary: "[{{ $labels.cluster }}] {{ $labels.instance }} is out of service, for example because its disk failed. Its log says why."
          runbook: docs/runbooks/node-has-failed.md
      - alert: LibraftGroupFailed
        expr: libraft_group_failed == 1
        labels: {severity: critical}
        annotations:
          summary: "[{{ $labels.cluster }}] Group {{ $labels.group }} is out of service on {{ $labels.instance }}. Its status and log say why."
          runbook: docs/runbooks/state-machine-fails.md
      - alert: LibraftGroupWarning
        expr: libraft_group_warning == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "[{{ $labels.cluster }}] Something keeps group {{ $labels.group }} on {{ $labels.instance }} from working normally. Its status says what."
          runbook: docs/runbooks/README.md
      - alert: LibraftNodeNotReady
        expr: libraft_ready == 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "[{{ $labels.cluster }}] {{ $labels.instance }} does not serve. `raftctl ready` says why."
          runbook: docs/runbooks/README.md
      - alert: LibraftNodeNotHealthy
        expr: libraft_healthy == 0 and libraft_ready == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "[{{ $labels.cluster }}] {{ $labels.instance }} serves, but needs attention. `raftctl health` says why."
          runbook: docs/runbooks/README.md
      - alert: LibraftGroupsNotHealthy
        expr: libraft_unhealthy_groups > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "[{{ $labels.cluster }}] Groups with a problem on {{ $labels.instance }}: {{ $value }}. `raftctl status` says why."
          runbook: docs/runbooks/README.md
      - alert: LibraftLeaderChangesOften
        expr: increase(libraft_group_leader_changes_total[15m]) > 10
        labels: {severity: warning}
        annotations:
          summary: "[{{ $labels.cluster }}] Group {{ $labels.group }} changes its leader again and again: look at the disks and the network."
          runbook: docs/runbooks/no-leader.md
      # With more than 16 groups, a group has series of its own only while it has a problem.
      - alert: LibraftLeadersChangeOften
        expr: increase(libraft_leader_changes_total[15m]) > 10 * max_over_time(libraft_groups[15m]) and libraft_groups > 16
        labels: {severity: warning}
        annotations:
          summary: "[{{ $labels.cluster }}] The groups of {{ $labels.instance }} change their leaders again and again: look at the disks and the network."
          runbook: docs/runbooks/no-leader.md
      - alert: LibraftNodeDrained
        expr: libraft_drained == 1
        for: 6h
        labels: {severity: warning}
        annotations:
          summary: "[{{ $labels.cluster }}] {{ $labels.instance }} is still drained. `raftctl undrain` lets it lead again."
          runbook: docs/operations/members.md
      - alert: LibraftCatalogUnsettled
        expr: libraft_catalog_unsettled_groups > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "[{{ $labels.cluster }}] Groups that still form or move: {{ $value }}. `raftctl groups --unsettled` on {{ $labels.instance }} says why."
          runbook: docs/runbooks/catalog-is-unsettled.md
      - alert: LibraftCatalogEvictionsPending
        expr: libraft_catalog_evictions > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "[{{ $labels.cluster }}] Replicas that are still to be deleted: {{ $value }}. Their node is down, or its `raftctl health` says why."
          runbook: docs/runbooks/catalog-is-unsettled.md
      - alert: LibraftMemberLags
        expr: libraft_member_lag_entries > 10000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "[{{ $labels.cluster }}] Member {{ $labels.peer }} of group {{ $labels.group }} lacks {{ $value }} entries, and does not catch up."
          runbook: docs/runbooks/member-lags.md
      - alert: LibraftDiskAlmostFull
        expr: libraft_disk_free_bytes < 2 * libraft_disk_free_bytes_min
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "[{{ $labels.cluster }}] The disk of {{ $labels.instance }} is almost full. Soon it refuses entries."
          runbook: docs/runbooks/disk-is-full.md
      - alert: LibraftDiskSlow
        expr: histogram_quantile(0.99, rate(libraft_disk_sync_seconds_bucket[5m])) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "[{{ $labels.cluster }}] One write in a hundred takes more than 100 ms on the disk of {{ $labels.instance }}."
          runbook: docs/runbooks/disk-is-slow.md
      - alert: LibraftDiskHangs
        expr: libraft_disk_wait_seconds > 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "[{{ $labels.cluster }}] The disk of {{ $labels.instance }} does not answer."
          runbook: docs/runbooks/disk-is-slow.md
      - alert: LibraftCertificateExpires
        expr: libraft_certificate_expiry_timestamp_seconds > 0 and libraft_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "[{{ $labels.cluster }}] The certificate of {{ $labels.instance }} expires in less than 14 days. Replace it while the node runs."
          runbook: docs/runbooks/nodes-do-not-connect.md
      - alert: LibraftBackupTooOld
        expr: libraft_group_backup_age_seconds > 2 * libraft_group_backup_interval_seconds
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "[{{ $labels.cluster }}] The last good backup of group {{ $labels.group }} is more than two intervals old. Its status on {{ $labels.instance }} says why."
          runbook: docs/runbooks/backups-fail.md
      - alert: LibraftBackupsFail
        expr: sum by (cluster) (libraft_backup_failed_groups) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "[{{ $labels.cluster }}] Replicas whose last backup or look at the archive has failed: {{ $value }}. `raftctl status` on their nodes says why."
          runbook: docs/runbooks/backups-fail.md
      - alert: LibraftStoreAlmostFull
        expr: >-
          (libraft_store_used_bytes - libraft_store_history_bytes) / libraft_store_quota_bytes > 0.8
          or libraft_store_idempotency_bytes / libraft_store_idempotency_max_bytes > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "[{{ $labels.cluster }}] The store in group {{ $labels.group }} is almost full. Soon it refuses writes. `raftctl store` shows its limits."
          runbook: docs/runbooks/store-is-full.md
