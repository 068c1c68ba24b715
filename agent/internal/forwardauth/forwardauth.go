// Package forwardauth serves the subrequests of nginx's auth_request, Traefik's forwardAuth and
// Caddy's forward_auth.
//
// The headers and the query of a subrequest come from the end user. So the budget, the key's source
// and the cost are in its path, which only the proxy's configuration sets:
//
//	/v1/auth/BUDGET/key=ip/cost=2
//
// The segment "+" starts a further limit of the same decision:
//
//	/v1/auth/addresses/key=ip/+/users/key=bearer/optional=true/exempt.method=OPTIONS
package forwardauth

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/ratelimithttp"
	"github.com/leased-io/leased/client/middleware"
)

const (
	// Prefix starts the path of every subrequest.
	Prefix = "/v1/auth/"
	// tokenHeader has the proxy's token. The header Authorization belongs to the end user.
	tokenHeader = "X-Leased-Token"
	// statusHeader has the status for the end user, if the rule has replaced it.
	statusHeader = "X-Leased-Status"
	// maxRules bounds the cache of parsed paths.
	maxRules = 1024
)

// Handler serves the paths below Prefix.
type Handler struct {
	service  *admission.Service
	log      *slog.Logger
	warnedAt atomic.Pointer[time.Time] // by checkHops

	mu    sync.RWMutex
	rules map[string]*rule // by path
}

// New returns a handler.
func New(s *admission.Service, log *slog.Logger) *Handler {
	return &Handler{service: s, log: log, rules: map[string]*rule{}}
}

func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	rule, err := h.rule(r.URL.EscapedPath())
	if err != nil {
		ratelimithttp.Reject(w, ratelimithttp.NewProblem(http.StatusBadRequest, "invalid", err.Error()))
		return
	}
	h.checkHops(rule, r)
	if rule.exempt.Matches(exemptionRequest(r)) {
		return
	}
	requests, err := rule.requests(h.service, r, make([]admission.Request, 0, 2)) // on the stack
	if errors.Is(err, middleware.ErrNoKey) {
		rule.reject(w, ratelimithttp.NewProblem(http.StatusUnauthorized, "no_key", err.Error()))
		return
	} else if err != nil {
		rule.reject(w, ratelimithttp.NewProblem(http.StatusBadRequest, "invalid", err.Error()))
		return
	}
	var d admission.Decision
	switch len(requests) {
	case 0:
		return
	case 1:
		d = h.service.Check(r.Context(), requests[0])
	default:
		d, _ = h.service.CheckAll(r.Context(), slices.Clone(requests))
	}
	if ratelimithttp.SetHeaders(w.Header(), &d); d.Outcome != admission.Allowed {
		rule.reject(w, ratelimithttp.PublicProblemOf(&d))
	}
}

func (r *rule) reject(w http.ResponseWriter, p ratelimithttp.Problem) {
	status := p.Status
	if r.nginx { // it turns every status but 401 and 403 into 500
		w.Header().Set(statusHeader, fmt.Sprint(status))
		status = http.StatusForbidden
	}
	ratelimithttp.WriteProblem(w, status, p)
}

func (h *Handler) rule(path string) (*rule, error) {
	h.mu.RLock()
	r := h.rules[path]
	h.mu.RUnlock()
	if r != nil {
		return r, nil
	}
	r, err := parseRule(path)
	if err != nil {
		return nil, err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.rules) >= maxRules {
		clear(h.rules)
	}
	h.rules[path] = r
	return r, nil
}
