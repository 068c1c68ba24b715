package budget_test

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/test/testseed"
)

// canonical returns a limit as a state machine has it.
func canonical(l budget.Limit) budget.Limit {
	return budget.Budget{Limits: []budget.Limit{l}}.Canonical().Limits[0]
}

// TestSpans: any period of real time is covered by the windows that count, though the cluster clock
// may run 0.5 % fast.
func TestSpans(t *testing.T) {
	sliding := canonical(budget.Limit{Kind: budget.KindSliding, Amount: 5, Per: time.Minute})
	bucket := canonical(budget.Limit{Kind: budget.KindBucket, Amount: 60, Per: time.Minute, Burst: 16})
	slow := canonical(budget.Limit{Kind: budget.KindBucket, Amount: 1, Per: 10 * time.Millisecond,
		Burst: 1 << 30})
	for _, tt := range []struct {
		name         string
		limit        budget.Limit
		span, memory time.Duration
		past         int
		bound        budget.Credits
	}{
		{"window", budget.Limit{Kind: budget.KindWindow, Amount: 5, Per: time.Minute},
			time.Minute, 0, 1, 5},
		{"sliding", sliding, 6030 * time.Millisecond, 60300 * time.Millisecond, 10, 5},
		// 16 credits at one a second, and 0.5 %.
		{"bucket", bucket, 1005 * time.Millisecond, 16080 * time.Millisecond, 17, 16},
		{"slots", budget.Limit{Kind: budget.KindSlots, Amount: 5, Per: time.Minute},
			time.Minute, time.Minute, 1, 5},
		{"slow bucket", slow, 10_050_000 << 26, 10_050_000 << 30, 17, 1 << 30},
	} {
		l := tt.limit
		if l.Span() != tt.span || l.Memory() != tt.memory || l.Past() != tt.past ||
			l.Bound() != tt.bound {
			t.Errorf("%s: got span %v, memory %v, past %d, bound %d; want %v, %v, %d, %d", tt.name,
				l.Span(), l.Memory(), l.Past(), l.Bound(), tt.span, tt.memory, tt.past, tt.bound)
		}
		w := l.WindowAt(1e15)
		if until := l.Until(1e15); l.Kind == budget.KindSlots && until != 1e15+60e9 ||
			l.Kind != budget.KindSlots && until != l.End(w) {
			t.Errorf("%s: a lease ends at %d", tt.name, until)
		}
		if end := l.End(w); end <= 1e15 || l.WindowAt(end) != w+1 || l.WindowAt(end-1) != w {
			t.Errorf("%s: window %d ends at %d", tt.name, w, end)
		}
	}
}

// TestAdopt: a bucket keeps its windows through changes that they still fit.
func TestAdopt(t *testing.T) {
	old := canonical(budget.Limit{Kind: budget.KindBucket, Amount: 60, Per: time.Minute, Burst: 16})
	for _, tt := range []struct {
		amount, burst budget.Credits
		kept          bool
	}{
		{60, 16, true}, {60, 4, true}, {60, 3, false}, {60, 64, true}, {60, 65, false},
		{240, 16, true}, {300, 16, false}, {15, 16, true}, {14, 16, false}, {600, 160, true},
	} {
		l := canonical(budget.Limit{Kind: budget.KindBucket, Amount: tt.amount, Per: time.Minute,
			Burst: tt.burst})
		got := budget.Budget{Limits: []budget.Limit{l}}.Adopt(
			budget.Budget{Limits: []budget.Limit{old}}).Limits[0]
		if got.Same(old) != tt.kept || !tt.kept && got != l {
			t.Errorf("%d burst %d: got %+v in place of %+v, want it kept: %t", tt.amount, tt.burst,
				got, old, tt.kept)
		}
	}
	window := budget.Limit{Metric: "m", Kind: budget.KindWindow, Amount: 1, Per: time.Minute}
	if got := window.Adopt(old); got != window {
		t.Errorf("got %+v, want it as it was", got)
	}
}

// TestEveryKind holds what is true of a limit and its accounts whatever the kind: a grant is in
// 1..Left, Left is in 0..Bound, no account exceeds the largest bound, a lease ends within the
// longest one, and credits are there when ReadyAt says so.
func TestEveryKind(t *testing.T) {
	for _, l := range []budget.Limit{
		{Kind: budget.KindWindow, Amount: 20, Per: time.Minute},
		{Kind: budget.KindSliding, Amount: 20, Per: time.Minute},
		{Kind: budget.KindBucket, Amount: 20, Per: time.Minute, Burst: 7},
		{Kind: budget.KindSlots, Amount: 20, Per: time.Minute},
	} {
		l = canonical(l)
		if err := l.Validate(); err != nil {
			t.Fatal(err)
		}
		t.Run(string(l.Kind), func(t *testing.T) {
			testseed.Check(t, func(t *rapid.T) { checkKind(t, l) })
		})
	}
}

func checkKind(t *rapid.T, l budget.Limit) {
	now := budget.Instant(rapid.Int64Range(0, int64(time.Hour)).Draw(t, "begin"))
	a, window := l.NewAccount(nil, now), l.WindowAt(now)
	advance := func(to budget.Instant) {
		if l.WindowAt(to) != window && !l.Lasts() {
			a = l.NewAccount(nil, to)
		} else {
			a = l.Advance(a, nil, l.End(window), to)
		}
		now, window = to, l.WindowAt(to)
	}
	for range rapid.IntRange(1, 30).Draw(t, "steps") {
		if rapid.Bool().Draw(t, "wait") {
			advance(now + budget.Instant(rapid.Int64Range(0, int64(l.Span())*2).Draw(t, "for")))
		}
		n, left := budget.Credits(rapid.Int64Range(-1, 25).Draw(t, "n")), a.Left(l, 0)
		if got, want := a.Charge(l, 0, n), n >= 1 && n <= left; got != want {
			t.Fatalf("Charge(%d) of %d left: got %t", n, left, got)
		}
		if left = a.Left(l, 0); left < 0 || left > l.Bound() || a.Used < 0 || a.Used > l.Bound() ||
			a.Used > a.Peak || a.Peak > l.Bound() {
			t.Fatalf("%d are left of %+v", left, a)
		}
		if life := l.Until(now).Sub(now); life <= 0 || life > l.LongestLease() {
			t.Fatalf("a lease lasts %v, and the longest %v", life, l.LongestLease())
		}
	}
	need := budget.Credits(rapid.Int64Range(1, int64(l.Bound())).Draw(t, "need"))
	ready := l.ReadyAt(a, need, l.End(window))
	if ready < now || ready == now && a.Left(l, 0) < need {
		t.Fatalf("%+v has %d at %d, it is %d", a, need, ready, now)
	}
	before := window
	if advance(ready); a.Left(l, 0) < need && (!l.Refills() || window <= before) {
		t.Fatalf("%+v has not %d at %d", a, need, ready)
	}
}
