package deferred

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/llm/dialect"
)

const (
	// maxDownloads bounds the jobs whose results a tracker reads at a time.
	maxDownloads = 16
	// resultsGrace is how long a job or its results may be missing before it is charged an estimate.
	resultsGrace = time.Minute
)

// Charge is the price of one or more results.
type Charge struct {
	Model        string
	Usage        dialect.Usage
	Microdollars int64
	Estimated    bool
}

// settle settles what is left of work that has ended, and reports whether nothing remains. The
// holds come first, so that the next job does not wait for a download.
func (t *Tracker) settle(w *Work, end *outcome) bool {
	if w.OnEnd != nil {
		w.OnEnd(end.result)
		w.OnEnd = nil
	}
	for len(w.holds) > 0 && w.settleHold(w.holds[0], end.result) {
		w.holds = w.holds[1:]
	}
	for _, a := range w.Accounts {
		a.Reservation.Cancel() // unless OnEnd has settled it
	}
	if w.shares == nil {
		return len(w.holds) == 0
	}
	totals, byModel, err := t.price(w, end)
	if err != nil {
		return false
	}
	// The first share comes last, because other processes find the rest through it.
	for n, c := range slices.Backward(totals) {
		for _, wallet := range w.wallets {
			wallet.SettleJob(shareID(w.id, n), c.Microdollars, c.Estimated)
		}
	}
	w.shares = nil
	w.flush()
	for _, model := range slices.Sorted(maps.Keys(byModel)) {
		if w.Report != nil {
			w.Report(byModel[model])
		}
	}
	return len(w.holds) == 0
}

// settleHold settles a hold if it is open, and reports false if that must be retried. A job uses
// nothing of its holds, which only keep its place in a queue.
func (w *Work) settleHold(id client.ReservationID, r dialect.Result) bool {
	if len(w.wallets) > 0 && w.wallets[0].InOutage() {
		return false
	}
	ctx, cancel := context.WithTimeout(context.Background(), clusterTimeout)
	defer cancel()
	held, err := w.cluster.Get(ctx, id)
	switch {
	case err != nil || held.State != client.ReservationOpen:
	case w.kind == batchJob:
		err = w.cluster.Cancel(ctx, id)
	default:
		used := w.Cost(held, r)
		for name := range held.Cost { // the cluster rejects other names
			if n, known := used[name]; known {
				held.Cost[name] = n
			}
		}
		_, err = w.cluster.Settle(ctx, id, held.Cost)
	}
	return !errors.Is(err, client.ErrUnavailable) && !errors.Is(err, client.ErrNotAllowed)
}

// price returns the total of each share and of each model, or an error if it must be retried. If a
// job has no results, its successful requests cost their typical price.
func (t *Tracker) price(w *Work, end *outcome) (totals []Charge, _ map[string]Charge, err error) {
	totals, byModel := make([]Charge, len(w.shares)), map[string]Charge{}
	add := func(result dialect.Result) {
		if c, paid := w.addResult(totals, result); paid {
			if _, known := byModel[c.Model]; !known && len(byModel) >= MaxModels {
				c.Model = ""
			}
			byModel[c.Model] = c.plus(byModel[c.Model])
		}
	}
	switch {
	case w.record.Unbilled:
	case w.kind == backgroundResponse:
		add(end.result)
	case end.lost:
		err = errNotFound
	default:
		defer t.downloads.Add(-1)
		if t.downloads.Add(1) > maxDownloads {
			return nil, nil, client.ErrOverloaded
		}
		err = w.readResults(w.request, end.job, add)
	}
	if IsPermanent(err) && w.missingSince.IsZero() {
		w.missingSince = time.Now()
	}
	if !IsPermanent(err) || !end.lost && time.Since(w.missingSince) < resultsGrace {
		return totals, byModel, err
	}
	w.Logger.Warn("batch job is charged an estimate", "job", w.name, "error", err)
	for i, q := range w.shares {
		totals[i] = Charge{Microdollars: q.Estimate(end.job.successes()), Estimated: true}
	}
	return totals, nil, nil
}

// addResult adds the price of a result to the total of each share that pays for it, if any does.
// Every share pays for a model that its quote does not name, which may be wrong.
func (w *Work) addResult(totals []Charge, result dialect.Result) (price Charge, paid bool) {
	for i, q := range w.shares {
		c := w.Price(q, result)
		if model := slices.Index(q.Models, c.Model); model < 0 || q.Excluded>>model&1 == 0 {
			c.Estimated = c.Estimated || model < 0 && q.Excluded != 0
			totals[i], price, paid = totals[i].plus(c), c, true
		}
	}
	return price, paid
}

// plus returns c with the price and the usage of another charge added.
func (c Charge) plus(o Charge) Charge {
	c.Microdollars = min(c.Microdollars+o.Microdollars, int64(budget.MaxAmount))
	c.Estimated = c.Estimated || o.Estimated
	a, b := c.Usage, o.Usage
	c.Usage = dialect.Usage{Tier: a.Tier, Requests: a.Requests + b.Requests, Input: a.Input + b.Input,
		CacheRead: a.CacheRead + b.CacheRead, CacheWrite: a.CacheWrite + b.CacheWrite,
		Output: a.Output + b.Output, Seconds: a.Seconds + b.Seconds,
		WebSearches: a.WebSearches + b.WebSearches}
	return c
}
