package twin

import (
	"net/netip"
	"regexp"
	"strings"

	"github.com/leased-io/leased/trace"
)

// In format 2, each grant states its account's terms. So the reader needs no accounts, leases or
// settings of keys from before its first file, and follows edits only to list and to count them.

// statedTerms is what the reader remembers of an account in format 2.
type statedTerms struct {
	stated   terms // by the latest grant
	extra    int64 // the gift that the latest grant stated, and what credits have added since
	revision int   // at the latest grant
	credited bool
}

// everything is the amount that a reset cancels.
const everything = never

// keepsBucketUsage is the cluster version from which a larger burst refills no usage.
const keepsBucketUsage = 10

// loadPreamble reads the preamble that is a replica's current event, and reports whether it was
// complete.
func (l *logReader) loadPreamble(r *replica) bool {
	for l.advance(r) && !startsGroup(r.event.Kind) {
		switch e := &r.event; e.Kind {
		case trace.KindPreambleEnd:
			return true
		case trace.KindTakeOver:
			l.takeOver(e)
		case trace.KindMode:
			l.setMode(e)
		default:
			l.edit(e)
		}
	}
	return false
}

// stateCharge completes the charge of a grant with the terms that its event states.
func (l *logReader) stateCharge(a *account, e *trace.Event, c *charge) {
	lim, previous := a.limit, a.stated
	a.stated = l.statedTerms(a, e)
	c.terms, c.used, c.stated = a.stated, e.Used, true
	c.cap += e.Gift
	// The gift has paid for usage beyond the cap, or has ended with the window that has that usage.
	l.cancel(a, a.extra-e.Gift)
	a.extra = e.Gift

	switch revision := lim.revisionOf(a.key); {
	case lim.Kind == KindFirstHit && a.windowEnd <= l.now:
		a.windowEnd = max(e.Until, l.earliestOpening(a, e)+lim.Per)
	case lim.Kind == KindBucket && previous.cap > 0:
		if revision > a.revision+1 { // it has refilled under terms that no grant states
			l.cancel(a, everything)
		}
		if l.version < keepsBucketUsage {
			c.gift = max(0, a.stated.cap-previous.cap)
		}
		fallthrough
	default:
		a.revision = revision
	}
}

// earliestOpening returns when the first-hit window of a grant began at the earliest. One may have
// opened without a grant in the files: before them, under an earlier limit, or to repay a debt.
func (l *logReader) earliestOpening(a *account, e *trace.Event) int64 {
	switch lim := a.limit; {
	case e.Used == 0 && !a.credited && !lim.replaces && !l.restored && l.checkpoint.Index == 0:
		return l.now
	case a.windowEnd > 0:
		return a.windowEnd
	default:
		return -lim.Per
	}
}

// statedTerms returns the terms of a grant. They are at most those of its limit, unless the key may
// have settings of its own.
func (l *logReader) statedTerms(a *account, e *trace.Event) terms {
	lim, t := a.limit, terms{cap: e.Cap, rate: e.Rate}
	own := size{amount: t.cap}
	if lim.Kind == KindBucket {
		own = size{t.rate, t.cap}
	}
	switch {
	case lim.removed:
	case a.key != "" && l.checkpoint.Index > 0: // a preamble omits the settings of keys
		if a.stated.cap == 0 && own.amount > lim.amount {
			l.noteChange(lim.Budget, a.key, "its first grant states %s", lim.describe(own)).Initial = true
		}
	case a.key != "" && lim.budget.hasKeySettings:
	case lim.Kind != KindBucket:
		t.cap = min(t.cap, lim.amount)
	case lim.revision > 0 || l.checkpoint.Index > 0: // it may keep the tokens of a larger burst
		t.rate = min(t.rate, lim.amount)
	default:
		t = terms{cap: min(t.cap, lim.burst), rate: min(t.rate, lim.amount)}
	}
	return t
}

// stateCredit takes a credit or a reset.
func (l *logReader) stateCredit(a *account, e *trace.Event) {
	l.addCancellation(a, span{cancels: e.Amount, isCredit: true})
	a.extra, a.credited = min(a.extra+e.Gift, maxQuantity), true
	if e.OK {
		l.cancel(a, everything)
		a.windowEnd = 0
	}
	l.noteCredit(a, e, a.limit.size)
}

// cancel cancels the latest n credits that count against an account, if n is positive.
func (l *logReader) cancel(a *account, n int64) { l.addCancellation(a, span{cancels: n}) }

func (l *logReader) addCancellation(a *account, s span) {
	if s.cancels > 0 {
		l.order++
		s.charge = charge{order: l.order, at: l.now, account: a.index}
		l.addSpan(&s)
	}
}

// countKeyEdit counts an edit of a key's settings. That of an address may concern any other one,
// and that of the empty key concerns all keys.
func (b *budget) countKeyEdit(key string) {
	b.hasKeySettings = true
	if isAddress(key) {
		key = anyAddress
	}
	b.keyEdits[key]++
}

const anyAddress = "::/0"

// revisionOf returns the number of edits so far that may have changed the terms of an account.
func (lim *limit) revisionOf(key string) int {
	edits := lim.budget.keyEdits
	if key == "" || len(edits) == 0 {
		return lim.revision
	}
	n, name := lim.revision+edits[""]+edits[key], nameOf(key)
	if name != key {
		n += edits[name]
	}
	if isAddress(name) {
		n += edits[anyAddress]
	}
	return n
}

// alternative matches the prefix of a key that comes from a middleware's alternative source.
var alternative = regexp.MustCompile(`%[2-9]:|%25[2-9]%3A`)

// nameOf returns the key whose settings also apply to an account.
func nameOf(key string) string {
	if !strings.Contains(key, "%") {
		return key
	}
	if at := alternative.FindStringIndex(key); at != nil {
		return key[:at[0]] + key[at[1]:]
	}
	return key
}

func isAddress(key string) bool {
	address, _, _ := strings.Cut(key, "/")
	_, err := netip.ParseAddr(address)
	return err == nil
}
