package forwardauth

import (
	"net/http"
	"time"

	"github.com/leased-io/leased/internal/accountkey"
)

// hopsWarningInterval is the least time between two warnings about X-Forwarded-For.
const hopsWarningInterval = time.Minute

// checkHops warns if X-Forwarded-For has fewer entries than the rule's hops. The key is then the
// first entry, which is a load balancer's address if a proxy has dropped the entries before it.
func (h *Handler) checkHops(r *rule, sub *http.Request) {
	if r.addressHops < 2 {
		return
	}
	first, complete := accountkey.ForwardedFor(sub.Header["X-Forwarded-For"], r.addressHops)
	if complete || first == "" {
		return
	}
	last, now := h.warnedAt.Load(), time.Now()
	if last != nil && now.Sub(*last) < hopsWarningInterval || !h.warnedAt.CompareAndSwap(last, &now) {
		return
	}
	h.log.Warn("X-Forwarded-For has fewer entries than hops, so clients may share one account",
		"budget", r.limits[0].budget, "hops", r.addressHops, "address", first[:min(len(first), 64)],
		"advice", "make the proxy keep the load balancer's header (Traefik: trustedIPs and "+
			"trustForwardHeader; Caddy: trusted_proxies; nginx: $proxy_add_x_forwarded_for), "+
			"or lower hops")
}
