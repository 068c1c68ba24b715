// Package scenarios is one suite of what happens to reservations. It runs in virtual time, over any
// coordinator that a World stands for.
package scenarios

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
)

// World is a coordinator of several nodes, inside a synctest bubble.
type World interface {
	// Endpoints are the addresses of all nodes, which Dial connects to.
	Endpoints() []string
	Dial(ctx context.Context, address string) (net.Conn, error)
	// Put creates a budget, or gives it other limits.
	Put(t *testing.T, name string, limits ...budget.Limit)
	// Failover has another node lead, and returns while calls may still fail.
	Failover(t *testing.T)
	// CutMinority cuts the node that leads off from the others, and returns its address, and what
	// ends that.
	CutMinority(t *testing.T) (address string, heal func())
	// Options are those of a new client, beside how it connects.
	Options(t *testing.T) []client.Option
	// Judge looks at what the run has left behind, after its bubble has ended.
	Judge(t *testing.T)
}

// Run runs every scenario in a world of its own, which is made inside a bubble. What it writes into
// dir is there until it is judged.
func Run(t *testing.T, newWorld func(t *testing.T, dir string) World) {
	for _, s := range []struct {
		name string
		play func(t *testing.T, w World)
	}{
		{"a budget is drained exactly", exactDrain},
		{"a large refund is there for others within a second", refund},
		{"a refund wakes who waits elsewhere", refundWakes},
		{"a settlement counts once", settlesOnce},
		{"32 settle at once", settleAtOnce},
		{"a reservation outlives its window", lateSettlement},
		{"settled over a failover", failover},
		{"absurd costs", absurdCosts},
		{"debt is repaid first", debt},
		{"canceled at every point", cancelation},
		{"first come, first served", order},
		{"a limit is lowered under who waits", loweredLimit},
		{"a limit is raised under who waits", raisedLimit},
		{"a process dies with its reservations", crash},
		{"a process is cut off", partition},
		{"a minority is cut off", minority},
		{"streams stop at the budget", streams},
		{"streams are debited afterwards", debits},
		{"streams use more at a time than was expected", largeDebits},
		{"streams use more each time", growingDebits},
	} {
		t.Run(s.name, func(t *testing.T) {
			var w World
			dir := t.TempDir()
			defer func() { // also of a run that has failed
				if w != nil {
					w.Judge(t)
				}
			}()
			synctest.Test(t, func(t *testing.T) {
				w = newWorld(t, dir)
				s.play(t, w)
			})
		})
	}
}

// process is a process with a client, which may lose its network.
type process struct {
	*client.Client
	world World

	mu    sync.Mutex
	cut   bool
	only  string // the address that it reaches; empty: all
	conns []net.Conn
}

// start starts a process. It is closed when the test ends.
func start(t *testing.T, w World) *process {
	t.Helper()
	p := &process{world: w}
	c, err := client.New(w.Endpoints(),
		append(w.Options(t), client.WithDialOptions(grpc.WithContextDialer(p.dial)))...)
	if err != nil {
		t.Fatal(err)
	}
	p.Client = c
	t.Cleanup(func() {
		if err := c.Close(context.Background()); err != nil && !errors.Is(err, client.ErrUnavailable) {
			t.Errorf("close: %v", err)
		}
	})
	return p
}

func (p *process) dial(ctx context.Context, address string) (net.Conn, error) {
	if !p.reaches(address) {
		return nil, errors.New("no route")
	}
	conn, err := p.world.Dial(ctx, address) // which may wait: a lock would stop virtual time
	if err != nil {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.conns = append(p.conns, conn)
	return conn, nil
}

func (p *process) reaches(address string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.cut && (p.only == "" || p.only == address)
}

// loseNetwork has the process reach nobody any more, or again.
func (p *process) loseNetwork(cut bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cut = cut
	p.hangUpLocked()
}

// reachOnly has the process reach one address, or all of them if it is empty.
func (p *process) reachOnly(address string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.only = address
	p.hangUpLocked()
}

func (p *process) hangUpLocked() {
	for _, conn := range p.conns {
		conn.Close() //nolint:errcheck // it is gone either way
	}
	p.conns = nil
}

// limiter opens a limiter on budget llm.
func (p *process) limiter(t *testing.T) *client.Limiter {
	t.Helper()
	l, err := p.Limiter(within(t, time.Minute), "llm")
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func perMinute(amount budget.Credits) budget.Limit {
	return budget.Limit{Metric: "tokens", Kind: budget.KindWindow, Amount: amount, Per: time.Minute}
}

func tokens(n int64) client.Cost { return client.Cost{"tokens": n} }

func within(t *testing.T, d time.Duration) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), d)
	t.Cleanup(cancel)
	return ctx
}

// pass lets virtual time pass.
func pass(d time.Duration) {
	time.Sleep(d)
}

// reserve returns a reservation that is there within a second.
func reserve(t *testing.T, l *client.Limiter, n int64) *client.Reservation {
	t.Helper()
	r, err := l.Reserve(within(t, time.Second), tokens(n))
	if err != nil {
		t.Fatalf("reserve %d: %v", n, err)
	}
	return r
}

func settle(t *testing.T, r *client.Reservation, n int64) {
	t.Helper()
	if err := r.Settle(tokens(n)); err != nil {
		t.Fatalf("settle %d: %v", n, err)
	}
}

// wantErr fails the test unless err matches target.
func wantErr(t *testing.T, err, target error) {
	t.Helper()
	if !errors.Is(err, target) {
		t.Fatalf("got error %v, want one that matches %v", err, target)
	}
}

// wantLeft takes all that is left of the budget's window, and fails the test unless it is n.
func wantLeft(t *testing.T, l *client.Limiter, n int64) {
	t.Helper()
	if n > 0 {
		reserve(t, l, n)
	}
	_, err := l.TryReserve(within(t, 10*time.Second), tokens(1))
	wantErr(t, err, client.ErrDenied)
}

// nextWindow waits for the next window, in which nothing is used yet.
func nextWindow(t *testing.T, l *client.Limiter, amount int64) {
	t.Helper()
	r, err := l.Reserve(within(t, 2*time.Minute), tokens(amount))
	if err != nil {
		t.Fatalf("no new window: %v", err)
	}
	r.Cancel()
}
