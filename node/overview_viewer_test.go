package node

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/overview"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/node/internal/search"
	"github.com/leased-io/leased/transport"
)

// grantsOf returns the rights of one client, beside an operator and what everybody may read.
func grantsOf(t *testing.T, c access.Client) access.Grants {
	t.Helper()
	rights := access.NewRights([]access.Client{c, {Name: "ops", Operate: true},
		{Name: access.Everybody, Read: []access.Scope{{Budget: "public"}}}})
	g, known := rights.Of(access.Caller{Name: c.Name})
	if !known {
		t.Fatalf("%s is not known", c.Name)
	}
	return g
}

// hold creates a budget of 100 requests a minute, and a session of it that has some.
func hold(t *testing.T, n *Node, b budget.Budget, labels budget.Labels, amount budget.Credits) {
	t.Helper()
	b.Limits = []budget.Limit{{Metric: "requests", Kind: budget.KindWindow, Amount: 100,
		Per: time.Minute}}
	propose(t, n, fsm.Command{PutBudget: &fsm.PutBudget{Budget: b}})
	open := propose(t, n, fsm.Command{OpenSession: &fsm.OpenSession{Budget: b.Name, Labels: labels}})
	h := holder{session: open.Session, revision: open.Revision}
	for _, ask := range []budget.Credits{amount, 101 - amount} { // the second one is denied
		cmd := h.ask(ask)
		for i := range open.Limits[1:] {
			cmd.Acquire.Asks = append(cmd.Acquire.Asks, lease.Ask{Limit: i + 1, Need: ask, Want: ask})
		}
		propose(t, n, cmd)
	}
}

// shown is what a document has, in one line.
func shown(d overview.Document) string {
	var b strings.Builder
	for _, l := range d.Limits {
		fmt.Fprintf(&b, "%s %d, ", strings.TrimSpace(l.Budget+" "+l.Key), l.Used)
	}
	b.WriteString("held by ")
	for _, h := range d.Holders {
		fmt.Fprintf(&b, "%s %d, ", strings.TrimSpace(h.Budget+" "+h.Labels), h.Holdings[0].Amount)
	}
	b.WriteString("denied by ")
	for _, denial := range d.Denials {
		fmt.Fprintf(&b, "%s %d, ", denial.Budget, denial.Count)
	}
	fmt.Fprintf(&b, "of %d and %d", d.Total.Budgets, d.Total.Sessions)
	return b.String()
}

// TestEachViewerSeesHisPart: a node shows each viewer the budgets that he may see, who holds and
// who was denied them, and counts nothing else. More of others than the lists take hides nothing of
// his, and what was made for one is not served to another.
func TestEachViewerSeesHisPart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startVirtual(t, 1, nil).leader("")
		key := func(k string) budget.Labels { return budget.Labels{{Name: "key", Value: k}} }
		hold(t, n, budget.Budget{Name: "company"}, nil, 1)
		hold(t, n, budget.Budget{Name: "team-a", Parent: "company"}, nil, 30)
		hold(t, n, budget.Budget{Name: "team-b-secret", Parent: "company"}, nil, 20)
		hold(t, n, budget.Budget{Name: "users", Keyed: true}, key("acme"), 10)
		hold(t, n, budget.Budget{Name: "users", Keyed: true}, key("secret"), 90)
		hold(t, n, budget.Budget{Name: "public"}, nil, 5)
		for i := range overview.MaxLimits {
			hold(t, n, budget.Budget{Name: fmt.Sprint("secret-", i)}, nil, 99)
		}
		open := make([]fsm.Command, transport.MaxBatch)
		for i := range open {
			open[i].OpenSession = &fsm.OpenSession{Budget: "secret-1"}
		}
		for range search.MaxSessions / len(open) {
			service{n}.ProposeAll(t.Context(), open)
		}
		team := access.Client{Name: "a", Lease: []access.Scope{{Budget: "team-a"}}}
		for _, tc := range []struct {
			client access.Client
			find   string
			want   string
		}{
			{team, "", "company 51, team-a 30, public 5, held by team-a 30, public 5, " +
				"denied by public 1, team-a 1, of 3 and 2"},
			{team, "SECRET", "held by denied by of 3 and 2"},
			{access.Client{Name: "chief", Read: []access.Scope{{Budget: "company"}}}, "",
				"company 51, public 5, held by company 30, company 20, public 5, company 1, " +
					"denied by company 1, public 1, of 2 and 4"},
			{access.Client{Name: "acme", Read: []access.Scope{{Budget: "users",
				Labels: map[string]string{"key": "acme"}}}}, "",
				"users acme 10, public 5, held by users acme 10, public 5, denied by public 1, of 2 and 2"},
			{access.Client{Name: "nobody"}, "",
				"public 5, held by public 5, denied by public 1, of 1 and 1"},
		} {
			data, err := n.overview(t.Context(),
				transport.OverviewQuery{By: grantsOf(t, tc.client), Find: tc.find})
			if err != nil {
				t.Fatal(err)
			}
			var d overview.Document
			if err := json.Unmarshal(data, &d); err != nil {
				t.Fatal(err)
			}
			if got := shown(d); got != tc.want || !d.Partial || d.Client != tc.client.Name {
				t.Errorf("%s is shown %s", tc.client.Name, got)
			}
			if strings.Contains(string(data), "secret") {
				t.Errorf("%s is shown a name of others: %s", tc.client.Name, data)
			}
		}
		d := overviewOf(t, n, "")
		if d.Partial || d.Total.Budgets != 5+overview.MaxLimits || d.Total.Denials < d.Total.Budgets {
			t.Errorf("who may see everything is shown %+v", d.Total)
		}
	})
}
