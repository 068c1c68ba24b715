package node

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/overview"
	"github.com/leased-io/leased/node/internal/search"
	"github.com/leased-io/leased/transport"
	"github.com/leased-io/leased/transport/wire"
)

// denialsTimeout bounds how long a follower's overview waits for the leader's denials.
const denialsTimeout = time.Second

// webTokenKey marks the context of a web UI request that has a token.
type webTokenKey struct{}

// leaderLists returns a document with the denials and regional limiters that the caller may see.
// They are not in the log, so a follower asks the leader.
func (n *Node) leaderLists(ctx context.Context, q transport.OverviewQuery) *overview.Document {
	failed := func(format string, args ...any) *overview.Document {
		return &overview.Document{DenialsError: fmt.Sprintf(format, args...)}
	}
	leader := service{n}.Leader()
	switch {
	case leader.ID == n.id:
		return n.ownLeaderLists(q)
	case leader.ID == "":
		return failed("only the leader counts them, and this node knows no leader")
	case leader.API == "":
		return failed("this node does not know the address of the leader %s", leader.ID)
	case ctx.Value(webTokenKey{}) != nil && n.certs == nil && !wire.IsLoopback(leader.API):
		return failed("without TLS, this node does not send your token to the leader %s", leader.ID)
	}
	ctx, cancel := context.WithTimeout(ctx, denialsTimeout)
	defer cancel()
	d := &overview.Document{}
	data, err := n.server.ReadLeaderOverview(ctx, leader.API, q.Find)
	if err == nil {
		err = json.Unmarshal(data, d)
	}
	if err != nil {
		return failed("this node cannot query the leader %s (%v)", leader.ID, err)
	}
	return d
}

// ownLeaderLists is leaderLists from this node's memory. A denial does not record its key, so it
// needs permission to read the whole budget.
func (n *Node) ownLeaderLists(q transport.OverviewQuery) *overview.Document {
	d := &overview.Document{Denials: slices.DeleteFunc(n.denials(),
		func(d overview.Denial) bool { return !q.By.MayRead(d.Budget, nil) })}
	d.Regional, d.Total.Regional = n.regionalShown(q)
	return d
}

// addDenials adds the most frequent denials to d: those of budgets that match its search, or that a
// reported key draws on.
func addDenials(d, from *overview.Document) {
	reported := map[string]bool{}
	for _, k := range d.Keys {
		for _, l := range k.Limits {
			reported[l.Budget] = true
		}
	}
	top := overview.NewTop(overview.MaxDenials, overview.ByCount)
	for _, denial := range from.Denials {
		if reported[denial.Budget] || overview.Search(d.Find).In(denial.Budget) {
			top.Add(denial)
		}
	}
	d.Denials, d.Total.Denials = top.Items()
	d.DenialsError = from.DenialsError
}

// denials returns what this node has denied as the leader, by limits that are in force.
func (n *Node) denials() (all []overview.Denial) {
	names, exhausted := map[uint64]overview.LimitName{}, map[uint64]string{}
	suffixes := map[uint64]string{}
	denied := n.metrics.Denials(func(limit uint64) (found bool) {
		n.fsm.View(func(s *fsm.State) {
			name, l, ok := s.LimitNamed(limit)
			if found = ok; ok {
				limits, _ := s.Use(name, "", s.T())
				names[limit] = overview.Name(name, l, search.Specs(limits)...)
				exhausted[limit], suffixes[limit] = overview.ExhaustedText(l), zoneSuffix(l, limits)
			}
		})
		return found
	})
	for _, d := range denied {
		denial := overview.Denial{LimitName: names[d.Limit], Reason: d.Reason.String(),
			Count: d.Count, LastAgoMS: time.Since(d.Last).Milliseconds(), Shadow: d.Shadow,
			ZoneSuffix: suffixes[d.Limit]}
		if denial.Reason == "used_up" {
			denial.Summary = exhausted[d.Limit]
		}
		all = append(all, denial)
	}
	return all
}
