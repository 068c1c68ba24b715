package fsm

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/batches"
	"github.com/leased-io/leased/fsm/internal/unreplicated"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/test/testseed"
)

// directState returns a state with the keyed budget b of one limit, and its parent session 1.
func directState(kind budget.Kind, amount budget.Credits) *State {
	l := budget.Limit{Metric: "m", Kind: kind, Amount: amount, Per: time.Minute}
	return newState(upgradeTo(LatestVersion), keyed(put("b", l)), parentOn("b"))
}

// batchOf returns a batch of session 1 in which each key costs n.
func batchOf(serial uint64, n budget.Credits, keys ...string) *direct.Batch {
	b := &direct.Batch{Sessions: []direct.Session{{ID: 1, Revision: 1}}, Serial: serial,
		TTL: 500 * time.Millisecond}
	for _, key := range keys {
		b.Items = direct.AppendItem(b.Items, direct.Part{Key: key, Cost: []budget.Credits{n}})
	}
	return b
}

// decideAt applies a batch that must be decided, and returns its answers.
func (s *State) decideAt(t *testing.T, at budget.Instant, b *direct.Batch) []direct.Answer {
	t.Helper()
	res := s.applyAt(at, Command{Decide: b})[0]
	if res.Code != CodeDone {
		t.Fatalf("batch %d: got %s, want done", b.Serial, show(res))
	}
	return answersOf(res.Decided)
}

// TestLateGrantsLoseNoCredit sends requests whose grants often arrive too late, and whose batches
// are often retried. An exact counter of the admitted requests must predict every verdict. All of
// it takes less time than a limit needs to gain a credit.
func TestLateGrantsLoseNoCredit(t *testing.T) {
	const amount = 4
	for seed := range testseed.Range(t, uint64(sample(60))) {
		for _, kind := range spendingKinds {
			r, s := rand.New(rand.NewPCG(seed, 0)), directState(kind, amount)
			admitted := map[string]budget.Credits{}
			var unused []direct.ItemID
			for serial := uint64(1); serial <= 7; serial++ {
				keys, cost := strings.Fields("a a b a")[r.IntN(4):], budget.Credits(1+r.IntN(2))
				b := batchOf(serial, cost, keys...)
				b.Floor, b.Unused, unused = serial, unused, nil
				answers := s.decideAt(t, s.t.Add(time.Duration(r.Int64N(900e6))), b)
				if r.IntN(2) == 0 {
					s = restored(t, s, nil)
					answers = s.decideAt(t, s.t.Add(time.Duration(r.Int64N(900e6))), b)
				}
				late := map[string]budget.Credits{} // counts until the next batch gives it up
				for i, a := range answers {
					key := keys[i]
					if want := admitted[key]+late[key]+cost <= amount; want != (a.Verdict == direct.Granted) {
						t.Fatalf("seed %d, %s, batch %d item %d: got %s after %d admitted and %d late",
							seed, kind, serial, i, showAnswer(a), admitted[key], late[key])
					} else if want && r.IntN(2) == 0 {
						admitted[key] += cost
					} else if want {
						late[key] += cost
						unused = append(unused, direct.ItemID{Serial: serial, Item: i})
					}
				}
			}
		}
	}
}

// TestDeniedDecisionsAreGrantedOnTime repeats a denied request at the time that its answer names,
// and just before, if its batch is confirmed at once.
func TestDeniedDecisionsAreGrantedOnTime(t *testing.T) {
	for _, kind := range spendingKinds {
		s := directState(kind, 2)
		wait := s.decideAt(t, sec(1), batchOf(1, 1, "a", "a", "a"))[2].Duration
		confirm := batchOf(0, 0)
		confirm.Floor = 2
		s.decideAt(t, sec(1), confirm)
		early := s.decideAt(t, sec(1).Add(wait-1), batchOf(2, 1, "a"))[0]
		onTime := s.decideAt(t, sec(1).Add(wait), batchOf(3, 1, "a"))[0]
		if early.Verdict != direct.Denied || onTime.Verdict != direct.Granted {
			t.Errorf("%s: got %s just before %s, and then %s",
				kind, showAnswer(early), wait, showAnswer(onTime))
		}
	}
}

// TestDirectDecisionsFollowPlans also checks that the answers have the plan's amount.
func TestDirectDecisionsFollowPlans(t *testing.T) {
	s := newState(upgradeTo(LatestVersion), putWithPro(5, hourly(1)), parentOn("b"),
		assignKeys("pro", "paid"))
	var got []string
	for _, a := range s.decideAt(t, 0, batchOf(1, 3, "free", "paid")) {
		got = append(got, showAnswer(a))
	}
	want := []string{"too_large by 0 | left 1 reset 1h", "granted for 2s | left 2 reset 1h amount 5"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestDirectUsageIsRecorded: the history counts grants, and not the unused ones, even those whose
// window has ended.
func TestDirectUsageIsRecorded(t *testing.T) {
	s := directState(budget.KindWindow, 10)
	s.Apply(s.index+1, s.term, Entry{Epoch: s.epoch, Stamp: 1,
		Wall: budget.CalendarOf(time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC))})
	s.decideAt(t, sec(1), batchOf(1, 3, "a", "a", "a", "a"))
	for item, at := range []budget.Instant{sec(2), sec(61), sec(62)} {
		b := batchOf(0, 0)
		b.Unused = []direct.ItemID{{Serial: 1, Item: min(item, 1)}}
		s.decideAt(t, at, b)
	}
	if rows, _ := s.Usage(UsageQuery{Budget: "b", N: 10}); len(rows) != 1 || rows[0].Used != 3 {
		t.Errorf("got %+v, want 3 credits of one key", rows)
	}
}

// TestDirectDecisionsReachTheWaitlist checks the accounts that the leader is told about.
func TestDirectDecisionsReachTheWaitlist(t *testing.T) {
	s, account := directState(budget.KindBucket, 8), []unreplicated.AccountID{{Limit: 1, Key: "a"}}
	if s.decideAt(t, 0, batchOf(1, 4, "a", "a", "a", "b")); !slices.Equal(s.low, account) {
		t.Errorf("low: got %v, want %v", s.low, account)
	}
	b := batchOf(0, 0)
	b.Unused = []direct.ItemID{{Serial: 1, Item: 1}, {Serial: 1, Item: 3}}
	if s.decideAt(t, 0, b); len(s.freed) != 2 || len(s.low) > 0 {
		t.Errorf("after two refunds: got %v freed and %v low", s.freed, s.low)
	}
	b.Floor = 2
	if s.decideAt(t, 0, b); !slices.Equal(s.freed, account) {
		t.Errorf("after a confirmation: got %v freed, want %v", s.freed, account)
	}
}

// TestPeekBatchPredictsDenials compares the leader's answer outside the log with that of the log.
func TestPeekBatchPredictsDenials(t *testing.T) {
	for _, kind := range spendingKinds {
		s := directState(kind, 2)
		s.decideAt(t, sec(1), batchOf(1, 2, "a", "b"))
		unused, confirming := batchOf(2, 1, "a"), batchOf(2, 1, "a")
		unused.Unused, confirming.Floor = []direct.ItemID{{Serial: 1}}, 2
		for name, tt := range map[string]struct {
			batch *direct.Batch
			at    budget.Instant
			want  bool
		}{
			"denied":       {batchOf(2, 1, "a", "b"), sec(2), true},
			"later":        {batchOf(2, 2, "a"), sec(20), true},
			"refilled":     {batchOf(2, 1, "a"), sec(70), false},
			"one granted":  {batchOf(2, 1, "a", "c"), sec(2), false},
			"too large":    {batchOf(2, 3, "a"), sec(2), false},
			"invalid":      {batchOf(2, 1, ""), sec(2), false},
			"retry":        {batchOf(1, 2, "a", "b"), sec(2), false},
			"refund":       {unused, sec(2), false},
			"confirmation": {confirming, sec(1), kind == budget.KindWindow},
		} {
			before := s.Hash()
			got, ok := s.peekBatch(tt.batch, tt.at)
			if ok != tt.want || s.Hash() != before {
				t.Errorf("%s, %s: got %t, want %t and no change of the state", kind, name, ok, tt.want)
			}
			want := restored(t, s, nil).applyAt(tt.at, Command{Decide: tt.batch})[0]
			if ok && !reflect.DeepEqual(got, want) {
				t.Errorf("%s, %s: got %s, want %s", kind, name, show(got), show(want))
			}
		}
	}
}

// TestDirectBatchesCanBreak plants each way in which the stored batches can disagree with the rest
// of the state.
func TestDirectBatchesCanBreak(t *testing.T) {
	stored := func(s *State) *batches.Batch { return s.batches.Of(1)[0] }
	for name, fault := range map[string]func(*State){
		"no session": func(s *State) { s.batches.Confirm(9, 2, nil) },
		"future":     func(s *State) { stored(s).At = s.t + 1 },
		"bounds":     func(s *State) { s.bounds.batches.SessionBytes = 1 },
		"lease id":   func(s *State) { stored(s).Terms[0].ID = s.last.Lease + 1 },
		"refunded": func(s *State) {
			for c := range stored(s).All() {
				s.ledger.Limit(1).RefundDirect(c.Key, "", stored(s).Lease(c))
			}
		},
	} {
		for _, kind := range spendingKinds {
			s := directState(kind, 9)
			if name == "refunded" { // later versions do not compare batches with accounts
				s = newState(upgradeTo(version9), keyed(put("b", limitOfKind(kind, 9, time.Minute))),
					parentOn("b"))
			}
			s.decideAt(t, sec(1), batchOf(1, 1, "a"))
			s.applyAt(sec(1), sessionOn("b", "a"), askTimed(2, 1, 3, 2*time.Second))
			if fault(s); !strings.Contains(fmt.Sprint(Check(s)), "DirectBatches") {
				t.Errorf("%s, %s: got %v, want DirectBatches to break", kind, name, Check(s))
			}
		}
	}
}

// TestFrozenImageKeepsBatches changes stored batches in every way while a snapshot is written.
func TestFrozenImageKeepsBatches(t *testing.T) {
	s := directState(budget.KindBucket, 9)
	s.decideAt(t, 0, batchOf(1, 1, "a"))
	s.decideAt(t, 0, batchOf(2, 1, "a", "b"))
	want, image := snapshotOf(t, s), s.Freeze()
	b := batchOf(3, 1, "c")
	b.Floor, b.Unused = 2, []direct.ItemID{{Serial: 2}}
	s.decideAt(t, 0, b)
	s.applyAt(0, Command{Return: &Return{Session: 1, Close: true}})
	var got bytes.Buffer
	if err := image.Write(&got); err != nil || !bytes.Equal(got.Bytes(), want) {
		t.Errorf("the image has changed: %v", err)
	}
}

// TestItemsOfKnownKeysAllocateNothing compares a batch of one item with one of many.
func TestItemsOfKnownKeysAllocateNothing(t *testing.T) {
	s, serial := directState(budget.KindWindow, 1<<30), uint64(0)
	allocations := func(items int) int {
		b := batchOf(0, 1, numberedKeys(0, items)...)
		return int(testing.AllocsPerRun(20, func() {
			serial++
			b.Serial, b.Floor = serial, serial
			s.applyAt(0, Command{Decide: b})
		}))
	}
	if many, one := allocations(200), allocations(1); many > one {
		t.Errorf("got %d allocations for 200 items, want the %d of one", many, one)
	}
}

// FuzzDecide applies any items under a budget with a template and a parent, twice.
func FuzzDecide(f *testing.F) {
	labels := direct.EncodeLabels(budget.Labels{{Name: "org", Value: "a"}})
	part := direct.Part{Key: labels, Cost: []budget.Credits{1, 1}, Amounts: []budget.Credits{0, 2}}
	f.Add(direct.AppendItem(nil, part, part, direct.Part{Session: 1, Cost: []budget.Credits{1}}))
	f.Add(direct.AppendItem(nil, direct.Part{Key: labels[:3], Cost: part.Cost}))
	f.Add(direct.AppendItem(nil, part))
	f.Fuzz(func(t *testing.T, items []byte) {
		child := under("all", put("b", budget.Limit{Metric: "m", Kind: budget.KindBucket, Amount: 5,
			Per: time.Minute}))
		child.PutBudget.Budget.Template = "{org}"
		s := newState(upgradeTo(LatestVersion), put("all", hourly(9)), child, parentOn("b"),
			sessionOn("all", ""))
		for serial := uint64(1); serial <= 2; serial++ {
			b := &direct.Batch{Sessions: []direct.Session{{ID: 1, Revision: 2}, {ID: 2, Revision: 1}},
				Serial: serial, Floor: serial, TTL: 1, Items: items, Unused: []direct.ItemID{{Serial: 1}}}
			res := s.applyAt(0, Command{Decide: b})[0]
			if b.Validate() == nil && (res.Code != CodeDone || len(answersOf(res.Decided)) != b.Len()) {
				t.Fatalf("got %s for %d items", show(res), b.Len())
			}
			s = restored(t, s, nil)
		}
	})
}

// TestDirectChargesAreSettled: the limit that replaced a long fixed window counted its direct
// charges in every window until the old one ended. They count only while their grants are valid.
func TestDirectChargesAreSettled(t *testing.T) {
	minutely := keyed(put("b", budget.Limit{Metric: "m", Amount: 3, Per: time.Minute}))
	for name, edit := range map[string][]Command{
		"edit":              {minutely},
		"delete and create": {{DeleteBudget: &DeleteBudget{Name: "b"}}, minutely},
	} {
		for _, tt := range []struct {
			grantedAt budget.Instant
			validFor  time.Duration  // grants end on a grid of half seconds
			want      budget.Credits // left in the second minute
		}{{sec(58), direct.BucketTTL, 3}, {sec(58) + 1, direct.BucketTTL*5/4 - 1, 1}} {
			s := newState(upgradeTo(LatestVersion), keyed(put("b", hourly(100))), parentOn("b"))
			if a := s.decideAt(t, tt.grantedAt, batchOf(1, 2, "a"))[0]; a.Duration != tt.validFor {
				t.Fatalf("got %s, want a grant for %s", showAnswer(a), tt.validFor)
			}
			s.applyAt(sec(59), edit...)
			for at, want := range map[budget.Instant]budget.Credits{sec(59): 1, sec(61): tt.want} {
				if st, _ := s.BudgetAt("b", "a", at); st.Limits[0].Left != want {
					t.Errorf("%s, granted at %s: got %d left at %s, want %d",
						name, clock(tt.grantedAt), st.Limits[0].Left, clock(at), want)
				}
			}
		}
	}
}

// TestRefundAfterTemplateChange refunds direct charges of a retired limit whose successor counts
// the sum of all keys. Some grants have expired when the limit retires, and some have not.
func TestRefundAfterTemplateChange(t *testing.T) {
	r := openReplicas(t)
	r.at(t, 0, upgradeTo(version8), keyed(put("org", hourly(100))),
		under("org", keyed(put("b", hourly(100)))), parentOn("b"))
	for i, key := range []string{"a", "b", "c", "d"} {
		b := batchOf(uint64(i+1), 0)
		b.Sessions[0].Revision = 2
		b.Items = direct.AppendItem(nil, direct.Part{Key: key, Cost: []budget.Credits{0, 10}})
		r.at(t, sec(int64(i)), Command{Decide: b})
	}
	r.at(t, sec(3), put("org", hourly(100)))
	for i, serial := range []uint64{2, 4, 1, 3} {
		b := batchOf(0, 0)
		b.Unused = []direct.ItemID{{Serial: serial}}
		r.at(t, sec(3), Command{Decide: b})
		if st, _ := r.a.Budget("org", ""); st.Limits[0].Left != budget.Credits(70+10*i) {
			t.Errorf("after %d refunds: got %d left, want %d", i+1, st.Limits[0].Left, 70+10*i)
		}
	}
}

// TestConfirmIsAskedForOnlyIfItGains compares a bucket whose batch is confirmed at once with one
// whose batch never is. Without Confirm, they must differ by at most 1 % of the burst.
func TestConfirmIsAskedForOnlyIfItGains(t *testing.T) {
	for _, tt := range []struct {
		burst, spent, cost budget.Credits // spent is what an earlier, confirmed batch took
		want               bool
	}{
		{1, 0, 1, true}, {10, 0, 1, true}, {10, 1, 1, true}, {10, 5, 1, false}, {100, 0, 1, false},
		{100, 0, 2, true}, {100, 2, 5, true}, {100, 50, 50, false}, {6000, 0, 60, false},
		{6000, 100, 300, true}, {6000, 150, 300, false},
	} {
		s := directState(budget.KindBucket, tt.burst)
		confirm := func(s *State, floor uint64) {
			b := batchOf(0, 0)
			b.Floor = floor
			s.decideAt(t, s.t, b)
		}
		s.decideAt(t, 0, batchOf(1, tt.spent, "a"))
		confirm(s, 2)
		got := s.applyAt(sec(1)/10, Command{Decide: batchOf(2, tt.cost, "a")})[0].Decided.Confirm
		confirmed := restored(t, s, nil)
		confirm(confirmed, 3)
		lost := confirmed.ledger.Limit(1).Available("a", sec(3)) -
			s.ledger.Limit(1).Available("a", sec(3))
		if got != tt.want || !got && lost > tt.burst/100 {
			t.Errorf("%+v: got Confirm %t, and %d credits are lost without it", tt, got, lost)
		}
	}
}
