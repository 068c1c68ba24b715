package scenarios

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
)

// exactDrain: processes reserve ten times what they use, and together use all of the budget, until
// there is too little for another one. It was one credit less when refunds met many small leases.
func exactDrain(t *testing.T, w World) {
	w.Put(t, "llm", perMinute(1000))
	var used atomic.Int64
	var working sync.WaitGroup
	for range 5 {
		l := start(t, w).limiter(t)
		working.Go(func() {
			for range 200 { // more than there can be
				r, err := l.Reserve(within(t, 20*time.Second), tokens(100))
				if err != nil {
					return
				}
				pass(100 * time.Millisecond)
				if r.Settle(tokens(10)) == nil {
					used.Add(10)
				}
			}
		})
	}
	working.Wait()
	if n := used.Load(); n != 910 {
		t.Errorf("used %d of 1000, want 910", n)
	}
}

func refund(t *testing.T, w World) {
	comesBack(t, w, perMinute(1000), 5*time.Second) // what the other has from its start goes back
}

// comesBack: what a call did not use is there for others within a second of its end.
func comesBack(t *testing.T, w World, limit budget.Limit, runs time.Duration) {
	t.Helper()
	w.Put(t, "llm", limit)
	l, other := start(t, w).limiter(t), start(t, w).limiter(t)
	r := reserve(t, l, 900)
	pass(runs)
	_, err := other.TryReserve(within(t, time.Second), tokens(800))
	wantErr(t, err, client.ErrDenied)
	settle(t, r, 100)
	pass(time.Second)
	if _, err = other.TryReserve(within(t, time.Second), tokens(800)); err != nil {
		t.Errorf("a second after the refund: %v", err)
	}
}

func refundWakes(t *testing.T, w World) {
	w.Put(t, "llm", perMinute(1000))
	l, other := start(t, w).limiter(t), start(t, w).limiter(t)
	r := reserve(t, l, 990)
	woken := make(chan error, 1)
	began := time.Now()
	go func() {
		_, err := other.Reserve(within(t, time.Minute), tokens(500))
		woken <- err
	}()
	pass(3 * time.Second)
	settle(t, r, 100)
	if err := <-woken; err != nil || time.Since(began) > 5*time.Second {
		t.Errorf("woken %s after the refund: %v", time.Since(began)-3*time.Second, err)
	}
}

func settlesOnce(t *testing.T, w World) {
	w.Put(t, "llm", perMinute(100))
	l := start(t, w).limiter(t)
	r := reserve(t, l, 100)
	settle(t, r, 30)
	wantErr(t, r.Settle(tokens(0)), client.ErrSettled)
	r.Cancel()
	wantLeft(t, l, 70)
}

func settleAtOnce(t *testing.T, w World) {
	w.Put(t, "llm", perMinute(3200))
	l := start(t, w).limiter(t)
	var settling sync.WaitGroup
	for range 32 {
		r := reserve(t, l, 100)
		for range 2 {
			settling.Go(func() {
				if err := r.Settle(tokens(40)); err != nil && !errors.Is(err, client.ErrSettled) {
					t.Error(err)
				}
			})
		}
	}
	settling.Wait()
	wantLeft(t, l, 32*60)
}

// lateSettlement: what is refunded after its window is of no use to the next one.
func lateSettlement(t *testing.T, w World) {
	w.Put(t, "llm", perMinute(100))
	l := start(t, w).limiter(t)
	r := reserve(t, l, 100)
	nextWindow(t, l, 100)
	settle(t, r, 0)
	pass(time.Second)
	wantLeft(t, l, 100)
}

// Outlasting plays a call that ends long after its lease: what it did not use of a sliding limit is
// there for others within a second.
func Outlasting(t *testing.T, w World) {
	limit := perMinute(1000)
	limit.Kind = budget.KindSliding
	comesBack(t, w, limit, 30*time.Second)
}

func failover(t *testing.T, w World) {
	w.Put(t, "llm", perMinute(1000))
	l, other := start(t, w).limiter(t), start(t, w).limiter(t)
	first, second := reserve(t, l, 500), reserve(t, l, 400)
	w.Failover(t)
	settle(t, first, 50)
	pass(5 * time.Second)
	if _, err := other.Reserve(within(t, 5*time.Second), tokens(500)); err != nil {
		t.Errorf("after the failover: %v", err)
	}
	settle(t, second, 400)
	_, err := l.TryReserve(within(t, 10*time.Second), tokens(100))
	wantErr(t, err, client.ErrDenied)
}

func absurdCosts(t *testing.T, w World) {
	w.Put(t, "llm", perMinute(100))
	l := start(t, w).limiter(t)
	_, err := l.Reserve(within(t, time.Second), tokens(101))
	wantErr(t, err, client.ErrTooLarge)
	for _, cost := range []client.Cost{nil, {}, tokens(-1), tokens(1 << 62), {"words": 1}} {
		_, err := l.Reserve(within(t, time.Second), cost)
		wantErr(t, err, client.ErrCost)
	}
	r := reserve(t, l, 10)
	for _, used := range []client.Cost{tokens(-1), tokens(1 << 62), {"words": 1}} {
		wantErr(t, r.Settle(used), client.ErrCost)
	}
	settle(t, r, 1_000_000_000_000) // it costs the rest of this window and one more, and nothing else
	wantLeft(t, l, 0)
	pass(2*time.Minute + 10*time.Second)
	wantLeft(t, l, 100)
}

func debt(t *testing.T, w World) {
	w.Put(t, "llm", perMinute(100))
	l, other := start(t, w).limiter(t), start(t, w).limiter(t)
	settle(t, reserve(t, l, 90), 140)
	wantErr(t, func() error {
		_, err := l.TryReserve(within(t, time.Second), tokens(1))
		return err
	}(), client.ErrDenied)
	pass(time.Minute + time.Second)
	_, err := other.TryReserve(within(t, time.Second), tokens(80))
	wantErr(t, err, client.ErrDenied)
	if owed := l.Status().Limits[0].Owed; owed != 0 {
		t.Errorf("%d are owed in the next window, want none", owed)
	}
}

// cancelation: whenever the context of a Reserve ends, it has reserved all or nothing.
func cancelation(t *testing.T, w World) {
	w.Put(t, "llm", perMinute(1000))
	l := start(t, w).limiter(t)
	held := reserve(t, l, 700)
	rng := rand.New(rand.NewPCG(1, 2))
	var working sync.WaitGroup
	for range 200 {
		ctx, cancel := context.WithCancel(context.Background())
		wait := time.Duration(rng.Int64N(int64(20 * time.Millisecond)))
		working.Go(func() {
			defer cancel()
			time.AfterFunc(wait, cancel)
			if r, err := l.Reserve(ctx, tokens(100)); err == nil {
				pass(time.Millisecond)
				r.Cancel()
			}
		})
	}
	working.Wait()
	settle(t, held, 0)
	wantLeft(t, l, 1000)
}

// order: a large cost is not starved by small ones that come after it.
func order(t *testing.T, w World) {
	w.Put(t, "llm", perMinute(100))
	l := start(t, w).limiter(t)
	r := reserve(t, l, 50)
	var mu sync.Mutex
	var served []int64
	var waiting sync.WaitGroup
	for _, n := range []int64{100, 1, 2, 3} {
		waiting.Go(func() {
			got, err := l.Reserve(within(t, 5*time.Minute), tokens(n))
			if err != nil {
				t.Error(err)
				return
			}
			mu.Lock()
			served = append(served, n)
			mu.Unlock()
			got.Cancel()
		})
		synctest.Wait()
	}
	pass(time.Second)
	if len(served) > 0 {
		t.Errorf("%v were served before the one that came first", served)
	}
	if s := l.Status(); s.Waiting != 4 || s.ExpectedWait <= 0 || s.ExpectedWait > 3*time.Minute {
		t.Errorf("%d wait, %s as is expected", s.Waiting, s.ExpectedWait)
	}
	settle(t, r, 0)
	waiting.Wait()
	if len(served) != 4 || served[0] != 100 {
		t.Errorf("served in the order %v", served)
	}
}

func loweredLimit(t *testing.T, w World) {
	w.Put(t, "llm", perMinute(100))
	l := start(t, w).limiter(t)
	reserve(t, l, 50)
	refused := make(chan error, 1)
	go func() {
		_, err := l.Reserve(within(t, 5*time.Minute), tokens(80))
		refused <- err
	}()
	pass(time.Second)
	w.Put(t, "llm", perMinute(60))
	began := time.Now()
	wantErr(t, <-refused, client.ErrTooLarge)
	if waited := time.Since(began); waited > 5*time.Second {
		t.Errorf("it was told after %s", waited)
	}
}

func raisedLimit(t *testing.T, w World) {
	w.Put(t, "llm", perMinute(100))
	l := start(t, w).limiter(t)
	reserve(t, l, 50)
	served := make(chan error, 1)
	go func() {
		_, err := l.Reserve(within(t, 5*time.Minute), tokens(80))
		served <- err
	}()
	pass(time.Second)
	w.Put(t, "llm", perMinute(200))
	began := time.Now()
	if err := <-served; err != nil || time.Since(began) > 5*time.Second {
		t.Errorf("served after %s: %v", time.Since(began), err)
	}
}

// crash: what a dead process had reserved counts as used, in its window and no longer.
func crash(t *testing.T, w World) {
	w.Put(t, "llm", perMinute(100))
	dead, l := start(t, w), start(t, w).limiter(t)
	reserve(t, dead.limiter(t), 80)
	dead.loseNetwork(true)
	pass(10 * time.Second)
	_, err := l.TryReserve(within(t, time.Second), tokens(30))
	wantErr(t, err, client.ErrDenied)
	nextWindow(t, l, 100)
}

// partition: a process that is cut off spends what it has leased, and never more. What it refunds
// meanwhile is there when it is back, or the window over.
func partition(t *testing.T, w World) {
	w.Put(t, "llm", perMinute(100))
	cut := start(t, w)
	l := cut.limiter(t)
	r := reserve(t, l, 60)
	cut.loseNetwork(true)
	settle(t, r, 20)
	_, err := l.TryReserve(within(t, 10*time.Second), tokens(60))
	if !errors.Is(err, client.ErrUnavailable) && !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v without a coordinator, want ErrUnavailable", err)
	}
	cut.loseNetwork(false)
	pass(5 * time.Second)
	wantLeft(t, start(t, w).limiter(t), 80)
}

// minority: a process that reaches only the node which led, and is cut off from the others, spends
// what it has leased, and never more. The others elect a leader, and have the rest.
func minority(t *testing.T, w World) {
	w.Put(t, "llm", perMinute(100))
	inside, outside := start(t, w), start(t, w).limiter(t)
	l := inside.limiter(t)
	r := reserve(t, l, 60)
	pass(5 * time.Second) // what it has beyond goes back
	node, heal := w.CutMinority(t)
	inside.reachOnly(node)
	settle(t, r, 20)
	_, err := l.TryReserve(within(t, 10*time.Second), tokens(60))
	if !errors.Is(err, client.ErrUnavailable) && !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v in a minority, want ErrUnavailable", err)
	}
	other, err := outside.Reserve(within(t, 10*time.Second), tokens(30))
	if err != nil {
		t.Fatalf("the majority does not go on: %v", err)
	}
	settle(t, other, 30)
	heal()
	inside.reachOnly("")
	pass(5 * time.Second)
	wantLeft(t, start(t, w).limiter(t), 50)
}

// streams: 40 streams of four processes stop when the budget is used up, and not after.
func streams(t *testing.T, w World) {
	stream(t, w, 64, func(m *client.Meter, i int) (int64, error) {
		n := int64(1 + i%3)
		if err := m.Spend(within(t, 5*time.Second), n); err != nil {
			return 0, err
		}
		return n, nil
	})
}

// debits: nor do they pass the budget if they say only afterwards what they have used.
func debits(t *testing.T, w World) {
	debited(t, w, 50, func(i int) int64 { return int64(1 + i*7%50) })
}

// largeDebits: what is kept ahead follows the debits.
func largeDebits(t *testing.T, w World) {
	debited(t, w, 1, func(int) int64 { return 50 })
}

// growingDebits: what is kept ahead is never enough, so that the last debit of each stream may pass
// the budget by as much as it is larger than the one before.
func growingDebits(t *testing.T, w World) {
	debited(t, w, 1, func(i int) int64 { return int64(1 + i*i/8) })
}

// debited has streams debit what they have used. By as much as the last debit of each has grown,
// and no more, they may pass the budget.
func debited(t *testing.T, w World, chunk int64, debit func(i int) int64) {
	t.Helper()
	stream(t, w, chunk, func(m *client.Meter, i int) (used int64, err error) {
		if i == 0 {
			return 0, m.Debit(within(t, 5*time.Second), 0)
		}
		n, ahead := debit(i-1), chunk
		for before := range i - 1 {
			ahead = max(ahead, debit(before))
		}
		if err := m.Debit(within(t, 5*time.Second), n); err != nil {
			return min(n, ahead), err // the rest was to be expected
		}
		return n, nil
	})
}

// stream has 40 streams of four processes use credits in parts until there is an error. They have
// to use up a budget of 10,000, and no more.
func stream(
	t *testing.T, w World, chunk int64, part func(m *client.Meter, i int) (used int64, err error),
) {
	t.Helper()
	w.Put(t, "llm", perMinute(10_000))
	var used atomic.Int64
	var streaming sync.WaitGroup
	for range 4 {
		l := start(t, w).limiter(t)
		for range 10 {
			streaming.Go(func() {
				m := l.Meter("tokens", chunk)
				defer m.Close()
				for i := range 5000 {
					n, err := part(m, i)
					used.Add(n)
					if err != nil {
						return
					}
					pass(10 * time.Millisecond)
				}
			})
		}
	}
	streaming.Wait()
	if n := used.Load(); n > 10_000 || n < 9_000 {
		t.Errorf("streams used %d of 10000", n)
	}
}
