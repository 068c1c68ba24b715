//go:build !race

package fsm

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/test/tier"
)

// maxAgedBytes bounds the memory of a key's accounts in one limit, whatever its traffic.
const maxAgedBytes = 2000

// agedTraffic is the traffic of each key during more than a period. It is sent to the ledger, so
// that no session or lease takes memory.
type agedTraffic struct {
	name string
	kind budget.Kind
	// requests is their number in a period, and cost what each takes.
	requests int
	cost     budget.Credits
	// ttl is the longest lease, of which each has a random part. With 0, they are window leases.
	ttl time.Duration
	// direct decides without leases. Otherwise reported says that holders report their spending.
	direct, reported bool
}

// send sends one request of a key.
func (a agedTraffic) send(l *ledger.Limit, key string, now budget.Instant, r *rand.Rand) {
	if a.direct {
		var d ledger.Direct
		w := ledger.Draw{Key: key, Cost: a.cost, Need: a.cost}
		l.StartDirect(&d, a.ttl, now)
		if d.Check(&w); w.Left >= a.cost {
			d.Charge(&w, 0)
		}
		return
	}
	ask := lease.Ask{Need: a.cost, Want: a.cost, TTL: time.Duration(r.Float64() * float64(a.ttl))}
	if l.CountHolder(key, nil); l.Grantable(key, ask, nil) < a.cost {
		return
	}
	if g, ls := l.Grant(key, nil, ask, nil, nil); a.reported {
		l.ApplySpent(key, &ls, lease.Spent{Amount: a.cost, Early: g.TTL / 2})
	}
}

// heap returns the live heap that the traffic of some keys leaves, and the state's estimate of it.
// Each key is a UUID.
func (a agedTraffic) heap(keys int) (live, estimate int64) {
	before, r := heapBytes(), rand.New(rand.NewPCG(1, 2))
	limit := limitOfKind(a.kind, 4*budget.Credits(a.requests)*a.cost, time.Minute)
	s := newState(upgradeTo(LatestVersion), keyed(put("b", limit)))
	defer runtime.KeepAlive(s)
	names := make([]string, keys)
	for i := range names {
		names[i] = fmt.Sprintf("%08x-7c1e-4b7a-9d3f-5a6b7c8d9e0f", i)
	}
	for range a.requests * 5 / 4 {
		s.applyAt(s.t.Add(limit.Per / time.Duration(a.requests)))
		for _, key := range names {
			a.send(s.ledger.Limit(1), key, s.t, r)
		}
	}
	s.applyAt(s.t)
	return heapBytes() - before, s.AccountBytes()
}

// TestMemoryPerAgedKey: an account does not grow with its traffic.
func TestMemoryPerAgedKey(t *testing.T) {
	tier.Long(t)
	const keys, short, long = 128, 250 * time.Millisecond, time.Minute
	sliding, bucket := budget.KindSliding, budget.KindBucket
	for _, a := range []agedTraffic{
		{"direct", sliding, 100, 1, short, true, false},
		{"direct", sliding, 720, 1, short, true, false},
		{"direct", sliding, 1100, 1, short, true, false},
		{"direct", sliding, 1100, 1000, short, true, false},
		{"direct", sliding, 1100, 1e12, short, true, false},
		{"long leases", sliding, 1100, 1e6, long, false, false},
		{"reported leases", sliding, 1100, 1000, long / 4, false, true},
		{"window leases", sliding, 100, 1000, 0, false, false},
		{"direct", bucket, 1100, 1000, short, true, false},
		{"long leases", bucket, 1100, 1e6, long, false, false},
		{"direct", budget.KindWindow, 1100, 1000, short, true, false},
		{"window leases", budget.KindWindow, 1100, 1000, 0, false, false},
	} {
		a.heap(1) // the first state of a process also allocates what later ones share
		many, manyEstimate := a.heap(keys + keys/2)
		few, fewEstimate := a.heap(keys / 2) // for the fixed cost of tables
		size, estimate := (many-few)/keys, (manyEstimate-fewEstimate)/keys
		t.Logf("%s, %s, %d requests of %d: %d bytes, estimated as %d",
			a.kind, a.name, a.requests, a.cost, size, estimate)
		if estimate < size*3/4 || estimate > size*5/3 { // too high is the safe side
			t.Errorf("%+v: a key takes %d bytes, and is estimated as %d", a, size, estimate)
		}
		if size > maxAgedBytes {
			t.Errorf("%+v: a key takes %d bytes, want at most %d", a, size, maxAgedBytes)
		}
	}
}
