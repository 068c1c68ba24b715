package efficiency

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/client"
)

// limiter has the methods that client.Limiter and client.Key share.
type limiter interface {
	AllowN(int64) client.Decision
	Decide(context.Context, int64) (client.Decision, error)
	Wait(context.Context, int64) error
	TryReserve(context.Context, client.Cost) (*client.Reservation, error)
	TrySlot() (*client.Slot, client.Decision)
	DecideSlot(context.Context) (*client.Slot, client.Decision, error)
	AcquireSlot(context.Context) (*client.Slot, error)
}

// fleet is the processes of a cell: all of them in virtual time, and one of them in real time.
type fleet struct {
	cell
	budget   string
	connect  func(process int, link client.Option) *client.Client
	requests atomic.Int64 // sent to the coordinator

	mu      sync.Mutex       // needed while play runs
	running map[int]*process // by number; nil values if each request has its own process
}

// process is one client with a limiter for each budget.
type process struct {
	client *client.Client
	link   *link
	forKey func(key int) limiter
	second *client.Limiter // nil without a second budget
	calls  sync.WaitGroup  // the requests in progress
}

// start starts the processes with the numbers from..to-1.
func (f *fleet) start(ctx context.Context, from, to int) {
	started := make([]*process, to-from)
	var starting sync.WaitGroup
	for i := range started {
		if f.life == "" || from+i >= f.processes {
			starting.Go(func() { started[i] = f.newProcess(ctx, from+i) })
		}
	}
	starting.Wait()
	f.running = map[int]*process{}
	for i, p := range started {
		f.running[from+i] = p
	}
}

func (f *fleet) newProcess(ctx context.Context, number int) *process {
	p := &process{link: &link{delay: f.rtt / 2, requests: &f.requests}}
	p.client = f.connect(number, p.link.option())
	var opts []client.LimiterOption
	if f.sharing != "" {
		tenant := "t" + strconv.Itoa(max(0, f.tenantOf(number))) // idle processes join the first
		opts = append(opts, client.WithLabels(map[string]string{tenantLabel: tenant}))
	}
	if f.keys > 0 {
		keyed := must(p.client.Keyed(ctx, f.budget, opts...))
		p.forKey = func(key int) limiter { return keyed.For(strconv.Itoa(key)) }
	} else {
		only := must(p.client.Limiter(ctx, f.budget, opts...))
		p.forKey = func(int) limiter { return only }
	}
	if f.second > 0 {
		p.second = must(p.client.Limiter(ctx, f.budget+secondSuffix))
	}
	return p
}

func (f *fleet) stop(ctx context.Context) {
	var stopping sync.WaitGroup
	for _, p := range f.running {
		if p != nil {
			stopping.Go(func() { _ = p.client.Close(ctx) }) // the measurement is over
		}
	}
	stopping.Wait()
}

// play makes the requests of the running processes, and returns the outcome of each arrival and the
// number of requests to the coordinator from zero on.
func (f *fleet) play(ctx context.Context, all []arrival, zero time.Time) ([]outcome, int64) {
	got := make([]outcome, len(all))
	var calls sync.WaitGroup
	sleepUntil(zero)
	before := f.requests.Load()
	if f.restart > 0 {
		calls.Go(func() { f.restartInTurn(ctx, zero) })
	}
	for i, a := range all {
		if !f.runs(a.process) {
			continue
		}
		sleepUntil(zero.Add(a.at))
		if p := f.route(a.process); f.method == "Allow" && f.retry == 0 && p != nil {
			got[i] = f.serve(ctx, p, a, zero)
		} else {
			calls.Go(func() { got[i] = f.serve(ctx, p, a, zero) })
		}
	}
	calls.Wait()
	return got, f.requests.Load() - before
}

func (f *fleet) runs(number int) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	_, ours := f.running[number]
	return ours
}

// route returns the process for a request, which the caller must pass to serve.
func (f *fleet) route(number int) *process {
	f.mu.Lock()
	defer f.mu.Unlock()
	p := f.running[number]
	if p != nil {
		p.calls.Add(1)
	}
	return p
}

// restartInTurn restarts one process after another until the run ends. Each finishes its requests
// and closes its client before its replacement starts. The next process gets its traffic meanwhile.
func (f *fleet) restartInTurn(ctx context.Context, zero time.Time) {
	for i, at := 0, f.restart; at < f.run; i, at = (i+1)%f.processes, at+f.restart {
		sleepUntil(zero.Add(at))
		f.mu.Lock()
		old := f.running[i]
		f.running[i] = f.running[(i+1)%f.processes]
		f.mu.Unlock()
		old.calls.Wait()
		must(0, old.client.Close(ctx))
		replacement := f.newProcess(ctx, i)
		f.mu.Lock()
		f.running[i] = replacement
		f.mu.Unlock()
	}
}

// serve makes one request, with its retries. If p is nil, it starts a process for it alone.
func (f *fleet) serve(ctx context.Context, p *process, a arrival, zero time.Time) outcome {
	if p == nil {
		p = f.newProcess(ctx, a.process)
		defer func() {
			sleepUntil(time.Now().Add(f.hold))
			p.link.dead.Store(f.life == "exit")
			_ = p.client.Close(ctx) // fails if the link is dead
		}()
	} else {
		defer p.calls.Done()
	}
	within := ctx
	if f.method == "Wait" {
		var cancel context.CancelFunc
		within, cancel = context.WithTimeout(ctx, min(f.patience, f.run-a.at))
		defer cancel()
	}
	var verdict client.Verdict
	if f.kind == "slots" {
		verdict = f.takeSlot(within, p.forKey(a.key), a.hold)
	} else {
		d := f.spend(within, p, a)
		for d.Verdict == client.Denied && d.RetryAfter > 0 &&
			f.retries(a, time.Since(zero)+d.RetryAfter) {
			sleepUntil(time.Now().Add(d.RetryAfter))
			d = f.spend(within, p, a)
		}
		verdict = d.Verdict
	}
	usual := []client.Verdict{client.Allowed, client.Denied, client.Pending, client.Unavailable}
	return outcome{Admitted: verdict == client.Allowed, Pending: verdict == client.Pending,
		Failed: !slices.Contains(usual, verdict), At: time.Since(zero)}
}

func (f *fleet) spend(ctx context.Context, p *process, a arrival) client.Decision {
	l, n := p.forKey(a.key), int64(a.cost)
	switch a.kind {
	case secondRequest:
		l = p.second
	case jointRequest:
		return f.spendBoth(ctx, l, p.second, n)
	}
	switch f.method {
	case "Allow":
		return l.AllowN(n)
	case "Decide":
		d, _ := l.Decide(ctx, n) // an error counts as a rejection
		return d
	}
	return client.Decision{Verdict: verdictOf(l.Wait(ctx, n))}
}

// spendBoth calls AdmitAll. A rejection has the longer retry time of the two limits.
func (f *fleet) spendBoth(
	ctx context.Context, first limiter, second *client.Limiter, n int64,
) client.Decision {
	request := client.Request{N: n}
	if f.method == "Wait" {
		request.Wait = client.WaitForCredits
	}
	part := client.Part{Request: request}
	if key, keyed := first.(client.Key); keyed {
		part.Key = key
	} else {
		part.Limiter = first.(*client.Limiter)
	}
	results, err := client.AdmitAll(ctx, part, client.Part{Limiter: second, Request: request})
	return client.Decision{Verdict: verdictOf(err),
		RetryAfter: max(results[0].RetryAfter, results[1].RetryAfter)}
}

func (f *fleet) takeSlot(ctx context.Context, l limiter, hold time.Duration) client.Verdict {
	var slot *client.Slot
	var d client.Decision
	var err error
	switch f.method {
	case "Allow":
		slot, d = l.TrySlot()
	case "DecideSlot":
		slot, d, _ = l.DecideSlot(ctx) // an error counts as a rejection
	case "Wait":
		slot, err = l.AcquireSlot(ctx)
		d.Verdict = verdictOf(err)
	case "Decide":
		r, err := l.TryReserve(ctx, client.Cost{"n": 1})
		if d.Verdict = verdictOf(err); err == nil {
			time.AfterFunc(hold, func() { _ = r.Settle(nil) }) // fails once the limiter is closed
		}
	}
	if slot != nil {
		time.AfterFunc(hold, slot.Release)
	}
	return d.Verdict
}

func verdictOf(err error) client.Verdict {
	if err != nil {
		return client.Denied
	}
	return client.Allowed
}
