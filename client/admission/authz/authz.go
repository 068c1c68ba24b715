// Package authz authenticates and authorizes the callers of the admission service. The cluster sees
// only the service's client, so it cannot check them. A caller can never do more than that client
// may.
//
// An Authorizer looks up the permissions of each token when it first sees it, and again every
// PolicyInterval, which bounds the delay of a revocation. During an outage the permissions stay in
// use for Config.MaxPolicyAge; after that, every caller but Self gets ErrUnverified. So do the
// callers of a service that starts during an outage, if it requires tokens or its client has
// credentials.
//
// The Go API of this package may change in any release.
package authz

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission/errs"
	"github.com/leased-io/leased/internal/certs"
)

var (
	// ErrUnauthenticated is returned when a caller's token is unknown, or is required and missing.
	ErrUnauthenticated = errors.New("leased: the token is missing or unknown")
	// errNoAccessControl is ErrUnauthenticated while tokens are required and none can be valid.
	errNoAccessControl = fmt.Errorf("%w: no token is valid until 'leased access apply' enables the "+
		"cluster's access control", ErrUnauthenticated)
	// ErrUnverified is returned for a caller whose permissions are unknown during an outage.
	ErrUnverified = errs.Errorf(errs.ErrOutage, "cannot authorize callers: %v", errs.ErrOutage)
)

// Caller identifies the sender of a request. The zero Caller is anonymous.
type Caller struct {
	// Caller has the credentials that the front end has verified or received.
	access.Caller
	// Address is the remote address of an HTTP request, for the audit log. It grants nothing.
	Address string
	// certificate is the identity of a verified client certificate, or empty. It grants nothing.
	certificate string
	self        bool
}

// WithCertificate returns the caller with the identity of its connection's client certificate, if
// the handshake has verified one. state is nil for plain text.
func (c Caller) WithCertificate(state *tls.ConnectionState) Caller {
	if state != nil && len(state.VerifiedChains) > 0 {
		c.certificate, _ = certs.PeerOf(state)
	}
	return c
}

// AuditName returns the name of the caller's token or else of its certificate, or "".
func (c Caller) AuditName(grants access.Grants) string {
	return cmp.Or(grants.Name, c.certificate)
}

// Owner returns who owns the caller's reservations and slots, or "" for an anonymous caller. A
// certificate never owns those of a token with its name, because another CA may have issued it.
func (c Caller) Owner(grants access.Grants) string {
	if grants.Name == "" && c.certificate != "" {
		return "certificate:" + c.certificate
	}
	return grants.Name
}

// UnverifiedOwner is Owner during a cold start, when no token can be checked. All tokens then count
// as one, whose owner has a name that no client can have.
func (c Caller) UnverifiedOwner() string {
	if c.HasToken {
		return "\x00unverified " + c.certificate
	}
	return c.Owner(access.Grants{})
}

// Self returns the caller for the service's own process. Its permissions are those of the limiter's
// client, and the cluster enforces them.
func Self() Caller { return Caller{self: true} }

// TokenCaller returns the caller that presents a token, or the anonymous caller if it is empty.
func TokenCaller(token string) Caller {
	if token == "" {
		return Caller{}
	}
	return Caller{Caller: access.Caller{Token: access.HashToken(token), HasToken: true}}
}

// Config configures an Authorizer.
type Config struct {
	// Client reads the policy. It is required.
	Client *client.Client
	// RequireToken rejects callers without a known token, even if access control is disabled.
	RequireToken bool
	// CallerPermission is what callers other than Self may do while access control is disabled.
	CallerPermission Permission
	// MaxPolicyAge is how long the last policy stays in use while the cluster is unavailable.
	MaxPolicyAge time.Duration
	// Timeout bounds one read of the policy.
	Timeout time.Duration
	// ClassifyError maps the error of a read to errs.ErrOutage or errs.ErrSlow if that is its cause.
	// It returns any other error, and nil, unchanged.
	ClassifyError func(*client.Client, error) error
}

// Authorizer checks callers against the cluster's access control policy. It is safe for concurrent
// use.
type Authorizer struct {
	cfg Config

	polling sync.WaitGroup
	wake    chan struct{} // size 1: one read serves all earlier signals
	current atomic.Pointer[policy]
	// answered says that the cluster has responded to a read.
	answered atomic.Bool

	mu     sync.Mutex
	cancel context.CancelFunc // nil until the polling starts
	next   *lookup            // nil after Close
}

// New returns an authorizer. It starts polling when it first needs the policy, and must then be
// closed.
func New(c Config) *Authorizer {
	return &Authorizer{cfg: c, wake: make(chan struct{}, 1), next: newLookup()}
}

// Authenticate returns a caller's permissions.
func (a *Authorizer) Authenticate(ctx context.Context, c Caller) (access.Grants, error) {
	var rights *access.Rights // nil rights allow everything
	if !c.self {
		if a.cfg.RequireToken && !c.HasToken { // this needs no policy, so it holds in an outage too
			return access.Grants{}, ErrUnauthenticated
		}
		var err error
		if rights, err = a.rights(ctx, c.Caller); err != nil && !a.admitsUnverified(err) {
			return access.Grants{}, err
		}
		c.TokenOnly = a.cfg.RequireToken
	}
	grants, known := rights.Of(c.Caller)
	if !known && rights == nil {
		return grants, errNoAccessControl
	} else if !known {
		return grants, ErrUnauthenticated
	}
	if rights == nil && !c.self {
		grants = a.cfg.CallerPermission.restrict(grants)
	}
	return grants, nil
}

// admitsUnverified reports whether a service that has started during an outage acts as if access
// control were disabled. It does if nothing suggests otherwise. Its client then has no credentials,
// so a caller can do no more through it than an anonymous client could do by itself.
func (a *Authorizer) admitsUnverified(err error) bool {
	return a.IsColdStart(err) && !a.cfg.Client.HasCredentials()
}

// IsColdStart reports whether a caller is unverified only because the cluster has never responded,
// and is not known to need a token.
func (a *Authorizer) IsColdStart(err error) bool {
	return errors.Is(err, ErrUnverified) && !a.HasResponse() && !a.cfg.RequireToken
}

// AuthorizeLease checks that a caller may lease from an account. It returns the caller's Owner.
func (a *Authorizer) AuthorizeLease(
	ctx context.Context, c Caller, name string, labels map[string]string,
) (string, error) {
	grants, err := a.Authenticate(ctx, c)
	switch {
	case err != nil:
		return "", err
	case grants.Operates() || grants.MayLease(name, budget.LabelsOf(labels)):
		return c.Owner(grants), nil
	}
	return "", Forbidden(grants, "lease from budget %.128q with these labels", name)
}

// AuthorizeChange checks that a caller may create or edit a budget.
func (a *Authorizer) AuthorizeChange(ctx context.Context, c Caller, name string) error {
	grants, err := a.Authenticate(ctx, c)
	if err != nil || grants.Operates() || grants.MayChange(name, "") {
		return err
	}
	return Forbidden(grants, "change budget %.128q", name)
}

// AuthorizeRead checks that a caller may see how all keys use a budget.
func (a *Authorizer) AuthorizeRead(ctx context.Context, c Caller, name string) error {
	grants, err := a.Authenticate(ctx, c)
	if err != nil || grants.Operates() || grants.MayRead(name, nil) {
		return err
	}
	return Forbidden(grants, "read budget %.128q", name)
}

// StartPolling starts reading the policy in the background, with retries.
func (a *Authorizer) StartPolling() {
	_, _ = a.join(access.Caller{}) // on error, polling is impossible or already runs
}

// HasResponse reports whether the cluster has ever responded to a read of the policy.
func (a *Authorizer) HasResponse() bool { return a.answered.Load() }

// WaitForPolicy returns nil if there is a usable policy. It may block for one read.
func (a *Authorizer) WaitForPolicy(ctx context.Context) error {
	_, err := a.rights(ctx, access.Caller{})
	return err
}

// Forbidden returns the error for an action on a budget. The action has one verb for the name.
func Forbidden(grants access.Grants, action, name string) error {
	if isRestricted(grants) {
		return errs.Errorf(client.ErrNotAllowed, "callers lack the permission to "+action+
			": start the server with --caller-permission credit (to reset and refund keys) or change "+
			"(to declare budgets and reset all keys too), or use access control", name)
	}
	if grants.Name == "" {
		return ErrUnauthenticated
	}
	return errs.Errorf(client.ErrNotAllowed, "client %q lacks the permission to "+action,
		grants.Name, name)
}
