package lease

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

// Demand that outgrew each order once filled the list of leases, which were then never replaced.
func TestStockIsRenewedAfterASurge(t *testing.T) {
	r, b := &rig{T: t}, Balance{Left: 1e9, Holders: 1}
	r.h = NewHolder(Config{Session: 7, Revision: 3, Rules: partsRules, Regional: true,
		Limits: []budget.Limit{limitOf(budget.KindSliding, 1e9, time.Hour)}})
	l := &r.h.states[0]
	for i := range MaxLeasesPerLimit {
		l.stock.demand.record(r.now.Mono, sampleOf(10<<i, 1))
		r.serves(r.asks(), 0, b)
	}
	l.stock.demand.record(r.now.Mono, sampleOf(10<<MaxLeasesPerLimit, 1))
	r.idles(50*time.Second, b)
	if got, want := l.leasedAutonomy(r.now), partsRules.Regional.Survive; got < want {
		t.Errorf("autonomy is %v, want at least %v", got, want)
	}
}
