package node

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/transport"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// directSession makes batches of direct decisions on a budget "b" of 100 credits.
type directSession struct {
	direct.Session
	serial uint64
}

func openDirectSession(t *testing.T, n *Node) *directSession {
	t.Helper()
	openHolder(t, n, 100)
	opened := propose(t, n, fsm.Command{OpenSession: &fsm.OpenSession{Budget: "b"}})
	return &directSession{Session: direct.Session{ID: opened.Session, Revision: opened.Revision}}
}

func (s *directSession) batch(items int) []fsm.Command {
	s.serial++
	item := direct.AppendItem(nil, direct.Part{Cost: []budget.Credits{1}})
	return []fsm.Command{{Decide: &direct.Batch{Sessions: []direct.Session{s.Session},
		Serial: s.serial, TTL: time.Second, Items: bytes.Repeat(item, items)}}}
}

// proposeFor queues a call of a client, and reports a command that is not done.
func proposeFor(t *testing.T, calls *sync.WaitGroup, n *Node, client string, cmds []fsm.Command) {
	t.Helper()
	ctx := transport.WithCaller(t.Context(), transport.Caller{Name: client})
	calls.Go(func() {
		for _, p := range (service{n}).ProposeAll(ctx, cmds) {
			if p.Err != nil || p.Result.Code != fsm.CodeDone {
				t.Errorf("%s: got %v, %v", client, p.Result.Code, p.Err)
			}
		}
	})
	synctest.Wait()
}

func TestConcurrentBatchesShareAnEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startVirtual(t, 1, nil).leader("")
		s := openDirectSession(t, n)
		_, release := sleep(t, n, s.batch(1)[0])
		before := n.Status().Applied
		var calls sync.WaitGroup
		for range 32 {
			proposeFor(t, &calls, n, "a", s.batch(64))
		}
		release()
		calls.Wait()
		if got := n.Status().Applied - before; got != 2 {
			t.Errorf("got %d entries, want the one in flight and one for all batches", got)
		}
	})
}

// Full batches count by their weight in the queue's bound.
func TestBatchesFillTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startVirtual(t, 1, nil).leader("")
		s := openDirectSession(t, n)
		_, release := sleep(t, n, s.batch(1)[0])
		full := slices.Repeat(s.batch(direct.MaxItems), maxQueued/direct.FullWeight)
		ctx, cancel := context.WithCancel(t.Context())
		var calls sync.WaitGroup
		calls.Go(func() { service{n}.ProposeAll(ctx, full) })
		synctest.Wait()
		if got := n.committer.queued.Load(); got != maxQueued {
			t.Errorf("the queue has the size %d, want %d", got, maxQueued)
		} else if p := (service{n}).ProposeAll(ctx, s.batch(1))[0]; !errors.Is(p.Err,
			transport.ErrOverloaded) {
			t.Errorf("got %+v, want ErrOverloaded", p)
		}
		cancel()
		calls.Wait()
		release()
		synctest.Wait()
		if got := n.committer.queued.Load(); got != 0 {
			t.Errorf("the empty queue has the size %d", got)
		}
	})
}

// Another client's request is in the next entry, behind one turn of the queued batches.
func TestBatchesTakeTurnsWithLeaseRequests(t *testing.T) {
	c := &committer{queue: newQueue()}
	full := new(directSession).batch(direct.MaxItems)
	for range 32 {
		c.queue.add(transport.Caller{Name: "direct"}, c.proposal(t.Context(), slices.Repeat(full, 2)))
	}
	queued(c.queue, "leases", 1, 1)
	entry := c.queue.take(false)
	last := entry[len(entry)-1]
	if len(entry) != turn/direct.FullWeight+1 || len(entry[0].cmds) != 1 ||
		last.cmds[0].Decide != nil {
		t.Errorf("got %d proposals, want %d of one batch each, and the other client's",
			len(entry), turn/direct.FullWeight)
	}
}

func TestMetricsOfDirectDecisions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startVirtual(t, 1, nil).leader("")
		batch := openDirectSession(t, n).batch(103)[0]
		propose(t, n, batch)
		time.Sleep(time.Millisecond) //nolint:forbidigo // virtual time: a synctest bubble
		propose(t, n, batch)         // a retry decides nothing
		scrape := httptest.NewRecorder()
		n.metrics.Handler().ServeHTTP(scrape,
			httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", http.NoBody))
		for _, want := range []string{
			`leased_commands_total{command="decide",outcome="done"} 2`,
			`leased_direct_decisions_total{verdict="granted"} 100`,
			`leased_direct_decisions_total{verdict="denied"} 3`,
			`leased_direct_decisions_total{verdict="forbidden"} 0`,
			`reason="used_up"} 3`,
		} {
			if !strings.Contains(scrape.Body.String(), want+"\n") {
				t.Errorf("no line ends with %s", want)
			}
		}
	})
}

// A client of a follower is denied, then denied without the log, and then notified of a refund.
func TestDirectDenialsOnAStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startVirtual(t, 3, nil)
		n := c.leader("")
		s := openDirectSession(t, n)
		stream, err := leasedv1.NewLeasesClient(c.api(c.followersOf(n)[0])).Exchange(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		propose(t, n, s.batch(100)[0])
		c.converged()
		for _, want := range []uint64{1, 0} {
			before := n.Status().Applied
			call := &leasedv1.DecideBatchRequest{
				Requests: []*leasedv1.DecideRequest{wire.EncodeDecide(*s.batch(2)[0].Decide)}}
			if err := stream.Send(&leasedv1.ExchangeRequest{Id: s.serial,
				Call: &leasedv1.ExchangeRequest_Decide{Decide: call}}); err != nil {
				t.Fatal(err)
			}
			resp, err := stream.Recv()
			if got := n.Status().Applied - before; err != nil || resp.GetDecide() == nil || got != want {
				t.Fatalf("got %v, %v after %d entries, want %d", resp, err, got, want)
			}
		}
		synctest.Wait()
		propose(t, n, fsm.Command{Decide: &direct.Batch{Sessions: []direct.Session{s.Session},
			Unused: []direct.ItemID{{Serial: 1}}}})
		resp, err := stream.Recv()
		if err != nil || !slices.Equal(resp.GetNotice().GetAgain(), []uint64{uint64(s.ID)}) {
			t.Errorf("got %v, %v, want a notice for session %d", resp, err, s.ID)
		}
	})
}
