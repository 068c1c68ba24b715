package twin

import (
	"maps"

	"github.com/leased-io/leased/trace"
)

// firstHitLimit is the kind of a fixed window that starts at each key's first grant. All leases of
// a key's window are timed and expire at its end. The next window starts only after that, or after
// a reset, and lasts a whole period. The limit's own windows only group the leases.
type firstHitLimit struct {
	windowLimit
	keys map[string]*firstHitAccount
}

var _ timedKind = (*firstHitLimit)(nil)

type firstHitAccount struct {
	// charges include those of windows that a reset has ended, which offsets cancel.
	charges expiries
	open    *keyWindow // the latest window, or nil after a reset
}

// keyWindow is one window of one key, and what clients have admitted on its leases.
type keyWindow struct{ ends, bound, admitted int64 }

func (l *firstHitLimit) wrong(e *trace.Event) string {
	if l.pace() == 0 || e.Amount > mostCredits || l.span != l.per || l.slots != 0 || l.burst != 0 ||
		l.align != "" || l.zoneName != "" || e.Shares {
		return "it has slots, a burst, a calendar, sharing, another span, or numbers that are too large"
	}
	return ""
}

// of returns key's account at the present.
func (l *firstHitLimit) of(key string) *firstHitAccount {
	a := l.keys[key]
	if a == nil {
		a = &firstHitAccount{}
		l.keys[key] = a
	}
	if a.charges.drop(l.m.T); a.open != nil && a.open.ends <= l.m.T {
		a.open = nil
	}
	return a
}

func (l *firstHitLimit) roll(*model, *window) *Violation {
	maps.DeleteFunc(l.keys, func(key string, _ *firstHitAccount) bool {
		a := l.of(key)
		return a.open == nil && a.charges.sum == 0
	})
	return nil
}

// most: a window of the limit overlaps the end of one window of a key, and the start of the next.
func (l *firstHitLimit) most(amount int64) int64 { return 2 * amount }

func (l *firstHitLimit) maxTTL(int64) int64 { return l.per }

func (l *firstHitLimit) counted() int64 { return max(l.end(), l.lastExpiry) }

func (l *firstHitLimit) left(key string) int64 {
	return l.windowLimit.left(key) - l.of(key).charges.sum
}

// mayEnd is the guard for the expiry of a new lease. After a resume, the first lease of a key may
// end with a window from the backup.
func (l *firstHitLimit) mayEnd(e *trace.Event) *Violation {
	open, restored := l.of(e.Key).open, l.m.successor.resumes(l.limit, l.amount) && l.isLate()
	switch {
	case open != nil && (!e.Timed || l.m.T+e.TTL != open.ends):
		return refuse("Grant", "Ttl", "the lease was told %d ns; the window of key %q ends in %d",
			e.TTL, e.Key, open.ends-l.m.T)
	case open == nil && (!e.Timed || e.TTL < l.per && !restored):
		return refuse("Grant", "Ttl", "the lease was told %d ns; it starts a window of %d for key %q",
			e.TTL, l.per, e.Key)
	}
	return nil
}

func (l *firstHitLimit) charge(m *model, g, _ *lease) step {
	a := l.of(g.key)
	if a.open == nil {
		a.open = &keyWindow{ends: g.ends}
	}
	a.charges.add(g.ends, g.amount)
	a.open.bound = max(a.open.bound, l.keyWindowBound(g.key, g.ends))
	g.timed.keyWindow = a.open
	return grants
}

func (l *firstHitLimit) takeBack(g *lease, n int64) { l.of(g.key).charges.add(g.ends, -n) }

// move does nothing: a charge counts until its window ends, whenever it was spent.
func (l *firstHitLimit) move(string, int64, int64, int64) {}

// frees: a denial lasts until the key's window ends.
func (l *firstHitLimit) frees(key string, now, d int64) (bool, step) {
	open := l.of(key).open
	return open != nil && now+d == open.ends, denies
}

func (l *firstHitLimit) waits(key string, now, d int64) (bool, step) {
	if l.empty() {
		return l.windowLimit.waits(key, now, d)
	}
	return l.frees(key, now, d)
}

// load takes a checkpoint's charge or, with OK, its open window.
func (l *firstHitLimit) load(e *trace.Event) {
	if a := l.of(e.Key); e.OK {
		a.open = &keyWindow{ends: e.Until}
	} else {
		a.charges.add(e.Until, e.Amount)
	}
}

// admit adds n credits to the admissions of the lease's window, if it has a keyWindow. A negative n
// is a refund.
func (t *timed) admit(n int64) {
	if t != nil && t.keyWindow != nil {
		t.keyWindow.admitted += n
	}
}
