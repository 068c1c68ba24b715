package recent

import (
	"strconv"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/direct"
)

const second = int64(time.Second)

var (
	window  = budget.Limit{Kind: budget.KindWindow, Amount: 10, Per: time.Minute}
	sliding = budget.Limit{Kind: budget.KindSliding, Amount: 10, Per: time.Minute, Slots: 6}
	bucket  = budget.Limit{Kind: budget.KindBucket, Amount: 10, Burst: 10, Per: time.Second}
)

func one(n budget.Credits) []budget.Credits { return []budget.Credits{n} }

// observe returns an answer for a single limit that arrives at a time.
func observe(t *Table, at int64, a direct.Answer, b direct.Balance) Observation {
	a.Balances = []direct.Balance{b}
	return Observation{Answer: &a, Sent: at, At: at, Epoch: t.Epoch()}
}

func grant(t *Table, key string, at int64, cost, left budget.Credits) bool {
	return t.Record(key, one(cost),
		observe(t, at, direct.Answer{Verdict: direct.Granted}, direct.Balance{Left: left}))
}

// A cost of 5 was denied for 30 s with 2 left.
func TestWhichCostsADenialCovers(t *testing.T) {
	for name, test := range map[string]struct {
		limit          budget.Limit
		guess, blocked bool
		cost           budget.Credits
		age            time.Duration
		fresh          bool
	}{
		"the same cost":           {limit: window, cost: 5, fresh: true},
		"more than is left":       {limit: window, cost: 3, fresh: true},
		"what is left":            {limit: window, cost: 2},
		"too large":               {limit: window, cost: 11},
		"after a second":          {limit: window, cost: 5, age: time.Second},
		"after the retry time":    {limit: window, cost: 5, age: 30 * time.Second},
		"a guess":                 {limit: window, cost: 5, guess: true},
		"sliding, the same":       {limit: sliding, cost: 5, fresh: true},
		"sliding, smaller":        {limit: sliding, cost: 3},
		"sliding, larger":         {limit: sliding, cost: 6},
		"bucket, before a refill": {limit: bucket, cost: 5, age: 299e6, fresh: true},
		"bucket, after a refill":  {limit: bucket, cost: 5, age: 310e6},
		"blocked":                 {limit: window, cost: 1, blocked: true, fresh: true},
		"blocked until cleared":   {limit: window, cost: 1, blocked: true, guess: true, age: time.Hour},
	} {
		table := New([]budget.Limit{test.limit}, 1)
		table.Record("ann", one(5), observe(table, second,
			direct.Answer{Verdict: direct.Denied, Duration: 30 * time.Second, Guess: test.guess},
			direct.Balance{Left: 2, Blocked: test.blocked}))
		now := second + int64(test.age)
		d, fresh := table.Fresh("ann", one(test.cost), now)
		if fresh != test.fresh {
			t.Errorf("%s: got fresh %t, want %t", name, fresh, test.fresh)
		}
		if want := 30*time.Second - test.age; fresh && d.RetryAfter != want {
			t.Errorf("%s: got a retry time of %s, want %s", name, d.RetryAfter, want)
		}
		if _, found := table.Fresh("bob", one(test.cost), now); found {
			t.Errorf("%s: another key is denied", name)
		}
	}
}

func TestInvalidateCoversRequestsInFlight(t *testing.T) {
	table := New([]budget.Limit{window}, 1)
	o := observe(table, second, direct.Answer{Verdict: direct.Denied, Duration: time.Minute},
		direct.Balance{})
	table.Invalidate()
	table.Record("ann", one(1), o)
	if _, found := table.Fresh("ann", one(1), second); found {
		t.Error("a denial from before the notice is repeated")
	}
}

func TestTheLatestAnswerOfABatchStays(t *testing.T) {
	table := New([]budget.Limit{window}, 1)
	for _, order := range []uint64{2, 3, 1} {
		o := observe(table, second, direct.Answer{Verdict: direct.Granted},
			direct.Balance{Left: 10 - budget.Credits(order)})
		o.Order = order
		table.Record("ann", one(1), o)
	}
	got, age := table.Balances(nil, "ann", 3*second)
	if len(got) != 1 || got[0].Left != 7 || age != 2*time.Second {
		t.Errorf("got %+v of age %s, want 7 left 2s ago", got, age)
	}
	table.Forget("ann")
	if got, _ := table.Balances(nil, "ann", second); got != nil {
		t.Errorf("got %+v after Forget", got)
	}
}

func TestALeasePaysForBusyKeysWithManyCredits(t *testing.T) {
	for name, test := range map[string]struct {
		gap        time.Duration
		cost, left budget.Credits
		want       int
	}{
		"busy and plentiful": {time.Millisecond, 1, 1e6, 10},
		"a small limit":      {time.Millisecond, 1, 100, 0},
		"large costs":        {time.Millisecond, 1e4, 1e6, 0},
		"rarely used":        {time.Second, 1, 1e6, 0},
	} {
		table, got := New([]budget.Limit{window}, 64), 0
		for i := range int64(10 * busyCount) {
			if grant(table, "ann", second+i*int64(test.gap), test.cost, test.left) {
				got++
			}
		}
		if got != test.want {
			t.Errorf("%s: a lease pays %d times, want %d", name, got, test.want)
		}
	}
}

func TestNewKeysReplaceTheOldestButNotFreshDenials(t *testing.T) {
	table := New([]budget.Limit{window}, ways)
	table.Record("denied", one(1), observe(table, second,
		direct.Answer{Verdict: direct.Denied, Duration: time.Minute}, direct.Balance{}))
	const keys = 100
	for i := range int64(keys) {
		grant(table, strconv.FormatInt(i, 10), second+i, 1, 9)
	}
	for i := range keys {
		if got, _ := table.Balances(nil, strconv.Itoa(i), second); (got != nil) != (i > keys-ways) {
			t.Errorf("key %d: got %+v, want only the last %d keys", i, got, ways-1)
		}
	}
	if _, found := table.Fresh("denied", one(1), second+keys); !found {
		t.Error("the denial was replaced")
	}
}

func TestADenialDuringARefundIsNotRepeated(t *testing.T) {
	for _, refunding := range []bool{false, true} {
		table := New([]budget.Limit{window}, 1)
		o := observe(table, second, direct.Answer{Verdict: direct.Denied, Duration: time.Minute},
			direct.Balance{})
		o.Refunding = refunding
		table.Record("ann", one(1), o)
		if _, fresh := table.Fresh("ann", one(1), second); fresh == refunding {
			t.Errorf("refunding %t: got fresh %t", refunding, fresh)
		}
	}
}

func TestEndDenialConcernsOneKey(t *testing.T) {
	table := New([]budget.Limit{window}, ways)
	for _, key := range []string{"ann", "bob"} {
		table.Record(key, one(1), observe(table, second,
			direct.Answer{Verdict: direct.Denied, Duration: time.Minute}, direct.Balance{}))
	}
	table.EndDenial("ann")
	for key, want := range map[string]bool{"ann": false, "bob": true} {
		if _, fresh := table.Fresh(key, one(1), second); fresh != want {
			t.Errorf("%s: got fresh %t, want %t", key, fresh, want)
		}
	}
}
