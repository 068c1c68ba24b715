package ledger

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/lease/parts"
	"github.com/leased-io/leased/trace"
)

// A short limit of a regional budget leases parts: see package parts. This file changes the limit's
// table of parts, and parts_load.go applies the table to its accounts. A regional budget has no
// keys, so the limit has one account. Before version 9, keyed successors count the parts too.

// AskParts applies the valid ask of a session's request seq. The limit may have retired.
func (l *Limit) AskParts(session lease.SessionID, seq uint64, ask parts.Ask) parts.Grant {
	out := l.applyParts(session, ask)
	l.emitParts(session, seq, out, ask.Spent)
	return out.Grant
}

// ReleaseParts releases all parts of a session that its holder has closed. Of asks, only the
// cooldowns count.
func (ld *Ledger) ReleaseParts(name string, session lease.SessionID, asks []parts.Ask) {
	for _, l := range ld.withParts[name] {
		if held, known := l.parts.Held(uint64(session), ld.now); known {
			release := parts.Ask{Spent: budget.MaxAmount}
			if i := slices.IndexFunc(asks, func(a parts.Ask) bool { return a.Limit == l.serial }); i >= 0 {
				release.Cooldown = asks[i].Cooldown
			}
			if out := l.applyParts(session, release); held > 0 {
				l.emitParts(session, 0, out, 0)
			}
		}
	}
}

func (l *Limit) applyParts(session lease.SessionID, ask parts.Ask) (out parts.Outcome) {
	if l.retirement != nil {
		if l.table != nil {
			l.existing("") // the load does not record when it began
		}
		out = l.parts.ApplyRetired(uint64(session), ask, l.now())
		for _, other := range l.ledger.byBudget[l.budget] {
			if other.inheritsParts(l) {
				other.updateLoad()
				l.ledger.freed(other.serial, "")
			}
		}
		return out
	}
	terms := l.partsTerms()
	if terms.Max == 0 && l.parts.IsZero() || !l.advanceForParts() {
		return parts.Outcome{Grant: parts.Grant{Limit: ask.Limit}}
	}
	if l.table != nil {
		return l.applyPartsToAccount(session, ask, terms)
	}
	a := l.accountAt("", l.now())
	terms.Available = max(0, a.Left(l.spec, l.externalCharges(&a, "", l.now()))-l.debtAt("", l.now()))
	out = l.parts.Apply(uint64(session), ask, terms, l.now())
	bucket := l.advanceBucket("")
	l.indexParts()
	l.updateLoad()
	if bucket != nil {
		bucket.Tokens -= out.Size - out.Kept // P1 Charge: new parts are usable at once.
		// An unused part still has that token. The burst may have been lowered since the grant.
		room := l.spec.Capacity() - bucket.Charged() - l.externalCharges(bucket, "", l.now())
		bucket.Tokens += max(0, min(out.Unused, room-bucket.Tokens))
	}
	l.ledger.freed(l.serial, "") // the waiters' retry times may have changed
	return out
}

// applyPartsToAccount is the rest of applyParts for an active limit of version 10.
func (l *Limit) applyPartsToAccount(
	session lease.SessionID, ask parts.Ask, terms parts.Terms,
) parts.Outcome {
	r := l.writable("")
	if !l.spec.Blocked {
		terms.Available = r.Left()
	}
	out := l.parts.Apply(uint64(session), ask, terms, l.now())
	l.indexParts()
	l.updateLoad()
	// A bucket counts the parts that end as spent (P1 Charge), except for the unused ones.
	r.Limit.Held = max(0, r.Limit.Held+out.Size-out.Kept-out.Unused)
	l.editRow(r, r.Limit)
	l.ledger.freed(l.serial, "") // the waiters' retry times may have changed
	return out
}

// advanceForParts refills a token bucket up to the present, because a load does not record when it
// began. It returns false if the bucket has no account, and the ledger has no capacity for one.
func (l *Limit) advanceForParts() bool {
	if !l.spec.Refills() {
		return true
	}
	if l.table != nil {
		l.writable("")
		return true
	}
	if l.NeedsAccount("") && l.ledger.accounts >= l.ledger.maxAccounts() {
		return false
	}
	l.ensureBucket("")
	return true
}

// maxParts returns how many parts all sessions together may hold. An override can lower that, but
// raises neither their number nor their rate, because they may outlast it.
func (l *Limit) maxParts() budget.Credits {
	if l.Closed() || l.keyspec.keyed || l.sharing != nil {
		return 0
	}
	defined := l.Definition()
	n := l.regional.MaxParts(defined)
	if n > 0 && l.spec.Refills() {
		n = min(n, defined.PartsWithin(defined.PartsRefill(n, defined.Memory()), l.spec.Memory()))
	}
	return min(n, l.regional.MaxParts(l.spec))
}

// partsTerms returns the limit's terms, without Available.
func (l *Limit) partsTerms() parts.Terms {
	terms := parts.Terms{Max: l.maxParts(), Period: l.spec.Memory(), TTL: l.regional.LeaseTTL(),
		Room: budget.MaxAmount, KeepsReserved: l.ledger.rules.ReservedParts}
	if slowest := l.spec; slowest.Refills() {
		slowest.Amount = min(slowest.Amount, l.Definition().Amount)
		terms.Room = parts.RefillRoom(slowest, terms.Period, append(l.inheritedParts(), l.parts), l.now())
	}
	return terms
}

// AssumePartsLeased counts all parts of the limit as leased from now, to unknown sessions. It is
// for a state that may lack the last entries of its cluster.
func (l *Limit) AssumePartsLeased() {
	if terms := l.partsTerms(); terms.Max > 0 {
		l.advanceForParts() // a bucket without an account is derived from the load
		l.parts.AssumeLeased(terms, l.now())
		l.indexParts()
		l.updateLoad()
		if l.table != nil {
			l.existing("") // the account holds the parts from now on
		}
	}
}

// expireParts drops the table of an active limit once it is obsolete.
func (l *Limit) expireParts() {
	if !l.parts.IsZero() && l.parts.ObsoleteAt() <= l.now() {
		l.advanceBucket("")
		l.parts = parts.Table{}
		l.indexParts()
		l.updateLoad()
	}
}

// retireParts prepares the parts that count against a retiring limit for its successors.
func (l *Limit) retireParts() {
	l.regional = budget.Regional{}
	if l.load == nil {
		return
	}
	for _, old := range l.ledger.withParts[l.budget] {
		if l.inheritsParts(old) {
			old.retirement.keepUntil = max(old.retirement.keepUntil, l.inheritedPartsExpireAt())
		}
	}
	if l.parts.Counted(l.now()) > 0 {
		l.advanceBucket("")
	}
	l.parts.Retire(l.now())
	l.indexParts()
	l.load = nil
}

// indexParts updates the limit's entry in Ledger.withParts.
func (l *Limit) indexParts() {
	index := l.ledger.withParts
	list := index[l.budget]
	i, found := slices.BinarySearchFunc(list, l,
		func(a, b *Limit) int { return cmp.Compare(a.serial, b.serial) })
	switch {
	case found != l.parts.IsZero():
	case !found:
		index[l.budget] = slices.Concat(list[:i], []*Limit{l}, list[i:])
	case len(list) > 1:
		index[l.budget] = slices.Concat(list[:i], list[i+1:])
	default:
		delete(index, l.budget)
	}
}

func (l *Limit) emitParts(id lease.SessionID, seq uint64, out parts.Outcome, spent budget.Credits) {
	if l.ledger.emit != nil {
		var t Terms
		if !l.Retired() {
			t = l.Terms("")
		}
		l.ledger.emit(trace.Event{Kind: trace.KindParts, Session: uint64(id), Seq: seq, Limit: l.serial,
			Amount: int64(out.Size), Per: int64(out.Period), TTL: int64(out.TTL), Kept: int64(out.Kept),
			OK: out.Extended, N: int64(out.Reserved.N), Until: int64(out.Reserved.Until),
			Count: int64(spent), Slots: int64(l.maxParts()),
			Cap: int64(t.Cap), Rate: int64(t.Rate), Gift: int64(t.Gift)})
		for _, o := range out.Early {
			l.ledger.emit(trace.Event{Kind: trace.KindPartsCooldown, Session: uint64(id), Seq: seq,
				Limit: l.serial, N: int64(o.N), TTL: int64(o.Until.Sub(l.now()))})
		}
	}
}

// LimitParts describes the parts of one limit.
type LimitParts struct {
	Limit  budget.Limit
	Serial uint64
	// Max is how many parts all sessions together may hold. Counted is how many count against the
	// limit, including those that were released or expired, and still count.
	Max, Counted budget.Credits
	Holders      []parts.Holder // by session id
}

// Parts describes the parts of an active limit at now, or returns false if it does not use any.
func (l *Limit) Parts(now budget.Instant) (LimitParts, bool) {
	l = l.viewAt(now)
	p := LimitParts{Limit: l.spec, Serial: l.serial, Max: l.maxParts(), Counted: l.parts.Counted(now),
		Holders: l.parts.Holders(now)}
	return p, p.Counted > 0 || l.regional.UsesParts(l.spec)
}

// checkParts verifies that the tables of parts are well formed and indexed, and that every active
// limit counts them.
func (ld *Ledger) checkParts() error {
	loaded := ld.origin() != nil && ld.origin().Loaded // a snapshot's limits keep their parts
	for _, l := range ld.limits {
		if err := l.parts.Check(l.Retired()); err != nil {
			return fmt.Errorf("limit %d: %w", l.serial, err)
		}
		switch has := !l.parts.IsZero(); {
		case has != slices.Contains(ld.withParts[l.budget], l):
			return fmt.Errorf("the parts of limit %d are indexed wrongly", l.serial)
		case has && (l.keyspec.keyed || !l.spec.Timed() || l.Closed() && !loaded):
			return fmt.Errorf("limit %d cannot have parts: %+v", l.serial, l.parts)
		case !l.Retired() && !reflect.DeepEqual(l.load, l.newLoad()):
			return fmt.Errorf("limit %d counts %+v for parts that take %+v", l.serial, l.load, l.newLoad())
		}
	}
	return nil
}

// BudgetsWithParts returns the sorted names of the budgets that have a table of parts.
func (ld *Ledger) BudgetsWithParts() []string { return slices.Sorted(maps.Keys(ld.withParts)) }
