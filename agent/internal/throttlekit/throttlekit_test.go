package throttlekit

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	pb "github.com/leased-io/leased/agent/throttlekitv1"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/admissiontest"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/internal/budgetfile"
)

const policies = `version: 1
limiters:
  api: {strategy: gcra, limit: 60, period: 1h, burst: 2}
  crawl: {strategy: slidingWindow, limit: 100, period: 10000, federated: {batch: 40}}
  words: {tokenBudget: {budget: 10, windowMs: 60000}}
  fair: {fairEscrow: {limit: 3, windowMs: 60000, weights: {gold: 2}}}
  export: {strategy: fixedWindow, limit: 3, period: 1h, concurrency: {minLimit: 2, maxLimit: 2}}
  db: {concurrency: {minLimit: 2, maxLimit: 12}}
  queue: {distributedConcurrency: {minLimit: 2, maxLimit: 12, algorithm: aimd}}
`

func parse(text string) (*Config, error) {
	return Parse(budgetfile.File{Name: "f", Data: []byte(text)})
}

func sleep(d time.Duration) { time.Sleep(d) } //nolint:forbidigo // in a synctest bubble

// fleet is two agents of one cluster.
type fleet struct {
	t       *testing.T
	ctx     context.Context // of a loopback peer
	cluster *clienttest.Coordinator
	agents  [2]*Server
}

func newFleet(t *testing.T, settings Settings) *fleet {
	f := &fleet{t: t, cluster: clienttest.NewCoordinator(), ctx: fromPeer(t.Context(), "127.0.0.1")}
	t.Cleanup(f.cluster.Close)
	for i := range f.agents {
		service := admissiontest.NewService(t, admission.DefaultConfig(f.cluster.Client()))
		f.agents[i] = New(service, settings, slog.New(slog.DiscardHandler))
		f.load(i, policies)
		// Agents that adapted at the same instant would publish their limits in a random order.
		time.AfterFunc(time.Duration(i+1)*time.Microsecond, func() { f.agents[i].Run(t.Context()) })
	}
	return f
}

func fromPeer(ctx context.Context, ip string) context.Context {
	return peer.NewContext(ctx, &peer.Peer{Addr: &net.TCPAddr{IP: net.ParseIP(ip)}})
}

func (f *fleet) load(i int, text string) {
	c, err := parse(text)
	if err != nil {
		f.t.Fatal(err)
	}
	for _, b := range c.Budgets() {
		f.cluster.Put(b)
	}
	synctest.Wait()
	if err := f.agents[i].ClampLimits(f.ctx, c); err != nil {
		f.t.Fatal(err)
	}
	f.agents[i].SetConfig(c)
}

// show returns a decision as "allowed remaining/limit", or the status code.
func show(r interface{ GetDecision() *pb.Decision }, err error) string {
	if d := r.GetDecision(); err == nil {
		return fmt.Sprintf("%t %d/%d", d.GetAllowed(), d.GetRemaining(), d.GetLimit())
	}
	return status.Code(err).String()
}

func (f *fleet) want(got, want string) {
	if f.t.Helper(); got != want {
		f.t.Errorf("got %s, want %s", got, want)
	}
}

func (f *fleet) check(i int, policy, key string) string {
	return show(f.agents[i].Check(f.ctx, &pb.CheckRequest{Policy: policy, Key: key}))
}

func (f *fleet) admit(i int, policy string) *pb.AdmitResponse {
	r, err := f.agents[i].Admit(f.ctx, &pb.AdmitRequest{Policy: policy})
	if err != nil {
		f.t.Fatal(err)
	}
	return r
}

func (f *fleet) release(i int, r *pb.AdmitResponse, dropped bool) {
	_, _ = f.agents[i].Release(f.ctx, &pb.ReleaseRequest{LeaseId: r.GetLeaseId(), Dropped: dropped})
	synctest.Wait()
}

func TestAgentsShareCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, Settings{})
		a, b := f.agents[0], f.agents[1]
		f.want(f.check(0, "api", ""), "true 1/2")
		f.want(show(b.Peek(f.ctx, &pb.PeekRequest{Policy: "api"})), "true 1/2")
		many, err := b.CheckMany(f.ctx, &pb.CheckManyRequest{Policy: "api", Keys: []string{"", "x", ""}})
		d := many.GetDecisions()
		if err != nil || !d[0].Allowed || !d[1].Allowed || d[2].Allowed || d[2].RetryAfterMs < 60_000 {
			t.Errorf("got %v, %v", d, err)
		}
		forecast, err := a.Forecast(f.ctx, &pb.ForecastRequest{Policy: "api"})
		got := forecast.GetForecast()
		if err != nil || got.SpendableNow != 0 || got.FullAt <= got.NextReplenishAt {
			t.Errorf("got %v, %v", got, err)
		}
		for i, want := range []string{"true 3/10", "true 0/10", "false 0/10"} {
			f.want(show(f.agents[i%2].Debit(f.ctx, &pb.DebitRequest{Policy: "words", Tokens: 7})), want)
		}
		allowed := 0
		for i := range 8 {
			if strings.HasPrefix(f.check(i%2, "fair", []string{"gold", "tin"}[i/4]), "true") {
				allowed++
			}
		}
		f.want(fmt.Sprint(allowed), "3")
		f.want(f.check(0, "other", "k"), "NotFound")
		f.want(f.check(0, "words", "k"), "Unimplemented")
		f.want(show(a.Peek(f.ctx, &pb.PeekRequest{Policy: "crawl"})), "Unimplemented")
		f.want(show(a.Check(f.ctx, &pb.CheckRequest{Policy: "api", Cost: -1})), "InvalidArgument")
	})
}

// The Python client's middleware fails open or closed only on UNAVAILABLE, and sets no deadline.
func TestOutage(t *testing.T) {
	for fail, want := range map[string]string{
		"": "Unavailable", FailOpen: "true 2/2", FailClosed: "false 0/2",
	} {
		synctest.Test(t, func(t *testing.T) {
			f, began := newFleet(t, Settings{Fail: fail}), time.Now()
			f.cluster.Stop()
			if f.want(f.check(0, "api", "k"), want); time.Since(began) > 5*time.Second {
				t.Errorf("the response took %s", time.Since(began))
			}
		})
	}
}

func TestSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, Settings{})
		kept, abandoned := f.admit(0, "export"), f.admit(1, "export")
		f.want(f.admit(1, "export").BindingAxis, axisConcurrency)
		for range 3 {
			sleep(time.Second)
			beat, err := f.agents[0].Heartbeat(f.ctx,
				&pb.HeartbeatRequest{LeaseIds: []string{kept.LeaseId, "x"}})
			f.want(fmt.Sprint(len(beat.GetLiveIds()), beat.GetReclaimedIds(), err), "1 [x] <nil>")
		}
		beat, _ := f.agents[1].Heartbeat(f.ctx,
			&pb.HeartbeatRequest{LeaseIds: []string{abandoned.LeaseId}})
		f.want(fmt.Sprint(len(beat.GetReclaimedIds())), "1")
		f.release(0, f.admit(0, "export"), false) // the third of the hour
		for range 2 {                             // a denial by the rate limit keeps no slot
			denied := f.admit(0, "export")
			f.want(denied.BindingAxis+denied.LeaseId, axisRate)
		}
	})
}

// work has both agents take all the slots that they can, and release them after a time. It returns
// how many they had together in the last round.
func (f *fleet) work(policy string, rounds int, took time.Duration, dropped bool) (held int) {
	for range rounds {
		var all []*pb.AdmitResponse
		for r := f.admit(0, policy); r.LeaseId != ""; r = f.admit(len(all)%2, policy) {
			all = append(all, r)
		}
		if held = len(all); held > 12 {
			f.t.Fatalf("%s: %d slots are in use, more than maxLimit", policy, held)
		}
		sleep(took)
		for i, r := range all {
			f.release(i%2, r, dropped)
		}
		sleep(adaptEvery)
	}
	return held
}

func TestConcurrencyAdaptsWithinItsBounds(t *testing.T) {
	for _, policy := range []string{"db", "queue"} {
		synctest.Test(t, func(t *testing.T) {
			f, fast := newFleet(t, Settings{}), 10*time.Millisecond
			f.want(fmt.Sprint(f.work(policy, 1, fast, false), f.work(policy, 15, fast, false)), "2 12")
			if held := f.work(policy, 3, time.Second, false); held >= 12 {
				t.Errorf("%s: %d slots although the latency has risen", policy, held)
			}
			f.want(fmt.Sprint(f.work(policy, 25, fast, true), f.work(policy, 15, fast, false)), "2 12")
			for i := range f.agents {
				f.load(i, strings.ReplaceAll(policies, "maxLimit: 12", "maxLimit: 5"))
			}
			f.want(fmt.Sprint(f.work(policy, 1, fast, false)), "5")
		})
	}
}

// Clients whose clocks lag by the margin spend each lease within the window that was charged.
func TestFleetLeasesEndBeforeTheirWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const margin, window = 200 * time.Millisecond, 10 * time.Second
		f := newFleet(t, Settings{LeaseMargin: margin})
		start, spent := time.Now(), map[time.Duration]int64{}
		for i := range 300 {
			wants := int64(1 + 40*(i%100/95)) // most of a window is leased near its end
			r, err := f.agents[i%2].Reserve(f.ctx, &pb.ReserveRequest{Policy: "crawl", Wants: wants})
			lease := r.GetLease()
			if err != nil || (lease.Capacity == 0) != (lease.RetryAfterMs > 0) || lease.Limit != 100 {
				t.Fatalf("got %v, %v", lease, err)
			}
			now, last := time.Since(start), time.UnixMilli(lease.ExpiryMs).Add(margin).Sub(start)
			if spent[now/window] += lease.Capacity; lease.Capacity > 0 && last/window != now/window {
				t.Errorf("a lease of %s can be spent at %s", now, last)
			}
			sleep(97 * time.Millisecond)
		}
		if spent[0] != 100 || spent[1] > 100 {
			t.Errorf("leased %v, want the limit of 100", spent)
		}
	})
}

func TestSecrets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, Settings{MonitorSecret: "s"})
		with := func(pairs ...string) context.Context {
			return metadata.NewIncomingContext(f.ctx, metadata.Pairs(pairs...))
		}
		for ctx, want := range map[context.Context]codes.Code{
			f.ctx: codes.Unauthenticated, with(monitorKey, "t"): codes.Unauthenticated,
			with(monitorKey, "s"): codes.OK, with("authorization", "bearer s"): codes.OK,
		} {
			_, err := f.agents[0].GetSnapshot(ctx, nil)
			f.want(status.Code(err).String(), want.String())
		}
		_, err := f.agents[0].Reserve(fromPeer(t.Context(), "192.0.2.1"),
			&pb.ReserveRequest{Policy: "crawl"})
		f.want(status.Code(err).String(), "Unauthenticated")
		_, err = f.agents[0].Reserve(f.ctx, &pb.ReserveRequest{Policy: "api"})
		f.want(status.Code(err).String(), "NotFound")
	})
}

type watchStream struct {
	grpc.ServerStream
	ctx     context.Context
	denials chan *pb.DenialEvent
}

func (s watchStream) Context() context.Context     { return s.ctx }
func (s watchStream) SendHeader(metadata.MD) error { return nil }
func (s watchStream) Send(r *pb.WatchResponse) error {
	s.denials <- r.GetDenial()
	return nil
}

func TestMonitor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, Settings{})
		stream := watchStream{ctx: f.ctx, denials: make(chan *pb.DenialEvent, 10)}
		//nolint:errcheck // it ends with the test
		go f.agents[0].Watch(&pb.WatchRequest{Policy: "api"}, stream)
		synctest.Wait()
		for i := range 2 * trackedKeys {
			f.check(0, "api", fmt.Sprint(i))
		}
		for range 5 {
			f.check(0, "api", "hot")
		}
		f.admit(1, "db")
		f.want((<-stream.denials).GetKey(), "hot")
		r, err := f.agents[0].GetSnapshot(f.ctx, nil)
		s := r.GetSnapshot()
		if err != nil || !json.Valid([]byte(s.GetRawJson())) {
			t.Fatalf("got %v, %v", s, err)
		}
		api, db := s.Policies[0], s.Guards[0]
		f.want(fmt.Sprintln(api.Allowed, api.Denied, api.TopRequested[0].Key, len(s.RecentDenials),
			db.Name, db.Inflight, db.Limit), "258 3 hot 3 db 1 2\n")
	})
}

var policyCases = map[string]string{
	`{strategy: tokenBucket, capacity: 5, refillPerSec: 0.25}`: "bucket 1/4s burst 5",

	`{strategy: tokenBucket, capacity: 5, refillPerSec: 0.333333333333333}`: "bucket 2879999/" +
		"2400h0m0s burst 5",

	`{"strategy": "fixedWindow", "limit": 5, "windowMs": 60000, "new": 1}`: "window 5/1m0s UTC",
	`{strategy: slidingWindowLog, limit: 5, period: 100}`:                  "sliding 5/100ms",

	`{strategy: quota, limit: 5, resetCadence: calendar-day, offsetMinutes: 120}`: "Etc/GMT-2",
	`{strategy: quota, limit: 5, resetCadence: calendar-day, offsetMinutes: 330}`: "offsetMinutes: " +
		"is 330",
	`{strategy: quota, limit: 5, resetCadence: calendar-week, weekStartsOn: 0}`: "weekStartsOn: " +
		"is 0",

	`{strategy: gcra, period: 1m}`:                `f:2: policy "p": limit: is missing`,
	`{strategy: gcra, limit: 1, period: soon}`:    `period: is "soon"`,
	`{strategy: leaky}`:                           `strategy: is "leaky"`,
	`{twoTier: {}, federated: {}}`:                "has 2 blocks",
	`{concurrency: {minLimit: 9, maxLimit: 3}}`:   "must be in this order",
	`{concurrency: {smoothing: .nan}}`:            "smoothing",
	`{fairEscrow: {limit: 1, weights: {a: 0.5}}}`: "must be an integer",
}

func TestPolicies(t *testing.T) {
	for text, want := range policyCases {
		c, err := parse("limiters:\n  p: " + text)
		got := fmt.Sprint(err)
		if err == nil {
			l := c.Budgets()[0].Limits[0]
			got = fmt.Sprintf("%s %d/%s burst %d%s", l.Kind, l.Amount, l.Per, l.Burst, l.Zone)
			got = strings.Replace(got, "burst 0", "", 1)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(policies)
	for text := range policyCases {
		f.Add("defaults: {prefix: x}\nlimiters:\n  p: " + text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		c, err := parse(text)
		if err != nil {
			return
		}
		names := map[string]bool{}
		for _, b := range c.Budgets() {
			if err := b.Validate(); err != nil || names[b.Name] {
				t.Errorf("budget %q is invalid or repeated: %v", b.Name, err)
			}
			names[b.Name] = true
		}
	})
}

func TestNewKeysAreDecidedDirectly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, Settings{})
		f.load(0, "version: 1\nlimiters: {api: {strategy: fixedWindow, limit: 3, period: 1h}}")
		admissiontest.WantDirect(t, f.cluster, func(key string) {
			f.want(f.check(0, "api", key), "true 2/3")
		})
	})
}
