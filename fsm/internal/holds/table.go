// Package holds stores the cluster's side of the spend ledger: reporters, their holds, and the
// requests that wait for money. Package spend defines the terms. Package fsm is the only caller,
// and makes the changes to accounts and to the usage history.
//
// Invariant: a hold's Estimate is in the usage history, as an estimate, exactly while it is Booked.
package holds

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/cow"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/internal/spend"
	"github.com/leased-io/leased/lease"
)

// MaxHolds bounds the holds. A process has at most one for each request in flight and each account.
const MaxHolds = 200_000

// Table holds the state. The zero value is empty. It is not safe for concurrent use.
type Table struct {
	reporters map[spend.ReporterID]*Reporter
	// active has the reporters whose holds are not booked, silent those whose headroom is still to be
	// refunded, and idle all others.
	active, silent, idle cow.Heap[*Reporter]

	holds     cow.Heap[*Hold] // oldest first
	lastHold  uint64
	byAccount accountIndex
	byJob     map[spend.JobID][]*Hold // in order of Serial
	perBudget map[string]int
	short     accountIndex       // the part of byAccount that has a Shortfall
	early     map[AccountKey]int // counts the holds that have an early lease

	claims    map[AccountKey]Claim
	postponed []Charge
}

// accountIndex has the holds that draw on each account.
type accountIndex map[AccountKey]map[*Hold]struct{}

func (x accountIndex) add(h *Hold) {
	for _, target := range h.Targets {
		if x[target.Account] == nil {
			x[target.Account] = map[*Hold]struct{}{}
		}
		x[target.Account][h] = struct{}{}
	}
}

func (x accountIndex) remove(h *Hold) {
	for _, target := range h.Targets {
		delete(x[target.Account], h)
		if len(x[target.Account]) == 0 {
			delete(x, target.Account)
		}
	}
}

// AccountKey names the accounts that one budget has for a key.
type AccountKey struct {
	Budget string `cbor:"1,keyasint"`
	Key    string `cbor:"2,keyasint,omitempty"`
}

// Target is where spend is recorded in the usage history. Each microdollar counts Weight times.
type Target struct {
	Account AccountKey     `cbor:"1,keyasint"`
	Metric  string         `cbor:"2,keyasint"`
	Weight  budget.Credits `cbor:"3,keyasint"`
}

// Lease is what a hold has been charged by one limit, including what is spent already.
type Lease struct {
	Lease  ledger.Lease   `cbor:"1,keyasint"`
	Weight budget.Credits `cbor:"2,keyasint"`
	// Early means that Hold.Wall is after the end of the lease's calendar window.
	Early bool `cbor:"3,keyasint,omitempty"`
}

// Hold is money that is reserved for requests or for a job. Snapshots share its slices, so a change
// replaces them.
type Hold struct {
	Serial uint64 `cbor:"1,keyasint"` // orders all holds; set by Add
	// A hold belongs to a job if Job is set, and otherwise to a reporter, which knows it by Number.
	// A job has a Reporter only if it was handed over with Headroom.
	Reporter spend.ReporterID `cbor:"2,keyasint"`
	Number   uint64           `cbor:"3,keyasint,omitempty"`
	Job      *spend.JobID     `cbor:"4,keyasint,omitempty"`
	Note     string           `cbor:"5,keyasint,omitempty"`

	Account spend.Account `cbor:"6,keyasint"`
	Client  uint64        `cbor:"7,keyasint,omitempty"`
	// Amount is what is neither spent nor refunded.
	Amount budget.Credits `cbor:"8,keyasint"`
	Booked bool           `cbor:"9,keyasint,omitempty"`
	// At and Wall are when the hold was granted, and Until is when it stops admitting requests.
	At      budget.Instant  `cbor:"10,keyasint"`
	Wall    budget.Calendar `cbor:"11,keyasint,omitempty"`
	Until   budget.Instant  `cbor:"12,keyasint,omitempty"`
	Targets []Target        `cbor:"13,keyasint,omitempty"`
	// Session identifies the hold in traces. It is 0 for work that was admitted without a hold.
	Session lease.SessionID `cbor:"14,keyasint,omitempty"`
	Leases  []Lease         `cbor:"15,keyasint,omitempty"`
	// Headroom is the part of Amount that is refunded if the reporter stays silent. Released means
	// that this has happened.
	Headroom budget.Credits `cbor:"16,keyasint,omitempty"`
	Released bool           `cbor:"17,keyasint,omitempty"`
	// Shortfall is what an under-reserved request can cost beyond the hold. It counts while the hold
	// has headroom.
	Shortfall budget.Credits `cbor:"18,keyasint,omitempty"`

	heapIndex int
}

// Estimate returns what the hold costs if it is never settled.
func (h *Hold) Estimate() budget.Credits { return h.Amount - h.Headroom }

// Before implements cow.HeapItem.
func (h *Hold) Before(o *Hold) bool { return cmp.Or(cmp.Compare(h.At, o.At), bySerial(h, o)) < 0 }

// SetHeapIndex implements cow.HeapItem.
func (h *Hold) SetHeapIndex(i int) { h.heapIndex = i }

func bySerial(a, b *Hold) int { return cmp.Compare(a.Serial, b.Serial) }

// Len returns the number of holds.
func (t *Table) Len() int { return len(t.holds) }

// LenOf returns the number of holds that were requested of a budget.
func (t *Table) LenOf(name string) int { return t.perBudget[name] }

// All yields the holds in any order.
func (t *Table) All() iter.Seq[*Hold] { return slices.Values(t.holds) }

// OfAccount yields the holds that draw on an account, in any order.
func (t *Table) OfAccount(a AccountKey) iter.Seq[*Hold] { return maps.Keys(t.byAccount[a]) }

// UnderReserved is OfAccount for the holds that have a Shortfall.
func (t *Table) UnderReserved(a AccountKey) iter.Seq[*Hold] { return maps.Keys(t.short[a]) }

// OfJob returns a copy of the list of a job's holds, oldest first.
func (t *Table) OfJob(id spend.JobID) []*Hold { return slices.Clone(t.byJob[id]) }

// Expired returns a hold that has outlived spend.Lifetime, or nil.
func (t *Table) Expired(now budget.Instant) *Hold {
	if len(t.holds) == 0 || now.Sub(t.holds[0].At) < spend.Lifetime {
		return nil
	}
	return t.holds[0]
}

// Add adds a hold of a job or of a known reporter.
func (t *Table) Add(h *Hold) {
	t.lastHold++
	h.Serial = t.lastHold
	t.index(h)
}

func (t *Table) index(h *Hold) {
	if t.byAccount == nil {
		t.byAccount, t.short, t.byJob = accountIndex{}, accountIndex{}, map[spend.JobID][]*Hold{}
		t.perBudget, t.early = map[string]int{}, map[AccountKey]int{}
	}
	t.holds.Push(h)
	t.countEarly(h, 1)
	t.perBudget[h.Account.Budget]++
	t.byAccount.add(h)
	if h.Shortfall > 0 {
		t.short.add(h)
	}
	r := t.reporters[h.Reporter]
	if h.Job != nil {
		if t.byJob[*h.Job] = append(t.byJob[*h.Job], h); h.Headroom > 0 {
			r.jobs = append(r.jobs, h)
		}
		return
	}
	i, _ := r.search(h.Number)
	r.holds = slices.Insert(r.holds, i, h)
}

// Remove removes a hold.
func (t *Table) Remove(h *Hold) {
	t.holds.Remove(h.heapIndex)
	t.countEarly(h, -1)
	if t.perBudget[h.Account.Budget]--; t.perBudget[h.Account.Budget] == 0 {
		delete(t.perBudget, h.Account.Budget)
	}
	t.byAccount.remove(h)
	t.short.remove(h)
	r := t.reporters[h.Reporter]
	if h.Job == nil {
		i, _ := r.search(h.Number)
		r.holds = slices.Delete(r.holds, i, i+1)
		return
	}
	same := func(o *Hold) bool { return o == h }
	if r != nil {
		r.jobs = slices.DeleteFunc(r.jobs, same)
	}
	t.byJob[*h.Job] = slices.DeleteFunc(t.byJob[*h.Job], same)
	if len(t.byJob[*h.Job]) == 0 {
		delete(t.byJob, *h.Job)
	}
}
