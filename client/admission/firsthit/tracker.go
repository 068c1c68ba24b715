package firsthit

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission/errs"
	"github.com/leased-io/leased/client/admission/inline"
)

const (
	// nativeSince is the first cluster version with budget.Limit.FirstHit.
	nativeSince = 9
	// A state is read again after recheckAfter, or after retryAfter if it may be about to change.
	recheckAfter, retryAfter = 30 * time.Second, time.Second
	// minIdle is how long the emulation's budgets must be idle before they are deleted. Until then,
	// each request looks for a window that an agent of an earlier release may have started.
	minIdle = time.Hour
	// callTimeout bounds the reads and writes of one check. It covers a leader election.
	callTimeout = 2 * time.Second
	// maxLimits bounds the cached states. A full cache is emptied.
	maxLimits = 4096
)

// State says where the windows of one inline limit are.
type State struct {
	// Known is false until a check has succeeded.
	Known bool
	// Emulated says that the cluster version is too old, so new windows are emulated too.
	Emulated bool
	// MayHaveEmulated says that some keys may still be in an emulated window.
	MayHaveEmulated bool
	// Forbidden is nil, or why the budget may not be converted and still has common windows.
	Forbidden error
}

// isFinal reports whether the cluster is known to be upgraded, and no conversion is forbidden.
func (s State) isFinal() bool { return s.Known && !s.Emulated && s.Forbidden == nil }

// Access is what the tracker may write on behalf of a caller.
type Access int

const (
	// ReadOnly writes nothing.
	ReadOnly Access = iota
	// Decide converts a budget that no operator has edited.
	Decide
	// Change converts any budget, and deletes the emulation's budgets.
	Change
)

// ID identifies an inline limit by its namespace and period.
type ID struct {
	Name   string
	Per    time.Duration
	Access Access
}

// Tracker follows the upgrade of each inline limit from emulated windows to those of the cluster.
// It reads the cluster in the background, and only for limits that are in use. It is safe for
// concurrent use.
type Tracker struct {
	client *client.Client
	checks sync.WaitGroup
	stop   chan struct{} // closed by Close

	mu     sync.Mutex
	closed bool
	limits map[ID]*tracked
}

// tracked is guarded by Tracker.mu.
type tracked struct {
	state State
	// usedAt is when a check last found the emulation in use, or the first one began.
	usedAt    time.Time
	nextCheck time.Time
	checking  chan struct{} // closed when the running check ends; nil if there is none
}

// NewTracker returns a tracker that reads and edits budgets through c. It must be closed.
func NewTracker(c *client.Client) *Tracker {
	return &Tracker{client: c, stop: make(chan struct{})}
}

// State returns the state of a limit. It waits for a check that is due, unless the state is
// final, there is an outage or ctx ends.
func (t *Tracker) State(ctx context.Context, id ID) State {
	t.mu.Lock()
	defer t.mu.Unlock()
	l := t.limits[id]
	if l == nil {
		if t.limits == nil || len(t.limits) >= maxLimits {
			t.limits = map[ID]*tracked{}
		}
		l = &tracked{usedAt: time.Now()}
		t.limits[id] = l
	}
	if l.checking == nil && !t.closed && !time.Now().Before(l.nextCheck) && t.client.Outage() == 0 {
		l.checking = make(chan struct{})
		mayDelete := id.Access == Change && time.Since(l.usedAt) >= minIdle
		t.checks.Go(func() { t.refresh(id, l, mayDelete) })
	}
	if done := l.checking; done != nil && !l.state.isFinal() {
		t.mu.Unlock()
		select {
		case <-done:
		case <-ctx.Done():
		}
		t.mu.Lock()
	}
	return l.state
}

// Close waits for the running checks, which it cancels, and starts no more.
func (t *Tracker) Close() {
	t.mu.Lock()
	if !t.closed {
		t.closed = true
		close(t.stop)
	}
	t.mu.Unlock()
	t.checks.Wait()
}

func (t *Tracker) refresh(id ID, l *tracked, mayDelete bool) {
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	t.checks.Go(func() {
		select {
		case <-t.stop:
			cancel()
		case <-ctx.Done():
		}
	})
	reading, stop := t.client.UntilOutage(ctx)
	defer stop()
	state, inUse, err := t.check(reading, id, mayDelete)

	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	if state.Known {
		l.state = state
	}
	if inUse {
		l.usedAt = now
	}
	switch {
	case !l.state.Known: // requests are rejected until a check succeeds
		l.nextCheck = now
	case !l.state.isFinal(), err != nil && !errors.Is(err, client.ErrNotAllowed):
		l.nextCheck = now.Add(retryAfter)
	default:
		l.nextCheck = now.Add(recheckAfter)
	}
	close(l.checking)
	l.checking = nil
}

// check reads the state, and whether an emulated window may be open. Unless id is read-only, it
// converts the limit's budget; the state is known even if that fails.
func (t *Tracker) check(
	ctx context.Context, id ID, mayDelete bool,
) (state State, inUse bool, err error) {
	c := t.client.Admin()
	// This read needs a leader, so it comes first: a node without one may report an old version.
	base, err := c.GetBudget(ctx, id.budget().Name, "")
	if err != nil && !isAbsent(err) {
		return State{}, false, err
	}
	if version, err := c.ClusterVersion(ctx); err != nil || version < nativeSince {
		return State{Known: err == nil, Emulated: true, MayHaveEmulated: true}, true, err
	}
	for _, name := range id.emulationBudgets() {
		b, err := c.GetBudget(ctx, name, "")
		if isAbsent(err) {
			continue
		} else if err != nil {
			return State{}, inUse, err
		}
		// If a budget is deleted just as it is used, creating it again revives its accounts.
		if inUse = inUse || !b.Idle; inUse || !mayDelete ||
			c.DeleteBudget(ctx, name, admin.IfRevision(b.Revision)) != nil {
			state.MayHaveEmulated = true
		}
	}
	if state.Known = true; id.Access != ReadOnly {
		err = t.convert(ctx, id, base)
	}
	if errors.Is(err, client.ErrNotAllowed) {
		state.Forbidden = err
	}
	return state, inUse, err
}

// convert sets FirstHit in a budget that an earlier release, or a request without FirstHit, has
// created. The edit keeps the usage, the settings of keys and an operator's changes. Usage
// counts until its old window ends, so no key gains credits.
func (t *Tracker) convert(ctx context.Context, id ID, stored admin.BudgetStatus) error {
	b, own := stored.Budget, id.budget().Limits[0].ID()
	i := slices.IndexFunc(b.Limits, func(l budget.Limit) bool { return l.ID() == own })
	if i < 0 || b.Limits[i].FirstHit {
		return nil
	}
	if id.Access != Change && !inline.IsUnedited(b) {
		return errs.Errorf(client.ErrNotAllowed, "limit.first_hit: an operator has edited budget %q, "+
			"so converting its windows needs the permission change", b.Name)
	}
	b.Limits = slices.Clone(b.Limits)
	if b.Limits[i].FirstHit = true; b.Validate() != nil {
		return nil // an operator has added sharing, which needs common windows
	}
	_, err := t.client.Admin().PutBudget(ctx, b, admin.IfRevision(stored.Revision))
	if errors.Is(err, client.ErrConflict) { // usually another agent has converted it
		return nil
	}
	return err
}

func (id ID) budget() budget.Budget {
	b, _ := inline.Shared(id.Name, budget.Limit{Amount: 1, Per: id.Per})
	return b
}

// emulationBudgets returns the names of the budgets with the markers, and with the counts.
func (id ID) emulationBudgets() (names [2]string) {
	for i, limit := range [...]func(string, time.Duration, budget.Credits) (string, *budget.Limit){
		StartLimit, CountLimit} {
		namespace, l := limit(id.Name, id.Per, 1)
		b, _ := inline.Shared(namespace, *l)
		names[i] = b.Name
	}
	return names
}
