package node

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/overview"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport"
	"github.com/leased-io/leased/transport/reports/autonomy"
)

// reportBatchSize is the number of reports that are joined with the state under one lock.
const reportBatchSize = 100

// regionalRows joins the reports of regional limiters with the replicated state, which has their
// names and parts. So a row ends with its session.
type regionalRows struct {
	by        access.Grants
	now       budget.Instant
	all       []*overview.Regional
	bySource  map[regionalKey]*overview.Regional
	bySession map[lease.SessionID]*overview.Regional
}

type regionalKey struct {
	source autonomy.Source
	budget string
}

// regionalShown returns the most urgent regional limiters that a query finds, and how many it
// finds.
func (n *Node) regionalShown(q transport.OverviewQuery) (kept []overview.Regional, total int) {
	var budgets []string
	n.fsm.View(func(st *fsm.State) { budgets = st.BudgetsWithParts() })
	entries := n.server.AutonomyReports()
	if len(entries)+len(budgets) == 0 {
		return nil, 0
	}
	slices.SortFunc(entries, func(a, b autonomy.Entry) int {
		return cmp.Compare(a.Session, b.Session)
	})
	rows := regionalRows{by: q.By, bySource: map[regionalKey]*overview.Regional{},
		bySession: map[lease.SessionID]*overview.Regional{}}
	rows.now, _ = n.clusterTime(n.Status())
	for chunk := range slices.Chunk(entries, reportBatchSize) {
		n.fsm.View(func(st *fsm.State) {
			for _, e := range chunk {
				rows.addReport(st, e)
			}
		})
	}
	for _, name := range budgets {
		n.fsm.View(func(st *fsm.State) {
			for _, limit := range st.Parts(name, rows.now) {
				for _, held := range limit.Holders {
					rows.addParts(st, limit.Limit, held)
				}
			}
		})
	}
	top := overview.NewTop(overview.MaxRegional, overview.ByUrgency)
	for _, r := range rows.all {
		session := "#" + strconv.FormatUint(r.Session, 10)
		if overview.Search(q.Find).In(r.Budget, r.Client, r.Program, r.Host, session) {
			top.Add(*r)
		}
	}
	return top.Items()
}

func (rows *regionalRows) addReport(st *fsm.State, e autonomy.Entry) {
	h, ok := rows.holder(st, e.Session)
	if !ok {
		return
	}
	key := regionalKey{e.Source, h.Budget}
	r := rows.bySource[key]
	if r == nil {
		r = rows.newRow(h)
		r.HeardAgoMS, r.Stale = e.Age.Milliseconds(), e.Age >= autonomy.StaleAfter
	}
	rows.bySource[key], rows.bySession[e.Session] = r, r
	r.AutonomyMS = min(r.AutonomyMS, e.Autonomy.Milliseconds())
}

// addParts follows all calls of addReport. It also lists a session without a report, which may have
// been cut off since before this node became the leader.
func (rows *regionalRows) addParts(st *fsm.State, limit budget.Limit, held fsm.PartsHolder) {
	if held.Size == 0 {
		return
	}
	id := lease.SessionID(held.Session)
	r := rows.bySession[id]
	if r == nil {
		h, ok := rows.holder(st, id)
		if !ok {
			return
		}
		r = rows.newRow(h)
		r.HeardAgoMS, r.Stale, r.UpperBound = rows.now.Sub(h.Touched).Milliseconds(), held.Silent, true
		rows.bySession[id] = r
	}
	if r.UpperBound {
		r.AutonomyMS = min(r.AutonomyMS, held.TTL.Milliseconds())
	}
	r.AddParts(overview.Parts{LimitName: overview.Name(r.Budget, limit), Amount: int64(held.Size),
		Of: int64(limit.Capacity())})
}

// holder returns a session if the viewer may read its whole budget, or else may read the session
// and is its client.
func (rows *regionalRows) holder(st *fsm.State, id lease.SessionID) (fsm.Holder, bool) {
	h, ok := st.Holder(id, rows.now)
	own := h.Client != "" && h.Client == rows.by.Name
	return h, ok && (rows.by.MayRead(h.Budget, nil) || own && rows.by.MayRead(h.Budget, h.Labels))
}

func (rows *regionalRows) newRow(h fsm.Holder) *overview.Regional {
	r := &overview.Regional{Session: uint64(h.Session), Budget: h.Budget,
		Client: h.Client, Program: h.Program, Host: h.Host, Parts: []overview.Parts{},
		AutonomyMS: budget.MaxRegionalLease.Milliseconds()}
	rows.all = append(rows.all, r)
	return r
}
