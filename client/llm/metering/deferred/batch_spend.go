package deferred

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/internal/spend"
)

const (
	// maxDownloads bounds the jobs whose results a tracker reads at a time.
	maxDownloads = 16
	// resultsGrace is how long the results of a job may be missing after its end, before the job is
	// charged an estimate.
	resultsGrace = time.Minute
	// MaxModels bounds the models of a job. Quote.Excluded has a bit for each.
	MaxModels = 64
)

// Billing says how to charge a batch job to the spend ledger.
type Billing struct {
	Accounts []Account // with their Funds
	Shares   []Share   // of each account
	Price    PriceFunc
	Report   func(Charge) // gets the total of each model; may be nil
}

// jobBill is the unsettled money of a job that the provider has accepted.
type jobBill struct {
	Billing
	tracker  *Tracker
	upstream Upstream
	id       spend.JobID
	quotes   []Quote // of the distinct shares
	settled  atomic.Bool
	// missingSince is when the results were first found unreadable. Only the goroutine that has
	// claimed the download uses it.
	missingSince time.Time
}

// settle charges a job that has ended. After a failure the next poll calls it again. r is a request
// to the batch API whose credentials can read the job.
func (b *jobBill) settle(r *http.Request, job jobStatus) {
	if !b.tracker.claimDownload(b.id) {
		return
	}
	defer b.tracker.releaseDownload(b.id)
	if b.settled.Load() {
		return
	}
	totals, byModel, results := make([]Charge, len(b.quotes)), map[string]Charge{}, 0
	err := b.upstream.polling().readResults(r, job, func(result dialect.Result) {
		results++
		if c, paid := b.addResult(totals, result); paid {
			if _, known := byModel[c.Model]; !known && len(byModel) >= MaxModels {
				c.Model = ""
			}
			byModel[c.Model] = c.plus(byModel[c.Model])
		}
	})
	if err == nil && results == 0 && job.Counts.Completed+job.Counts.Succeeded > 0 {
		err = ErrUnreadable
	}
	if err != nil {
		if IsPermanent(err) && b.missingSince.IsZero() {
			b.missingSince = time.Now()
		}
		if !IsPermanent(err) || time.Since(b.missingSince) < resultsGrace {
			return
		}
		b.upstream.Logger.Warn("batch job is charged an estimate", "job", job.ID, "error", err)
		totals, byModel = b.estimate(job), nil
	}
	b.record(totals)
	for _, model := range slices.Sorted(maps.Keys(byModel)) {
		if b.Report != nil {
			b.Report(byModel[model])
		}
	}
}

// addResult adds the price of a result to the total of each share that pays for it, if any does.
func (b *jobBill) addResult(totals []Charge, result dialect.Result) (price Charge, paid bool) {
	for i, q := range b.quotes {
		c := b.Price(q, result)
		if covered, certain := q.covers(c.Model); covered {
			c.Estimated = c.Estimated || !certain
			totals[i], price, paid = totals[i].plus(c), c, true
		}
	}
	return price, paid
}

// estimate returns each share's charge for a job without results: the typical cost of its
// successful requests, or of all if the provider has not counted them.
func (b *jobBill) estimate(job jobStatus) []Charge {
	charges := make([]Charge, len(b.quotes))
	for i, q := range b.quotes {
		charges[i] = Charge{Microdollars: q.Estimate(job.Counts.Completed + job.Counts.Succeeded),
			Estimated: true}
	}
	return charges
}

func (b *jobBill) record(shares []Charge) {
	if !b.settled.Swap(true) {
		settleJob(b.Accounts, b.id, shares...)
	}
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

// settleEnded charges the jobs that have ended, of those in the response to a caller's request r.
// It continues in the background if that takes longer than clusterTimeout.
func (t *Tracker) settleEnded(up Upstream, r *http.Request, billing Billing, jobs []jobStatus) {
	ctx, cancel := context.WithTimeout(context.Background(), clusterTimeout)
	defer cancel()
	var downloads sync.WaitGroup
	for _, job := range jobs {
		id := ledgerID("batch job", r.URL.Host, job.ID)
		if job.ID == "" || !job.ended() || t.isReconciled(reconciledKey(id), true) {
			continue
		}
		bill := t.billOf(id)
		if bill == nil {
			quotes, err := openShares(ctx, walletOf(billing.Accounts), id)
			if quotes != nil {
				bill = t.adopt(up, r, billing, job.ID, quotes)
			} else if err == nil {
				t.setReconciled(reconciledKey(id), true)
			}
		}
		if bill != nil {
			get := batchAPIGet(r, "batches", job.ID)       // the submitter's key may have been rotated
			downloads.Go(func() { bill.settle(get, job) }) // for downloadTimeout at most
		}
	}
	go func() {
		downloads.Wait()
		cancel()
	}()
	<-ctx.Done()
}

// adopt polls a job that another process has submitted, so that a failed download is retried. It
// returns nil if the tracker is full.
func (t *Tracker) adopt(
	up Upstream, r *http.Request, billing Billing, id string, quotes []Quote,
) *jobBill {
	j, err := t.newJob(up, batchAPIGet(r, "batches", id))
	if err != nil {
		return nil
	}
	j.Bill(billing)
	j.bill.quotes = quotes
	j.registerBill(id)
	go j.track(id) // for spend.Lifetime at most
	return j.bill
}

// Bill has the job charged to the spend ledger. The job takes over the accounts' funds.
func (j *Job) Bill(b Billing) {
	j.bill = &jobBill{Billing: b, tracker: j.tracker, upstream: j.upstream}
}

// registerBill names the bill after the provider's ID of the job, and lets status requests find it.
func (j *Job) registerBill(id string) {
	t, b := j.tracker, j.bill
	b.id = ledgerID("batch job", j.request.URL.Host, id)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.bills == nil {
		t.bills, t.downloads = map[spend.JobID]*jobBill{}, map[spend.JobID]bool{}
	}
	t.bills[b.id] = b
}

func (t *Tracker) billOf(id spend.JobID) *jobBill {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.bills[id]
}

func (t *Tracker) removeBill(id spend.JobID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.bills, id)
}

// claimDownload reports whether the caller may read a job's results now.
func (t *Tracker) claimDownload(id spend.JobID) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.downloads[id] || len(t.downloads) >= maxDownloads {
		return false
	}
	t.downloads[id] = true
	return true
}

func (t *Tracker) releaseDownload(id spend.JobID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.downloads, id)
}
