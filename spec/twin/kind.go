package twin

import (
	"github.com/leased-io/leased/spec/twin/calendar"
	"github.com/leased-io/leased/trace"
)

// The kinds of limits, as WindowTally and a limit's event have them; a window limit's event has
// none.
const (
	KindWindow  = "window"
	KindSliding = "sliding"
	KindBucket  = "bucket"
	KindSlots   = "slots"
	// KindFirstHit is a fixed window that starts at each key's first grant.
	KindFirstHit = trace.ShapeFirstHit
)

// kind is what differs between the kinds of limits. Each limit has one of its own, which keeps
// what its accounts have beside the charges of their windows. All times are cluster time. A new
// kind embeds windowLimit, replaces what it does otherwise, and gets a line in newKind.
type kind interface {
	rules() kindRules
	// wrong returns what is wrong with the event of a limit that comes into force, or "".
	wrong(e *trace.Event) string
	// longest is the most that a lease may last in any cluster, and memory for how long a charge
	// counts after its window, of a limit with so large an amount.
	longest(amount int64) int64
	memory(amount int64) int64
	// most is what a window alone may admit.
	most(amount int64) int64
	// ends returns when a lease ends that is granted now.
	ends(now int64) int64

	// since is the instant after which the charges may be spent that its accounts count now, of other
	// limits.
	since() int64
	// leases returns those that may not be over.
	leases() []*lease

	begin(m *model) // the limit comes into force
	change(m *model, amount, burst int64)
	remove(m *model)
	// roll is called when the limit has left window w, nil if nothing was granted from it.
	roll(m *model, w *window) *Violation

	// touch makes all accounts what they are now, before the charges of limits before it change.
	touch(m *model)
	// present makes key's account what it is now, before something is decided about it.
	present(m *model, key string) *Violation
	// left returns what may be granted to key; less than 0 where the limit was lowered. full is what
	// is left where nothing was granted; less than 0: a request may be denied even then.
	left(key string) int64
	full(key string) int64
	// charge is a lease that was granted in place of from, nil if in none's. It returns the step that
	// the grant is. takeBack are n credits of a lease that were returned.
	charge(m *model, g, from *lease) step
	takeBack(g *lease, n int64)
	// waits reports whether a denied request may be told to ask again after d, and returns the
	// step that the denial is. How much the request needs is not recorded.
	waits(key string, now, d int64) (bool, step)
	// counted returns until when what is charged now may count.
	counted() int64
	// loose: what is left may be less than left says.
	loose() bool
	// judge returns what judges the admissions of an account on the time axis, or nil.
	judge(m *model, key string) judge
}

// kindRules are the names of what is checked of a kind.
type kindRules struct {
	invariant   string // that bounds what is granted
	left, waits string // the guards of Grant for what is left, and of Deny for when there is more
	alike       bool   // before hasPlans, all accounts have the same amount
}

// newKind has a constructor for each kind.
var newKind = map[string]func(windowLimit) kind{
	KindWindow:  func(w windowLimit) kind { return w },
	KindSliding: func(w windowLimit) kind { return &slidingLimit{windowLimit: w} },
	KindBucket:  func(w windowLimit) kind { return newBucketLimit(w) },
	KindSlots:   func(w windowLimit) kind { return &slotLimit{windowLimit: w} },
	KindFirstHit: func(w windowLimit) kind {
		return &firstHitLimit{w, map[string]*firstHitAccount{}}
	},
}

// kindOf returns the kind of a limit. One that there is not is wrong for a window limit.
func kindOf(l *limit) kind {
	if made := newKind[l.name]; made != nil {
		return made(windowLimit{l})
	}
	return windowLimit{l}
}

// shape is what a limit bounds, but for the amount. Whatever its kind, its credits are leased in
// windows of span.
type shape struct {
	name  string // of the kind
	per   int64
	span  int64 // how long a window is: slots of them are a sliding limit's period
	slots int64
	burst int64 // of a bucket
	// align and zoneName are of a window limit that follows the calendar.
	align, zoneName string
}

// Bounds of the numbers of limits that are no window limits, which keep products within 127 bits.
const (
	mostCredits = 1 << 53
	mostPer     = 1 << 56
	mostSlots   = 1 << 10
	// never is longer than any trace.
	never = 1 << 60
)

// shapeOf reads a limit's event.
func shapeOf(e *trace.Event) shape {
	s := shape{name: e.Shape, per: e.Per, span: e.Span, slots: e.Slots, burst: e.Burst,
		align: e.Align, zoneName: e.Zone}
	if s.name == "" {
		s.name, s.span = KindWindow, e.Per
	}
	return s
}

// pace is the period in cluster time, of sliding limits and buckets. It is half a percent longer
// than per, so that the bound holds for per of real time (Theorems 2 and 3). 0: no limit has such a
// period.
func (s *shape) pace() int64 {
	if s.per < 1 || s.per > mostPer {
		return 0
	}
	return s.per + (s.per+199)/200
}

// Windows returns how long the windows are of the limit that an event brings into force or
// changes, and WindowTally.Bound of one of them.
func Windows(e *trace.Event) (span, bound int64) {
	l := newLimit(&Located{Event: *e})
	return max(1, l.span), l.kind.most(e.Amount)
}

// windowLimit is the kind of a limit that grants its amount anew in each window. It has what other
// kinds do not do otherwise.
type windowLimit struct{ *limit }

func (l windowLimit) rules() kindRules { return kindRules{NoOverGrant, "Avail", "Ttl", false} }

func (l windowLimit) wrong(e *trace.Event) string {
	switch {
	case l.name != KindWindow:
		return "there is no such kind"
	case e.Slots != 0 || e.Burst != 0 || e.Span != 0:
		return "a window limit has no slots, no burst and no span"
	case (l.align == "") != (l.zoneName == "") || l.align != "" && !calendar.Known(l.align):
		return "a calendar has minutes, hours, days, weeks and months of a zone"
	}
	return ""
}

func (l windowLimit) longest(int64) int64 {
	if l.align != "" {
		return longestAligned
	}
	return l.span
}

func (l windowLimit) memory(int64) int64 { return 0 }

func (l windowLimit) ends(now int64) int64 {
	if l.zone != nil {
		return l.endsAligned(now)
	}
	return l.end()
}

func (l windowLimit) since() int64 { return l.start() }

func (l windowLimit) leases() []*lease {
	if l.current == nil {
		return nil
	}
	return l.current.leases
}

func (l windowLimit) begin(*model) {}
func (l windowLimit) touch(*model) {}

func (l windowLimit) change(_ *model, amount, _ int64) { l.amount = amount }

func (l windowLimit) remove(*model)                     {}
func (l windowLimit) roll(*model, *window) *Violation   { return nil }
func (l windowLimit) present(*model, string) *Violation { return nil }

func (l windowLimit) left(key string) int64 {
	charged := l.current.used(key) + l.inherited(key) + l.partsCharge()
	return l.amountOf(key) + l.credited(key) - charged
}

func (l windowLimit) full(key string) int64 { return l.amountOf(key) }
func (l windowLimit) counted() int64        { return l.end() }

func (l windowLimit) charge(*model, *lease, *lease) step { return grants }
func (l windowLimit) takeBack(*lease, int64)             {}

func (l windowLimit) waits(_ string, now, d int64) (bool, step) {
	return d == l.opens()-now, denies
}

func (l windowLimit) loose() bool                { return false }
func (l windowLimit) judge(*model, string) judge { return nil }
