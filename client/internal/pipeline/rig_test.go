package pipeline

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/trace"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

const (
	testSession = 7
	testTimeout = 10 * time.Second
)

var errLost = &rpc.Undecided{Endpoint: "a:1", Cause: errors.New("lost")}

// rig is a pipeline whose attempts the test answers by hand.
type rig struct {
	log bytes.Buffer
	*Pipeline
	t     *testing.T
	terms *Terms

	mu        sync.Mutex
	attempts  []*sent // that the test has not taken yet
	suspended time.Duration
	events    []trace.Event
	outcomes  []lease.Outcome
}

// sent is an attempt.
type sent struct {
	direct.Batch
	request *rpc.Request
}

// inBubble runs a test with a pipeline for a sliding window of one second.
func inBubble(t *testing.T, test func(t *testing.T, r *rig)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t}
		born := time.Now().Add(-time.Second)
		r.Pipeline = New(Config{
			Log:  slog.New(slog.NewTextHandler(&r.log, nil)),
			Send: r.send, RTT: func() lease.RTT { return lease.RTT{} },
			Now: func() lease.Reading {
				r.mu.Lock()
				defer r.mu.Unlock()
				return lease.Reading{Mono: int64(time.Since(born)),
					Wall: time.Now().Add(r.suspended).UnixNano()}
			},
			Sink: func(e trace.Event) { r.locked(func() { r.events = append(r.events, e) }) },
		})
		defer r.Close()
		r.terms = r.newTerms(testSession, budget.Limit{Metric: "requests", Kind: budget.KindSliding,
			Amount: 10, Per: time.Second, Slots: 10})
		test(t, r)
	})
}

// newTerms returns the terms of a new session.
func (r *rig) newTerms(id lease.SessionID, limits ...budget.Limit) *Terms {
	return r.NewSession(SessionConfig{ID: id, Timeout: testTimeout, Attempted: func(Attempt) {},
		Responded: func(_ *Terms, o lease.Outcome) {
			r.locked(func() { r.outcomes = append(r.outcomes, o) })
		}}).NewTerms(1, limits)
}

func (r *rig) locked(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

func (r *rig) send(request *rpc.Request) {
	b, err := wire.DecodeDecide(request.Message.(*leasedv1.DecideRequest))
	if err != nil {
		r.t.Errorf("sent an invalid batch: %v", err)
	}
	request.Sending()
	r.locked(func() { r.attempts = append(r.attempts, &sent{Batch: b, request: request}) })
}

// take returns the attempts since the last call.
func (r *rig) take() (all []*sent) {
	synctest.Wait()
	r.locked(func() { all, r.attempts = r.attempts, nil })
	return all
}

// next returns the only attempt since the last call.
func (r *rig) next() *sent {
	r.t.Helper()
	all := r.take()
	if len(all) != 1 {
		r.t.Fatalf("got %d attempts, want 1", len(all))
	}
	return all[0]
}

func (r *rig) wantNoAttempt() {
	r.t.Helper()
	if all := r.take(); len(all) > 0 {
		r.t.Fatalf("got the attempt %+v, want none", all[0].Batch)
	}
}

func (s *sent) respond(response direct.Response) {
	err := s.request.Read(wire.EncodeDecided(response))
	if err != nil {
		err = &rpc.Undecided{Endpoint: "a:1", Cause: err}
	}
	s.request.Done(err)
	synctest.Wait()
}

// granted returns a response that grants all items for d.
func (s *sent) granted(d time.Duration) direct.Response {
	response := direct.Response{Outcome: lease.Granted, Holds: len(s.Holds)+s.Updates.Len() > 0}
	var items direct.ItemReader
	items.Reset(string(s.Items))
	for parts := items.Next(); parts != nil; parts = items.Next() {
		response.Answers = direct.AppendAnswer(response.Answers, &direct.Answer{
			Verdict: direct.Granted, Duration: d, Balances: make([]direct.Balance, len(parts))})
	}
	return response
}

func (s *sent) grant(d time.Duration) { s.respond(s.granted(d)) }

func (s *sent) keys() (keys []string) {
	var items direct.ItemReader
	items.Reset(string(s.Items))
	for parts := items.Next(); parts != nil; parts = items.Next() {
		keys = append(keys, parts[0].Key)
	}
	return keys
}

func (r *rig) wantSent(s *sent, serial, floor uint64, unused ...direct.ItemID) {
	r.t.Helper()
	if s.Serial != serial || s.Floor != floor || !slices.Equal(s.Unused, unused) {
		r.t.Fatalf("got serial %d, floor %d and unused %v, want %d, %d and %v",
			s.Serial, s.Floor, s.Unused, serial, floor, unused)
	}
}

// call is a caller of Decide.
type call struct {
	cancel context.CancelFunc
	done   chan struct{}
	result Result
	err    error
}

// start starts a caller, and does not wait until it blocks.
func (r *rig) start(parts ...Part) *call {
	ctx, cancel := context.WithCancel(r.t.Context())
	c := &call{cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(c.done)
		c.result, c.err = r.Decide(ctx, Caller{}, parts...)
	}()
	return c
}

func (r *rig) decide(key string) *call {
	defer synctest.Wait()
	return r.start(partOf(r.terms, key, 1))
}

func partOf(t *Terms, key string, cost ...budget.Credits) Part {
	return Part{Part: direct.Part{Key: key, Cost: cost}, Terms: t}
}

func (c *call) leave() {
	c.cancel()
	<-c.done
}

func (c *call) returned() bool {
	synctest.Wait()
	select {
	case <-c.done:
		return true
	default:
		return false
	}
}

func (r *rig) wantAdmitted(c *call) {
	r.t.Helper()
	if !c.returned() || c.err != nil || c.result.Verdict != direct.Granted {
		r.t.Fatalf("got %+v, %v, want an admission", c.result, c.err)
	}
}

func (r *rig) wantErr(c *call, target error) {
	r.t.Helper()
	if !c.returned() || !errors.Is(c.err, target) {
		r.t.Fatalf("got error %v, want %v", c.err, target)
	}
}

func item0(serial uint64) direct.ItemID { return direct.ItemID{Serial: serial} }

func pass(d time.Duration) {
	time.Sleep(d) //nolint:forbidigo // in a synctest bubble: it takes no real time
	synctest.Wait()
}
