package parts

import (
	"cmp"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
)

const (
	// MaxSessions bounds the sessions that hold or want parts of one limit, and so the work of an
	// ask. Further sessions get only ordinary leases.
	MaxSessions = 256
	// maxEnded bounds the ended leases of an active limit. Further ones are merged.
	maxEnded = 256
	// reservationTTL outlasts the pause between two asks of a session that is below its target.
	reservationTTL = 3 * time.Second
	// askTimeout is how late an ask may be before its session counts as silent.
	askTimeout = 5 * time.Second
)

// Table has the leases of one limit's parts. The zero value is empty. Its fields are exported for
// snapshots only. No method writes to existing slices, so a copy of a Table never changes.
type Table struct {
	Sessions []tableRow   `cbor:"1,keyasint,omitempty"` // by session id
	Ended    []tableLease `cbor:"2,keyasint,omitempty"` // no session can renew these
}

// tableLease is a lease of parts. Its holder may spend them before Until.
type tableLease struct {
	Size   budget.Credits `cbor:"1,keyasint,omitempty"`
	Period time.Duration  `cbor:"2,keyasint,omitempty"`
	Until  budget.Instant `cbor:"3,keyasint,omitempty"`
	// Uses bounds what the parts admit from one period before their limit retired. Until then it
	// is 0.
	Uses budget.Credits `cbor:"4,keyasint,omitempty"`
}

// countsUntil returns when the lease stops counting against its limit (P4 Wait).
func (l tableLease) countsUntil() budget.Instant { return l.Until.Add(l.Period) }

// liveSize returns how many parts the holder may use at now.
func (l tableLease) liveSize(now budget.Instant) budget.Credits {
	if now >= l.Until {
		return 0
	}
	return l.Size
}

// tableRow is the state of one session.
type tableRow struct {
	Session uint64     `cbor:"1,keyasint"`
	Lease   tableLease `cbor:"2,keyasint"` // zero if the session has no parts
	// Max is Terms.Max at the last extension of the lease.
	Max budget.Credits `cbor:"3,keyasint,omitempty"`
	// Need, Want and Spent are those of the last ask. From SilentAt on, the demand is ignored.
	Need     budget.Credits `cbor:"4,keyasint,omitempty"`
	Want     budget.Credits `cbor:"5,keyasint,omitempty"`
	Spent    budget.Credits `cbor:"6,keyasint,omitempty"`
	SilentAt budget.Instant `cbor:"7,keyasint,omitempty"`
	Reserved budget.Out     `cbor:"8,keyasint,omitzero"`
}

// Terms is what a limit offers to an ask. The zero value only accepts releases.
type Terms struct {
	// Max bounds the parts of all sessions together.
	Max budget.Credits
	// Period and TTL are those of a new lease.
	Period, TTL time.Duration
	// Room is how many more parts the limit's rate allows, and Available how many credits its account
	// can grant, ignoring reservations for parts.
	Room, Available budget.Credits
	// KeepsReserved says that no session is granted the parts that are reserved for another. Without
	// it, parts and reservations together can exceed Max.
	KeepsReserved bool
}

// Outcome is the effect of an ask.
type Outcome struct {
	Grant
	// Kept is how many of the parts the session held before. The caller charges the others.
	Kept budget.Credits
	// Extended says that the lease was granted or extended.
	Extended bool
	// Reserved is withheld from ordinary grants, so that the session's next ask finds it.
	Reserved budget.Out
	// Unused is how many released parts stop counting at once. Early has those, and all others that
	// count for less than a period.
	Unused budget.Credits
	Early  []budget.Out
}

// IsZero reports whether the table is empty.
func (t Table) IsZero() bool { return len(t.Sessions)+len(t.Ended) == 0 }

// Apply applies a session's valid ask to the table of an active limit.
func (t *Table) Apply(session uint64, ask Ask, terms Terms, now budget.Instant) Outcome {
	t.expire(now)
	i, found := t.find(session)
	if !found {
		if len(t.Sessions) >= MaxSessions {
			return Outcome{Grant: Grant{Limit: ask.Limit}}
		}
		t.Sessions = slices.Insert(t.Sessions, i, tableRow{Session: session})
	}
	row := &t.Sessions[i]
	kept := min(ask.Keep, row.Lease.Size)
	early, unused := t.release(row.Lease.Size-kept, row.Lease.Period, &ask.Cooldown, now)
	if row.Lease.Size = kept; kept == 0 {
		row.Lease = tableLease{}
	}
	row.Need, row.Want, row.Spent, row.Reserved = ask.Need, ask.Want, ask.Spent, budget.Out{}
	row.SilentAt = now.Add(MaxRenewInterval + askTimeout)

	target := t.target(i, terms, now)
	if kept <= target { // P5 Edit: a lease is extended only within the current settings.
		t.extend(row, target, terms, now)
	}
	out := Outcome{Grant: row.Lease.grant(ask.Limit, row.Lease.Size, now), Kept: kept,
		Extended: kept <= target && row.Lease.Size > 0, Reserved: row.Reserved}
	out.Target, out.Early, out.Unused = target, early, unused
	if out.Size == 0 && (ask.Want == 0 || terms.Max == 0) {
		t.Sessions = slices.Delete(t.Sessions, i, i+1)
	}
	return out
}

// release ends the lease of size parts (P4 Wait), and returns Outcome.Early and Outcome.Unused.
func (t *Table) release(
	size budget.Credits, period time.Duration, cooldown *Cooldown, now budget.Instant,
) (early []budget.Out, unused budget.Credits) {
	step := budget.Instant(cooldownStep(period))
	if unused = min(cooldown[0], size); unused > 0 {
		early, size = append(early, budget.Out{Until: now, N: unused}), size-unused
	}
	for i := budget.Instant(1); i < CooldownSteps; i++ {
		// All releases end on one grid, so that they share a few entries of Ended.
		end := (now/step + 1 + i) * step
		l := tableLease{Size: min(cooldown[i], size), Period: period, Until: end.Add(-period)}
		if l.Size == 0 || l.Until < 1 || l.Until > now {
			continue
		}
		early, size = append(early, budget.Out{Until: end, N: l.Size}), size-l.Size
		if j := slices.IndexFunc(t.Ended,
			func(e tableLease) bool { return e.Until == l.Until && e.Period == period }); j >= 0 {
			t.Ended[j].Size = min(t.Ended[j].Size+l.Size, budget.MaxAmount)
		} else {
			t.addEnded(l)
		}
	}
	t.addEnded(tableLease{Size: size, Period: period, Until: now + 1})
	return early, unused
}

// extend renews a row's lease, and grows it towards target.
func (t *Table) extend(row *tableRow, target budget.Credits, terms Terms, now budget.Instant) {
	allowed := max(0, min(target-row.Lease.Size, terms.Max-t.Counted(now), terms.Room))
	if terms.KeepsReserved {
		allowed = min(allowed, max(0, t.unreserved(terms, now)))
	}
	added := min(allowed, terms.Available) // P1 Charge: parts come only from available credits.
	if lacking := min(allowed, t.unreserved(terms, now)) - added; lacking > 0 {
		row.Reserved = budget.Out{Until: now.Add(reservationTTL), N: lacking}
	}
	if row.Lease.Size += added; row.Lease.Size > 0 {
		row.Lease.Period, row.Max = terms.Period, terms.Max
		row.Lease.Until = max(row.Lease.Until, now.Add(terms.TTL))
	}
	if row.Lease.Size < target {
		row.SilentAt = now.Add(askTimeout)
	}
}

// unreserved returns how many parts are neither counted nor reserved. Reserving more would take
// from the share of ordinary leases.
func (t Table) unreserved(terms Terms, now budget.Instant) budget.Credits {
	n := terms.Max - t.Counted(now)
	for i := range t.Sessions {
		if r := t.Sessions[i].Reserved; now < r.Until {
			n -= r.N
		}
	}
	return n
}

// grant describes size parts of a live lease to their holder.
func (l tableLease) grant(limit uint64, size budget.Credits, now budget.Instant) Grant {
	if size == 0 {
		return Grant{Limit: limit}
	}
	return Grant{Limit: limit, Size: size, Period: l.Period, TTL: l.Until.Sub(now)}
}

// Retire records what each lease can still admit, for the limits that replace this one (P5 Edit).
// Afterwards only ApplyRetired may change the table.
func (t *Table) Retire(now budget.Instant) {
	t.expire(now)
	t.Sessions = slices.DeleteFunc(t.Sessions, func(r tableRow) bool { return r.Lease.Size == 0 })
	for l := range t.leases {
		l.Uses = l.usesWithin(l.Period + max(0, l.Until.Sub(now)))
	}
}

// usesWithin returns the most that the parts admit in a positive duration, at most MaxAmount.
func (l tableLease) usesWithin(d time.Duration) budget.Credits {
	periods := budget.Credits((d-1)/l.Period + 1)
	if l.Size > budget.MaxAmount/periods {
		return budget.MaxAmount
	}
	return l.Size * periods
}

// ApplyRetired is Apply for a retired limit. Only the release of a whole lease has an effect.
func (t *Table) ApplyRetired(session uint64, ask Ask, now budget.Instant) Outcome {
	i, found := t.find(session)
	if !found || t.Sessions[i].Lease.liveSize(now) == 0 {
		return Outcome{Grant: Grant{Limit: ask.Limit}}
	}
	l := t.Sessions[i].Lease
	kept := min(ask.Keep, l.Size)
	if kept == 0 {
		l.Until = now + 1
		if since := ask.Spent - t.Sessions[i].Spent; since >= 0 && ask.Spent < budget.MaxAmount {
			l.Uses = min(l.Uses, l.Size+since)
		}
		t.Sessions = slices.Concat(t.Sessions[:i], t.Sessions[i+1:])
		t.Ended = append(slices.Clip(t.Ended), l)
	}
	return Outcome{Grant: l.grant(ask.Limit, kept, now), Kept: kept}
}

// AssumeLeased makes all parts that the terms allow count as if they had been leased at now, to
// unknown sessions. It is for a table that may have missed asks.
func (t *Table) AssumeLeased(terms Terms, now budget.Instant) {
	t.expire(now)
	for _, row := range t.Sessions {
		t.addEnded(row.Lease)
	}
	t.Sessions = nil
	rest := tableLease{Size: terms.Max, Period: terms.Period, Until: now.Add(terms.TTL)}
	for l := range t.leases {
		if l.Period == terms.Period && rest.Size > 0 {
			l.Until, rest.Size = max(l.Until, rest.Until), max(0, rest.Size-l.Size)
		}
	}
	t.addEnded(rest)
}

// expire ends the expired leases, and drops what no longer counts. It replaces both slices with
// copies, which the caller may modify.
func (t *Table) expire(now budget.Instant) {
	t.Ended = slices.DeleteFunc(slices.Clone(t.Ended),
		func(l tableLease) bool { return l.countsUntil() <= now })
	rows := make([]tableRow, 0, len(t.Sessions)+1)
	for _, row := range t.Sessions {
		if row.Lease.liveSize(now) == 0 {
			if now < row.Lease.countsUntil() {
				t.addEnded(row.Lease)
			}
			row.Lease = tableLease{}
		}
		if row.Lease.Size > 0 || now < row.SilentAt {
			rows = append(rows, row)
		}
	}
	t.Sessions = rows
}

// addEnded adds an ended lease. If the list is full, it merges the lease into the last one, so that
// the result counts at least as much and as long as both.
func (t *Table) addEnded(l tableLease) {
	switch {
	case l.Size == 0:
	case len(t.Ended) < maxEnded:
		t.Ended = append(t.Ended, l)
	default:
		last := &t.Ended[maxEnded-1]
		period, end := min(last.Period, l.Period), max(last.countsUntil(), l.countsUntil())
		*last = tableLease{Size: min(last.Size+l.Size, budget.MaxAmount), Period: period,
			Until: end.Add(-period)}
	}
}

func (t Table) find(session uint64) (int, bool) {
	return slices.BinarySearchFunc(t.Sessions, session,
		func(r tableRow, id uint64) int { return cmp.Compare(r.Session, id) })
}

// leases yields all leases, including ended ones.
func (t Table) leases(yield func(*tableLease) bool) {
	for i := range t.Sessions {
		if l := &t.Sessions[i].Lease; l.Size > 0 && !yield(l) {
			return
		}
	}
	for i := range t.Ended {
		if !yield(&t.Ended[i]) {
			return
		}
	}
}
