// Package node runs one member of a cluster inside a Go program. A single node is a whole cluster:
//
//	cfg := node.DefaultConfig()
//	cfg.DataDir = "leased-data"
//	cfg.ListenAPI = "127.0.0.1:0"
//	cfg.BootstrapExpect = 1
//	cfg.Isolation = &node.Isolation{}
//	n, err := node.Start(ctx, cfg)
//	...
//	defer n.Stop(ctx)
//	c, err := client.New([]string{n.APIAddr()})
//
// docs/integrations/go-node.md has a complete program. A program that only calls a cluster needs
// package client instead, and a test needs package clienttest.
//
// A node consists of Raft over a log on disk, gossip, the cluster clock, group commit and the gRPC
// API. It decides nothing about budgets, which is the job of package fsm. It upholds the protocol's
// rules that rest on leadership: R1, R2 and R3 of spec/spec-map.md.
//
// # The life of a node
//
//   - Start (start.go): it opens its data directory (datadir.go), listens, restores the state
//     machine, and joins raft and gossip. Config (config.go) says how.
//   - Found or join: new nodes find each other (finder.go, by gossip.go) and agree on who founds
//     the cluster (founding.go). The leader adds every later one, at first without a vote
//     (join.go).
//   - Lead: a new leader opens an epoch, and its clock starts at the cluster time that the log has
//     reached (R2, R3: leadership.go). Requests (proposal.go) gather in batches; each batch is
//     stamped when it closes, and committed as one entry (R1: committer.go). Reads are confirmed
//     by a majority (reads.go). The leader also follows the wall clocks (calendar.go); adds,
//     promotes and removes servers (membership.go, join.go, remove.go); and raises the version of
//     the state machine's rules once every server knows it. Below fsm.MinServingVersion it does
//     that before anything else (upgrade.go).
//   - Follow: it applies what the leader commits, and its API (service.go) forwards calls to the
//     leader.
//   - Stop (stop.go): it finishes what is queued, hands leadership over, takes a snapshot
//     (snapshot.go), and closes everything. Kill ends it as a crash would. It ends by itself if its
//     disk fails, or if its log or snapshot needs a newer release.
//
// No server is removed for being silent: one that is gone for good counts toward the quorum until
// an operator removes it.
package node
