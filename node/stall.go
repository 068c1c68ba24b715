package node

import "time"

// diskStallThreshold is how long a disk write may be pending before the disk counts as stalled.
const diskStallThreshold = 2 * time.Second

// diskStall returns how long the oldest unfinished write to the log, the stable store or a snapshot
// has been pending, or 0 if there is none. It never waits for the disk or for Raft's main loop.
func (n *Node) diskStall() time.Duration {
	return max(n.durable.Pending.Oldest(), n.snapshotWrites.Oldest())
}
