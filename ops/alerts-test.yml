# promtool test rules ops/alerts-test.yml
rule_files: [alerts.yml]
evaluation_interval: 15s
tests:
  - interval: 15s
    input_series:
      - {series: 'libraft_group_leader{cluster="c",group="1",instance="a"}', values: '1 1 1 1 0 0 0 0 0 0'}
      - {series: 'libraft_group_failures_tolerated{cluster="c",group="1",instance="a"}', values: '1 1 0x12'}
      - {series: 'libraft_group_voters{cluster="c",group="1",instance="a"}', values: '3x14'}
      # A group of one never tolerates a failure, which is no news.
      - {series: 'libraft_group_failures_tolerated{cluster="c",group="2",instance="a"}', values: '0x14'}
      - {series: 'libraft_group_voters{cluster="c",group="2",instance="a"}', values: '1x14'}
      - {series: 'libraft_disk_free_bytes{cluster="c",instance="a"}', values: '100x14'}
      - {series: 'libraft_disk_free_bytes_min{cluster="c",instance="a"}', values: '60x14'}
      # One expires after 13 days, another never does.
      - {series: 'libraft_certificate_expiry_timestamp_seconds{cluster="c",instance="a"}', values: '1123200x14'}
      - {series: 'libraft_certificate_expiry_timestamp_seconds{cluster="c",instance="b"}', values: '0x14'}
    alert_rule_test:
      - {eval_time: 75s, alertname: LibraftNoLeader, exp_alerts: []}
      - eval_time: 2m
        alertname: LibraftNoLeader
        exp_alerts:
          - exp_labels: {cluster: c, severity: critical, group: "1", instance: a}
            exp_annotations:
              summary: "[c] Group 1 has no leader that a knows of: nobody can write."
              runbook: docs/runbooks/no-leader.md
      - eval_time: 2m
        alertname: LibraftNoFailureTolerated
        exp_alerts:
          - exp_labels: {cluster: c, severity: critical, group: "1", instance: a}
            exp_annotations:
              summary: "[c] Group 1 stops if one more member fails: a voter is down, cut off, behind, or has a bad disk."
              runbook: docs/runbooks/member-is-down.md
      - eval_time: 2m
        alertname: LibraftDiskAlmostFull
        exp_alerts:
          - exp_labels: {cluster: c, severity: critical, instance: a}
            exp_annotations:
              summary: "[c] The disk of a is almost full. Soon it refuses entries."
              runbook: docs/runbooks/disk-is-full.md
      - eval_time: 2m
        alertname: LibraftCertificateExpires
        exp_alerts:
          - exp_labels: {cluster: c, severity: warning, instance: a}
            exp_annotations:
              summary: "[c] The certificate of a expires in less than 14 days. Replace it while the node runs."
              runbook: docs/runbooks/nodes-do-not-connect.md
  - interval: 15s
    input_series:
      - {series: 'libraft_failed{cluster="c",instance="a"}', values: '0 1x60'}
      - {series: 'libraft_group_failed{cluster="c",group="1",instance="a"}', values: '0 1x60'}
      - {series: 'libraft_group_warning{cluster="c",group="1",instance="a"}', values: '0 1x60'}
      # Group 1 has a new leader every 30 seconds, and group 2 had one change.
      - {series: 'libraft_group_leader_changes_total{cluster="c",group="1",instance="a"}', values: '0+0.5x60'}
      - {series: 'libraft_group_leader_changes_total{cluster="c",group="2",instance="a"}', values: '1 2x60'}
      # Member 3 does not catch up. Member 2 has done so after a while.
      - {series: 'libraft_member_lag_entries{cluster="c",group="1",peer="3",instance="a"}', values: '20000x60'}
      - {series: 'libraft_member_lag_entries{cluster="c",group="1",peer="2",instance="a"}', values: '20000x20 0x40'}
      # One write in ten takes more than 100 ms on a, and none on b.
      - {series: 'libraft_disk_sync_seconds_bucket{cluster="c",le="0.1",instance="a"}', values: '0+90x60'}
      - {series: 'libraft_disk_sync_seconds_bucket{cluster="c",le="0.25",instance="a"}', values: '0+100x60'}
      - {series: 'libraft_disk_sync_seconds_bucket{cluster="c",le="+Inf",instance="a"}', values: '0+100x60'}
      - {series: 'libraft_disk_sync_seconds_bucket{cluster="c",le="0.1",instance="b"}', values: '0+100x60'}
      - {series: 'libraft_disk_sync_seconds_bucket{cluster="c",le="0.25",instance="b"}', values: '0+100x60'}
      - {series: 'libraft_disk_sync_seconds_bucket{cluster="c",le="+Inf",instance="b"}', values: '0+100x60'}
    alert_rule_test:
      - {eval_time: 0s, alertname: LibraftNodeFailed, exp_alerts: []}
      - eval_time: 1m
        alertname: LibraftNodeFailed
        exp_alerts:
          - exp_labels: {cluster: c, severity: critical, instance: a}
            exp_annotations:
              summary: "[c] a is out of service, for example because its disk failed. Its log says why."
              runbook: docs/runbooks/node-has-failed.md
      - eval_time: 1m
        alertname: LibraftGroupFailed
        exp_alerts:
          - exp_labels: {cluster: c, severity: critical, group: "1", instance: a}
            exp_annotations:
              summary: "[c] Group 1 is out of service on a. Its status and log say why."
              runbook: docs/runbooks/state-machine-fails.md
      - {eval_time: 4m, alertname: LibraftGroupWarning, exp_alerts: []}
      - eval_time: 6m
        alertname: LibraftGroupWarning
        exp_alerts:
          - exp_labels: {cluster: c, severity: warning, group: "1", instance: a}
            exp_annotations:
              summary: "[c] Something keeps group 1 on a from working normally. Its status says what."
              runbook: docs/runbooks/README.md
      - eval_time: 14m
        alertname: LibraftLeaderChangesOften
        exp_alerts:
          - exp_labels: {cluster: c, severity: warning, group: "1", instance: a}
            exp_annotations:
              summary: "[c] Group 1 changes its leader again and again: look at the disks and the network."
              runbook: docs/runbooks/no-leader.md
      - eval_time: 12m
        alertname: LibraftMemberLags
        exp_alerts:
          - exp_labels: {cluster: c, severity: warning, group: "1", peer: "3", instance: a}
            exp_annotations:
              summary: "[c] Member 3 of group 1 lacks 20000 entries, and does not catch up."
              runbook: docs/runbooks/member-lags.md
      - eval_time: 12m
        alertname: LibraftDiskSlow
        exp_alerts:
          - exp_labels: {cluster: c, severity: warning, instance: a}
            exp_annotations:
              summary: "[c] One write in a hundred takes more than 100 ms on the disk of a."
              runbook: docs/runbooks/disk-is-slow.md
  - interval: 15s
    input_series:
      # The disk of a hangs from the second minute on. That of b stalls once.
      - {series: 'libraft_disk_wait_seconds{cluster="c",instance="a"}', values: '0x4 15+15x56'}
      - {series: 'libraft_disk_wait_seconds{cluster="c",instance="b"}', values: '0x7 3 0x52'}
      - {series: 'libraft_disk_sync_seconds_bucket{cluster="c",le="0.1",instance="a"}', values: '0+100x4 400x56'}
      - {series: 'libraft_disk_sync_seconds_bucket{cluster="c",le="+Inf",instance="a"}', values: '0+100x4 400x56'}
    alert_rule_test:
      - eval_time: 2m
        alertname: LibraftDiskHangs
        exp_alerts:
          - exp_labels: {cluster: c, severity: critical, instance: a}
            exp_annotations:
              summary: "[c] The disk of a does not answer."
              runbook: docs/runbooks/disk-is-slow.md
      # A sync that never ends is never counted as slow.
      - {eval_time: 12m, alertname: LibraftDiskSlow, exp_alerts: []}
  - interval: 1m
    input_series:
      # a does not serve. b restarts, and catches up within five minutes. c serves with a warning.
      - {series: 'libraft_ready{cluster="c",instance="a"}', values: '1 0x20'}
      - {series: 'libraft_healthy{cluster="c",instance="a"}', values: '1 0x20'}
      - {series: 'libraft_ready{cluster="c",instance="b"}', values: '1x12 0x4 1x4'}
      - {series: 'libraft_healthy{cluster="c",instance="b"}', values: '1x12 0x4 1x4'}
      - {series: 'libraft_ready{cluster="c",instance="c"}', values: '1x21'}
      - {series: 'libraft_healthy{cluster="c",instance="c"}', values: '1 0x20'}
    alert_rule_test:
      - eval_time: 17m
        alertname: LibraftNodeNotReady
        exp_alerts:
          - exp_labels: {cluster: c, severity: critical, instance: a}
            exp_annotations:
              summary: "[c] a does not serve. `raftctl ready` says why."
              runbook: docs/runbooks/README.md
      - eval_time: 17m
        alertname: LibraftNodeNotHealthy
        exp_alerts:
          - exp_labels: {cluster: c, severity: warning, instance: c}
            exp_annotations:
              summary: "[c] c serves, but needs attention. `raftctl health` says why."
              runbook: docs/runbooks/README.md
  - interval: 1m
    input_series:
      # The backups of group 1 have stopped. Group 2 misses one.
      - {series: 'libraft_group_backup_age_seconds{cluster="c",group="1",instance="a"}', values: '0+60x150'}
      - {series: 'libraft_group_backup_interval_seconds{cluster="c",group="1",instance="a"}', values: '3600x150'}
      - {series: 'libraft_group_backup_age_seconds{cluster="c",group="2",instance="a"}', values: '0+60x125 0+60x24'}
      - {series: 'libraft_group_backup_interval_seconds{cluster="c",group="2",instance="a"}', values: '3600x150'}
    alert_rule_test:
      - {eval_time: 124m, alertname: LibraftBackupTooOld, exp_alerts: []}
      - eval_time: 140m
        alertname: LibraftBackupTooOld
        exp_alerts:
          - exp_labels: {cluster: c, severity: critical, group: "1", instance: a}
            exp_annotations:
              summary: "[c] The last good backup of group 1 is more than two intervals old. Its status on a says why."
              runbook: docs/runbooks/backups-fail.md
  - interval: 1m
    input_series:
      # The keys of store 1 take most of its quota. Store 2 has history, which is compacted.
      - {series: 'libraft_store_used_bytes{cluster="c",group="1",instance="a"}', values: '900x10'}
      - {series: 'libraft_store_history_bytes{cluster="c",group="1",instance="a"}', values: '10x10'}
      - {series: 'libraft_store_quota_bytes{cluster="c",group="1",instance="a"}', values: '1000x10'}
      - {series: 'libraft_store_used_bytes{cluster="c",group="2",instance="a"}', values: '850x10'}
      - {series: 'libraft_store_history_bytes{cluster="c",group="2",instance="a"}', values: '150x10'}
      - {series: 'libraft_store_quota_bytes{cluster="c",group="2",instance="a"}', values: '1000x10'}
    alert_rule_test:
      - eval_time: 8m
        alertname: LibraftStoreAlmostFull
        exp_alerts:
          - exp_labels: {cluster: c, severity: warning, group: "1", instance: a}
            exp_annotations:
              summary: "[c] The store in group 1 is almost full. Soon it refuses writes. `raftctl store` shows its limits."
              runbook: docs/runbooks/store-is-full.md
  - interval: 1m
    input_series:
      # Groups of a stay unhealthy, and their leaders keep changing. b restarts, and so has two
      # changes in each group.
      - {series: 'libraft_groups{cluster="c",instance="a"}', values: '1000x20'}
      - {series: 'libraft_unhealthy_groups{cluster="c",instance="a"}', values: '40x20'}
      - {series: 'libraft_leader_changes_total{cluster="c",instance="a"}', values: '0+1000x20'}
      - {series: 'libraft_groups{cluster="c",instance="b"}', values: '1000x20'}
      - {series: 'libraft_unhealthy_groups{cluster="c",instance="b"}', values: '0x14 900x2 0x2'}
      - {series: 'libraft_leader_changes_total{cluster="c",instance="b"}', values: '0x14 2000x5'}
    alert_rule_test:
      - eval_time: 17m
        alertname: LibraftGroupsNotHealthy
        exp_alerts:
          - exp_labels: {cluster: c, severity: warning, instance: a}
            exp_annotations:
              summary: "[c] Groups with a problem on a: 40. `raftctl status` says why."
              runbook: docs/runbooks/README.md
      - eval_time: 17m
        alertname: LibraftLeadersChangeOften
        exp_alerts:
          - exp_labels: {cluster: c, severity: warning, instance: a}
            exp_annotations:
              summary: "[c] The groups of a change their leaders again and again: look at the disks and the network."
              runbook: docs/runbooks/no-leader.md
  - interval: 1m
    input_series:
      # Two moves and a deletion wait for a node that is down, and nobody ends the drain.
      - {series: 'libraft_catalog_unsettled_groups{cluster="c",catalog="1",instance="a"}', values: '2x370'}
      - {series: 'libraft_catalog_evictions{cluster="c",catalog="1",instance="a"}', values: '1x370'}
      - {series: 'libraft_drained{cluster="c",instance="a"}', values: '1x370'}
    alert_rule_test:
      - {eval_time: 50m, alertname: LibraftCatalogUnsettled, exp_alerts: []}
      - {eval_time: 50m, alertname: LibraftCatalogEvictionsPending, exp_alerts: []}
      - {eval_time: 300m, alertname: LibraftNodeDrained, exp_alerts: []}
      - eval_time: 70m
        alertname: LibraftCatalogUnsettled
        exp_alerts:
          - exp_labels: {cluster: c, severity: warning, catalog: "1", instance: a}
            exp_annotations:
              summary: "[c] Groups that still form or move: 2. `raftctl groups --unsettled` on a says why."
              runbook: docs/runbooks/catalog-is-unsettled.md
      - eval_time: 70m
        alertname: LibraftCatalogEvictionsPending
        exp_alerts:
          - exp_labels: {cluster: c, severity: warning, catalog: "1", instance: a}
            exp_annotations:
              summary: "[c] Replicas that are still to be deleted: 1. Their node is down, or its `raftctl health` says why."
              runbook: docs/runbooks/catalog-is-unsettled.md
      - eval_time: 365m
        alertname: LibraftNodeDrained
        exp_alerts:
          - exp_labels: {cluster: c, severity: warning, instance: a}
            exp_annotations:
              summary: "[c] a is still drained. `raftctl undrain` lets it lead again."
              runbook: docs/operations/members.md
  - interval: 1m
    input_series:
      # After ten minutes, all of `orders` is down: one target fails, and the other is gone.
      - {series: 'libraft_info{cluster="orders",node="1",version="1",job="j",instance="a"}', values: '1x9 stale'}
      - {series: 'up{job="j",instance="a"}', values: '1x9 0x20'}
      - {series: 'libraft_info{cluster="orders",node="2",version="1",job="j",instance="b"}', values: '1x9 stale'}
      - {series: 'up{job="j",instance="b"}', values: '1x9 stale'}
      # Node 1 of `users` is upgraded and moves, and its old target stays. Node 2 is taken away.
      - {series: 'libraft_info{cluster="users",node="1",version="1",job="j",instance="c"}', values: '1x9 stale'}
      - {series: 'up{job="j",instance="c"}', values: '1x9 0x20'}
      - {series: 'libraft_info{cluster="users",node="1",version="2",job="j",instance="d"}', values: '_x10 1x20 stale'}
      - {series: 'libraft_info{cluster="users",node="2",version="1",job="j",instance="e"}', values: '1x9 stale'}
      # Another program is down.
      - {series: 'up{job="other",instance="f"}', values: '0x30'}
    alert_rule_test:
      - {eval_time: 9m, alertname: LibraftClusterDown, exp_alerts: []}
      - {eval_time: 9m, alertname: LibraftNodeDown, exp_alerts: []}
      - eval_time: 20m
        alertname: LibraftClusterDown
        exp_alerts:
          - exp_labels: {cluster: orders, severity: critical}
            exp_annotations:
              summary: "[orders] No node reports metrics: the cluster is down, or Prometheus cannot reach it."
              runbook: docs/runbooks/member-is-down.md
      - eval_time: 20m
        alertname: LibraftNodeDown
        exp_alerts:
          - exp_labels: {cluster: orders, severity: warning, node: "1", job: j, instance: a}
            exp_annotations:
              summary: "[orders] Node 1 at a is down, or Prometheus cannot reach it."
              runbook: docs/runbooks/member-is-down.md
      - {eval_time: 20m, alertname: LibraftNoMetrics, exp_alerts: []}
  - interval: 1m
    input_series:
      # Nothing has been up since Prometheus started.
      - {series: 'up{job="j",instance="a"}', values: '0x10'}
    alert_rule_test:
      - eval_time: 6m
        alertname: LibraftNoMetrics
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: "No node of any cluster has reported metrics in the last day, so no other alert can fire."
              runbook: docs/operations/monitoring.md
  - interval: 1m
    input_series:
      # Node 5 of `orders` is down, and the backups fail, while the leadership moves from a to b.
      - {series: 'libraft_unhealthy_members{cluster="orders",peer="5",instance="a"}', values: '1x12 stale'}
      - {series: 'libraft_unhealthy_members{cluster="orders",peer="5",instance="b"}', values: '_x13 1x7'}
      - {series: 'libraft_backup_failed_groups{cluster="orders",instance="a"}', values: '1x12 0x7'}
      - {series: 'libraft_backup_failed_groups{cluster="orders",instance="b"}', values: '0x12 1x7'}
      # Node 5 of `users` restarts, and one backup fails.
      - {series: 'libraft_unhealthy_members{cluster="users",peer="5",instance="c"}', values: '0x13 9x2 0x3'}
      - {series: 'libraft_backup_failed_groups{cluster="users",instance="c"}', values: '0x13 1x2 0x3'}
    alert_rule_test:
      - eval_time: 16m
        alertname: LibraftMemberNotHealthy
        exp_alerts:
          - exp_labels: {cluster: orders, severity: warning, peer: "5"}
            exp_annotations:
              summary: "[orders] Groups in which node 5 is down, cut off, behind, or has a bad disk: 1."
              runbook: docs/runbooks/member-is-down.md
      - eval_time: 16m
        alertname: LibraftBackupsFail
        exp_alerts:
          - exp_labels: {cluster: orders, severity: warning}
            exp_annotations:
              summary: "[orders] Replicas whose last backup or look at the archive has failed: 1. `raftctl status` on their nodes says why."
              runbook: docs/runbooks/backups-fail.md
