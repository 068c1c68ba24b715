package metering

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/llm/dialect"
)

// pausesBudget stores the fleet's pauses, each as a temporary override of one key. Nothing draws on
// this budget, so the pause of one model family delays no other.
const pausesBudget = "llm-pauses"

const (
	// fleetPollInterval is how often the fleet's pauses are read while there are requests.
	fleetPollInterval = time.Second
	// If they are older than fleetMaxAge, a request waits for the next read, for fleetMaxWait at most.
	fleetMaxAge  = 5 * time.Second
	fleetMaxWait = 100 * time.Millisecond
)

// fleetPauses caches the pauses that all processes have published.
type fleetPauses struct {
	pauses pauses

	mu        sync.Mutex
	readStart time.Time     // of the latest read
	readEnd   time.Time     // of the latest read that has finished, failed or been too slow
	readDone  chan struct{} // closed when the latest read ends
}

// refresh starts to read the fleet's pauses, unless it has done so recently. It returns a channel
// that is closed when the read ends, and whether the known pauses are too old to rely on.
func (f *fleetPauses) refresh(cluster *admin.Client) (done <-chan struct{}, stale bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.readStart) >= fleetPollInterval {
		f.readStart, f.readDone = time.Now(), make(chan struct{})
		go f.read(cluster, f.readDone) // for pauseTimeout at most
	}
	return f.readDone, time.Since(f.readEnd) > fleetMaxAge
}

// refreshIfStale is refresh, but briefly waits for the read if the known pauses are too old.
func (f *fleetPauses) refreshIfStale(ctx context.Context, cluster *admin.Client) {
	done, stale := f.refresh(cluster)
	if !stale {
		return
	}
	wait := time.NewTimer(fleetMaxWait)
	defer wait.Stop()
	select {
	case <-done:
	case <-wait.C: // the cluster is slow or down, so later requests do not wait for this read
		f.mu.Lock()
		defer f.mu.Unlock()
		f.readEnd = time.Now()
	case <-ctx.Done():
	}
}

// read reads the fleet's pauses. If that fails, the known ones last until they expire, and requests
// do not wait for the cluster.
func (f *fleetPauses) read(cluster *admin.Client, done chan struct{}) {
	defer close(done)
	ctx, cancel := context.WithTimeout(context.Background(), pauseTimeout)
	defer cancel()
	status, err := cluster.GetBudget(ctx, pausesBudget, "")
	now := time.Now()
	if err == nil || errors.Is(err, client.ErrUnknownBudget) {
		until := make(map[string]time.Time)
		for _, pause := range status.Overrides {
			until[pause.Key] = now.Add(cmp.Or(pause.EndsIn, fleetMaxAge)) // 0 means until it is cleared
		}
		f.pauses.replace(until)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.readEnd = now
}

// pausedAmount is the amount of a pause's override. Its value has no effect.
const pausedAmount = 1

// publishPause pauses all processes. The first pause in a cluster creates pausesBudget.
func publishPause(ctx context.Context, cluster *admin.Client, key string, d time.Duration) error {
	pause := admin.LimitSetting{Metric: dialect.Requests, Key: key, Amount: pausedAmount, For: d}
	_, err := cluster.SetLimit(ctx, pausesBudget, pause)
	if !errors.Is(err, client.ErrUnknownBudget) {
		return err
	}
	_, err = cluster.PutBudget(ctx, budget.Budget{Name: pausesBudget, Keyed: true,
		Limits: []budget.Limit{{Metric: dialect.Requests, Amount: pausedAmount, Per: time.Minute}},
	}, admin.IfAbsent())
	if err != nil && !errors.Is(err, client.ErrConflict) {
		return err
	}
	_, err = cluster.SetLimit(ctx, pausesBudget, pause)
	return err
}
