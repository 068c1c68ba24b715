// Package overload bounds the requests that block, and keeps serving those that need not.
//
// A server cannot know beforehand whether a decision will block: that depends on the credits and
// denials that a limiter has. So a Gate admits every request, and gives those beyond its limit a
// context that is cancelled at the moment when anything starts to wait for it. A decision from
// memory never notices, and every other one returns an error that matches client.ErrOverloaded.
//
// A Gate owns the count of requests in flight, and at most its limit of them can block. Package
// agent has one Gate for all listeners. Package admission calls Shed and IsNonBlocking.
//
// The Go API of this package may change in any release.
package overload

import (
	"context"
	"sync/atomic"

	"github.com/leased-io/leased/client"
)

// Gate counts the requests in flight. It is safe for concurrent use.
type Gate struct {
	limit    int64
	inFlight atomic.Int64
}

// NewGate returns a gate at which limit requests may block.
func NewGate(limit int) *Gate { return &Gate{limit: int64(limit)} }

// Enter counts a request, and reports whether it may block. If not, the caller serves it with
// NonBlocking. The caller must call Leave in both cases.
func (g *Gate) Enter() (mayBlock bool) { return g.inFlight.Add(1) <= g.limit }

// Leave ends a request.
func (g *Gate) Leave() { g.inFlight.Add(-1) }

// IsFull reports whether another request could not block.
func (g *Gate) IsFull() bool { return g.inFlight.Load() >= g.limit }

// InFlight returns the number of requests between Enter and Leave.
func (g *Gate) InFlight() int64 { return g.inFlight.Load() }

// Err is the error of a non-blocking context. It matches client.ErrOverloaded and context.Canceled.
var Err error = shedError{}

type shedError struct{}

func (shedError) Error() string { return "leased: too many requests are in flight" }

func (shedError) Is(target error) bool {
	return target == client.ErrOverloaded || target == context.Canceled
}

// NonBlocking returns a context that the first call of its Done method cancels. Deriving a
// cancellable context from it calls Done, so code that decides from memory must not do that.
func NonBlocking(parent context.Context) context.Context { return &nonBlocking{Context: parent} }

// Fork returns the context for one of the independent decisions of a request. If that decision is
// shed, the others are not.
func Fork(ctx context.Context) context.Context {
	if IsNonBlocking(ctx) {
		return NonBlocking(ctx)
	}
	return ctx
}

// IsNonBlocking reports whether ctx is, or derives from, a result of NonBlocking.
func IsNonBlocking(ctx context.Context) bool { return ctx.Value(contextKey{}) != nil }

// Shed reports whether a request was cancelled because it would have blocked.
func Shed(ctx context.Context) bool {
	c, found := ctx.Value(contextKey{}).(*nonBlocking)
	return found && c.shed.Load()
}

type contextKey struct{}

type nonBlocking struct {
	context.Context //nolint:containedctx // it is a context
	shed            atomic.Bool
}

var closed = func() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

func (c *nonBlocking) Done() <-chan struct{} {
	c.shed.Store(true)
	return closed
}

func (c *nonBlocking) Err() error {
	if c.shed.Load() {
		return Err
	}
	return nil
}

func (c *nonBlocking) Value(key any) any {
	if key == (contextKey{}) {
		return c
	}
	return c.Context.Value(key)
}
