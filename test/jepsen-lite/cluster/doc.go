// Package cluster tests that whole nodes and clients survive faults, in virtual time. It runs three
// or five real nodes with hashicorp/raft over an in-memory network, and real clients that call them
// over gRPC. Clocks drift as far as they may, and can pause between a timestamp and its append.
//
// A run alternates between two phases. First, faults of nodes, clients and budgets strike
// concurrently (see storm). Then everything is healed, and every limiter must be served within two
// windows. In some runs servers also join, leave and are replaced, through an in-memory directory
// in place of gossip. In some, the whole cluster is lost and another is restored from a backup.
//
// Run checks each run:
//
//   - The trace checker finds the trace valid, whole and as a random suffix.
//   - The replicas agree, in their status and on their disks.
//   - Every acknowledged change of a budget is there.
//   - What each client counted matches the admissions in its trace.
//   - No lease of a lost cluster is used after the first grant of the restored one.
//
// TestLinearizable checks strict counters and edits with Porcupine. Healthy runs a caller's
// workload on the same nodes without faults, for package efficiency.
//
// A disk keeps what was synced when its node loses power. With Options.NoSync it does not, and runs
// must fail.
//
// A run takes place in a testing/synctest bubble, where minutes of cluster time take a second. The
// seed determines the faults but not the scheduling of goroutines, so a replay may differ. No lock
// that others wait for may be held while a clock sleeps, because virtual time would stop.
package cluster
