package llm

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/core/budget"
)

// pausesBudget has the fleet's pauses. Each is a key of it whose limit is set for a time. Nobody
// draws on it, so that a pause of one family of models holds back no other.
const pausesBudget = "llm-pauses"

const (
	// followEvery is how often the fleet's pauses are read, while there are calls.
	followEvery = time.Second
	// followFor is how old they may be that a call goes by. Otherwise it waits for new ones, but no
	// longer than followWait.
	followFor  = 5 * time.Second
	followWait = 100 * time.Millisecond
)

// fleet has the pauses that other processes were asked for.
type fleet struct {
	pauses pauses

	mu    sync.Mutex
	asked time.Time
	known time.Time
	news  chan struct{} // closed once what was asked for is known
}

// refresh starts to read the fleet's pauses, unless it has done so recently. It returns a channel
// that is closed when the read ends, and whether the known pauses are too old to rely on.
func (f *fleet) refresh(cluster *admin.Client) (done <-chan struct{}, old bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.asked) >= followEvery {
		f.asked, f.news = time.Now(), make(chan struct{})
		go f.read(cluster, f.news) // for pauseTimeout at most
	}
	return f.news, time.Since(f.known) > followFor
}

// follow is refresh, but briefly waits for the read if the known pauses are too old.
func (f *fleet) follow(ctx context.Context, cluster *admin.Client) {
	news, old := f.refresh(cluster)
	if !old {
		return
	}
	wait := time.NewTimer(followWait)
	defer wait.Stop()
	select {
	case <-news:
	case <-wait.C:
	case <-ctx.Done():
	}
}

// read reads the fleet's pauses. While nobody answers, those that are known last as long as was
// said, and no call waits for others.
func (f *fleet) read(cluster *admin.Client, news chan struct{}) {
	defer close(news)
	ctx, cancel := context.WithTimeout(context.Background(), pauseTimeout)
	defer cancel()
	status, err := cluster.GetBudget(ctx, pausesBudget, "")
	now := time.Now()
	if err == nil || errors.Is(err, client.ErrUnknownBudget) {
		until := make(map[string]time.Time)
		for _, pause := range status.Overrides {
			until[pause.Key] = now.Add(cmp.Or(pause.EndsIn, followFor)) // or until somebody clears it
		}
		f.pauses.replace(until)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.known = now
}

// pausedTo is the amount of a limit that pauses. Here any would do, and 0, which blocks a limit, is
// refused until all nodes know it.
const pausedTo = 1

// tellFleet has all processes pause. The first pause of a cluster creates the budget for it.
func tellFleet(ctx context.Context, cluster *admin.Client, limit string, d time.Duration) error {
	pause := admin.LimitSetting{Metric: dialect.Requests, Key: limit, Amount: pausedTo, For: d}
	_, err := cluster.SetLimit(ctx, pausesBudget, pause)
	if !errors.Is(err, client.ErrUnknownBudget) {
		return err
	}
	_, err = cluster.PutBudget(ctx, budget.Budget{Name: pausesBudget, Keyed: true,
		Limits: []budget.Limit{{Metric: dialect.Requests, Amount: pausedTo, Per: time.Minute}},
	}, admin.IfAbsent())
	if err != nil && !errors.Is(err, client.ErrConflict) {
		return err
	}
	_, err = cluster.SetLimit(ctx, pausesBudget, pause)
	return err
}

// Pause throttles the whole fleet to at most one request per period on a budget, or on one of its
// keys, for the backoff time that a provider requested. It does nothing if an operator has
// overridden that limit, because the override would be lost, or if the budget does not limit
// requests. Models that have their own provider limits but share the budget are also paused, except
// those that a Transport is configured for.
//
// The pause expires by itself, or earlier when resume is called. Errors are those of
// admin.Client.SetLimit.
func Pause(
	ctx context.Context, fleet *admin.Client, name, key string, d time.Duration,
) (resume func(context.Context) error, err error) {
	resume = func(context.Context) error { return nil }
	status, err := fleet.GetBudget(ctx, name, key)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(status.Budget.Limits, isOfRequests)
	if i < 0 {
		return resume, nil
	}
	for _, set := range status.Overrides {
		ours := set.Amount == pausedTo && set.EndsIn > 0
		if set.Limit == i && set.Key == key && (!ours || set.EndsIn >= d) {
			return resume, nil // it pauses already, or an operator wants something else
		}
	}
	limit := status.Budget.Limits[i]
	setting := admin.LimitSetting{
		Metric: limit.Metric, Per: limit.Per, Kind: limit.Kind, Key: key, Amount: pausedTo, For: d,
	}
	result, err := fleet.SetLimit(ctx, name, setting, admin.IfRevision(status.Revision))
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context) error {
		setting.Amount, setting.For, setting.Clear = 0, 0, true
		_, err := fleet.SetLimit(ctx, name, setting, admin.IfRevision(result.Revision))
		return err
	}, nil
}

func isOfRequests(l budget.Limit) bool { return l.Metric == dialect.Requests }
