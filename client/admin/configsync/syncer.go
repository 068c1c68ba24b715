package configsync

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/internal/documents"
	"github.com/leased-io/leased/transport/reports/claims"
)

const (
	// StoreTimeout bounds an attempt to store a version or to repair the cluster. Each key of the
	// version adds timeoutPerKey, which is about ten times what it takes.
	StoreTimeout  = 30 * time.Second
	timeoutPerKey = 500 * time.Microsecond
	// RetryPause is the pause after an attempt that the cluster has rejected.
	RetryPause = 10 * time.Second
	// maxConcurrent bounds the writes in flight.
	maxConcurrent = 32
)

// Syncer synchronizes one source with the cluster. It is safe for concurrent use.
type Syncer struct {
	// Source, if it is set before the first Offer, names the source instead of its files' paths.
	Source string

	name    string
	kind    documents.Kind
	client  *admin.Client
	service *admission.Service // nil in a gateway
	log     *slog.Logger
	// agent identifies the claims of the latest version, and agent+1 those of the accepted one while
	// it stays in use because the cluster has rejected a later one.
	agent uint64
	wake  chan struct{} // size 1: one pass serves all earlier signals
	// creators are the goroutines that create budgets. newAttempt returns a context for one, which
	// cancelAttempts ends.
	creators       sync.WaitGroup
	newAttempt     func(*version) (context.Context, context.CancelFunc)
	cancelAttempts context.CancelFunc

	mu sync.Mutex
	// accepted is the latest version that was stored, and pending a later one. active is the one of
	// them that is in use. Each may be nil.
	accepted, pending, active *version
	cluster                   admin.ClaimsStatus   // of the latest report
	reachable                 bool                 // that report has had a response
	found                     findings             // about accepted
	missing                   error                // why a budget cannot be created again
	creating                  map[string]*creation // in progress or failed, of the active version
	interrupt                 func()               // cancels the current pass; may be nil
	servesStored              bool                 // the budgets of a rejected first version exist
	stopped                   bool                 // no further creation starts

	// working is held, by sending to it, during a store or a repair, and guards the fields below.
	working chan struct{}
	fleets  map[string]bool // that this agent has been part of
	tried   *version        // whose rejection retryAt is about
	retryAt time.Time
	listAt  time.Time            // the earliest time of the next inspection
	keptAt  map[string]time.Time // when a dropped budget was found to have settings of others
	// storeError and repairError are the latest errors, which were logged.
	storeError, repairError string
}

// New returns the Syncer of an agent's named source. It starts nothing, and must be closed.
func New(name string, c *admin.Client, s *admission.Service, log *slog.Logger) *Syncer {
	attempts, cancel := context.WithCancel(context.Background())
	return &Syncer{name: name, kind: documents.Agent, client: c, service: s,
		log: log.With("source", name), working: make(chan struct{}, 1),
		agent: rand.Uint64()>>1 + 1, wake: make(chan struct{}, 1),
		creating: map[string]*creation{}, fleets: map[string]bool{},
		keptAt: map[string]time.Time{}, cancelAttempts: cancel,
		newAttempt: func(v *version) (context.Context, context.CancelFunc) {
			return context.WithTimeout(attempts, v.timeout)
		}}
}

// NewForGateway returns the Syncer of a gateway, which deletes no budgets: other gateways may use
// them without defining them.
func NewForGateway(c *admin.Client, log *slog.Logger) *Syncer {
	s := New("budgets", c, nil, log)
	s.kind = documents.Gateway
	return s
}

// Close ends the creations that are in progress.
func (s *Syncer) Close() {
	s.mu.Lock()
	s.stopped = true
	s.mu.Unlock()
	s.cancelAttempts()
	s.creators.Wait()
}

// Offer makes v the version to store. It does not block. The first version is in use at once, and a
// later one when the cluster accepts it or cannot be reached.
func (s *Syncer) Offer(v Version) {
	next := newVersion(v, s.kind, s.Source)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pending = next; !s.reachable || s.accepted == nil {
		s.activateLocked(next)
	}
	if s.interrupt != nil {
		s.interrupt()
	}
	s.signal()
}

func (s *Syncer) signal() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

func (s *Syncer) activateLocked(v *version) {
	if s.active == v {
		return
	}
	s.active = v
	clear(s.creating)
	if s.service != nil {
		s.service.SetConfigured(s.name,
			admission.Configured{Budgets: v.Files.Budgets, Keys: v.Files.Keys, Keeper: keeper{s, v}})
	}
	if v.Activate != nil {
		v.Activate()
	}
}

// Run stores the offered versions, and repairs the cluster, until ctx is done.
func (s *Syncer) Run(ctx context.Context) {
	var reporting sync.WaitGroup
	defer reporting.Wait()
	reporting.Go(func() { s.reportAlways(ctx) }) // a long write must not let the claims expire
	for interrupted := false; ; {
		select {
		case <-s.wake:
		case <-ctx.Done():
			return
		}
		// Every other pass may finish, so that files which keep changing are still stored.
		interrupted = s.pass(ctx, !interrupted)
	}
}

// pass stores the pending version, or else checks the cluster. It reports whether a newer version
// has interrupted it.
func (s *Syncer) pass(ctx context.Context, mayInterrupt bool) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s.working <- struct{}{}
	defer func() { <-s.working }()
	s.mu.Lock()
	pending, reachable := s.pending, s.reachable
	if s.interrupt = nil; mayInterrupt {
		s.interrupt = cancel
	}
	s.mu.Unlock()
	if pending != nil && (pending != s.tried || !time.Now().Before(s.retryAt)) {
		_ = s.storePending(ctx) // it logs the error, and a later pass retries
	} else if reachable {
		s.check(ctx)
	}
	return ctx.Err() != nil
}

func (s *Syncer) reportAlways(ctx context.Context) {
	tick := time.NewTicker(claims.Interval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			_ = s.report(ctx) // the pass reports a lasting error
			s.signal()
		case <-ctx.Done():
			return
		}
	}
}

// report renews the agent's claims. If the cluster does not respond, it activates the pending
// version.
func (s *Syncer) report(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, claims.Interval)
	defer cancel()
	s.mu.Lock()
	versions := []*version{cmp.Or(s.pending, s.accepted), nil}
	if s.pending != nil && s.pending.rejected {
		versions[1] = s.accepted
	}
	s.mu.Unlock()
	var status admin.ClaimsStatus
	for i, v := range versions {
		if v != nil && err == nil {
			status, err = s.client.ReportClaims(ctx, s.agent+uint64(i), v.claims, nil)
		}
	}
	if errors.Is(ctx.Err(), context.Canceled) { // which says nothing about the cluster
		return ctx.Err()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reachable = !isOutage(err); err == nil {
		s.cluster = status
	} else if v := s.pending; !s.reachable && v != nil && !v.rejected {
		s.activateLocked(v)
	}
	return err
}

func isOutage(err error) bool {
	return errors.Is(err, admin.ErrUnavailable) || errors.Is(err, context.DeadlineExceeded) ||
		errors.Is(err, context.Canceled)
}

// warn logs an error, unless it is the same as the last one or the work was cancelled.
func (s *Syncer) warn(ctx context.Context, last *string, message string, err error) {
	if text := err.Error(); text != *last && !errors.Is(ctx.Err(), context.Canceled) {
		*last = text
		s.log.Warn(message, "error", err)
	}
}

// Ready returns nil if the budgets of some version are in the cluster, and otherwise the reason.
func (s *Syncer) Ready() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.accepted == nil && !s.servesStored {
		return errors.New("the budgets of " + s.name + " are not in the cluster yet")
	}
	return s.missing
}

// IsStored reports whether the cluster has accepted the latest version.
func (s *Syncer) IsStored() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.pending == nil
}

// Drift returns how many budgets the cluster lacks, or has with another definition.
func (s *Syncer) Drift() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.found.drift) + len(s.found.missing)
}

// InForce returns the cluster's budget, with its overrides applied, if that was not as in the files
// when it was last read.
func (s *Syncer) InForce(name string) (budget.Budget, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	b, differs := s.found.inForce[name]
	return b, differs
}
