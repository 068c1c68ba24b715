package program

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/cmd/leased/demo"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/spec/twin/refine"
	"github.com/leased-io/leased/trace"
)

// leaseByOldNames has a holder request 100 credits of a limit, and accept them.
func leaseByOldNames(t *testing.T, now lease.Reading, limit budget.Limit) *lease.Holder {
	t.Helper()
	h := lease.NewHolder(lease.Config{Session: 1, Revision: 1, Limits: []budget.Limit{limit}})
	h.Offer(now, lease.Cost{5})
	if demand := h.Status(now).Limits[0].Demand; demand == 0 && limit.Kind != budget.KindSlots {
		t.Error("Offer has recorded no demand")
	}
	h.Admit(now, lease.Cost{100})
	request, due := h.Poll(now)
	if !due {
		t.Fatal("the holder requests nothing")
	}
	h.Take(now, h.Sent(now), lease.Answer{Outcome: lease.Granted, Grants: []lease.Grant{
		{Lease: 1, Window: 1, Amount: request.Asks[0].Need, TTL: time.Minute}}})
	if live := h.Status(now).Limits[0].Live; live != 100 {
		t.Fatalf("the holder has %d credits, want 100", live)
	}
	return h
}

func TestHolderByItsFirstNames(t *testing.T) {
	now := lease.Reading{Mono: 1e9, Wall: 1e9}
	limit := budget.Limit{Metric: "calls", Kind: budget.KindWindow, Amount: 1000, Per: time.Minute}
	h := leaseByOldNames(t, now, limit)
	purse := h.Lend(now, time.Second, lease.MaxStripes)
	if purse == nil || purse.Refuses() || !purse.Spend(now, 0, 99) || purse.Spend(now, 0, 2) {
		t.Fatalf("the purse %+v does not hold 100 credits", purse)
	}
	if lent := h.Recall(now); lent != (lease.Lent{Admitted: 1, Last: lent.Last}) {
		t.Errorf("recalled %+v, want one admission", lent)
	}
	if status := h.Status(now).Limits[0]; !h.RunsLow(now) || status.Low <= status.Live {
		t.Errorf("one credit is not low: %+v", status)
	}
	if h.Told(now, 1) || !h.Told(now, 2) {
		t.Error("only a later revision is news")
	}

	limit.Kind = budget.KindSlots
	h = leaseByOldNames(t, now, limit)
	h.Admit(now, lease.Cost{1})
	if in, used := h.LostIn(now); !used || in <= 0 || in > time.Minute {
		t.Errorf("the slot is lost in %s, used %t", in, used)
	}
}

func TestFamiliesOfTheFirstRelease(t *testing.T) {
	families := refine.Families{}
	for _, tt := range []struct {
		event trace.Event
		guard string
	}{
		{trace.Event{Budget: "org", Template: "{org}"}, ""},
		{trace.Event{Budget: "team", Template: "{org}/{team}", Parent: "org",
			Weights: "tokens:out*5"}, ""},
		{trace.Event{Budget: "bad", Template: "{org"}, "Template"},
		{trace.Event{Budget: "bad", Template: "{user}", Parent: "org"}, "Labels"},
		{trace.Event{Budget: "bad", Parent: "none"}, "Parent"},
	} {
		if guard, why := families.Learn(&tt.event); guard != tt.guard {
			t.Errorf("%s: refused by %q (%s), want %q", tt.event.Budget, guard, why, tt.guard)
		}
	}
	line := families.Line("team")
	if len(families) != 2 || !slices.Equal(line, []string{"team", "org"}) {
		t.Errorf("the line of team in %v is %q", families, line)
	}
	who := refine.WhoIs(&trace.Event{Budget: "team", Labels: "org=acme,team=a/b"})
	for in, want := range map[string]string{"team": "acme/a%2Fb", "org": "acme", "other": ""} {
		if key, found := families.Key(who, in); key != want || found != (want != "") {
			t.Errorf("the key in %s is %q, %t; want %q", in, key, found, want)
		}
	}
	if draws := families.Draws(line, "org", "tokens"); draws != "out*5 " {
		t.Errorf("tokens of org are drawn by %q", draws)
	}
}

func TestRulesOfTheFirstRelease(t *testing.T) {
	refusal := refine.Passes("n1", 2, 1)
	if refine.Passes("n1", 1, 1) != nil || refusal == nil ||
		refusal.Error() != "Tick.Clock: the clock of n1 goes back from 2 to 1" {
		t.Errorf("a clock that goes back is refused with %v", refusal)
	}
	if !slices.ContainsFunc(refine.Rules(), func(r refine.Rule) bool {
		return r.Action == refine.Grant && slices.Contains(r.Guards, "Avail")
	}) {
		t.Errorf("Grant has no guard Avail: %v", refine.Rules())
	}
	if got := refine.Steps()[0]; got != (refine.Name{Name: "Elect", Text: "a node gains leadership"}) {
		t.Errorf("the first step is %v", got)
	}
	if got := refine.Refusals()[0]; got.Name != "Commit.Epoch" || got.Text == got.Name {
		t.Errorf("the first refusal is %v", got)
	}
}

func TestReadCSV(t *testing.T) {
	const header = "TIMESTAMP,ContextTokens,GeneratedTokens\n"
	w, err := demo.ReadCSV(strings.NewReader(header +
		"2023-11-16 18:15:46.6805900,374,44\n2023-11-16 18:15:50.9951690,396,109\n"))
	if w == nil || err != nil {
		t.Errorf("got %v, %v", w, err)
	}
	if _, err := demo.ReadCSV(strings.NewReader(header)); err == nil {
		t.Error("a recording without requests is accepted")
	}
}
