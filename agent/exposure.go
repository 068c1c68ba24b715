package agent

import (
	"net/http"
	"strings"

	"github.com/leased-io/leased/agent/internal/forwardauth"
	"github.com/leased-io/leased/client/admission/ratelimithttp"
)

// checkSender rejects a request that a web page may have made, and then returns false.
func (h *handler) checkSender(w http.ResponseWriter, r *http.Request) bool {
	var err error
	switch path := r.URL.Path; {
	case path == "/livez", path == "/readyz", path == "/healthcheck": // probers choose any Host
	case strings.HasPrefix(path, forwardauth.Prefix):
		err = h.guard.CheckSubrequest(r)
	case path == "/metrics", path == "/rlconfig", path == "/v1/openapi.yaml":
		err = h.guard.CheckRead(r)
	default:
		err = h.guard.CheckAPI(r)
	}
	if err == nil {
		return true
	}
	h.agent.metrics.forbidden.Inc()
	h.agent.forbiddenWarning.do(func() { // a proxy does not show its operator the response
		h.agent.config.Logger.Warn("rejected a request that may be from a web page", "error", err)
	})
	ratelimithttp.Reject(w, ratelimithttp.NewProblem(http.StatusForbidden, "forbidden", err.Error()))
	return false
}
