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
	"github.com/leased-io/leased/transport"
)

// putTenants creates budget "tenants", with 100 calls a day for each key or 1,000 on plan pro,
// below a parent with 10,000 a day for all keys together.
func putTenants(t *testing.T, n *Node, keys ...budget.KeySettings) {
	t.Helper()
	daily := func(amount budget.Credits) []budget.Limit {
		return []budget.Limit{{Metric: "calls", Amount: amount, Per: 24 * time.Hour}}
	}
	pro := budget.Plan{Name: "pro", Limits: []budget.LimitAmount{{Metric: "calls", Amount: 1000}}}
	for _, cmd := range []fsm.Command{
		{PutBudget: &fsm.PutBudget{Budget: budget.Budget{Name: "all", Limits: daily(10_000)}}},
		{PutBudget: &fsm.PutBudget{Budget: budget.Budget{Name: "tenants", Keyed: true, Parent: "all",
			Limits: daily(100), Plans: []budget.Plan{pro}}}},
		{SetKeys: &fsm.SetKeys{Budget: "tenants", Keys: keys, Fields: budget.KeyAll}},
	} {
		if res := propose(t, n, cmd); res.Code != fsm.CodeDone {
			t.Fatalf("got %+v", res)
		}
	}
}

// leaseCalls leases calls for a key of "tenants", from host web-1. Closing the session spends them.
func leaseCalls(t *testing.T, n *Node, key string, calls budget.Credits, thenClose bool) {
	t.Helper()
	open, err := n.committer.propose(t.Context(), fsm.Command{OpenSession: &fsm.OpenSession{
		Budget: "tenants", Key: key, Source: &fsm.Source{Program: "shop", Host: "web-1"}}})
	if err != nil {
		t.Fatal(err)
	}
	h := holder{session: open.Session, revision: open.Revision}
	cmd := h.ask(calls)
	cmd.Acquire.Asks = append(cmd.Acquire.Asks, lease.Ask{Limit: 1, Need: calls, Want: calls})
	if res := propose(t, n, cmd); res.Code != fsm.CodeDone {
		t.Fatalf("%s: got %+v", key, res)
	}
	if thenClose {
		propose(t, n, fsm.Command{Return: &fsm.Return{Session: open.Session, Close: true}})
	}
}

// reported summarizes the key reports of a document in one line.
func reported(d overview.Document) string {
	var b strings.Builder
	for _, k := range d.Keys {
		fmt.Fprintf(&b, "%s known=%t throttled=%t", k.Key, k.Known, k.Throttled)
		for _, l := range k.Limits {
			fmt.Fprintf(&b, ", %s(%s) %d+%d+%d", l.Budget, l.Setting, l.Spent, l.Leased, l.Left)
		}
	}
	return b.String()
}

// TestKeyReports: every node finds any key and explains its state. A key without an open limiter
// used to be missing.
func TestKeyReports(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startVirtual(t, 3, nil)
		leader := c.leader("")
		putTenants(t, leader, budget.KeySettings{Key: "globex", Plan: "pro"},
			budget.KeySettings{Key: "spam bot", Blocked: true, BlockedFor: time.Hour},
			budget.KeySettings{Key: "big", Plan: "pro", Overrides: []budget.KeyOverride{
				{LimitAmount: budget.LimitAmount{Metric: "calls", Amount: 5000}}}})
		leaseCalls(t, leader, "Acme", 100, true)
		leaseCalls(t, leader, "globex", 300, true)
		leaseCalls(t, leader, "globex", 200, false)
		c.converged()
		const parent = ", all() 400+200+9400"
		for _, n := range c.nodes {
			for find, want := range map[string]string{
				"Acme":   "Acme known=true throttled=true, tenants() 100+0+0" + parent,
				"CME":    "Acme known=true throttled=true, tenants() 100+0+0" + parent,
				"globex": "globex known=true throttled=false, tenants(plan pro) 300+200+500" + parent,
				"big":    "big known=true throttled=false, tenants(override) 0+0+5000" + parent,
				"nobody": "nobody known=false throttled=false, tenants() 0+0+100" + parent,
				"tenants spam bot": "spam bot known=true throttled=true, " +
					"tenants(key blocked for another 60 min) 0+0+0" + parent,
				"": "", "tenants": "", "web-1": "", "\x00": "",
			} {
				if got := reported(overviewOf(t, n, find)); got != want {
					t.Errorf("%s finds %q: got %s, want %s", n.ID(), find, got, want)
				}
			}
			d := overviewOf(t, n, "")
			if got, want := shown(d), "tenants Acme 100, tenants globex 500, all 600, held by tenants "+
				"globex 200, denied by of 2 and 1"; got != want || d.Holders[0].Host != "web-1" {
				t.Errorf("%s: got %s with %+v, want %s", n.ID(), got, d.Holders, want)
			}
			k := overviewOf(t, n, "globex").Keys[0]
			if len(k.Usage) != 2 || len(k.Changes) != 3 || !strings.Contains(k.Changes[0].Text, "pro") ||
				strings.Contains(k.Changes[0].Text, "spam") {
				t.Fatalf("%s: got usage %+v and changes %+v", n.ID(), k.Usage, k.Changes)
			}
			for _, s := range k.Usage {
				if s.Used[len(s.Used)-1] != 300 || s.Uncertain != 200 {
					t.Errorf("%s: got usage %+v, want 300 in the last period, and 200 uncertain", n.ID(), s)
				}
			}
		}
	})
}

// TestTenantSeesOnlyItsKey: a tenant finds its key behind more fuller ones than a list takes, and
// learns nothing of other keys or of the hosts that serve it.
func TestTenantSeesOnlyItsKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startVirtual(t, 1, nil).leader("")
		putTenants(t, n, budget.KeySettings{Key: "acme", Plan: "pro"},
			budget.KeySettings{Key: "acme-secret", Blocked: true})
		leaseCalls(t, n, "acme", 1, false)
		for i := range overview.MaxLimits + 10 {
			leaseCalls(t, n, fmt.Sprint("secret-", i), 50, true)
		}
		tenant := grantsOf(t, access.Client{Name: "acme",
			Read: []access.Scope{{Budget: "tenants", Labels: map[string]string{"key": "acme"}}}})
		for find, reports := range map[string]int{"": 0, "acme": 1, "ac": 1, "tenants acme": 1,
			"secret-1": 0, "acme-secret": 0, "tenants secret-1": 0, "web-1": 0} {
			data, err := n.overview(t.Context(), transport.OverviewQuery{By: tenant, Find: find})
			var d overview.Document
			if err != nil || json.Unmarshal(data, &d) != nil {
				t.Fatal(err, string(data))
			}
			text := strings.Replace(string(data), `"find":"`+find, "", 1)
			if len(d.Keys) != reports || strings.Contains(text, "secret") ||
				strings.Contains(text, "web-1") || d.Total.Limits != len(d.Limits) ||
				strings.Contains(text, `"key":"acme"`) != (find == "" || reports > 0) {
				t.Errorf("%q finds %s", find, data)
			}
		}
		if d := overviewOf(t, n, ""); d.Total.Limits != overview.MaxLimits+12 {
			t.Errorf("an operator sees %d limits, want %d", d.Total.Limits, overview.MaxLimits+12)
		}
	})
}

// TestSlowListsAreReused: lists that took long to read are reused in proportion.
func TestSlowListsAreReused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var o overviews
		reads := 0
		read := func() *overview.Document {
			reads++
			time.Sleep(time.Second) //nolint:forbidigo // in a synctest bubble
			return &overview.Document{}
		}
		for end := time.Now().Add(time.Minute); time.Now().Before(end); {
			o.cachedLists(overviewKey{all: true}, read)
			time.Sleep(time.Second) //nolint:forbidigo // in a synctest bubble
		}
		if want := 60 / listsReuse; reads != want {
			t.Errorf("got %d reads in a minute, want %d", reads, want)
		}
	})
}

// A key in shadow mode was reported as throttled. The mode of the denying level counts.
func TestShadowModeIsNotThrottling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader := startVirtual(t, 1, nil).leader("")
		modes := map[bool]budget.Rules{true: {Mode: budget.ModeShadow}}
		cases := []struct{ child, parent bool }{{true, false}, {false, true}, {true, true}}
		for i, shadow := range cases {
			child, parent := fmt.Sprint("child", i), fmt.Sprint("parent", i)
			for _, b := range []budget.Budget{
				{Name: parent, Rules: modes[shadow.parent],
					Limits: []budget.Limit{{Metric: "calls", Amount: 1, Per: time.Hour}}},
				{Name: child, Rules: modes[shadow.child], Parent: parent, Keyed: true,
					Limits: []budget.Limit{{Metric: "calls", Amount: 9, Per: time.Hour}}},
			} {
				propose(t, leader, fsm.Command{PutBudget: &fsm.PutBudget{Budget: b}})
			}
			for range 2 { // the parent denies the second
				open := propose(t, leader,
					fsm.Command{OpenSession: &fsm.OpenSession{Budget: child, Key: "ann"}})
				cmd := (&holder{session: open.Session, revision: open.Revision}).ask(1)
				cmd.Acquire.Asks = append(cmd.Acquire.Asks, lease.Ask{Limit: 1, Need: 1, Want: 1})
				propose(t, leader, cmd)
			}
			k := overviewOf(t, leader, child+" ann").Keys[0]
			if k.Throttled == shadow.parent || k.WouldThrottle != shadow.parent ||
				strings.Contains(k.Explanation, "shadow mode") != shadow.parent {
				t.Errorf("%+v: got key %+v", shadow, k)
			}
			d := overviewOf(t, leader, parent)
			if d.Denials[0].Shadow != shadow.parent || d.Limits[0].Shadow != shadow.parent {
				t.Errorf("%+v: got denials %+v and limits %+v", shadow, d.Denials, d.Limits)
			}
		}
	})
}
