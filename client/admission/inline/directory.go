package inline

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
)

const (
	// sharedSince is the first cluster version in which a request may carry its amount.
	sharedSince = 8
	// callTimeout bounds a read of the cluster. It covers a leader election.
	callTimeout = 2 * time.Second
	// retryAfter is how long a failed read stands, and also a cluster version below sharedSince.
	retryAfter = time.Second
	// relistAfter is how long the list of budgets stands. Agents of an earlier release may add to it.
	relistAfter = time.Minute
)

// Directory knows which budgets hold the counts of inline limits. It reads the cluster in the
// background, and only while it is in use. It is safe for concurrent use.
type Directory struct {
	client  *client.Client
	current atomic.Pointer[listing] // never nil
	stale   atomic.Bool             // the next request starts a read
	counts  countCache

	mu      sync.Mutex
	closed  bool
	cancel  context.CancelFunc // of the latest read
	timer   *time.Timer        // sets stale
	reading sync.WaitGroup
}

// listing is the immutable result of a read.
type listing struct {
	// pending is set if requests must wait for the next read, which closes it.
	pending chan struct{}
	// perAmount says that the cluster version is below sharedSince.
	perAmount bool
	// replaced has the budgets per amount that are not idle, by the name of their successor.
	replaced map[string][]replacedBudget
}

type replacedBudget struct {
	name   string
	amount budget.Credits
}

// NewDirectory returns a directory, which must be closed once it was used.
func NewDirectory(c *client.Client) *Directory {
	d := &Directory{client: c}
	d.current.Store(&listing{pending: make(chan struct{})})
	d.stale.Store(true)
	return d
}

// Shares reports whether requests use the shared budgets. It waits for the cluster if that is not
// known, or until ctx is done, but not during an outage. If no read has succeeded, it assumes that
// they do, which an older cluster rejects.
func (d *Directory) Shares(ctx context.Context) (bool, error) {
	current := d.current.Load() // before stale, so that a read is sure to close its channel
	if d.client.Outage() > 0 {
		return !current.perAmount, nil
	}
	if d.stale.Load() && d.stale.Swap(false) {
		d.startRead()
	}
	if current.pending != nil {
		select {
		case <-current.pending:
		case <-ctx.Done():
			return false, ctx.Err()
		}
	}
	return !d.current.Load().perAmount, nil
}

// IsKnown reports whether Shares needs no read. If it is false after Shares, there is an outage.
func (d *Directory) IsKnown() bool { return d.current.Load().pending == nil }

func (d *Directory) startRead() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		d.publish(nil)
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	d.cancel = cancel
	d.reading.Go(func() {
		defer cancel()
		ctx, stop := d.client.UntilOutage(ctx)
		defer stop()
		began, wasPerAmount := time.Now(), d.current.Load().perAmount
		next, idle := d.read(ctx)
		if next == nil && d.client.Outage() > 0 {
			d.deferRead()
			return
		}
		d.publish(next)
		// A budget that is deleted just as it is used loses no count: creating it revives the accounts.
		for _, b := range idle { // one that stays is deleted after the next read
			_ = d.client.Admin().DeleteBudget(ctx, b.Budget.Name, admin.IfRevision(b.Revision))
		}
		switch {
		case next == nil || next.perAmount:
			d.expireAfter(retryAfter-time.Since(began), next != nil)
		case wasPerAmount: // other processes may not have noticed the upgrade yet
			d.expireAfter(3*retryAfter, false)
		default:
			d.expireAfter(relistAfter, false)
		}
	})
}

// read returns the cluster's listing, or nil if that fails, and the idle budgets per amount that a
// shared budget replaces.
func (d *Directory) read(ctx context.Context) (next *listing, idle []admin.BudgetStatus) {
	// A node without a leader reports a version too. After a restart that version is outdated, and the
	// response would hide an outage from the client. So a read that needs the leader comes first.
	if _, err := d.client.Admin().LookupTokens(ctx, nil); errors.Is(err, client.ErrUnavailable) {
		return nil, nil
	}
	version, err := d.client.Admin().ClusterVersion(ctx)
	if err != nil {
		return nil, nil
	}
	if version < sharedSince {
		return &listing{perAmount: true}, nil
	}
	all, err := d.client.Admin().Budgets(ctx)
	if err != nil {
		return nil, nil
	}
	next = &listing{replaced: map[string][]replacedBudget{}}
	for _, b := range all {
		switch name := Successor(b.Budget); {
		case name == "":
		case b.Idle:
			idle = append(idle, b)
		default:
			next.replaced[name] = append(next.replaced[name],
				replacedBudget{b.Budget.Name, b.Budget.Limits[0].Amount})
		}
	}
	return next, idle
}

// publish takes the result of a read, or nil after a failure. Reads do not overlap.
func (d *Directory) publish(next *listing) {
	old := d.current.Load()
	if next == nil {
		next = &listing{perAmount: old.perAmount, replaced: old.replaced}
	}
	if d.current.Store(next); old.pending != nil {
		close(old.pending)
	}
}

// deferRead follows a read that an outage has ended. The first request after the outage repeats it,
// and requests wait for that unless the shared budgets are known to be in use.
func (d *Directory) deferRead() {
	d.mu.Lock() // so that the next read starts after publish
	defer d.mu.Unlock()
	d.stale.Store(true)
	if old := d.current.Load(); old.pending != nil || old.perAmount {
		d.publish(&listing{pending: make(chan struct{}), perAmount: old.perAmount})
	}
}

// expireAfter has a request start the next read after a delay. If the listing may miss an upgrade
// and no request comes for another retryAfter, later ones wait for that read.
func (d *Directory) expireAfter(delay time.Duration, mayMissUpgrade bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return
	}
	current := d.current.Load()
	d.timer = time.AfterFunc(delay, func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		if d.stale.Store(true); mayMissUpgrade && !d.closed {
			d.timer = time.AfterFunc(retryAfter, func() { d.distrust(current) })
		}
	})
}

// distrust has requests wait for the next read, unless one has started since it published l.
func (d *Directory) distrust(l *listing) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.stale.Load() && !d.closed {
		d.current.CompareAndSwap(l, &listing{pending: make(chan struct{}), perAmount: true})
	}
}

// Close ends the read that is in progress, and starts no more.
func (d *Directory) Close() {
	d.mu.Lock()
	d.closed = true
	if d.cancel != nil {
		d.cancel()
	}
	if d.timer != nil {
		d.timer.Stop()
	}
	d.mu.Unlock()
	d.reading.Wait()
}
