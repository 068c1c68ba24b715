package admission

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission/authz"
)

// Config configures a Service. Start from DefaultConfig.
type Config struct {
	// Client opens limiters and looks up the callers' permissions. New requires it.
	Client *client.Client
	// Offline is nil, or a client that can reach no cluster. After a start during an outage, it
	// decides on the budgets of SetConfigured for callers that cannot be verified, unless RequireToken
	// is set. The service's user must call RunOffline.
	Offline *client.Client
	// MaxLimiters bounds the cached limiters. A budget needs one, or one for each set of labels if
	// it is shared and has no keys.
	MaxLimiters int
	// MaxKeys bounds the keys in use of one budget: see client.MaxKeys.
	MaxKeys int
	// ForgetKeysAfter is how long an idle key stays in memory.
	ForgetKeysAfter time.Duration
	// MaxInlineLimits bounds the budgets of inline limits in the cluster; 0 rejects inline limits.
	// MaxInlineAmount bounds their amounts and bursts.
	MaxInlineLimits int
	MaxInlineAmount int64
	// MaxDeclaredBudgets is the number of budgets in the cluster, without inline limits, at which
	// DeclareFor creates no more. 0 also rejects updates.
	MaxDeclaredBudgets int
	// RequireToken rejects callers without a known token, even if access control is disabled.
	RequireToken bool
	// CallerPermission is what callers other than Self may do while access control is disabled.
	CallerPermission authz.Permission
	// FailOpen opens limiters with client.FailOpen, so that an outage admits requests whatever the
	// budget's policy is.
	FailOpen bool
	// FailFast opens limiters with client.FailFast.
	FailFast bool
	// Logger may be nil.
	Logger *slog.Logger
	// Observe is called after each operation, and must not block. It may be nil.
	Observe func(Operation, Outcome, time.Duration)
	// MaxHandles bounds the open handles, and MaxCallerHandles those of one authenticated caller.
	// A request that waits for a handle counts as one.
	MaxHandles, MaxCallerHandles int
	// MaxWaiting bounds the requests that wait for credits or are held, except those of Enter and of
	// an Account. 0 means no bound.
	MaxWaiting int
	// MaxPolicyAge is how long the last access control policy stays in use while the cluster is
	// unavailable. It must be at least authz.PolicyInterval.
	MaxPolicyAge time.Duration
}

// DefaultConfig returns the default configuration for a client, which may be set later.
func DefaultConfig(c *client.Client) Config {
	return Config{
		Client:      c,
		MaxLimiters: 1024,
		MaxKeys:     client.DefaultMaxKeys, ForgetKeysAfter: time.Minute,
		MaxInlineLimits: 256, MaxInlineAmount: int64(budget.MaxAmount),
		MaxDeclaredBudgets: 1024,
		MaxHandles:         100_000, MaxCallerHandles: 50_000,
		// Without the cluster, a revoked caller can only spend existing leases or fail open.
		MaxPolicyAge: time.Hour,
	}
}

// Validate reports every invalid field of c.
func (c Config) Validate() error {
	var problems []error
	check := func(ok bool, format string, args ...any) {
		if !ok {
			problems = append(problems, fmt.Errorf(format, args...))
		}
	}
	check(c.MaxLimiters >= 1, "MaxLimiters: is %d, must be 1 or more", c.MaxLimiters)
	check(c.MaxKeys >= 1 && c.MaxKeys <= client.MaxMaxKeys,
		"MaxKeys: is %d, must be in 1..%d", c.MaxKeys, client.MaxMaxKeys)
	check(c.ForgetKeysAfter >= time.Second,
		"ForgetKeysAfter: is %s, must be at least 1s", c.ForgetKeysAfter)
	check(c.MaxInlineLimits >= 0, "MaxInlineLimits: is %d, must be 0 or more", c.MaxInlineLimits)
	check(c.MaxInlineAmount >= 1, "MaxInlineAmount: is %d, must be 1 or more", c.MaxInlineAmount)
	check(c.MaxDeclaredBudgets >= 0,
		"MaxDeclaredBudgets: is %d, must be 0 or more", c.MaxDeclaredBudgets)
	check(c.MaxHandles >= 1, "MaxHandles: is %d, must be 1 or more", c.MaxHandles)
	check(c.MaxCallerHandles >= 1, "MaxCallerHandles: is %d, must be 1 or more", c.MaxCallerHandles)
	check(c.MaxPolicyAge >= authz.PolicyInterval,
		"MaxPolicyAge: is %s, must be at least %s", c.MaxPolicyAge, authz.PolicyInterval)
	err := c.CallerPermission.Validate()
	check(err == nil, "CallerPermission: %v", err)
	return errors.Join(problems...)
}

// Service makes admission decisions for any budget of a cluster. It is safe for concurrent use.
type Service struct {
	client     *client.Client
	authorizer *authz.Authorizer
	limiters   *limiterCache
	offline    *limiterCache // of Config.Offline; may be nil
	handles    *handleTable
	calls      *callTable
	budgets    *budgetCreator
	firstHit   firstHitChecks
	pacer      durablePacer
	declared   *declaredBudgets
	observer   func(Operation, Outcome, time.Duration) // may be nil
	waiting    atomic.Int64
	long       longRequests
	configured configuration
	permission atomic.Pointer[permissionError] // may be nil
	versions   versionClaims
	rejections rejections
	// resetListing is a semaphore that serializes ResetAll's ListBudgets calls. Size 1.
	resetListing chan struct{}
}

// New returns a service. It does not contact the cluster. A service that has served only Accounts
// of Self with attached limiters holds no resources; any other must be closed.
func New(c Config) (*Service, error) {
	err := c.Validate()
	if c.Client == nil { // Validate accepts that: an agent validates before it has a client
		err = errors.Join(errors.New("field Client: missing"), err)
	}
	if err != nil {
		return nil, fmt.Errorf("admission: %w", err)
	}
	authorizer := authz.New(authz.Config{
		Client: c.Client, RequireToken: c.RequireToken, MaxPolicyAge: c.MaxPolicyAge,
		Timeout: callTimeout, ClassifyError: explainNoDecision, CallerPermission: c.CallerPermission,
	})
	return &Service{
		client: c.Client, authorizer: authorizer, limiters: newLimiterCache(c),
		handles: newHandleTable(c), budgets: newBudgetCreator(c), declared: newDeclaredBudgets(c),
		observer: c.Observe, calls: newCallTable(),
		long: longRequests{limit: int64(c.MaxWaiting)}, offline: newOfflineLimiters(c),
		versions:     versionClaims{client: c.Client},
		resetListing: make(chan struct{}, 1),
	}, nil
}

// Attach makes l serve its budget's requests without labels. Call it before the first request. The
// service never evicts or closes l.
func (s *Service) Attach(l *client.Limiter) {
	s.limiters.attach(limiterID{budget: l.Status().Budget}, &cacheEntry{single: l})
}

// AttachKeyed is like Attach, for the requests with labels.
func (s *Service) AttachKeyed(k *client.KeyedLimiter) {
	s.limiters.attach(limiterID{budget: k.Status().Budget, keyed: true}, &cacheEntry{keyed: k})
}

// Waiting returns the number of requests that are waiting for credits, slots or a reservation.
func (s *Service) Waiting() int64 { return s.waiting.Load() }

// Ready returns nil if the cluster's leader has responded recently, or if ServesAlone is true.
// Otherwise it returns the reason.
func (s *Service) Ready(ctx context.Context) error {
	if err := s.authorizer.WaitForPolicy(ctx); err != nil {
		return err
	}
	if err := s.authorizer.CheckReachable(); err != nil && !s.ServesAlone() {
		return err
	}
	return nil
}

// AuthorizeRead checks that a caller may see how all keys use a budget. If not, Classify gives the
// outcome of the error.
func (s *Service) AuthorizeRead(ctx context.Context, c authz.Caller, name string) error {
	return s.authorizer.AuthorizeRead(ctx, c, name)
}

// Close closes the limiters that the service has opened, but not its client. Their waiting requests
// and all later requests get Unavailable. Open reservations count as fully used, unless the cluster
// stores them. Slots in use stay taken until their leases expire, because their holders may still
// be working.
func (s *Service) Close(ctx context.Context) error {
	s.authorizer.Close()
	s.versions.close()
	err := s.limiters.close(ctx)
	s.handles.close()
	return err
}
