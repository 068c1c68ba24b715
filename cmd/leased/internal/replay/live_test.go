package replay

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/test/testcluster"
	"github.com/leased-io/leased/test/testseed"
	testtier "github.com/leased-io/leased/test/tier"
)

// With lateRefillSeed, late refills of a paced parent change which keys get its last credits.
const lateRefillSeed = 810002

// TestAgreesWithALiveCluster sends the same arrivals to a cluster and to a replay of their log.
// They deny the same number of requests for each key and period, except for the late refills of a
// paced parent.
func TestAgreesWithALiveCluster(t *testing.T) {
	testtier.Long(t)
	short := kind{"short", "per: 100ms, kind: sliding", 100 * time.Millisecond}
	for _, k := range append([]kind{short}, kinds...) {
		t.Run(k.name, func(t *testing.T) {
			var mode budget.Mode
			seeds := slices.Collect(testseed.Range(t, 2))
			switch k.name { // with a paced limit, each key leases the parent's credits ahead
			case "paced parent":
				mode = budget.ModeStrict
				seeds = append(seeds, lateRefillSeed)
			case "paced": // with other seeds, the leases can change which key gets the last credit
				seeds = []uint64{1, 2}
			}
			for _, seed := range seeds {
				files, arrivals := randomScenario(t, k, seed)
				synctest.Test(t, func(t *testing.T) {
					c := startCluster(t, files, mode)
					c.allowLateRefill = k.name == "paced parent"
					c.compare(t, arrivals, k.per, c.limiter(t, k), 0)
					// A lease delays the refill by at most an eighth of the fill time.
					if c.lateRefills > len(arrivals)/8 {
						t.Errorf("seed %d: late refills deny %d of %d requests, want at most an eighth",
							seed, c.lateRefills, len(arrivals))
					}
					if c.allowLateRefill && seed == lateRefillSeed && c.lateRefills == 0 {
						t.Errorf("seed %d has no late refill", seed)
					}
				})
			}
		})
	}
}

// TestAgreesOnABusyKey uses a key that is busy enough to be decided locally, except in strict mode.
// A token bucket does not refill leased credits, and a log does not show leases. The tolerances for
// leases are measurements, not bounds, so those cases have a fixed seed.
func TestAgreesOnABusyKey(t *testing.T) {
	testtier.Long(t)
	for _, test := range []struct {
		kind      string
		mode      budget.Mode
		seed      uint64
		tolerance int64
	}{
		{"window", "", 1, 1},
		{"sliding", "", 1, 1},
		{"bucket", "", 1, 8},
		{"bucket", budget.ModeStrict, testseed.Get(t), 0},
	} {
		t.Run(test.kind+"/"+string(test.mode), func(t *testing.T) {
			files := parse(t, `[{name: user, key: "{org}/{user}", unlimited: [tokens],
    limits: [{metric: requests, amount: 800, per: 10s, kind: `+test.kind+`}]}]`)
			arrivals := steadyArrivals(test.seed, 7*time.Millisecond)
			synctest.Test(t, func(t *testing.T) {
				c := startCluster(t, files, test.mode)
				c.compare(t, arrivals, 10*time.Second, c.limiter(t, kind{}), test.tolerance)
			})
		})
	}
}

// TestAgreesOnFirstHitWindows compares with an agent's inline limit.
func TestAgreesOnFirstHitWindows(t *testing.T) {
	files := parse(t,
		`[{name: user, key: "{org}/{user}", limits: [{metric: requests, amount: 9, per: 1s}]}]`)
	arrivals := steadyArrivals(testseed.Get(t), 40*time.Millisecond)
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, files, "")
		c.options.FirstHit = true
		agent, err := admission.New(admission.DefaultConfig(c.Client()))
		if err != nil {
			t.Fatal(err)
		}
		defer agent.Close(t.Context()) //nolint:errcheck // the test is over
		check := func(a arrival) bool {
			d := agent.Check(t.Context(), admission.Request{Budget: "login", FirstHit: true,
				Labels: map[string]string{admission.KeyLabel: a.user},
				Limit:  &budget.Limit{Amount: 9, Per: time.Second}})
			if d.Outcome != admission.Allowed && d.Outcome != admission.Denied {
				t.Fatal(d.Err)
			}
			return d.Outcome == admission.Allowed
		}
		check(arrival{user: "other"}) // creates the budget
		c.compare(t, arrivals, time.Second, check, 0)
	})
}

// TestSmallestAmountsDenyNothingLive gives a cluster the amounts that a replay reports for token
// buckets. The replay does not know the cluster's clock.
func TestSmallestAmountsDenyNothingLive(t *testing.T) {
	for _, k := range kinds {
		if !strings.Contains(k.fields, "bucket") {
			continue
		}
		t.Run(k.name, func(t *testing.T) {
			checkSmallestAmountsLive(t, k, testseed.Get(t))
			if k.name == "paced parent" { // its leases delayed the refill
				checkSmallestAmountsLive(t, k, 700001)
			}
		})
	}
}

func checkSmallestAmountsLive(t *testing.T, k kind, seed uint64) {
	t.Helper()
	files, arrivals := randomScenario(t, k, seed)
	for i := range arrivals {
		arrivals[i].tokens = 0 // their limit is a fixed window, which depends on that clock
	}
	report := run(t, files, jsonLog(time.Unix(1e9, 0), arrivals), Options{}).Budgets[0]
	edited, err := withAmounts(files, report.Limits)
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, edited, budget.ModeStrict)
		if got := c.compare(t, arrivals, k.per, c.limiter(t, k), 0); got != report.Blocked {
			t.Errorf("got %d denials, want only the %d of the blocked key", got, report.Blocked)
		}
	})
}

// steadyArrivals returns 20 seconds of requests of one key.
func steadyArrivals(seed uint64, meanGap time.Duration) (arrivals []arrival) {
	rng := rand.New(rand.NewPCG(seed, 0))
	for at := time.Duration(0); at < 20*time.Second; {
		arrivals = append(arrivals, arrival{at: at, org: "o", user: "u"})
		at += time.Duration(rng.Int64N(2 * int64(meanGap))).Round(time.Millisecond)
	}
	return arrivals
}

// liveCluster is a cluster, and what a replay needs to match it.
type liveCluster struct {
	*testcluster.Cluster
	files   *budgetfile.Parsed
	options Options
	slots   sync.WaitGroup // the requests that hold a slot
	// allowLateRefill makes compare skip the denials for which isLateRefill is true.
	allowLateRefill bool
	lateRefills     int // how many denials compare has skipped
	lastDecision    client.Decision
}

func startCluster(t *testing.T, files *budgetfile.Parsed, mode budget.Mode) *liveCluster {
	c := testcluster.New(t, testcluster.Config{})
	for i := range files.Budgets {
		files.Budgets[i].Mode = mode
	}
	c.Put(files.Budgets...)
	for name, keys := range files.Keys {
		if _, err := c.Admin().SetKeys(t.Context(), name, keys, admin.SetKeysOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	// The status has the time of the last write, which is now.
	status, err := c.Admin().Status(t.Context(), c.Endpoint(c.Leader()))
	if err != nil {
		t.Fatal(err)
	}
	epoch := time.Now().Add(-status.ClusterTime)
	// The buckets of keys with a plan fill up. The cluster time is then the same in every run.
	sleep(30*time.Second - status.ClusterTime)
	return &liveCluster{Cluster: c, files: files, options: Options{
		Epoch: epoch, Duration: "held_ns", LoggedAtStart: true}}
}

// limiter returns a function that asks a client to admit a request to the budget "user".
func (c *liveCluster) limiter(t *testing.T, k kind) func(arrival) bool {
	limiter, err := c.Client().Keyed(t.Context(), "user")
	if err != nil {
		t.Fatal(err)
	}
	return func(a arrival) bool {
		c.lastDecision = decideLive(t, limiter, k, a, &c.slots)
		return c.lastDecision.Allowed()
	}
}

// compare checks that the denials of admit and of a replay differ by at most tolerance for each key
// and period. It returns the number of live denials.
func (c *liveCluster) compare(
	t *testing.T, arrivals []arrival, per time.Duration, admit func(arrival) bool, tolerance int64,
) (denials int64) {
	defer c.slots.Wait()
	start := time.Now()
	live, earlier := map[string]int64{}, map[string]int64{}
	var logged []arrival
	for i, a := range arrivals {
		sleep(time.Until(start.Add(a.at)))
		synctest.Wait() // the calls of earlier requests are complete
		arrivals[i].at = time.Since(start)
		logged = append(logged, arrivals[i])
		switch {
		case admit(a):
		case c.allowLateRefill && c.isLateRefill(t, start, logged):
			c.lateRefills++
			logged = logged[:len(logged)-1] // the replay must not spend the credit either
		default:
			live[a.org+"/"+a.user]++
			denials++
		}
		if i+1 < len(arrivals) && arrivals[i+1].at/per == a.at/per {
			continue
		}
		replayed := map[string]int64{}
		report := run(t, c.files, jsonLog(start, logged), c.options)
		for _, key := range report.Budgets[0].TopKeys {
			replayed[key.Key] = key.Denied
			live[key.Key] += 0 // the loop below visits the keys of both
		}
		for key, denied := range live {
			if diff := replayed[key] - denied - earlier[key]; max(diff, -diff) > tolerance {
				t.Errorf("key %s, period %d: the replay denies %+d requests more than the cluster",
					key, a.at/per, diff)
			}
			earlier[key] = replayed[key] - denied
		}
	}
	if denials == 0 {
		t.Error("the scenario has no denials")
	}
	return denials
}

// isLateRefill reports whether the paced parent has denied the last request, and the replay admits
// it with one of the credits that a cluster may not have refilled yet. A busy limiter reports a
// spent credit only with its next request. Until then, or until the lease ends after an eighth of
// the fill time, the bucket cannot refill that credit.
func (c *liveCluster) isLateRefill(t *testing.T, start time.Time, logged []arrival) bool {
	parent, last := c.files.Budgets[0], logged[len(logged)-1]
	if c.lastDecision.LimitOf != parent.Name {
		return false
	}
	denied := func(arrivals []arrival) int64 {
		return run(t, c.files, jsonLog(start, arrivals), c.options).Budgets[0].Denied
	}
	before := denied(logged[:len(logged)-1])
	if denied(logged) > before {
		return false
	}
	// Only the parent can deny a new key, so these requests measure what it has left.
	probed := slices.Clone(logged)
	for i := range parent.Limits[0].Capacity()/8 + 1 {
		probed = append(probed, arrival{at: last.at, org: last.org, user: strconv.Itoa(int(i))})
	}
	return denied(probed) > before
}

func decideLive(
	t *testing.T, limiter *client.KeyedLimiter, k kind, a arrival, held *sync.WaitGroup,
) client.Decision {
	key := limiter.ForLabels(map[string]string{"org": a.org, "user": a.user})
	cost := client.Cost{"requests": 1, "tokens": int64(a.tokens)}
	var (
		decision client.Decision
		slot     *client.Slot
		err      error
	)
	if k.name == "slots" {
		slot, decision, err = key.DecideSlotCost(t.Context(), cost)
	} else {
		decision, err = key.DecideCost(t.Context(), cost)
	}
	if err != nil {
		t.Fatal(err)
	}
	if slot != nil {
		held.Go(func() {
			sleep(a.held)
			slot.Release()
		})
	}
	return decision
}

func sleep(d time.Duration) {
	time.Sleep(d) //nolint:forbidigo // in a synctest bubble
}
