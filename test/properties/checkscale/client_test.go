package checkscale

import (
	"slices"
	"time"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/trace"
)

var oneCredit = lease.Cost{1}

// runDirect sends each group of decisions as a batch, and admits those that are granted.
func (g *generator) runDirect() {
	limits, session := g.opened.Limits, uint64(g.opened.Session)
	costs := direct.TraceCosts(limits, oneCredit)
	b := &direct.Batch{TTL: direct.MinTTL(limits),
		Sessions: []direct.Session{{ID: g.opened.Session, Revision: g.opened.Revision}}}
	var answer direct.Answer
	g.arrivals(func(keys []int) {
		b.Serial, b.Floor, b.Items = b.Serial+1, b.Serial+1, nil
		for _, key := range keys {
			b.Items = direct.AppendItem(b.Items, direct.Part{Key: g.keyNames[key], Cost: oneCredit})
		}
		sent := g.now
		g.client(trace.Event{Kind: trace.KindBatchSend, Session: session, Serial: b.Serial, Attempt: 1,
			Floor: b.Floor})
		answers := direct.NewAnswerReader(g.mustCommit(fsm.Command{Decide: b}).Decided.Answers)
		for item := 0; answers.Next(&answer); item++ {
			ttl := int64(answer.Duration)
			life := ttl / (1_000_000 + driftPPM) * (1_000_000 - driftPPM)
			if answer.Verdict == direct.Granted && g.now-sent < life {
				g.client(trace.Event{Kind: trace.KindBatchAdmit, Session: session, Serial: b.Serial,
					Item: int64(item), Costs: costs, Attempt: 1})
			}
		}
	})
}

// keyHolder is the holder of one key.
type keyHolder struct {
	*lease.Holder
	waiting bool // a blocking caller waits for the response
	attempt uint64
}

// leaseClient is a client with a holder for each key.
type leaseClient struct {
	*generator
	holders  []keyHolder
	asking   []*keyHolder // whose requests are in commands
	commands []fsm.Command
}

// runLeases offers each decision to its key's holder, and commits the holders' requests together.
func (g *generator) runLeases() {
	c := &leaseClient{generator: g, holders: make([]keyHolder, g.keys)}
	for i, key := range g.keyNames {
		open := &fsm.OpenSession{Budget: "users", Key: key}
		cfg := lease.Config{Session: g.mustCommit(fsm.Command{OpenSession: open}).Session,
			Revision: g.opened.Revision, Limits: g.opened.Limits, Lives: g.opened.Lives,
			DriftPPM: driftPPM, Sink: g.client}
		if g.protocol == prefetchedLeases {
			cfg.ReadyFor = time.Minute
		}
		c.holders[i] = keyHolder{Holder: lease.NewHolder(cfg)}
	}
	g.arrivals(func(keys []int) {
		for _, key := range keys {
			c.offer(&c.holders[key])
		}
		c.exchange()
	})
}

func (c *leaseClient) reading() lease.Reading { return lease.Reading{Mono: c.now, Wall: c.now} }

// offer is one caller.
func (c *leaseClient) offer(h *keyHolder) {
	if c.protocol == prefetchedLeases {
		c.finish(h, h.Admit(c.reading(), oneCredit))
	} else if v := h.Offer(c.reading(), oneCredit, lease.Blocking); v == lease.Pending {
		h.waiting = true
		h.SetBacklog(oneCredit)
		h.Offer(c.reading(), oneCredit, lease.Head)
	} else {
		c.finish(h, v)
	}
	c.poll(h)
}

// finish records an admission, and releases its slot if it took one.
func (c *leaseClient) finish(h *keyHolder, v lease.Verdict) {
	if v != lease.Admitted {
		return
	}
	h.Flush(c.reading())
	if uses := h.Uses(oneCredit); uses != nil {
		h.Release(c.reading(), h.Losses(), uses)
	}
}

// poll queues the holder's next request, if it has one.
func (c *leaseClient) poll(h *keyHolder) {
	r, ok := h.Poll(c.reading())
	if !ok {
		return
	}
	if c.protocol != prefetchedLeases {
		r.Asks = slices.Clone(r.Asks) // the holder has the others
		for i := range r.Asks {
			a := &r.Asks[i]
			a.Want = max(1, a.Need)
			a.Due = min(a.Due, a.Want)
		}
	}
	h.attempt = h.StartAttempt(c.reading())
	c.asking, c.commands = append(c.asking, h), append(c.commands, fsm.Command{Acquire: &r})
}

// exchange commits the queued requests and delivers the responses. Requests that these cause go
// into the next entry.
func (c *leaseClient) exchange() {
	asking, commands := c.asking, c.commands
	if len(commands) == 0 {
		return
	}
	c.asking, c.commands = nil, nil
	for i, r := range c.commit(commands...) {
		h := asking[i]
		h.Accept(c.reading(), h.attempt, lease.Answer{Outcome: c.outcome(&r), Grants: r.Grants,
			Denial: r.Denial, Revision: r.Revision, Balances: r.Balances})
		if h.waiting {
			c.finish(h, h.Offer(c.reading(), oneCredit, lease.Head))
			h.waiting = false
			h.SetBacklog(nil)
		}
		c.poll(h)
	}
}

func (c *leaseClient) outcome(r *fsm.Result) lease.Outcome {
	if r.Code == fsm.CodeDenied {
		return lease.Denied
	}
	if r.Code != fsm.CodeDone {
		c.tb.Fatalf("entry %d: got %s %s, want done or denied", c.state.Index(), r.Code, r.Detail)
	}
	return lease.Granted
}
