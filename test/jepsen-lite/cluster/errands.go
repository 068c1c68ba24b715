package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
)

// errands are jobs that hold no state: they reserve in the log, begin, and die, or somebody else
// says what they used: soon or late, once or twice. They have a budget of their own. The trace
// checker covers what they are charged. What they used must also be within the limit in every
// interval of true time.
type errands struct {
	c       *nodes
	clients [2]*client.Client // one reserves, and another settles
	rng     *rand.Rand

	mu   sync.Mutex
	used []use
}

// use is what an errand used at least, when it began.
type use struct{ at, n int64 }

const (
	errandBudget = "errands"
	errandAmount = 24
	errandPer    = 4 * time.Second
	// errandEvery is the least mean time between two errands. There are about mostErrands in a run, at
	// most, and maxErrands under way.
	errandEvery = 500 * time.Millisecond
	mostErrands = 400
	maxErrands  = 32
)

func newErrands(ctx context.Context, c *nodes) (*errands, error) {
	e := &errands{c: c, rng: rand.New(rand.NewPCG(c.o.Seed, 0xe44a))}
	var errs [3]error
	for i := range e.clients {
		clocks := &dual{clock: c.clock, wander: wander{ppm: drift(e.rng, c.o.DriftPPM)}}
		e.clients[i], errs[i] = c.connect(fmt.Sprintf("errands%d", i),
			client.WithDrift(c.o.DriftPPM), client.WithClock(clocks.read))
	}
	if err := errors.Join(errs[:]...); err != nil {
		return nil, err
	}
	operator := e.clients[0].Admin()
	_, err := operator.PutBudget(ctx, budget.Budget{Name: errandBudget, Limits: []budget.Limit{
		{Metric: "requests", Kind: budget.KindSliding, Amount: errandAmount, Per: errandPer},
		{Metric: "tokens", Kind: budget.KindWindow, Amount: 40 * errandAmount, Per: errandPer},
	}})
	return e, err
}

// run begins errands until ctx ends, and waits for them.
func (e *errands) run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	free := make(chan struct{}, maxErrands)
	every := max(errandEvery, e.c.o.Length/mostErrands)
	for ctx.Err() == nil {
		select {
		case free <- struct{}{}:
		case <-ctx.Done():
			return
		}
		rng := rand.New(rand.NewPCG(e.rng.Uint64(), 0))
		running.Go(func() {
			e.errand(ctx, rng)
			<-free
		})
		pause(ctx, time.Duration(e.rng.Int64N(2*int64(every)+1)))
	}
}

// errand is one of them. It says the truth about what it used, but for a second voice.
func (e *errands) errand(ctx context.Context, rng *rand.Rand) {
	id, cost := client.NewReservationID(), client.Cost{
		"requests": 1 + rng.Int64N(4), "tokens": 1 + rng.Int64N(60)}
	lifetime := time.Duration(1+rng.IntN(20)) * time.Second
	patient, cancel := context.WithTimeout(ctx, time.Duration(1+rng.IntN(8))*time.Second)
	defer cancel()
	r, err := e.clients[0].Reservations().Reserve(patient, id, errandBudget, cost,
		client.ReservationLifetime(lifetime))
	by := e.clients[rng.IntN(2)].Reservations()
	if err != nil || r.BeginWithin() == 0 {
		if rng.IntN(2) == 0 {
			_ = by.Cancel(ctx, id) // it was never begun, and may be there
		}
		return
	}
	actual := client.Cost{"requests": rng.Int64N(cost["requests"] + 1),
		"tokens": rng.Int64N(2 * cost["tokens"])}
	voices := 1 + rng.IntN(2)
	other := client.Cost{"requests": rng.Int64N(cost["requests"] + 1)}
	e.note(min(actual["requests"], other["requests"]))
	switch rng.IntN(8) {
	case 0:
		return // it died, and nobody settles
	case 1:
		pause(ctx, lifetime+time.Duration(rng.Int64N(int64(2*time.Second))))
	default:
		pause(ctx, time.Duration(rng.Int64N(int64(errandPer))))
	}
	var settling sync.WaitGroup
	for range voices {
		says := actual
		settling.Go(func() { _, _ = by.Settle(ctx, id, says) })
		actual = other
	}
	settling.Wait()
	if rng.IntN(4) == 0 {
		_, _ = e.clients[0].Reservations().Get(ctx, id)
	}
}

func (e *errands) note(n int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.used = append(e.used, use{e.c.clock.Now(), n})
}

// judge returns an error if more was begun in some period than there may be.
func (e *errands) judge() error {
	slices.SortStableFunc(e.used, func(a, b use) int { return cmp.Compare(a.at, b.at) })
	// The limit's period is half a percent longer in cluster time, which may run faster than that.
	period := int64(errandPer) * min(1_000_000, 1_005_000*1_000_000/(1_000_000+e.c.o.DriftPPM)) /
		1_000_000
	first, sum := 0, int64(0)
	for _, u := range e.used {
		sum += u.n
		for ; e.used[first].at <= u.at-period; first++ {
			sum -= e.used[first].n
		}
		if sum > errandAmount {
			return fmt.Errorf("cluster: errands used %d of %d requests in the %s before %s", sum,
				errandAmount, errandPer, time.Duration(u.at-clockStart))
		}
	}
	return nil
}

func (e *errands) close(ctx context.Context) error {
	return errors.Join(e.clients[0].Close(ctx), e.clients[1].Close(ctx))
}
