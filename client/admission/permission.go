package admission

import (
	"errors"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission/authz"
	"github.com/leased-io/leased/client/admission/errs"
)

// permissionErrorTTL is how long PermissionError reports an error that has not recurred.
const permissionErrorTTL = 15 * time.Second

// permissionError is a request that the cluster has rejected because of the service's own token or
// permissions.
type permissionError struct {
	budget string
	err    error
	at     time.Time
}

// IsServiceForbidden reports whether the request was rejected for the service's own credentials or
// permissions, and not for those of its caller.
func (d *Decision) IsServiceForbidden() bool {
	return d.Outcome == Forbidden && !errors.Is(d.Err, authz.ErrUnauthenticated) &&
		(!errs.IsLocal(d.Err) || errors.Is(d.Err, errs.ErrOwnCredentials))
}

// trackPermission records whether the cluster has let the service decide on a budget.
func (s *Service) trackPermission(name string, d *Decision) {
	switch last := s.permission.Load(); {
	case errors.Is(d.Err, client.ErrNotAllowed) && !errs.IsLocal(d.Err):
		s.permission.Store(&permissionError{budget: name, err: d.Err, at: time.Now()})
	case last != nil && last.budget == name && (d.Outcome == Allowed || d.Outcome == Denied):
		s.permission.CompareAndSwap(last, nil)
	}
}

// PermissionError returns the latest error for a permission that the service itself lacks, until a
// request for that budget is decided or permissionErrorTTL has passed. It does not affect Ready,
// because any caller could then take the service away from the callers of other budgets.
func (s *Service) PermissionError() error {
	if last := s.permission.Load(); last != nil && time.Since(last.at) < permissionErrorTTL {
		return last.err
	}
	return nil
}
