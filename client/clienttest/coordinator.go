package clienttest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/internal/machine"
	"github.com/leased-io/leased/client/internal/rpc"
)

// Coordinator is an in-process stand-in for a cluster. Its windows start when it is created, and
// again after each period. It is safe for concurrent use.
type Coordinator struct {
	machine *machine.Machine
	waiters atomic.Int64 // the callers that waited before Advance's last step
	probed  atomic.Bool  // a long Advance has waited for a worker

	mu      sync.Mutex
	clients []*client.Client
	server  *machine.Server // nil while it is stopped
	changed []string        // the budgets that were put while it is stopped
}

// endpoint is what clients call the coordinator. Nobody resolves it.
const endpoint = "clienttest:1"

// NewCoordinator returns a running coordinator with the given budgets. It panics if one of them is
// invalid. The caller must close it.
func NewCoordinator(budgets ...budget.Budget) *Coordinator {
	c := &Coordinator{machine: machine.New("clienttest", endpoint)}
	c.Start()
	for _, b := range budgets {
		c.Put(b)
	}
	return c
}

// Client returns a new client of the coordinator, which represents one more process in a fleet.
// Close closes it.
func (c *Coordinator) Client(opts ...client.Option) *client.Client {
	opts = append([]client.Option{
		client.WithClock(c.machine.Reading),
		client.WithTraceTime(func(mono int64) int64 { return mono }),
		client.WithDialOptions(grpc.WithContextDialer(c.dial)),
	}, opts...)
	made, err := client.New([]string{endpoint}, opts...)
	if err != nil {
		panic(fmt.Sprintf("clienttest: %v", err))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.clients = append(c.clients, made)
	return made
}

// Put creates or updates a budget, as admin.Client.PutBudget does. It panics if the change is
// rejected.
func (c *Coordinator) Put(b budget.Budget) {
	if _, err := c.machine.Put(b); err != nil {
		panic(fmt.Sprintf("clienttest: %v", err))
	}
	c.catchUp(b.Name)
}

// catchUp blocks until all limiters know a budget's change. In an outage, it leaves that to Start.
func (c *Coordinator) catchUp(name string) {
	c.mu.Lock()
	if c.server == nil {
		c.changed = append(c.changed, name)
		c.mu.Unlock()
		return
	}
	c.mu.Unlock()
	for _, each := range c.all() {
		each.Internal().Changes().Report(context.Background(), rpc.Change{Budget: name})
		each.Internal().Prefetch(name)
	}
	c.settle()
}

func (c *Coordinator) isStopped() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.server == nil
}

// Advance moves the clock of the coordinator and its clients forward: windows end, waiters are
// served in their turn, and heartbeats renew slots. It returns once all limiters have the credits
// that they request. It does not move the deadlines of contexts.
//
// Advance skips idle time, so a year costs a few commands per limiter. A waiter that it has served
// gets 100 ms of real time, which count towards d, to wait again before the clock moves on.
func (c *Coordinator) Advance(d time.Duration) {
	if d > minSkip && !c.probed.Swap(true) {
		c.waiters.CompareAndSwap(0, 1) // a worker may be between two calls of Wait
	}
	known := c.countWaiters() // next does not cover a caller that begins to wait later
	next, due := c.settleAndNotify(0)
	for paused := time.Duration(0); d > 0; {
		step, waiting := min(minStep, d), c.countWaiters()
		if (waiting < c.waiters.Load() || waiting > known) && paused < maxWorkerPause {
			start := time.Now()
			<-time.After(step)
			step = time.Since(start) // the clock has moved by that much
			paused += step
		} else {
			c.waiters.Store(waiting)
			step, paused = min(max(next, minStep, c.suspend(d)), d), 0
			c.step(step)
		}
		d, known = d-step, c.countWaiters()
		next, due = c.settleAndNotify(due)
	}
	// Outside a synctest bubble, real time passes too. A limiter may then have sent its request just
	// before a limit reset, and be about to retry.
	for retry := 0; next <= minStep && retry < maxRetrySteps; retry++ {
		c.step(minStep)
		next, due = c.settleAndNotify(due)
	}
	for _, each := range c.all() {
		each.Internal().Prefetch("")
	}
	c.settle()
}

const (
	// minStep is the shortest time for which a limiter schedules a retry.
	minStep = time.Millisecond
	// maxRetrySteps bounds the steps that Advance adds for retries.
	maxRetrySteps = 2
	// minSkip is the shortest time that Advance skips. Stepping through less is cheap.
	minSkip        = 10 * time.Minute
	maxWorkerPause = 100 * time.Millisecond // for a served caller to wait again
)

func (c *Coordinator) countWaiters() (n int64) {
	for _, each := range c.all() {
		for _, total := range each.Internal().Totals() {
			n += int64(total.Waiting)
		}
	}
	return n
}

// suspend returns how much of d Advance can skip. It closes the limiters' sessions, which would
// otherwise expire with credits that stay charged.
func (c *Coordinator) suspend(d time.Duration) time.Duration {
	if c.isStopped() {
		return d - minSkip // in which the limiters detect the outage
	}
	for _, each := range c.all() {
		if d <= minSkip || each.Internal().IdleFor() <= minSkip {
			return 0
		}
	}
	<-time.After(minStep) // a goroutine that was just started may be about to wait
	for _, each := range c.all() {
		if d = min(d, each.Internal().IdleFor()); d <= minSkip || !each.Internal().Suspend() {
			return 0
		}
	}
	return d
}

// step advances the clock and wakes all limiters.
func (c *Coordinator) step(d time.Duration) {
	c.machine.Advance(d)
	for _, each := range c.all() {
		each.Internal().Wake()
	}
}

// settleAndNotify is settle, but also waits for the notices that the leader sends to its waiters at
// the instant due, if that has passed. It returns the time until the next event of a limiter or the
// leader, and the instant of the next notices, or 0.
func (c *Coordinator) settleAndNotify(due budget.Instant) (time.Duration, budget.Instant) {
	next, dispatch := c.settle(), c.machine.NextDispatch()
	// Real time may have reached the instant too, so the clock is read after the dispatch.
	if due > 0 && due <= c.machine.Now() {
		for _, each := range c.all() {
			each.Internal().Retry() // settle cannot see the notices that are in transit
		}
		next, dispatch = c.settle(), c.machine.NextDispatch()
	}
	if dispatch == 0 {
		return next, 0
	}
	return min(next, dispatch), c.machine.Now().Add(dispatch)
}

// Commands returns the number of commands that a cluster would have written to its log so far.
func (c *Coordinator) Commands() int64 { return c.machine.Commands() }

// Exhaust uses up a budget, or one key's account, as if other processes had taken the remaining
// credits, and makes the clients' limiters spend the credits that they hold. Decisions are then
// Denied until the window ends or the token bucket has refilled enough.
func (c *Coordinator) Exhaust(name string, key ...string) {
	of := ""
	if len(key) > 0 {
		of = key[0]
	}
	// A limiter may get or give back a lease meanwhile, so a later pass has to find nothing.
	for spent, pass := true, 0; spent && pass < exhaustPasses; pass++ {
		if err := c.machine.Exhaust(name, of); err != nil {
			panic(fmt.Sprintf("clienttest: exhaust budget %q: %v", name, err))
		}
		c.settle()
		spent = pass == 0
		for _, each := range c.all() {
			spent = each.Internal().Spend(name, of) || spent
		}
		c.settle()
	}
}

// exhaustPasses bounds how often Exhaust looks for credits that are left.
const exhaustPasses = 10

// Stop simulates an outage: the coordinator stops responding. Limiters keep spending the credits
// that they hold. Use Advance to expire those, after which the verdict is Unavailable: leases
// expire with their windows, and slots are lost after their period.
func (c *Coordinator) Stop() {
	c.mu.Lock()
	server := c.server
	c.server = nil
	c.mu.Unlock()
	if server != nil {
		server.Stop()
	}
}

// Start makes the coordinator respond again after Stop, with its state intact.
func (c *Coordinator) Start() {
	c.mu.Lock()
	if c.server != nil {
		c.mu.Unlock()
		return
	}
	changed := c.changed
	c.server, c.changed = c.machine.Serve(c.machine), nil
	c.mu.Unlock()
	c.settle()
	for _, name := range changed {
		c.catchUp(name)
	}
}

// Close closes all clients, and then the coordinator.
func (c *Coordinator) Close() {
	for _, each := range c.all() {
		// What they cannot give back is of no use to anybody.
		_ = each.Close(context.Background())
	}
	c.Stop()
}

var errStopped = errors.New("the coordinator is stopped")

func (c *Coordinator) dial(ctx context.Context, address string) (net.Conn, error) {
	c.mu.Lock()
	server := c.server
	c.mu.Unlock()
	if server == nil {
		return nil, errStopped
	}
	return server.Dial(ctx, address)
}

func (c *Coordinator) all() []*client.Client {
	c.mu.Lock()
	defer c.mu.Unlock()
	return append([]*client.Client(nil), c.clients...)
}

const (
	// settleEvery is how often limiters are looked at until they are at rest.
	settleEvery = 100 * time.Microsecond
	// settleMost bounds how long that takes: a client finds a coordinator that is back within half a
	// second.
	settleMost = 5 * time.Second
)

// settle waits until all limiters are at rest, and returns for how long they will be.
func (c *Coordinator) settle() (next time.Duration) {
	tick := time.NewTicker(settleEvery)
	defer tick.Stop()
	outage := c.isStopped()
	for began := time.Now(); time.Since(began) < settleMost; <-tick.C {
		next = time.Hour
		rest := true
		for _, each := range c.all() {
			wait, rests := each.Internal().Rest(outage)
			next, rest = min(next, wait), rest && rests
		}
		if rest {
			return next
		}
	}
	return time.Second
}
