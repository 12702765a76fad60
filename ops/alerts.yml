# Alerts for Prometheus: add this file to `rule_files`. docs/operations.md says what to do about each.
groups:
  - name: libraft
    rules:
      - alert: LibraftNoLeader
        expr: libraft_group_leader == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Group {{ $labels.group }} has no leader that {{ $labels.instance }} knows of: nobody can write."
      - alert: LibraftNoFailureTolerated
        expr: libraft_group_failures_tolerated == 0 and libraft_group_voters > 2
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Group {{ $labels.group }} stops if one more member fails: a voter is down, cut off, behind, or has a bad disk."
      - alert: LibraftNodeFailed
        expr: libraft_failed == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is out of service, for example because its disk failed. Its log says why."
      - alert: LibraftGroupFailed
        expr: libraft_group_failed == 1
        labels: {severity: critical}
        annotations:
          summary: "Group {{ $labels.group }} is out of service on {{ $labels.instance }}. Its status and log say why."
      - alert: LibraftGroupWarning
        expr: libraft_group_warning == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Something keeps group {{ $labels.group }} on {{ $labels.instance }} from working normally. Its status says what."
      - alert: LibraftNodeNotReady
        expr: libraft_ready == 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not serve. `raftctl ready` says why."
      - alert: LibraftNodeNotHealthy
        expr: libraft_healthy == 0 and libraft_ready == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} serves, but needs attention. `raftctl health` says why."
      - alert: LibraftGroupsNotHealthy
        expr: libraft_unhealthy_groups > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Groups with a problem on {{ $labels.instance }}: {{ $value }}. `raftctl status` says why."
      - alert: LibraftLeaderChangesOften
        expr: increase(libraft_group_leader_changes_total[15m]) > 10
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} changes its leader again and again: look at the disks and the network."
      # With more than 16 groups, a group has series of its own only while it has a problem.
      - alert: LibraftLeadersChangeOften
        expr: increase(libraft_leader_changes_total[15m]) > 10 * max_over_time(libraft_groups[15m]) and libraft_groups > 16
        labels: {severity: warning}
        annotations:
          summary: "The groups of {{ $labels.instance }} change their leaders again and again: look at the disks and the network."
      - alert: LibraftNodeDrained
        expr: libraft_drained == 1
        for: 6h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is still drained. `raftctl undrain` lets it lead again."
      - alert: LibraftCatalogUnsettled
        expr: libraft_catalog_unsettled_groups > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Groups that still form or move: {{ $value }}. `raftctl groups --unsettled` on {{ $labels.instance }} says why."
      - alert: LibraftCatalogEvictionsPending
        expr: libraft_catalog_evictions > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Replicas that are still to be deleted: {{ $value }}. Their node is down, or its `raftctl health` says why."
      - alert: LibraftMemberLags
        expr: libraft_member_lag_entries > 10000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Member {{ $labels.peer }} of group {{ $labels.group }} lacks {{ $value }} entries, and does not catch up."
      - alert: LibraftDiskAlmostFull
        expr: libraft_disk_free_bytes < 2 * libraft_disk_free_bytes_min
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} is almost full. Soon it refuses entries."
      - alert: LibraftDiskSlow
        expr: histogram_quantile(0.99, rate(libraft_disk_sync_seconds_bucket[5m])) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "One write in a hundred takes more than 100 ms on the disk of {{ $labels.instance }}."
      - alert: LibraftDiskHangs
        expr: libraft_disk_wait_seconds > 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} does not answer."
      - alert: LibraftCertificateExpires
        expr: libraft_certificate_expiry_timestamp_seconds > 0 and libraft_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires in less than 14 days. Replace it while the node runs."
      - alert: LibraftBackupTooOld
        expr: libraft_group_backup_age_seconds > 2 * libraft_group_backup_interval_seconds
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "The last good backup of group {{ $labels.group }} is more than two intervals old. Its status on {{ $labels.instance }} says why."
      - alert: LibraftStoreAlmostFull
        expr: >-
          (libraft_store_used_bytes - libraft_store_history_bytes) / libraft_store_quota_bytes > 0.8
          or libraft_store_idempotency_bytes / libraft_store_idempotency_max_bytes > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The store in group {{ $labels.group }} is almost full. Soon it refuses writes. `raftctl store` shows its limits."
