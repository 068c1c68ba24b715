package fsm

import (
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/accounttable"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
)

var thousandPerMinute = budget.Limit{Metric: "m", Amount: 1000, Per: time.Minute}

// sharedDirectState returns a state with the shared budget org, and a parent session 1 of it.
func sharedDirectState(version Version, l budget.Limit, sharing budget.Sharing) *State {
	b := sharedBudget(l, sharing)
	b.Keyed = true
	return newState(upgradeTo(version), Command{PutBudget: &PutBudget{Budget: b}}, parentOn("org"))
}

// teamKey returns the direct.Part.Key of a team in the account k.
func teamKey(team string) string {
	return direct.EncodeLabels(budget.Labels{{Name: "key", Value: "k"}, {Name: "team", Value: team}})
}

func wantGranted(t *testing.T, s *State, key, tenant string, want budget.Credits) {
	t.Helper()
	table := field[accounttable.Table](s.ledger.Limit(1), "table", "Table")
	index, _ := table.Find(key)
	rows := table.Read(index, new(accounttable.Row)).Tenants.Rows
	i := slices.IndexFunc(rows, func(r budget.Tenant) bool { return r.Name == tenant })
	if i < 0 || rows[i].Granted != want {
		t.Errorf("got the tenants %+v, want %d granted to %q", rows, want, tenant)
	}
}

func TestSharedItemNeedsLeaseBeforeVersion10(t *testing.T) {
	s := sharedDirectState(version9, thousandPerMinute, budget.Sharing{})
	if got := s.decideAt(t, 0, batchOf(1, 1, teamKey("a")))[0]; got.Verdict != direct.NeedsLease {
		t.Errorf("got %s, want needs_lease", showAnswer(got))
	}
}

// A denied item counts as demand, so the next window withholds its tenant's share.
func TestItemIsLimitedToItsTenantsShare(t *testing.T) {
	s := sharedDirectState(LatestVersion, thousandPerMinute, budget.Sharing{})
	got := s.decideAt(t, 0, batchOf(1, 1000, teamKey("a")))
	got = append(got, s.decideAt(t, 0, batchOf(2, 400, teamKey("b")))...)
	if got[0].Verdict != direct.Granted || got[1].Duration != time.Minute || got[1].Guess {
		t.Fatalf("got %s and %s, want a grant and 1m", showAnswer(got[0]), showAnswer(got[1]))
	}
	next := budget.Instant(time.Minute)
	if a := s.decideAt(t, next, batchOf(3, 700, teamKey("a")))[0]; a.Verdict != direct.Denied ||
		a.Balances[0].Left != 500 {
		t.Errorf("got %s, want a denial with 500 left", showAnswer(a))
	}
	if _, peeked := s.peekBatch(batchOf(4, 700, teamKey("a")), next); peeked {
		t.Error("a denial bypassed the log, which records the demand")
	}
	if b := s.decideAt(t, next, batchOf(4, 400, teamKey("b")))[0]; b.Verdict != direct.Granted {
		t.Errorf("got %s, want a grant", showAnswer(b))
	}
}

func TestUnusedItemIsRefundedToItsTenant(t *testing.T) {
	for _, kind := range spendingKinds {
		l := thousandPerMinute
		l.Kind = kind
		s := sharedDirectState(LatestVersion, l, budget.Sharing{})
		s.decideAt(t, 0, batchOf(1, 10, teamKey("a"), teamKey("b"), teamKey("a")))
		s = restored(t, s, nil)
		b := batchOf(2, 1, teamKey("c"))
		b.Unused = []direct.ItemID{{Serial: 1, Item: 1}, {Serial: 1, Item: 2}}
		s.decideAt(t, 0, b)
		wantGranted(t, s, "k", "a", 10)
		wantGranted(t, s, "k", "b", 0)
		if err := Check(s); err != nil {
			t.Error(err)
		}
	}
}

func TestSharedPartIsChargedWithTheOthers(t *testing.T) {
	s := sharedDirectState(LatestVersion, thousandPerMinute, budget.Sharing{Reserved: 50})
	other := s.applyAt(0, put("b", thousandPerMinute), sessionOn("b", ""))[1]
	for i, c := range []struct {
		shared, plain budget.Credits
		want          direct.Verdict
	}{{10, 900, direct.Granted}, {10, 900, direct.Denied}, {600, 50, direct.Denied},
		{10, 100, direct.Granted}} {
		b := batchOf(uint64(i+1), 0)
		b.Sessions = append(b.Sessions, direct.Session{ID: other.Session, Revision: other.Revision})
		b.Items = direct.AppendItem(nil, direct.Part{Key: teamKey("a"), Cost: lease.Cost{c.shared}},
			direct.Part{Session: 1, Cost: lease.Cost{c.plain}})
		if got := s.decideAt(t, 0, b)[0]; got.Verdict != c.want {
			t.Errorf("%+v: got %s", c, showAnswer(got))
		}
	}
	wantGranted(t, s, "k", "a", 20)
}

func TestItemHasTheTenantAndPriorityOfItsSession(t *testing.T) {
	b := sharedBudget(thousandPerMinute, budget.Sharing{Reserved: 50})
	s := newState(upgradeTo(LatestVersion), Command{PutBudget: &PutBudget{Budget: b}},
		teamSession("a", ""), teamSession("b", budget.PriorityHigh))
	batch := batchOf(1, 600, "")
	if got := s.decideAt(t, 0, batch)[0]; got.Verdict != direct.Denied || !got.Guess {
		t.Errorf("got %s, want a denial without a known end", showAnswer(got))
	}
	batch.Sessions[0].ID = 2
	s.decideAt(t, 0, batch)
	wantGranted(t, s, "", "b", 600)
}

func TestItemHasTheTenantOfItsKeyOrClient(t *testing.T) {
	for by, tenant := range map[string]string{"key": "ann", "client": "z"} {
		org := sharedBudget(thousandPerMinute, budget.Sharing{})
		org.Sharing.By = by
		child, open := keyed(put("b", thousandPerMinute)), parentOn("b")
		child.PutBudget.Budget.Parent, open.OpenSession.Client = "org", 35
		s := newState(upgradeTo(LatestVersion), Command{PutBudget: &PutBudget{Budget: org}},
			child, open)
		b := batchOf(1, 0)
		b.Sessions[0].Revision = 2
		b.Items = direct.AppendItem(nil, direct.Part{Key: "ann", Cost: lease.Cost{3, 3}})
		s.decideAt(t, 0, b)
		wantGranted(t, s, "", tenant, 3)
	}
}

// drainTeam sends items of one credit until one is denied, and returns how many were granted.
func drainTeam(t *testing.T, s *State, session lease.SessionID, serial *uint64) (granted int) {
	t.Helper()
	for ; ; granted++ {
		*serial++
		b := batchOf(*serial, 1, "")
		b.Sessions[0].ID, b.Floor = session, *serial
		if s.decideAt(t, s.t, b)[0].Verdict != direct.Granted {
			return granted
		}
	}
}

// The sessions take all they can, in order, each after a restore from a snapshot.
func TestHoldback(t *testing.T) {
	a, b, c := teamSession("a", ""), teamSession("b", ""), teamSession("c", "")
	for name, test := range map[string]struct {
		amount   budget.Credits
		sharing  budget.Sharing
		sessions []Command
		want     []int
	}{
		"each leaves some": {1000, budget.Sharing{}, []Command{a, b, c}, []int{900, 90, 9}},
		"a limit of 10":    {10, budget.Sharing{}, []Command{a, b}, []int{9, 1}},
		"a limit of 9":     {9, budget.Sharing{}, []Command{a, b}, []int{9, 0}},
		"guaranteed": {100, budget.Sharing{Guaranteed: []budget.Portion{{Tenant: "a", N: 100}}},
			[]Command{a}, []int{100}},
		"reserved": {200, budget.Sharing{Reserved: 50},
			[]Command{a, b, teamSession("a", budget.PriorityHigh)}, []int{90, 9, 101}},
	} {
		l := budget.Limit{Metric: "m", Amount: test.amount, Per: time.Minute}
		s := newState(upgradeTo(LatestVersion),
			Command{PutBudget: &PutBudget{Budget: sharedBudget(l, test.sharing)}})
		var got []int
		for _, open := range test.sessions {
			s = restored(t, s, nil)
			got = append(got, drainTeam(t, s, s.applyAt(0, open)[0].Session, new(uint64)))
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}

// A tenant's usage of a sliding window outlives the slot in which it was granted, and snapshots.
func TestHoldbackOfASlidingWindowLasts(t *testing.T) {
	l := budget.Limit{Metric: "m", Kind: budget.KindSliding, Amount: 20, Per: time.Minute}
	s := newState(upgradeTo(LatestVersion),
		Command{PutBudget: &PutBudget{Budget: sharedBudget(l, budget.Sharing{})}}, teamSession("a", ""))
	serial, got := uint64(0), 0
	for second := range int64(60) {
		s = restored(t, s, nil)
		s.applyAt(budget.Instant(second) * budget.Instant(time.Second))
		got += drainTeam(t, s, 1, &serial)
	}
	if got != 18 {
		t.Errorf("got %d credits in a period, want 18", got)
	}
}
