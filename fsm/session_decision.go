package fsm

import (
	"slices"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// decision is the answer to a request, and the cluster time at which it was given.
type decision struct {
	At     budget.Instant `cbor:"1,keyasint"`
	Result acquireResult  `cbor:"2,keyasint"`
	// KeyBlocks has bit i set if Result.Limits[i].KeyBlocked is, which a limit's encoding omits. It is
	// 0 before version 10.
	KeyBlocks uint64 `cbor:"3,keyasint,omitempty"`
}

func (s *State) newDecision(r *Result) decision {
	d := decision{At: s.t, Result: compactResult(r)}
	for i := range r.Limits {
		if r.Limits[i].KeyBlocked && !s.version.before10() {
			d.KeyBlocks |= 1 << i
		}
	}
	return d
}

// limits returns the limits that the session was told, which are the same on a restored replica.
func (d decision) limits() []budget.Limit {
	limits := slices.Clone(d.Result.Limits)
	for i := range limits {
		limits[i].KeyBlocked = d.KeyBlocks>>i&1 == 1
	}
	return limits
}

// acquireResult has the fields of Result that a decision can set, with the same encoding. Every
// session stores one, so it leaves out the fields of other commands.
type acquireResult struct {
	Code     Code               `cbor:"1,keyasint"`
	Session  lease.SessionID    `cbor:"3,keyasint,omitempty"`
	Revision uint64             `cbor:"4,keyasint,omitempty"`
	Limits   []budget.Limit     `cbor:"5,keyasint,omitempty"`
	Grants   []lease.Grant      `cbor:"6,keyasint,omitempty"`
	Denial   *lease.Denial      `cbor:"7,keyasint,omitempty"`
	Limit    int                `cbor:"8,keyasint,omitempty"`
	Levels   budget.Levels      `cbor:"14,keyasint,omitempty"`
	Rules    *budget.Rules      `cbor:"20,keyasint,omitempty"`
	Lives    []uint64           `cbor:"21,keyasint,omitempty"`
	Parts    []lease.PartsGrant `cbor:"41,keyasint,omitempty"`
	Refusal  Refusal            `cbor:"-"`
}

func compactResult(r *Result) acquireResult {
	return acquireResult{r.Code, r.Session, r.Revision, r.Limits, r.Grants, r.Denial, r.Limit,
		r.Levels, r.Rules, r.Lives, r.Parts, r.Refusal}
}

func (r *acquireResult) expand() Result {
	return Result{Code: r.Code, Session: r.Session, Revision: r.Revision, Limits: r.Limits,
		Grants: r.Grants, Denial: r.Denial, Limit: r.Limit, Levels: r.Levels, Rules: r.Rules,
		Lives: r.Lives, Parts: r.Parts, Refusal: r.Refusal}
}

// answer returns the decision as a retry is told it at t: with what is left of its durations (R5).
func (d decision) answer(t budget.Instant) Result {
	passed := t.Sub(d.At)
	r := d.Result.expand()
	if d.KeyBlocks != 0 {
		r.Limits = d.limits()
	}
	r.Grants = slices.Clone(r.Grants)
	for i := range r.Grants {
		r.Grants[i].TTL -= passed
	}
	r.Parts = slices.Clone(r.Parts)
	for i := range r.Parts {
		r.Parts[i].TTL = max(0, r.Parts[i].TTL-passed)
	}
	if r.Denial != nil {
		denial := *r.Denial
		denial.RetryAfter -= passed
		if denial.Refilled > 0 {
			denial.Refilled = max(1, denial.Refilled-passed)
		}
		r.Denial = &denial
	}
	return r
}
