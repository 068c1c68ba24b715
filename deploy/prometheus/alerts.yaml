# Alerts for clusters that Prometheus scrapes as job "leased". The targets of several clusters have a
# label "cluster" that tells them apart. docs/metrics.md says what each series is.
groups:
  - name: leased
    rules:
      - alert: LeasedNodeDown
        expr: up{job="leased"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          action: Start it again. The cluster serves while a majority is there.
      - alert: LeasedNoLeader
        # A node that is down has no series but up. A cluster that was never founded has no voters.
        expr: |
          sum by (cluster) (leased_leader or 0 * up{job="leased"}) < 1
            unless max by (cluster) (leased_voters) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: Nobody leads, so no limiter gets new credits
          action: Bring a majority of the nodes back, and see that they reach each other's Raft ports.
      - alert: LeasedQuorumAtRisk
        expr: max by (cluster) (leased_voters_alive) - 1 <= max by (cluster) (leased_voters > 1) / 2
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: One more node lost, and nothing is decided any more
          action: Bring the missing nodes back, or replace them (leased cluster members).
      - alert: LeasedMemberGone
        # One that is no target any more, as after a StatefulSet was scaled down, has no series up.
        expr: max by (cluster) (leased_voters) > max by (cluster) (leased_voters_alive)
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: A member has been gone for an hour, and every majority still counts it
          action: Bring it back, or take it out for good (leased cluster remove).
      - alert: LeasedNotReady
        expr: leased_ready == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} runs, and is not ready"
          action: Its /readyz says why. Run leased doctor.
      - alert: LeasedElections
        # To found a cluster and then restart each node takes one change more than there are nodes.
        expr: max by (cluster) (changes(leased_raft_term[15m]) - leased_voters) > 1
        labels: {severity: warning}
        annotations:
          summary: Leaders change again and again
          action: Look for slow disks, busy processors and a lossy network.
      - alert: LeasedSlowDisk
        # 0.1024 is a bound of the histogram. Quantiles between two of them are guesses.
        expr: histogram_quantile(0.99, rate(leased_disk_write_duration_seconds_bucket[5m])) > 0.1024
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Synced writes of {{ $labels.instance }} take over 0.1 s"
          action: Each grant waits for two of them. Give the node a disk of its own.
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
          summary: "{{ $labels.instance }} has less than 1 GB left for its log"
          action: A node whose disk is full ends. Free some space, or move it to a larger disk.
      - alert: LeasedClockDrift
        expr: abs(leased_clock_drift_ppm) > on(instance) group_left() leased_clock_drift_max_ppm / 2
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The clocks of {{ $labels.member }} and of the leader run at different rates"
          action: Beyond the bound limits may be exceeded. Move the node to a host with a sound clock.
      - alert: LeasedCreditsUnaccounted
        expr: leased_credits_unaccounted != 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} granted credits that are neither spent, returned, expired nor out"
          action: A limit may be exceeded. Keep the node's data directory, report it, and replace the node.
      - alert: LeasedReplicaDiverged
        expr: leased_health_condition{condition="replica_diverged"} == 1
        labels: {severity: critical}
        annotations:
          summary: "The state of {{ $labels.instance }} has diverged from the majority's"
          action: Stop it, keep its data directory, remove it and let it join with an empty one (docs/failures.md).
      - alert: LeasedDigestMismatch
        # It also fires if no digest has a majority, so that no node is known to have diverged.
        expr: max by (cluster) (leased_health_condition{condition="digest_mismatch"}) == 1
        labels: {severity: critical}
        annotations:
          summary: Replicas have different states at the same log index
          action: A limit may be exceeded. Run leased doctor, and see "Diverged replicas" in docs/failures.md.
      - alert: LeasedCertificateExpiring
        # 30 days ahead, or a fifth of the certificate's lifetime if that is shorter.
        expr: leased_health_condition{condition="certificate_expiring"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A certificate in the chain of {{ $labels.instance }} expires soon"
          action: leased doctor names the certificate and its file. Renew it (docs/tls.md).
      - alert: LeasedCertificateExpired
        expr: leased_tls_certificate_expiry_timestamp_seconds < time()
        labels: {severity: critical}
        annotations:
          summary: "A certificate in the chain of {{ $labels.instance }} has expired"
          action: Clients and other nodes refuse new connections. Renew it (docs/tls.md).
      - alert: LeasedCertificateReloadFailed
        expr: leased_health_condition{condition="certificate_reload_failed"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has rejected its new certificate files"
          action: leased doctor says why. Correct the files before the node restarts or its certificate expires.
      - alert: LeasedBehind
        # Nodes are scraped at different times, so this is about what a majority had two minutes ago.
        # Some entries are raft's own, and applied nowhere.
        expr: |
          max by (cluster) (leased_raft_commit_index offset 2m)
            - on (cluster) group_right() leased_raft_applied_index > 100
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not keep up with the log"
          action: It cannot take over as leader. Look at its disk, its processors and its network.
      - alert: LeasedTableFull
        expr: max by (cluster, table) (leased_table_entries / leased_table_entries_max) > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The table of {{ $labels.table }} is nearly full: new ones will be refused"
          action: See docs/bounds.md.
      - alert: LeasedReleasesDiffer
        expr: count by (cluster) (count by (cluster, version) (leased_build_info)) > 1
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: Nodes have run different releases for a day
          action: Finish the upgrade. New rules wait until all nodes know them.
