package node

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/overview"
	"github.com/leased-io/leased/internal/spend"
	"github.com/leased-io/leased/node/internal/search"
)

// TestSpendReport: the page shows spend by label, and a tenant sees only its own.
func TestSpendReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startVirtual(t, 1, nil).leader("")
		for name, metric := range map[string]string{"llm": overview.MoneyMetric, "other": "calls"} {
			b := budget.Budget{Name: name, Keyed: true, Template: "{team}/{model}",
				Limits: []budget.Limit{{Metric: metric, Amount: 1e9, Per: time.Hour}}}
			propose(t, n, fsm.Command{PutBudget: &fsm.PutBudget{Budget: b}})
			for _, use := range []struct {
				team, model string
				amount      budget.Credits
			}{{"red", "large", 700}, {"red", "small", 20}, {"blue", "large", 100}} {
				open, err := n.committer.propose(t.Context(), fsm.Command{OpenSession: &fsm.OpenSession{
					Budget: name, Labels: budget.Labels{{Name: "model", Value: use.model},
						{Name: "team", Value: use.team}}}})
				if err != nil || open.Code != fsm.CodeDone {
					t.Fatalf("got %+v, %v", open, err)
				}
				h := holder{session: open.Session, revision: open.Revision}
				c := h.ask(use.amount)
				if use.model == "large" { // an exact grant to a waiting caller is certain
					c.Acquire.Asks[0].HeldBelow = 1
				}
				propose(t, n, c)
			}
		}
		all := grantsOf(t, access.Client{Name: "ops", Operate: true})
		blue := grantsOf(t, access.Client{Name: "blue",
			Read: []access.Scope{{Budget: "llm", Labels: map[string]string{"team": "blue"}}}})
		outsider := grantsOf(t, access.Client{Name: "outsider",
			Read: []access.Scope{{Budget: "other"}}})
		for _, c := range []struct {
			by         access.Grants
			find, want string
		}{
			{all, "", "[{llm 2000-01 800 0 20 false [{team [{red 700 0} {blue 100 0}] 0} " +
				"{model [{large 800 0} {small 0 0}] 0} " +
				"{{team}/{model} [{red/large 700 0} {blue/large 100 0} {red/small 0 0}] 0}] <nil> }]"},
			{all, "small", "[{llm 2000-01 0 0 20 false [{team [{red 0 0}] 0} {model [{small 0 0}] 0} " +
				"{{team}/{model} [{red/small 0 0}] 0}] <nil> }]"},
			{blue, "", "[{llm 2000-01 100 0 0 false [{team [{blue 100 0}] 0} {model [{large 100 0}] 0} " +
				"{{team}/{model} [{blue/large 100 0}] 0}] <nil> }]"},
			{blue, "red", "[]"},
			{outsider, "", "[]"},
		} {
			now, _ := n.clusterTime(n.Status())
			d := search.Run(n.fsm.View, search.Query{Grants: c.by, Text: c.find, Now: now})
			got, count := d.Spend, d.Total.Spend
			if fmt.Sprint(got) != c.want || count != len(got) {
				t.Errorf("%s finds %q: got %v of %d, want %s", c.by.Name, c.find, got, count, c.want)
			}
		}
		if d := overviewOf(t, n, ""); len(d.Spend) != 1 || d.Total.Spend != 1 {
			t.Errorf("the document has the spend reports %v of %d, want 1", d.Spend, d.Total.Spend)
		}
		now, _ := n.clusterTime(n.Status())
		nextMonth := search.Query{Grants: all, Now: now.Add(31 * 24 * time.Hour)}
		if got := search.Run(n.fsm.View, nextMonth).Spend; len(got) > 0 {
			t.Errorf("the next month: got %v, want no spend", got)
		}
	})
}

// In the first hour of 2000 in UTC, it is still December in Los Angeles.
func TestSpendReportInTheZoneOfTheQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startVirtual(t, 1, nil).leader("")
		propose(t, n, fsm.Command{PutBudget: &fsm.PutBudget{Budget: budget.Budget{Name: "llm",
			Limits: []budget.Limit{{Metric: spend.Cost, Amount: 5, Align: budget.AlignMonth,
				Zone: "America/Los_Angeles"}}}}})
		propose(t, n, fsm.Command{Spend: &spend.Report{Reporter: spend.ReporterID{1}, Seq: 1,
			Entries: []spend.Entry{{Account: spend.Account{Budget: "llm"}, Spent: 4}}}})
		all := overviewOf(t, n, "").Spend
		if len(all) != 1 || all[0].Month != "2000-01" || all[0].Quota == nil {
			t.Fatalf("got %+v, want January and a report in the quota's zone", all)
		}
		if q := all[0].Quota; q.Month != "1999-12" || q.Microdollars != 4 || q.Zone == "" {
			t.Errorf("got %+v, want 4 in December", q)
		}
	})
}

// The page and 'leased top' showed an overspent account as exactly at its limit.
func TestOverviewShowsOverspend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startVirtual(t, 1, nil).leader("")
		propose(t, n, fsm.Command{PutBudget: &fsm.PutBudget{Budget: budget.Budget{Name: "llm",
			Keyed: true, Limits: []budget.Limit{{Metric: spend.Cost, Amount: 5, Per: time.Hour}}}}})
		propose(t, n, fsm.Command{Spend: &spend.Report{Reporter: spend.ReporterID{1}, Seq: 1,
			Entries: []spend.Entry{{Account: spend.Account{Budget: "llm", Key: "red"}, Spent: 4}}}})
		propose(t, n, fsm.Command{Spend: &spend.Report{Reporter: spend.ReporterID{1}, Seq: 2,
			Entries: []spend.Entry{{Account: spend.Account{Budget: "llm", Key: "red"}, Spent: 3}}}})
		if d := overviewOf(t, n, "red"); d.Limits[0].Used != 7 || d.Keys[0].Limits[0].Spent != 7 {
			t.Errorf("got %+v and %+v, want 7 spent", d.Limits, d.Keys)
		}
	})
}
