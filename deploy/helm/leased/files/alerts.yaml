# Alerts for clusters that Prometheus scrapes as job "leased". With several clusters, give each target
# a "cluster" label. docs/reference/metrics.md describes the metrics.
groups:
  - name: leased
    rules:
      - alert: LeasedNodeDown
        expr: up{job="leased"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is down"
          action: Restart the node. The cluster stays available while it has a quorum.
      - alert: LeasedNoLeader
        # A node that is down has only the up series. A cluster has no voters before bootstrap.
        expr: |
          sum by (cluster) (leased_leader or 0 * up{job="leased"}) < 1
            unless max by (cluster) (leased_voters) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: The cluster has no leader, so limiters get no new credits
          action: Restore a majority of the nodes, and check that they can reach each other's Raft ports. If their data is lost, see docs/operations/backup.md.
      - alert: LeasedQuorumAtRisk
        expr: max by (cluster) (leased_voters_alive) - 1 <= max by (cluster) (leased_voters > 1) / 2
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: The cluster loses quorum if one more node fails
          action: Restart or replace the missing nodes (leased cluster members).
      - alert: LeasedMemberGone
        # A member that is no longer scraped, as after a StatefulSet scale-down, has no up series.
        expr: max by (cluster) (leased_voters) > max by (cluster) (leased_voters_alive)
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: A member has been down for an hour and still counts toward the quorum size
          action: Restart the node, or remove it permanently (leased cluster remove).
      - alert: LeasedNotReady
        expr: leased_ready == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is running but not ready"
          action: The node's /readyz endpoint gives the reason. Run leased doctor.
      - alert: LeasedElections
        # A bootstrap and a rolling restart cause one more term change than there are nodes.
        expr: max by (cluster) (changes(leased_raft_term[15m]) - leased_voters) > 1
        labels: {severity: warning}
        annotations:
          summary: Leader elections are frequent
          action: Check for slow disks, CPU saturation and packet loss.
      - alert: LeasedSlowDisk
        # 0.1024 is a bucket boundary. Quantiles between boundaries are interpolated.
        expr: histogram_quantile(0.99, rate(leased_disk_write_duration_seconds_bucket[5m])) > 0.1024
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The p99 disk write latency of {{ $labels.instance }} is above 0.1 s"
          action: Each grant waits for two synced writes. Give the node a dedicated disk.
      - alert: LeasedDiskStalled
        # A write that never returns is in no histogram. After 5 s the node is not ready.
        expr: leased_disk_stall_seconds >= 5
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} is stalled"
          action: Check the device or volume of its data directory. If it does not recover, replace the node.
      - alert: LeasedDiskFull
        expr: leased_disk_free_bytes < 1e9
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has less than 1 GB of free disk space"
          action: A node exits when its disk is full. Free some space, or move the node to a larger disk.
      - alert: LeasedClockDrift
        expr: abs(leased_clock_drift_ppm) > on(instance) group_left() leased_clock_drift_max_ppm / 2
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The clocks of {{ $labels.member }} and of the leader run at different rates"
          action: If drift passes the configured maximum, limits may be exceeded. Move the node to a host with a stable clock.
      - alert: LeasedCreditsUnaccounted
        expr: leased_credits_unaccounted != 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} granted credits that are neither spent, returned, expired nor outstanding"
          action: A limit may be exceeded. Keep the node's data directory, report the bug, and replace the node.
      - alert: LeasedReplicaDiverged
        expr: leased_health_condition{condition="replica_diverged"} == 1
        labels: {severity: critical}
        annotations:
          summary: "The state of {{ $labels.instance }} has diverged from the majority's"
          action: Stop the node, keep its data directory, remove the member and rejoin it with an empty directory (docs/operations/troubleshooting.md).
      - alert: LeasedDigestMismatch
        # It also fires if no digest has a majority, so that no node is known to have diverged.
        expr: max by (cluster) (leased_health_condition{condition="digest_mismatch"}) == 1
        labels: {severity: critical}
        annotations:
          summary: Replicas have different states at the same log index
          action: A limit may be exceeded. Run leased doctor, and see "Diverged replicas" in docs/operations/troubleshooting.md.
      - alert: LeasedStateInvalid
        expr: leased_health_condition{condition=~"invariant_violated|snapshot_rejected"} == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} reports {{ $labels.condition }}"
          action: Take a backup, and see "Invalid state" in docs/operations/troubleshooting.md.
      - alert: LeasedBackupTooOld
        # The job "leased-backup" is 'leased cluster schedule-backups --metrics-listen'.
        expr: |
          time() - leased_backup_last_success_timestamp_seconds > 2 * leased_backup_interval_seconds
            or up{job="leased-backup"} == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The newest backup of {{ $labels.instance }} is older than two intervals, or the scheduler is down"
          action: The scheduler's log gives the reason. A restore loses all changes since the last backup.
      - alert: LeasedCertificateExpiring
        # 30 days ahead, or a fifth of the certificate's lifetime if that is shorter.
        expr: leased_health_condition{condition="certificate_expiring"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A certificate in the chain of {{ $labels.instance }} expires soon"
          action: leased doctor names the certificate and its file. Renew it (docs/operations/tls.md).
      - alert: LeasedCertificateExpired
        expr: leased_tls_certificate_expiry_timestamp_seconds < time()
        labels: {severity: critical}
        annotations:
          summary: "A certificate in the chain of {{ $labels.instance }} has expired"
          action: Clients and other nodes reject new connections. Renew the certificate (docs/operations/tls.md).
      - alert: LeasedCertificateReloadFailed
        expr: leased_health_condition{condition="certificate_reload_failed"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has rejected its new certificate files"
          action: leased doctor gives the reason. Correct the files before the node restarts or its certificate expires.
      - alert: LeasedBehind
        # Nodes are scraped at different times, so compare with the commit index of two minutes ago.
        # Some entries are internal to Raft and are never applied.
        expr: |
          max by (cluster) (leased_raft_commit_index offset 2m)
            - on (cluster) group_right() leased_raft_applied_index > 100
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is lagging behind the Raft log"
          action: The node cannot take over as leader. Check its disk, CPU and network.
      - alert: LeasedTableFull
        expr: max by (cluster, table) (leased_table_entries / leased_table_entries_max) > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The table of {{ $labels.table }} is nearly full: new entries will be rejected"
          action: See docs/reference/system-limits.md.
      - alert: LeasedBudgetNearlyFull
        expr: max by (cluster, budget, store) (leased_budget_store_bytes / leased_budget_store_max_bytes) > 0.7
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Budget {{ $labels.budget }} uses over 70 % of the memory for its {{ $labels.store }}"
          action: A full budget rejects new keys, and a full history loses the keys of old days. leased doctor gives the remedy.
      - alert: LeasedReleasesDiffer
        expr: count by (cluster) (count by (cluster, version) (leased_build_info)) > 1
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: Nodes have run different releases for a day
          action: Finish the upgrade. The cluster version is raised only when all nodes support it.
