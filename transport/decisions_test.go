package transport

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// batchOf returns a batch of one credit for each key, under the revision of a keyedNode.
func batchOf(session lease.SessionID, serial uint64, keys ...string) direct.Batch {
	b := direct.Batch{Sessions: []direct.Session{{ID: session, Revision: 3}}, Serial: serial,
		TTL: time.Second}
	for _, key := range keys {
		b.Items = direct.AppendItem(b.Items, direct.Part{Key: key, Cost: []budget.Credits{1}})
	}
	return b
}

func decideRequest(batches ...direct.Batch) *leasedv1.DecideBatchRequest {
	req := &leasedv1.DecideBatchRequest{}
	for _, b := range batches {
		req.Requests = append(req.Requests, wire.EncodeDecide(b))
	}
	return req
}

func decideOne(ctx context.Context, t *testing.T, c api, b direct.Batch) direct.Response {
	t.Helper()
	resp, err := leasedv1.NewDecisionsClient(c).DecideBatch(ctx, decideRequest(b))
	if err != nil {
		t.Fatal(err)
	}
	r, err := wire.DecodeDecided(resp.GetResults()[0].GetResponse())
	if err != nil {
		t.Fatal(resp, err)
	}
	return r
}

func wantVerdicts(t *testing.T, r direct.Response, want ...direct.Verdict) {
	t.Helper()
	var got []direct.Verdict
	var a direct.Answer
	for answers := direct.NewAnswerReader(r.Answers); answers.Next(&a); {
		got = append(got, a.Verdict)
	}
	if r.Outcome != lease.Granted || !slices.Equal(got, want) {
		t.Errorf("got outcome %v and verdicts %v, want %v", r.Outcome, got, want)
	}
}

func (n keyedNode) used(key string) (used budget.Credits) {
	n.View(func(s *fsm.State) {
		limits, _ := s.Use("users", key, s.T())
		used = limits[0].Used
	})
	return used
}

// Clients of 0.5.0 read these flags to learn what the cluster supports.
func TestResponsesHaveTheFlagsOfVersion9(t *testing.T) {
	_, c := serveFake(t)
	putBudget(t, c, "llm", 100)
	s, err := c.leases.OpenSession(t.Context(), &leasedv1.OpenSessionRequest{Budget: "llm"})
	if err != nil || !s.GetDirect() {
		t.Errorf("OpenSession: got %v, %v", s, err)
	}
	free, err := leasedv1.NewDryRunClient(c).CheckChanges(t.Context(), &leasedv1.CheckChangesRequest{})
	if err != nil || !free.GetHasKeySettings() || !free.GetHasSources() {
		t.Errorf("CheckChanges: got %v, %v", free, err)
	}
	claims, err := leasedv1.NewClaimsClient(c).ReportClaims(t.Context(),
		&leasedv1.ReportClaimsRequest{})
	if err != nil || !claims.GetHasOwners() || !claims.GetHasSources() {
		t.Errorf("ReportClaims: got %v, %v", claims, err)
	}
}

// A follower forwards a call, a malformed batch fails alone, and a retry is charged once.
func TestDecideThroughAFollower(t *testing.T) {
	leader, follower := newKeyedNode(t), newKeyedNode(t)
	follower.leader = Leader{ID: "a", API: "a:1"}
	c, dial := serve(t, Config{Coordinator: leader, Cluster: leader})
	through, _ := serve(t, Config{Coordinator: follower, Cluster: follower, Dial: dial})
	ctx := as(t.Context(), "web")
	b := batchOf(openParent(ctx, t, through), 1, "web1", "app1")
	resp, err := leasedv1.NewDecisionsClient(through).DecideBatch(ctx,
		decideRequest(direct.Batch{}, b))
	if err != nil || resp.GetResults()[0].GetFailure().GetReason() != wire.ReasonInvalid ||
		resp.GetResults()[1].GetResponse().GetDriftPpm() != lease.DefaultMaxClockDriftPPM {
		t.Fatalf("got %v, %v, want a failure and a response", resp, err)
	}
	wantVerdicts(t, decideOne(ctx, t, c, b), direct.Granted, direct.Forbidden)
	if got := leader.used("web1"); got != 1 {
		t.Errorf("%d credits were charged, want 1", got)
	}
}

func TestForbiddenKeysFailOnlyTheirItems(t *testing.T) {
	node := newKeyedNode(t)
	c, _ := serve(t, Config{Coordinator: node, Cluster: node})
	web := as(t.Context(), "web")
	parent := openParent(web, t, c)
	labels := func(key string) string {
		return direct.EncodeLabels(budget.Labels{{Name: "key", Value: key}})
	}
	b := batchOf(parent, 1, "app1", "web1", labels("app1"), labels("web1"), labels("web1")+"\xff")
	one := []budget.Credits{1}
	b.Items = direct.AppendItem(b.Items,
		direct.Part{Key: "web2", Cost: one}, direct.Part{Key: "app1", Cost: one})
	wantVerdicts(t, decideOne(web, t, c, b), direct.Forbidden, direct.Granted, direct.Forbidden,
		direct.Granted, direct.Forbidden, direct.Forbidden)
	if node.used("app1") != 0 || node.used("web2") != 0 {
		t.Error("a forbidden decision was charged")
	}

	node.permit(2, map[string]string{"web": "web2"})
	wantVerdicts(t, decideOne(web, t, c, batchOf(parent, 2, "web1", "web2")),
		direct.Forbidden, direct.Granted)
	node.permit(3, nil)
	if r := decideOne(web, t, c, batchOf(parent, 3, "web2")); r.Outcome != lease.UnknownSession {
		t.Errorf("without any permission: got %+v, want an unknown session", r)
	}
}

func TestUpdatesNeedThePermissionToLease(t *testing.T) {
	cost := func(n budget.Credits) []direct.Cost { return []direct.Cost{{Name: "requests", N: n}} }
	id := direct.ID{1}
	for name, u := range map[string]direct.Updates{
		"settlement": {Settlements: []direct.Settlement{{ID: id, Used: cost(2)}}},
		"record":     {Records: []direct.Record{{Budget: "users", Key: []byte("web1"), Used: cost(1)}}},
	} {
		node := newKeyedNode(t)
		c, _ := serve(t, Config{Coordinator: node, Cluster: node})
		web := as(t.Context(), "web")
		b := batchOf(openParent(web, t, c), 1, "web1")
		b.Holds = []direct.Hold{{ID: id, Cost: cost(1), Lifetime: time.Hour}}
		wantVerdicts(t, decideOne(web, t, c, b), direct.Granted)
		node.View(func(s *fsm.State) {
			if _, found := s.UseOfHold(id); found {
				t.Error("the state has the hold's secret ID")
			}
		})
		for i, key := range []string{"web2", "web1"} {
			node.permit(uint64(2+i), map[string]string{"web": key})
			r := decideOne(web, t, c, direct.Batch{Updates: &u})
			if got, want := node.used("web1"), budget.Credits(1+i); !r.Holds || got != want {
				t.Errorf("%s, allowed %s: got %+v and %d used, want %d", name, key, r, got, want)
			}
		}
	}
}

// The session of one key ends for a caller that may lease only other keys.
func TestDecideAfterTheKeyWasRevoked(t *testing.T) {
	node := newKeyedNode(t)
	c, _ := serve(t, Config{Coordinator: node, Cluster: node})
	web := as(t.Context(), "web")
	s, err := c.leases.OpenSession(web, &leasedv1.OpenSessionRequest{Budget: "users", Key: "web1"})
	if err != nil {
		t.Fatal(err)
	}
	id := lease.SessionID(s.GetSession())
	wantVerdicts(t, decideOne(web, t, c, batchOf(id, 1, "")), direct.Granted)
	node.permit(2, map[string]string{"web": "web2"})
	if r := decideOne(web, t, c, batchOf(id, 2, "")); r.Outcome != lease.UnknownSession {
		t.Errorf("got %+v, want an unknown session", r)
	}
}

func TestEverySessionOfABatchMustBeTheCallers(t *testing.T) {
	node := newKeyedNode(t)
	c, _ := serve(t, Config{Coordinator: node, Cluster: node})
	check := func(what string, own context.Context, other lease.SessionID) {
		t.Helper()
		b := batchOf(openParent(own, t, c), 1, "web1")
		b.Sessions = append(b.Sessions, direct.Session{ID: other, Revision: 3})
		r := decideOne(own, t, c, b)
		if r.Outcome != lease.UnknownSession || r.Session != 1 || node.used("web1") != 0 {
			t.Errorf("%s: got %+v, want the second session to be unknown", what, r)
		}
	}
	check("another client", as(t.Context(), "web"), openParent(as(t.Context(), "app"), t, c))
	node.do(fsm.Command{PutAccess: &fsm.PutAccess{Expect: 2, Open: true}})
	opened, err := node.Propose(t.Context(), fsm.Command{OpenSession: &fsm.OpenSession{
		Budget: "users", Parent: true, Client: Caller{Process: "two"}.Number()}})
	if err != nil || opened.Code != fsm.CodeDone {
		t.Fatal(opened, err)
	}
	check("another program", metadata.AppendToOutgoingContext(t.Context(), wire.ProcessHeader, "one"),
		opened.Session)
}

// The keys of a caller that may lease from the whole budget are not checked.
func TestOnlyRestrictedSessionsHaveTheirKeysChecked(t *testing.T) {
	node := newKeyedNode(t)
	c, _ := serve(t, Config{Coordinator: node, Cluster: node})
	cmds := []fsm.Command{{Decide: new(batchOf(openParent(as(t.Context(), "web"), t, c), 1, "k"))}}
	for name, want := range map[string]int{"web": 1, "ops": 0} {
		g, _ := node.Rights().Of(access.Caller{HasToken: true, Token: access.HashToken(name)})
		if got := findRestricted(g, node.state, cmds); len(got) != want {
			t.Errorf("%s: got %v, want %d restricted sessions", name, got, want)
		}
	}
}

// stalledNode decides no batch until release is closed.
type stalledNode struct {
	keyedNode
	arrived atomic.Int64
	release chan struct{}
}

func (n *stalledNode) ProposeAll(ctx context.Context, cmds []fsm.Command) []Proposed {
	n.arrived.Add(1)
	<-n.release
	return n.keyedNode.ProposeAll(ctx, cmds)
}

// The full batches of one stream reach the leader's committer together, also through a follower,
// until they take the client's half of the node's requests.
func TestConcurrentBatchesOnAStream(t *testing.T) {
	const admitted = maxRequests / 2 / direct.FullWeight
	if admitted < 32 {
		t.Fatalf("a client may have %d full batches in flight, want at least 32", admitted)
	}
	synctest.Test(t, func(t *testing.T) {
		leader := &stalledNode{keyedNode: newKeyedNode(t), release: make(chan struct{})}
		follower := newKeyedNode(t)
		follower.leader = Leader{ID: "a", API: "a:1"}
		_, dial := serve(t, Config{Coordinator: leader, Cluster: leader})
		c, _ := serve(t, Config{Coordinator: follower, Cluster: follower, Dial: dial})
		ctx := as(t.Context(), "web")
		b := batchOf(openParent(ctx, t, c), 0, slices.Repeat([]string{"web1"}, direct.MaxItems)...)
		stream, err := c.leases.Exchange(ctx)
		for ; err == nil && b.Serial <= admitted; b.Serial++ {
			next := b
			next.Serial++
			err = stream.Send(&leasedv1.ExchangeRequest{Id: next.Serial,
				Call: &leasedv1.ExchangeRequest_Decide{Decide: decideRequest(next)}})
		}
		synctest.Wait()
		if got := leader.arrived.Load(); err != nil || got != admitted {
			t.Errorf("%d batches have reached the leader (%v), want %d", got, err, admitted)
		}
		close(leader.release)
		decided := 0
		for range admitted + 1 {
			resp, err := stream.Recv()
			if refused := resp.GetFailure() != nil; err != nil || refused != (resp.GetId() > admitted) {
				t.Fatalf("got %v, %v for call %d", resp.GetFailure(), err, resp.GetId())
			}
			decided += len(resp.GetDecide().GetResults())
		}
		if decided != admitted {
			t.Errorf("%d batches were decided, want %d", decided, admitted)
		}
	})
}

// Items count against --max-calls, and its default allows a client 200,000 decisions a second.
func TestItemsCountInTheCallRate(t *testing.T) {
	for items, want := range map[int]int{32: MaxCalls, direct.MaxItems: MaxCalls / 5} {
		synctest.Test(t, func(t *testing.T) {
			s := &Server{rates: newRates(MaxCalls), requests: NewRoom("requests", maxRequests)}
			places := placesOf(decideRequest(batchOf(1, 1, slices.Repeat([]string{"k"}, items)...)))
			caller, calls := Caller{Name: "a"}, 0
			for ; s.rates.enter(caller, 1) == nil && s.enter(caller, places) == nil; calls++ {
				s.requests.Leave(caller, places)
			}
			if calls != want || calls*items < 200_000 {
				t.Errorf("%d calls of %d items in a second, want %d", calls, items, want)
			}
		})
	}
}
