// Package process tests real processes with real disks, signals, sockets and clocks. It runs only
// on Linux, and its campaigns need the build tags integration and nightly. Package cluster covers
// the faults that virtual time can inject.
//
// A campaign starts three or five nodes and several client processes. Most nodes are `leased
// serve`; the others, and the clients, are the program in package actor, which can skew its clock.
// In each round the campaign injects faults that are drawn from a seed, heals them, and requires
// that every limiter is served in time. Launch runs a campaign and returns its Result.
//
// # Isolation
//
// The campaign's controller, the stage, is the first process of new PID, mount and network
// namespaces, so the kernel removes everything when the stage ends. Each process has a network
// namespace too, with a TUN device whose other end the stage holds. A seccomp listener sends the
// nodes' fsync and fdatasync calls to the stage. Names resolve through a hosts file of the stage.
// If the system forbids one of these, the campaign runs without it, and Result.Without says so.
//
// # Faults
//
//   - Processes are killed, stopped, restarted and starved.
//   - Packets are dropped by direction, delayed, reordered and duplicated.
//   - Syncs stall or fail, a disk fills up, and a crashed node's log is deleted, truncated or
//     corrupted, after which the node must not start. Nodes alternate between both log stores.
//   - Servers join, leave, are replaced, and get certificates one after the other.
//   - Guests appear: another cluster with a member's name and old address, a copied configuration,
//     or a copied data directory. No client may use their grants.
//   - The cluster is lost with all its disks, and a new one is restored from a recent backup while
//     the clients keep running. Each cluster has its own trace.
//
// # Checks
//
// The trace checker must find the trace of each cluster valid. In addition:
//
//   - Every limiter is served from a new grant within a stated time of each healing.
//   - All replicas end with the same digest.
//   - What each client counted matches the admissions in its trace.
//   - No process exits by itself, except after a disk failure.
//   - No lease of a lost cluster is used after the first grant of the restored one.
//
// # Other campaigns
//
// With Options.Kills, a campaign only removes leaders, and measures the gaps between grants.
//
// With Options.Soak, it runs a low load on each kind of limit, with TLS, an open status page and
// Prometheus scrapes. An operator renews certificates, changes the CA, replaces members, restarts
// nodes, takes backups and edits budgets, as the manual describes. In addition to the checks above,
// no process may grow, and no client may go long without an admission.
//
// With Options.Alerts, it provokes each alert of deploy/prometheus under a real Prometheus, with
// shortened durations. No alert may fire during a rolling restart, or for two healthy clusters
// beside it. This campaign runs a node with a planted bug, so its trace is not checked.
package process
