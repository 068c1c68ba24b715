package node

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/transport"
)

const (
	// maxQueued bounds the commands that wait for the entry in flight: a few entries' worth. Further
	// callers are refused at once, rather than kept beyond their deadlines.
	maxQueued = 4 * fsm.MaxCommands
	// piece is how many commands of a batch an entry takes or leaves together.
	piece = 32
	// openSessionWeight is how many commands a new session counts as in an entry. Its result has the
	// whole budget, and it stays on every node's heap. A client that opens sessions in a loop would
	// otherwise keep the garbage collectors of all nodes busy, which delays other clients.
	openSessionWeight = 4
	// maxStale bounds how often one proposal is stamped anew after a change of epoch.
	maxStale = 3
)

// proposal is the commands of one call on their way into the log, or a piece of them. They go into
// one entry and get one decision.
type proposal struct {
	cmds   []fsm.Command // 0..piece
	size   int           // the sum of sizeOf over cmds
	weight int           // the sum of weightOf over cmds
	queued time.Time
	state  atomic.Uint32 // proposalWaiting -> proposalTaken or proposalDropped
	done   chan decision // size 1: the committer never waits for a caller
	// traced is nil unless the caller traces the call.
	traced *tracedCall
}

// weightOf returns how many commands one command of a size counts as in an entry.
func weightOf(c *fsm.Command, size int) int {
	switch {
	case c.PutBudget != nil, c.Calendar != nil, c.Restore != nil:
		return largeCommand
	case c.OpenSession != nil:
		return openSessionWeight
	}
	return size
}

// sizeOf returns how many commands one command counts as in the queue.
func sizeOf(c *fsm.Command) int {
	if b := c.Decide; b != nil {
		return direct.Weight(b.Items, len(b.Sessions), len(b.Unused)+b.Updates.Len())
	}
	if r := c.Shadow; r != nil {
		const commandBytes = 512 // makes the largest report about as large as one of spend
		return 1 + r.Size()/commandBytes
	}
	if r := c.Spend; r != nil { // each item is as large, and as much work, as a reservation
		return max(1, len(r.Entries)+len(r.Asks))
	}
	return 1
}

// decision has a result for each command of a proposal, or the reason why there are none.
type decision struct {
	results []fsm.Result
	err     error
}

const (
	proposalWaiting uint32 = iota
	proposalTaken          // it is, or was, part of an entry
	proposalDropped        // its caller left before that, so it surely is in no entry
)

// propose commits cmd and returns its result; see transport.Coordinator. A command of another epoch
// surely had no effect, so it is proposed again, with a new stamp.
func (c *committer) propose(ctx context.Context, cmd fsm.Command) (fsm.Result, error) {
	if rejection, rejected := c.fsm.PrepareProposal(cmd); rejected {
		return rejection, nil
	}
	cmds := [1]fsm.Command{cmd}
	for attempt := 1; ; attempt++ {
		p := c.proposal(ctx, cmds[:])
		if err := c.enqueue(ctx, p); err != nil {
			return fsm.Result{}, err
		}
		results, err := c.await(ctx, p)
		if err != nil {
			return fsm.Result{}, err
		}
		if results[0].Code != fsm.CodeStaleEpoch || attempt == maxStale {
			return results[0], nil
		}
	}
}

// tick commits an entry without commands, which only advances cluster time.
func (c *committer) tick(ctx context.Context) error {
	p := c.proposal(ctx, nil)
	err := c.enqueue(ctx, p)
	if err == nil {
		_, err = c.await(ctx, p)
	}
	return err
}

// proposeAll commits cmds, which it copies, in one entry if there is room; see
// transport.Coordinator. Those of another epoch surely had no effect, so they are proposed again,
// together.
func (c *committer) proposeAll(ctx context.Context, cmds []fsm.Command) []transport.Proposed {
	all := make([]transport.Proposed, len(cmds))
	places := make([]int, 0, len(cmds)) // in all, of the commands that are not decided yet
	for i, cmd := range cmds {
		if rejection, rejected := c.fsm.PrepareProposal(cmd); rejected {
			all[i].Result = rejection
		} else {
			places = append(places, i)
		}
	}
	if len(places) < len(cmds) {
		accepted := make([]fsm.Command, len(places))
		for i, at := range places {
			accepted[i] = cmds[at]
		}
		cmds = accepted
	}
	for attempt := 1; len(cmds) > 0; attempt++ {
		var pieces []*proposal
		for rest := cmds; len(rest) > 0; {
			p := c.proposal(ctx, rest)
			pieces, rest = append(pieces, p), rest[len(p.cmds):]
		}
		if err := c.enqueue(ctx, pieces...); err != nil {
			for _, at := range places {
				all[at] = transport.Proposed{Err: err}
			}
			return all
		}
		var again []fsm.Command
		stale := places[:0]
		for _, p := range pieces {
			some := cmds[:len(p.cmds)]
			results, err := c.await(ctx, p)
			for i, at := range places[:len(some)] {
				if err != nil {
					all[at] = transport.Proposed{Err: err}
					continue
				}
				all[at] = transport.Proposed{Result: results[i]}
				if results[i].Code == fsm.CodeStaleEpoch && attempt < maxStale {
					again, stale = append(again, some[i]), append(stale, at)
				}
			}
			cmds, places = cmds[len(some):], places[len(some):]
		}
		cmds, places = again, stale
	}
	return all
}

// enqueue queues all proposals of a call, or none and says why.
func (c *committer) enqueue(ctx context.Context, all ...*proposal) error {
	if c.closing.Load() || c.leadership.clockFor(ctx) == nil {
		return transport.ErrNotLeader
	}
	n := 0
	for _, p := range all {
		n += p.size
	}
	if c.queued.Add(int64(n)) > maxQueued {
		c.queued.Add(-int64(n))
		return fmt.Errorf("%w: %d are queued", transport.ErrOverloaded, maxQueued)
	}
	c.queue.add(transport.CallerOf(ctx), all...)
	return nil
}

// proposal returns a proposal of the first piece of cmds, which it copies.
func (c *committer) proposal(ctx context.Context, cmds []fsm.Command) *proposal {
	p, used := c.spent.Get().(*proposal)
	if !used {
		p = &proposal{done: make(chan decision, 1)}
	}
	n := 0
	for p.size, p.weight = 0, 0; n < len(cmds) && p.weight < piece; n++ {
		size := sizeOf(&cmds[n])
		p.size, p.weight = p.size+size, p.weight+weightOf(&cmds[n], size)
	}
	cmds = cmds[:n]
	p.cmds = append(p.cmds, cmds...)
	p.queued, p.traced = time.Now(), c.spans.call(ctx)
	p.state.Store(proposalWaiting)
	return p
}

// await returns the decision on p, or what is known of p when ctx ends.
func (c *committer) await(ctx context.Context, p *proposal) ([]fsm.Result, error) {
	select {
	case d := <-p.done:
		return c.finish(p, d)
	case <-ctx.Done():
		if p.state.CompareAndSwap(proposalWaiting, proposalDropped) {
			return nil, fmt.Errorf("%w: %w in the queue", transport.ErrOverloaded, ctx.Err())
		}
	case <-c.done:
		if p.state.CompareAndSwap(proposalWaiting, proposalDropped) {
			return nil, transport.ErrNotLeader
		}
	case <-*c.leadership.abandoned.Load():
		if p.state.CompareAndSwap(proposalWaiting, proposalDropped) {
			return nil, transport.ErrNotLeader
		}
	}
	// It is part of an entry. The decision may have come at the same moment.
	select {
	case d := <-p.done:
		return c.finish(p, d)
	default:
		return nil, fmt.Errorf("%w: timed out", transport.ErrOutcomeUnknown)
	}
}

// finish returns a decision and recycles its proposal, which nobody else refers to any more.
func (c *committer) finish(p *proposal, d decision) ([]fsm.Result, error) {
	clear(p.cmds)
	p.cmds = p.cmds[:0]
	c.spent.Put(p)
	return d.results, d.err
}
