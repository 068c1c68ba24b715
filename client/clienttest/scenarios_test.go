package clienttest

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/internal/scenarios"
)

// world has the suite of reservations see two nodes of a coordinator, of which one may be cut off.
type world struct {
	*Coordinator
	cut atomic.Bool
}

// apart is the address of that one.
const apart = "apart:1"

func (w *world) Endpoints() []string { return []string{apart, endpoint} }

func (w *world) Dial(ctx context.Context, address string) (net.Conn, error) {
	if address == apart && w.cut.Load() {
		return nil, errStopped
	}
	return w.dial(ctx, address)
}

func (w *world) Put(_ *testing.T, name string, limits ...budget.Limit) {
	w.Coordinator.Put(budget.Budget{Name: name, Limits: limits})
}

func (w *world) Failover(t *testing.T) {
	w.Stop()
	started := make(chan struct{})
	time.AfterFunc(time.Second, func() {
		defer close(started)
		w.Start()
	})
	t.Cleanup(func() { <-started })
}

func (w *world) CutMinority(*testing.T) (address string, heal func()) {
	w.cut.Store(true)
	return apart, func() { w.cut.Store(false) }
}

func (w *world) Options(*testing.T) []client.Option { return nil }
func (w *world) Judge(*testing.T)                   {}

// TestReservations: a program's tests see what a cluster would do.
func TestReservations(t *testing.T) {
	scenarios.Run(t, func(t *testing.T, _ string) scenarios.World {
		w := &world{Coordinator: NewCoordinator()}
		t.Cleanup(w.Close)
		return w
	})
}
