package direct

import (
	"time"

	"github.com/leased-io/leased/budget"
)

const (
	// A grant lasts at least one ttlsPerPeriod-th of the shortest sliding window, within
	// leastMinTTL..mostMinTTL. That absorbs jitter, and hardly lengthens the window.
	ttlsPerPeriod = 256
	leastMinTTL   = time.Millisecond
	mostMinTTL    = 250 * time.Millisecond
)

// MinTTL returns the TTL that a client with a short round trip gives a batch for these limits.
func MinTTL(limits []budget.Limit) time.Duration {
	ttl := mostMinTTL
	for _, limit := range limits {
		if limit.Kind == budget.KindSliding {
			ttl = min(ttl, limit.MaxTTL()/ttlsPerPeriod)
		}
	}
	return max(ttl, leastMinTTL)
}
