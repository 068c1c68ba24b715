package lease

import "github.com/leased-io/leased/budget"

// Tally says what has become of the credits of one limit that a holder was granted. Of slots, which
// are never spent, it counts none.
type Tally struct {
	Accepted budget.Credits // in leases
	Spent    budget.Credits // admitted and not refunded, or repaid
	Returned budget.Credits // given up, for others
	Expired  budget.Credits // left when their lease ended: stranded
	Held     budget.Credits // may still be spent
}

// Unaccounted returns the audit, which is always 0.
func (t Tally) Unaccounted() budget.Credits {
	return t.Accepted - t.Spent - t.Returned - t.Expired - t.Held
}

// Add adds what another holder's credits became. Nothing is held of those of one that is closed.
func (t *Tally) Add(o Tally) {
	t.Accepted += o.Accepted
	t.Spent += o.Spent
	t.Returned += o.Returned
	t.Expired += o.Expired
	t.Held += o.Held
}

// TallyOf returns the tally of limit i, and what is owed and in use of it, as of the holder's last
// call. A token pool that is checked out has to be reclaimed first.
func (h *Holder) TallyOf(i int) (t Tally, owed, inUse budget.Credits) {
	l := &h.states[i]
	if !l.concurrent {
		t = l.tally
	}
	for j := range l.leases {
		inUse += l.leases[j].inUse
		if !l.concurrent {
			t.Held += l.leases[j].left
		}
	}
	return t, l.debt, inUse
}
