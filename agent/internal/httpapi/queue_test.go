package httpapi

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/admissiontest"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/test/tier"
	"github.com/leased-io/leased/transport/reports/queuedepth"
)

const waitADay = `, "timeout_ms": 86400000}`

var hourly = budget.Limit{Metric: "requests", Amount: 1, Per: time.Hour}

func newQueueCluster(t *testing.T, l budget.Limit) *clienttest.Coordinator {
	c := clienttest.NewCoordinator(
		budget.Budget{Name: "users", Keyed: true, Limits: []budget.Limit{l}})
	t.Cleanup(c.Close)
	return c
}

type queueAgent struct {
	t      *testing.T
	client *client.Client
	mux    *http.ServeMux

	rpcs    atomic.Int64 // of the service Queues
	latency atomic.Int64 // of unary RPCs
	failing atomic.Bool  // they fail
}

func newQueueAgent(t *testing.T, c *clienttest.Coordinator, opts ...client.Option) *queueAgent {
	a := &queueAgent{t: t}
	intercept := client.WithDialOptions(grpc.WithChainUnaryInterceptor(a.intercept))
	a.client = c.Client(append(opts, intercept)...)
	a.mux = newMux(t, admission.DefaultConfig(a.client))
	return a
}

func (a *queueAgent) intercept(
	ctx context.Context, method string, req, resp any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker,
	opts ...grpc.CallOption,
) error {
	if strings.Contains(method, ".Queues/") {
		if a.rpcs.Add(1); a.failing.Load() {
			return status.Error(codes.Unavailable, "no route")
		}
	}
	time.Sleep(time.Duration(a.latency.Load())) //nolint:forbidigo // virtual time
	return invoke(ctx, method, req, resp, cc, opts...)
}

type queueResponse struct {
	Allowed      bool
	Code, ID     string
	RetryAfter   int64 `json:"retry_after_ms"`
	FleetWaiting int   `json:"fleet_waiting"` // -1 if absent
	Position     int   `json:"queue_position"`
}

// call sends a request. headers has pairs of names and values.
func (a *queueAgent) call(path, body string, headers ...string) queueResponse {
	r := post(a.t.Context(), path, body)
	for i := 0; i+1 < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	got := queueResponse{FleetWaiting: -1}
	_ = json.Unmarshal(admissiontest.Serve(a.mux, r).Body.Bytes(), &got)
	return got
}

// start returns once a request is waiting.
func (a *queueAgent) start(path, body string, headers ...string) <-chan queueResponse {
	done := make(chan queueResponse, 1)
	go func() { done <- a.call(path, body, headers...) }()
	time.Sleep(10 * time.Millisecond) //nolint:forbidigo // virtual time
	return done
}

func (a *queueAgent) wantDepth(account string, waiting, position int, headers ...string) {
	a.t.Helper()
	got := a.call("status", account+"}", headers...)
	if got.FleetWaiting != waiting || got.Position != position {
		a.t.Errorf("got %+v, want %d waiting and position %d", got, waiting, position)
	}
}

func TestLongWaitsKeepTheirPositions(t *testing.T) {
	tier.Long(t)
	synctest.Test(t, func(t *testing.T) {
		cluster := newQueueCluster(t, budget.Limit{Metric: "requests", Amount: 1, Per: 40 * time.Minute})
		a, b := newQueueAgent(t, cluster), newQueueAgent(t, cluster)
		a.call("check", ann+"}")
		agents := []*queueAgent{a, b, a}
		var waits []<-chan queueResponse
		for i, agent := range agents {
			id := strconv.Itoa(i)
			body := ann + `, "local": true, "id": "` + id + `"` + waitADay
			waits = append(waits, agent.start("reserve", body, requestHeader, id))
		}
		for first, wait := range waits {
			time.Sleep(2 * time.Second) //nolint:forbidigo // virtual time
			for i := first; i < len(agents); i++ {
				agents[i].wantDepth(ann, len(agents)-first, 1+i-first, requestHeader, strconv.Itoa(i))
			}
			got := <-wait
			settled := agents[first].call("settle", `{"id": "`+got.ID+`"}`)
			if !settled.Allowed || got.Position != first+1 {
				t.Fatalf("request %d: got %+v, and %+v on settling", first, got, settled)
			}
		}
		a.wantDepth(ann, 0, 1)
	})
}

func TestEveryKindOfWaitIsCounted(t *testing.T) {
	const inline = `{"budget": "login", "limit": {"amount": 1, "per": "10s"}`
	for name, tt := range map[string]struct {
		kind                 budget.Kind
		path, account, extra string
	}{
		"window":  {budget.KindWindow, "wait", ann, ""},
		"bucket":  {budget.KindBucket, "wait", ann, ""},
		"inline":  {budget.KindWindow, "wait", inline, ""},
		"durable": {budget.KindWindow, "reserve", ann, ""},
		"local":   {budget.KindSliding, "reserve", ann, `, "local": true`},
		"slot":    {budget.KindSlots, "acquire", ann, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster := newQueueCluster(t,
					budget.Limit{Metric: "requests", Kind: tt.kind, Amount: 1, Per: 10 * time.Second})
				a, b := newQueueAgent(t, cluster), newQueueAgent(t, cluster)
				body := tt.account + tt.extra + waitADay
				got := a.call(tt.path, body)
				//nolint:forbidigo // virtual time
				if time.Sleep(time.Second); !got.Allowed || got.Position != 0 || a.rpcs.Load() != 0 {
					t.Errorf("without a wait: got %+v and %d RPCs", got, a.rpcs.Load())
				}
				first := a.start(tt.path, body)
				second := a.start(tt.path, tt.account+tt.extra+`, "timeout_ms": 3000}`)
				a.wantDepth(tt.account, 2, 3)
				time.Sleep(time.Second) //nolint:forbidigo // virtual time
				b.wantDepth(tt.account, 2, 3)
				if x, y := <-first, <-second; !x.Allowed || x.Position != 1 || y.Allowed || y.Position != 2 {
					t.Errorf("got %+v and %+v, want an admission at 1 and a denial at 2", x, y)
				}
				time.Sleep(2 * time.Second) //nolint:forbidigo // virtual time
				b.wantDepth(tt.account, 0, 1)
				a.rpcs.Store(0)
				if time.Sleep(queuedepth.TTL); a.rpcs.Load() != 0 { //nolint:forbidigo // virtual time
					t.Errorf("got %d RPCs while no call waits", a.rpcs.Load())
				}
			})
		})
	}
}

// A bucket that refills during each round trip denies nothing, so its queue was not counted.
func TestQueueOfAFastBucketIsCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newQueueCluster(t, budget.Limit{Metric: "requests", Kind: budget.KindBucket,
			Amount: 6000, Per: time.Minute, Burst: 20})
		a := newQueueAgent(t, cluster)
		a.latency.Store(int64(25 * time.Millisecond))
		var waits []<-chan queueResponse
		for range 30 { // twice as fast as the refill
			waits = append(waits, a.start("reserve", ann+`, "local": true, "cost": 2`+waitADay))
		}
		if got := <-waits[len(waits)-1]; !got.Allowed || got.Position < 2 {
			t.Errorf("got %+v, want an admission after other requests", got)
		}
		a.latency.Store(0)
		time.Sleep(time.Second) //nolint:forbidigo // virtual time
	})
}

func TestQueueDepthIsSoftState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newQueueCluster(t, hourly)
		a, b, c := newQueueAgent(t, cluster), newQueueAgent(t, cluster), newQueueAgent(t, cluster)
		a.call("check", ann+"}")
		b.start("wait", ann+waitADay)
		c.start("wait", ann+waitADay)
		time.Sleep(time.Second) //nolint:forbidigo // virtual time
		cluster.Stop()
		cluster.Start()             // with an empty table
		time.Sleep(6 * time.Second) //nolint:forbidigo // virtual time
		a.wantDepth(ann, 2, 3)

		b.failing.Store(true)
		b.wantDepth(ann, -1, 2)
		time.Sleep(queuedepth.TTL) //nolint:forbidigo // virtual time
		a.wantDepth(ann, 1, 2)

		_ = c.client.Close(t.Context())
		a.wantDepth(ann, 0, 1)
	})
}

func backlogOf(id string, calls int, accounts ...string) string {
	end := fmt.Sprintf(`, "waiting": %d}`, calls)
	return fmt.Sprintf(`{"client": %q, "queues": [%s]}`, id, strings.Join(accounts, end+",")+end)
}

func TestBacklog(t *testing.T) {
	if err := loadSpec(t).validate("Backlog", []byte(backlogOf("x", 1, ann))); err != nil {
		t.Error(err)
	}
	synctest.Test(t, func(t *testing.T) {
		const inline = `{"budget": "login", "limit": {"amount": 1, "per": "1m"}`
		cluster := newQueueCluster(t, hourly)
		a, b := newQueueAgent(t, cluster), newQueueAgent(t, cluster)
		a.call("check", inline+"}")
		a.call("backlog", backlogOf("x", 900, ann))
		b.call("backlog", backlogOf("x", 500, `{"budget": "none"`, `{"budget": "users"`, ann, inline,
			`{"budget": "users", "labels": {"key": "ann", "other": "label"}`))
		a.call("backlog", backlogOf("y", 7, ann))
		a.wantDepth(ann, 507, 1)
		a.wantDepth(inline, 500, 1)
		a.wantDepth(ann, 7, 1, clientHeader, "x")
		b.call("backlog", backlogOf("y", 0, ann))
		a.wantDepth(ann, 500, 1)
		time.Sleep(queuedepth.TTL) //nolint:forbidigo // virtual time
		a.wantDepth(ann, 0, 1)
		if got := a.call("wait", ann+waitADay, requestHeader, "é"); got.Code != "invalid" {
			t.Errorf("with a malformed id: got %+v", got)
		}
	})
}

// The agent authorizes its callers, and the leader those that connect to it.
func TestQueueDepthIsAuthorizedByAccount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const bob, auth = `{"budget": "users", "key": "bob"`, "Authorization"
		ctx, cluster := t.Context(), newQueueCluster(t, hourly)
		a := newQueueAgent(t, cluster, client.WithToken("root"), client.TokenInPlainText())
		policy, _ := a.client.Admin().GetAccess(ctx)
		policy.Clients = []access.Client{
			{Name: "root", Tokens: []access.TokenHash{access.HashToken("root")}, Operate: true},
			{Name: "ann", Tokens: []access.TokenHash{access.HashToken("ann")},
				Lease: []access.Scope{{Budget: "users", Labels: map[string]string{"key": "ann"}}}},
		}
		if _, err := a.client.Admin().PutAccess(ctx, policy, false); err != nil {
			t.Fatal(err)
		}
		a.call("backlog", backlogOf("x", 1, bob, ann), auth, "Bearer root")
		a.call("backlog", backlogOf("x", 10, bob, ann), auth, "Bearer ann")
		a.call("backlog", backlogOf("x", 100, bob, ann))

		annClient := cluster.Client(client.WithToken("ann"), client.TokenInPlainText())
		direct := annClient.Internal().Queues()
		other := queuedepth.AccountOf("users", "bob", nil)
		direct.Join(other, nil, nil)
		time.Sleep(time.Second) //nolint:forbidigo // virtual time
		if got := direct.Read(ctx, other, queuedepth.Client{}, ""); got.Waiting != 1 {
			t.Errorf("got %+v for a forbidden account, want only the local call", got)
		}
		a.wantDepth(ann, 11, 1, auth, "Bearer ann")
		a.wantDepth(bob, 1, 1, auth, "Bearer root")
	})
}

// A batch client polls exhausted keys with one reservation id each, while its few waiting requests
// move from key to key.
func TestPollingExhaustedKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const keys, waiting = 32, 8
		cluster := newQueueCluster(t, budget.Limit{Metric: "requests", Amount: 1, Per: 5 * time.Minute})
		a, reset := newQueueAgent(t, cluster), time.Now().Add(5*time.Minute)
		account := func(i int) string { return fmt.Sprintf(`{"budget": "users", "key": "k%d"`, i) }
		reserve := func(i int) string {
			return fmt.Sprintf(`%s, "local": true, "id": "%d"`, account(i), i)
		}
		wantDenial := func(got queueResponse) {
			t.Helper()
			want := time.Until(reset).Milliseconds()
			if got.Code != "denied" || got.RetryAfter < want-2000 || got.RetryAfter > want+2000 {
				t.Fatalf("got %+v, want a denial for %d ms", got, want)
			}
		}
		for i := range keys {
			a.call("check", account(i)+"}")
		}
		for round := range keys / waiting {
			var waits []<-chan queueResponse
			for i := range keys {
				if wantDenial(a.call("check", account(i)+"}")); i/waiting == round {
					waits = append(waits, a.start("reserve", reserve(i)+`, "timeout_ms": 10000}`))
				} else {
					wantDenial(a.call("reserve", reserve(i)+"}"))
				}
			}
			for _, wait := range waits {
				wantDenial(<-wait)
			}
		}
		time.Sleep(time.Until(reset) + 2*time.Second) //nolint:forbidigo // virtual time
		for i := range keys {
			if got := a.call("reserve", reserve(i)+"}"); !got.Allowed {
				t.Fatalf("key %d after the reset: got %+v", i, got)
			}
			a.wantDepth(account(i), 0, 1)
		}
	})
}
