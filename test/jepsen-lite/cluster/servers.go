package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync/atomic"

	"github.com/leased-io/leased/node"
)

// maxServers bounds the servers of a cluster, those that were removed and still run among them.
const maxServers = 7

// server is a place for a node: what stays when the node ends.
type server struct {
	id      string
	founder bool
	nap     *sleeper
	// wallError is how far its host's wall clock is ahead.
	wallError atomic.Int64
	// stopping is a lock that is held while its node stops. Waiting for a mutex would stop virtual
	// time, so it is a channel of size 1.
	stopping chan struct{}

	// The rest is guarded by the lock of nodes.
	disk     *disk
	role     role
	voted    bool // it is a founder or was seen to have a vote, and has not been replaced since
	starting bool // a life is about to begin: no two share a disk
	// boots counts the reboots of its host. clockOffset is that of the last boot's monotonic clock.
	boots, clockOffset int64
}

// role is what a server is to its cluster, as far as the cluster was asked.
type role uint8

const (
	// member: it founded the cluster or was started to join it, and nobody asked to remove it.
	member role = iota
	// leaving: it was asked to be removed, and nobody knows whether it was.
	leaving
	// removed: it is no member any more, and runs on.
	removed
	// ended: it was removed, or its whole cluster was lost, and it is over for good.
	ended
)

// recruit makes a server, on an empty disk.
func (c *nodes) recruit(founder bool) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	id := fmt.Sprintf("n%d", len(c.servers)+1)
	seed := c.o.clockSeed(len(c.servers))
	s := &server{id: id, founder: founder, voted: founder, disk: newDisk(c.o.NoSync),
		nap: newSleeper(c, id, seed), stopping: make(chan struct{}, 1)}
	s.wallError.Store(c.o.wallError(rand.New(rand.NewPCG(seed, 0xa11))))
	c.servers = append(c.servers, s)
	c.net.admit(id)
	return id
}

// server returns the server of that id.
func (c *nodes) server(id string) *server {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.servers {
		if s.id == id {
			return s
		}
	}
	panic("cluster: no server " + id)
}

// disk is what a server writes to.
func (c *nodes) disk(id string) *disk {
	s := c.server(id)
	c.mu.Lock()
	defer c.mu.Unlock()
	return s.disk
}

// wipe gives a server that is down another disk, which is empty.
func (c *nodes) wipe(id string) {
	s, empty := c.server(id), newDisk(c.o.NoSync)
	c.mu.Lock()
	defer c.mu.Unlock()
	s.disk = empty
}

// in returns the servers of those roles, in the order in which they were made.
func (c *nodes) in(roles ...role) (ids []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.servers {
		if slices.Contains(roles, s.role) {
			ids = append(ids, s.id)
		}
	}
	return ids
}

// members are the servers that belong to the cluster, or may yet.
func (c *nodes) members() []string { return c.in(member, leaving) }

// become gives a server a role. One that has ended stays so.
func (c *nodes) become(id string, r role) {
	s := c.server(id)
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.role != ended {
		s.role = r
	}
}

// end ends a server for good, as a crash would. Of its disk and its place nothing is kept.
func (c *nodes) end(id string) {
	c.become(id, ended)
	c.kill(id)
	c.wipe(id)
	c.net.dismiss(id)
}

// retire ends a server that is no member. Who looked for it finds another.
func (c *nodes) retire(id string) {
	c.end(id)
	if left := c.members(); len(left) > 0 {
		c.wires.move(apiAddress(id), apiAddress(left[len(left)-1]))
	}
}

// point has those who look for servers that have ended find some that vote, each another one, as
// whoever keeps names up to date sees to. Meanwhile all of them may have been led to a server that
// is no member, and knows of none.
func (c *nodes) point(ctx context.Context) error {
	var voters []string
	for waited := look * 0; len(voters) == 0; waited += look {
		if waited >= waitTimeout || ctx.Err() != nil {
			return errors.New("cluster: nobody leads")
		}
		pause(ctx, look)
		voters = c.voters()
	}
	for i, id := range c.in(ended) {
		c.wires.move(apiAddress(id), apiAddress(voters[i%len(voters)]))
	}
	return nil
}

// votes reports whether the cluster's leader counts on a server's vote.
func (c *nodes) votes(id string) bool { return slices.Contains(c.voters(), id) }

// voters are those that vote, as the leader has it; nobody if nobody leads.
func (c *nodes) voters() (ids []string) {
	for _, n := range c.up() {
		if !n.IsLeader() {
			continue
		}
		for _, m := range n.Status().Members {
			if m.Voter {
				ids = append(ids, m.ID)
			}
		}
		break
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.servers {
		s.voted = s.voted || slices.Contains(ids, s.id)
	}
	return ids
}

// assembled waits until those vote that are members, and nobody else. A newcomer that the cluster
// refuses is given another disk.
func (c *nodes) assembled(ctx context.Context) error {
	want := c.in(member)
	slices.Sort(want)
	var got []string
	for waited := look * 0; waited < waitTimeout && ctx.Err() == nil; waited += look {
		if got = c.voters(); slices.Equal(got, want) {
			return nil
		}
		for _, n := range c.up() {
			if err := c.welcome(ctx, n); err != nil {
				return err
			}
		}
		pause(ctx, look)
	}
	return fmt.Errorf("cluster: the voters are %v, want %v", got, want)
}

// logger returns a node's logger, which only fills c.replaceable.
func (c *nodes) logger() *slog.Logger {
	note := func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == "unreachable" {
			c.replaceable.Store(a.Value.String(), true)
		}
		return slog.Attr{}
	}
	return slog.New(slog.NewTextHandler(io.Discard, &slog.HandlerOptions{ReplaceAttr: note}))
}

// welcome empties the disk of a newcomer that the cluster takes for one that was removed, as it
// says that one should: the leader that was adding it has sent it entries, and was deposed before
// others had them. It does the same for a voter that a newcomer replaced during a long fault.
// Nobody else is removed who has voted and was not asked to leave.
func (c *nodes) welcome(ctx context.Context, n *node.Node) error {
	if n.Status().State != "removed" {
		return nil
	}
	s := c.server(n.ID())
	c.mu.Lock()
	refused := s.role == member
	voted := s.voted
	c.mu.Unlock()
	if !refused {
		return nil
	}
	if _, replaced := c.replaceable.LoadAndDelete(s.id); voted && !replaced {
		return fmt.Errorf("cluster: %s has voted, was not asked to leave, and was removed", s.id)
	}
	c.tally.note("newcomer refused")
	c.kill(s.id)
	c.heal(s.id)
	c.wipe(s.id)
	c.mu.Lock()
	s.voted = false // it is a newcomer again
	c.mu.Unlock()
	return c.start(ctx, s.id)
}
