package node

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/leased-io/leased/core/access"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/autonomy"
	"github.com/leased-io/leased/internal/overview"
	"github.com/leased-io/leased/transport"
)

// regionalRows has a row for each reporting client and budget.
type regionalRows map[regionalKey]*overview.Regional

type regionalKey struct {
	source autonomy.Source
	budget string
}

// regionalShown returns the most urgent regional limiters that a query finds, and how many it
// finds. Names and parts come from the replicated state, so a row ends with its session.
func (n *Node) regionalShown(q transport.OverviewQuery) (kept []overview.Regional, total int) {
	entries := n.server.AutonomyReports()
	if len(entries) == 0 {
		return nil, 0
	}
	slices.SortFunc(entries, func(a, b autonomy.Entry) int {
		return cmp.Compare(a.Session, b.Session)
	})
	now, _ := n.clusterTime(n.Status())
	rows := regionalRows{}
	for chunk := range slices.Chunk(entries, seenAtOnce) {
		n.fsm.View(func(st *fsm.State) {
			for _, e := range chunk {
				if h, ok := st.Holder(e.Session, now); ok && maySeeProcess(q.By, h) {
					rows.add(e, h)
				}
			}
		})
	}
	top := overview.NewTop(overview.MaxRegional, overview.ByUrgency)
	for _, r := range rows {
		session := "#" + strconv.FormatUint(r.Session, 10)
		if overview.Search(q.Find).In(r.Budget, r.Client, r.Program, r.Host, session) {
			top.Add(*r)
		}
	}
	return top.Items()
}

// maySeeProcess reports whether a viewer may read a holder's whole budget, or else may read the
// holder and is its client.
func maySeeProcess(by access.Grants, h fsm.Holder) bool {
	return by.MayRead(h.Budget, nil) ||
		h.Client != "" && h.Client == by.Name && by.MayRead(h.Budget, h.Labels)
}

func (rows regionalRows) add(e autonomy.Entry, h fsm.Holder) {
	key := regionalKey{e.Source, h.Budget}
	r := rows[key]
	if r == nil {
		r = &overview.Regional{Session: uint64(h.Session), Budget: h.Budget,
			Client: h.Client, Program: h.Program, Host: h.Host, Parts: []overview.Parts{},
			AutonomyMS: e.Autonomy.Milliseconds(), HeardAgoMS: e.Age.Milliseconds(),
			Stale: e.Age >= autonomy.StaleAfter}
		rows[key] = r
	}
	r.AutonomyMS = min(r.AutonomyMS, e.Autonomy.Milliseconds())
}
