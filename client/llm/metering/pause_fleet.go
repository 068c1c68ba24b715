package metering

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/llm/dialect"
)

const (
	// pausesBudget stores the fleet's pauses and probes, each as a temporary override of one key.
	// Nothing draws on this budget, so the pause of one model family delays no other.
	pausesBudget = "llm-pauses"
	// probeSuffix follows the pause's key in the key of a probe.
	probeSuffix = " probe"
	// The amount of an override tells the cause of its pause.
	rateLimitAmount, spendLimitAmount = 1, 2
)

const (
	// fleetPollInterval is how often the fleet's pauses are read while there are requests.
	fleetPollInterval = time.Second
	// recoveryPollInterval replaces it after a pause, so that the next 429 stops all processes soon.
	recoveryPollInterval = 10 * time.Millisecond
	// If the pauses are older than staleIntervals, a request waits for the next read, for fleetMaxWait
	// at most.
	staleIntervals = 5
	fleetMaxWait   = 100 * time.Millisecond
	// fleetTimeout bounds each read and write. A write delays the response that has caused it.
	fleetTimeout = time.Second
	// maxClaims bounds the attempts to claim a probe while other keys change.
	maxClaims = 4
)

// fleetPauses keeps an Engine's backoffs up to date with those that all processes have published.
type fleetPauses struct {
	backoffs backoffs

	mu        sync.Mutex
	readStart time.Time     // of the latest poll
	readEnd   time.Time     // of the latest poll that has finished, failed or been too slow
	readDone  chan struct{} // closed when the latest poll ends
	applied   time.Time     // the start of the latest read that backoffs reflects
}

// refresh starts to read the fleet's pauses, unless it has done so within interval. It returns a
// channel that is closed when the read ends, and whether the known pauses are too old to rely on.
func (f *fleetPauses) refresh(
	cluster *admin.Client, interval time.Duration,
) (done <-chan struct{}, stale bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.readStart) >= interval {
		f.readStart, f.readDone = time.Now(), make(chan struct{})
		go f.poll(cluster, f.readDone) // for fleetTimeout at most
	}
	return f.readDone, time.Since(f.readEnd) > staleIntervals*interval
}

// refreshIfStale is refresh, but briefly waits for the read if the known pauses are too old.
func (f *fleetPauses) refreshIfStale(
	ctx context.Context, cluster *admin.Client, interval time.Duration,
) {
	done, stale := f.refresh(cluster, interval)
	if !stale {
		return
	}
	select {
	case <-done:
	case <-time.After(fleetMaxWait): // the cluster is slow, so later requests do not wait for it
		f.markFresh()
	case <-ctx.Done():
	}
}

// poll reads the fleet's pauses. If that fails, the known ones last until they expire, and requests
// do not wait for the cluster.
func (f *fleetPauses) poll(cluster *admin.Client, done chan struct{}) {
	defer close(done)
	ctx, cancel := context.WithTimeout(context.Background(), fleetTimeout)
	defer cancel()
	_, _ = f.read(ctx, cluster)
	f.markFresh()
}

func (f *fleetPauses) markFresh() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.readEnd = time.Now()
}

// read reads the fleet's pauses and probes, and applies them unless a later read has done so.
func (f *fleetPauses) read(ctx context.Context, cluster *admin.Client) (admin.BudgetStatus, error) {
	start := time.Now()
	status, err := cluster.GetBudget(ctx, pausesBudget, "")
	if err != nil && !errors.Is(err, client.ErrUnknownBudget) {
		return status, err
	}
	pauses, probes := make(map[string]pause), make(map[string]time.Time)
	for _, o := range status.Overrides {
		// An EndsIn of 0 means until the override is cleared.
		until := time.Now().Add(cmp.Or(o.EndsIn, staleIntervals*fleetPollInterval))
		if key, isProbe := strings.CutSuffix(o.Key, probeSuffix); isProbe {
			probes[key] = until
		} else {
			pauses[key] = pause{until: until, spendLimit: o.Amount == spendLimitAmount}
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if !start.Before(f.applied) {
		f.applied = start
		f.backoffs.setFleet(pauses, probes)
	}
	return status, err
}

// errProbeTaken is returned if the fleet has a pause or another probe.
var errProbeTaken = errors.New("another process has paused or is probing the provider")

// claimProbe announces a probe to the fleet, by a compare-and-swap on the budget's revision.
func (f *fleetPauses) claimProbe(ctx context.Context, cluster *admin.Client, key string) error {
	ctx, cancel := context.WithTimeout(ctx, fleetTimeout)
	defer cancel()
	for attempt := 1; ; attempt++ {
		status, err := f.read(ctx, cluster)
		if err != nil {
			return err
		}
		for _, o := range status.Overrides {
			if strings.TrimSuffix(o.Key, probeSuffix) == key {
				return errProbeTaken
			}
		}
		_, err = cluster.SetLimit(ctx, pausesBudget, admin.LimitSetting{Metric: dialect.Requests,
			Key: key + probeSuffix, Amount: rateLimitAmount, For: probeTimeout},
			admin.IfRevision(status.Revision))
		if !errors.Is(err, client.ErrConflict) || attempt == maxClaims {
			return err
		}
	}
}

// clearProbe ends the fleet's wait for a probe. If that fails, the wait ends with probeTimeout.
func clearProbe(cluster *admin.Client, key string) {
	ctx, cancel := context.WithTimeout(context.Background(), fleetTimeout)
	defer cancel()
	_, _ = cluster.SetLimit(ctx, pausesBudget,
		admin.LimitSetting{Metric: dialect.Requests, Key: key + probeSuffix, Clear: true})
}

// publishPause pauses all processes. The first pause in a cluster creates pausesBudget.
func publishPause(
	ctx context.Context, cluster *admin.Client, key string, d time.Duration, spendLimit bool,
) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), fleetTimeout)
	defer cancel()
	pause := admin.LimitSetting{Metric: dialect.Requests, Key: key, Amount: rateLimitAmount, For: d}
	if spendLimit {
		pause.Amount = spendLimitAmount
	}
	_, err := cluster.SetLimit(ctx, pausesBudget, pause)
	if !errors.Is(err, client.ErrUnknownBudget) {
		return err
	}
	_, err = cluster.PutBudget(ctx, budget.Budget{Name: pausesBudget, Keyed: true,
		Limits: []budget.Limit{{Metric: dialect.Requests, Amount: rateLimitAmount, Per: time.Minute}},
	}, admin.IfAbsent())
	if err != nil && !errors.Is(err, client.ErrConflict) {
		return err
	}
	_, err = cluster.SetLimit(ctx, pausesBudget, pause)
	return err
}
