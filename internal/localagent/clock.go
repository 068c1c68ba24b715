package localagent

import (
	"encoding/json"
	"os"
	"sync"
	"time"

	"github.com/leased-io/leased/core/budget"
)

// maxDowntime ends every window, and keeps a wrong wall clock from overflowing cluster time.
const maxDowntime = 2 * budget.MaxPer

// checkpoint is the content of clockFile.
type checkpoint struct {
	Cluster budget.Instant `json:"cluster_time_ns"`
	Wall    time.Time      `json:"wall_time"`
}

// clock makes cluster time include the time in which no agent ran.
//
// A cluster must not do that (R2): its nodes' wall clocks differ, and a jump would expire leases
// that are still in use. Here both readings are from one host, and the only holder has exited with
// the previous node.
type clock struct {
	dir  Dir
	mono func() time.Duration
	wall func() time.Time

	mu      sync.Mutex
	resumed bool
	base    budget.Instant // cluster time when mono returned start
	start   time.Duration
}

// resume is node.Isolation.Resume. Without a valid checkpoint, it counts no downtime.
func (c *clock) resume(logged budget.Instant) budget.Instant {
	var last checkpoint
	data, err := os.ReadFile(c.dir.file(clockFile))
	valid := err == nil && json.Unmarshal(data, &last) == nil && !last.Wall.IsZero()
	c.mu.Lock()
	defer c.mu.Unlock()
	now := logged
	if c.resumed { // a later epoch of this process, whose holder is alive
		now = c.nowLocked()
	} else if valid {
		now = last.Cluster.Add(min(max(0, c.wall().Sub(last.Wall)), maxDowntime))
	}
	c.resumed, c.base, c.start = true, max(now, logged), c.mono()
	return c.base
}

func (c *clock) nowLocked() budget.Instant { return c.base.Add(c.mono() - c.start) }

// save writes a checkpoint. An older one is as good, unless the wall clock has been stepped since.
func (c *clock) save() error {
	c.mu.Lock()
	resumed, now := c.resumed, checkpoint{c.nowLocked(), c.wall()}
	c.mu.Unlock()
	if !resumed {
		return nil
	}
	data, err := json.Marshal(now)
	if err != nil {
		return err
	}
	return c.dir.writeFile(clockFile, data)
}
