package replay

import (
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	budgetfile "github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/testcluster"
	"github.com/leased-io/leased/internal/testseed"
)

// TestAgreesWithALiveCluster sends the same arrivals to a cluster and to a replay of their log.
// Their denials differ by at most one for each key and period.
func TestAgreesWithALiveCluster(t *testing.T) {
	for _, k := range kinds {
		t.Run(k.name, func(t *testing.T) {
			for seed := range testseed.Range(t, 2) {
				files, arrivals := randomScenario(t, k, seed)
				synctest.Test(t, func(t *testing.T) { compareWithCluster(t, k, files, arrivals, 1) })
			}
		})
	}
}

// TestAgreesWithALiveClusterOnLeases uses a key that is busy enough to be decided locally. A live
// token bucket does not refill credits while they are leased, so it may differ by 1 % of its burst.
func TestAgreesWithALiveClusterOnLeases(t *testing.T) {
	for name, tolerance := range map[string]int64{"window": 1, "sliding": 1, "bucket": 8} {
		t.Run(name, func(t *testing.T) {
			files := parse(t, `[{name: user, key: "{org}/{user}", unlimited: [tokens],
    limits: [{metric: requests, amount: 800, per: 10s, kind: `+name+`}]}]`)
			rng := rand.New(rand.NewPCG(testseed.Get(t), 0))
			var arrivals []arrival
			for at := time.Duration(0); at < 30*time.Second; at += time.Duration(rng.IntN(14e6)) {
				arrivals = append(arrivals, arrival{at: at, org: "o", user: "u"})
			}
			synctest.Test(t, func(t *testing.T) {
				compareWithCluster(t, kind{name: name, per: 10 * time.Second}, files, arrivals, tolerance)
			})
		})
	}
}

func compareWithCluster(
	t *testing.T, k kind, files *budgetfile.Parsed, arrivals []arrival, tolerance int64,
) {
	limiter, epoch := startCluster(t, files)
	var held sync.WaitGroup
	defer held.Wait()
	start, o := time.Now(), Options{Epoch: epoch, Duration: "held_ns", LoggedAtStart: true}
	live, earlier := map[string]int64{}, map[string]int64{}
	for i, a := range arrivals {
		sleep(time.Until(start.Add(a.at)))
		arrivals[i].at = time.Since(start)
		if !decideLive(t, limiter, k, a, &held) {
			live[a.org+"/"+a.user]++
		}
		if i+1 < len(arrivals) && arrivals[i+1].at/k.per == a.at/k.per {
			continue
		}
		replayed := map[string]int64{}
		for _, key := range run(t, files, jsonLog(start, arrivals[:i+1]), o).Budgets[0].TopKeys {
			replayed[key.Key] = key.Denied
			live[key.Key] += 0 // the loop below visits the keys of both
		}
		for key, denied := range live {
			if diff := replayed[key] - denied - earlier[key]; max(diff, -diff) > tolerance {
				t.Errorf("key %s, period %d: the replay denies %+d requests more than the cluster",
					key, a.at/k.per, diff)
			}
			earlier[key] = replayed[key] - denied
		}
	}
	if len(live) == 0 {
		t.Error("the scenario has no denials")
	}
}

// startCluster applies the files to a new cluster. It returns a limiter of the budget "user", and
// the beginning of cluster time.
func startCluster(t *testing.T, files *budgetfile.Parsed) (*client.KeyedLimiter, time.Time) {
	c := testcluster.New(t, testcluster.Config{})
	c.Put(files.Budgets...)
	for name, keys := range files.Keys {
		if _, err := c.Admin().SetKeys(t.Context(), name, keys, admin.SetKeysOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	sleep(30 * time.Second) // the buckets of keys with a plan fill up
	limiter, err := c.Client().Keyed(t.Context(), "user")
	if err != nil {
		t.Fatal(err)
	}
	status, err := c.Admin().Status(t.Context(), c.Endpoint(c.Leader()))
	if err != nil {
		t.Fatal(err)
	}
	return limiter, time.Now().Add(-status.ClusterTime)
}

func decideLive(
	t *testing.T, limiter *client.KeyedLimiter, k kind, a arrival, held *sync.WaitGroup,
) (admitted bool) {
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
	return decision.Allowed()
}

func sleep(d time.Duration) {
	time.Sleep(d) //nolint:forbidigo // in a synctest bubble
}
