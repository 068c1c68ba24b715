package budget

import (
	"cmp"
	"fmt"
	"math/bits"
	"slices"
	"strconv"
	"strings"
	"time"
)

// LimitAmount is the amount that a plan or a key has instead of the amount of one limit.
type LimitAmount struct {
	// Metric, Per, Kind and Zone name the limit. The last three match any if they are zero. Exactly
	// one limit of the budget must match. The canonical form is that of Limit.ExactSelector.
	Metric string        `json:"metric" cbor:"1,keyasint"`
	Per    time.Duration `json:"per,omitempty" cbor:"2,keyasint,omitempty"`
	Kind   Kind          `json:"kind,omitempty" cbor:"3,keyasint,omitempty"`
	// Zone selects one of several limits that differ only in alignment or zone: by its time zone, or
	// by NoZone if it is not aligned. It needs cluster version 10.
	Zone string `json:"zone,omitempty" cbor:"7,keyasint,omitempty"` // 6 is KeyOverride.For
	// Amount is 0..MaxAmount. An amount of 0 blocks the limit.
	Amount Credits `json:"amount" cbor:"4,keyasint,omitempty"`
	// Burst is the capacity of a token bucket. 0 selects a burst in proportion to the amount.
	Burst Credits `json:"burst,omitempty" cbor:"5,keyasint,omitempty"`
}

// MaxFillRatio bounds the time in which the token bucket of a plan or key fills, as a multiple of
// the time in which the budget's does. A limit keeps all its accounts for the longest such time.
const MaxFillRatio = 16

// Find returns the index of the limit that a names. The error is a *FieldError.
func (a LimitAmount) Find(limits []Limit) (int, error) {
	i, problem := a.find(limits)
	if problem != nil {
		return -1, problem
	}
	return i, nil
}

func (a LimitAmount) find(limits []Limit) (int, *FieldError) {
	at, matches := -1, 0
	for i := range limits {
		if limits[i].Metric != a.Metric {
			continue
		}
		if a.Selector().Matches(limits[i].canonical().ID()) {
			at, matches = i, matches+1
		}
	}
	if matches == 1 {
		return at, nil
	}
	names := make([]string, len(limits))
	for i, l := range limits {
		names[i] = l.canonical().Selector().String()
	}
	return -1, &FieldError{Field: "metric", Value: Quote(a.Selector().String()),
		Allowed: allowedLimitName + strings.Join(names, ", ")}
}

// compare orders amounts like their canonical limits, of which the unaligned one comes first.
func (a LimitAmount) compare(b LimitAmount) int {
	return cmp.Or(cmp.Compare(a.Metric, b.Metric), cmp.Compare(a.Per, b.Per),
		cmp.Compare(a.Kind, b.Kind),
		cmp.Compare(strings.TrimPrefix(a.Zone, NoZone), strings.TrimPrefix(b.Zone, NoZone)))
}

// ResolveAmong is like Resolve, but the result selects only l among the limits of its budget.
func (a LimitAmount) ResolveAmong(l Limit, limits []Limit) LimitAmount {
	a = a.Resolve(l)
	a.Zone = l.ExactSelector(limits).Zone
	return a
}

// Resolve returns a as an amount of the canonical limit l, with all fields but Zone set. If a was
// set for another period, its amount is scaled by the ratio of the periods, rounded down, to at
// least 1. Concurrency limits are not scaled. An amount or burst that l cannot have becomes the
// nearest one that it can.
func (a LimitAmount) Resolve(l Limit) LimitAmount {
	out := LimitAmount{Metric: l.Metric, Per: l.Per, Kind: l.Kind, Amount: a.Amount}
	switch {
	case a.Amount <= 0:
		return out
	case l.Concurrent():
		out.Amount = min(a.Amount, MaxSlotHolders)
	case a.Per > 0 && a.Per != l.Per && a.Kind != KindSlots:
		out.Amount = scale(a.Amount, int64(l.Per), int64(a.Per))
	}
	if l.Refills() {
		out.Amount = max(out.Amount, l.minAmount())
		out.Burst = cmp.Or(a.Burst, scale(l.Burst, int64(out.Amount), int64(l.Amount)))
		out.Burst = min(out.Burst, l.maxBurst(out.Amount))
		if l.With(out).Paced() && !l.Paced() && !a.paces(l) { // only because of rounding
			out.Burst = min(scale(out.Amount, int64(minFill), int64(l.pace()))+1, MaxAmount)
		}
	}
	return out
}

// With returns l with the amount and burst of a, which Resolve returned.
func (l Limit) With(a LimitAmount) Limit {
	if l.Blocked = a.Amount == 0; !l.Blocked {
		l.Amount, l.Burst = a.Amount, a.Burst
	}
	return l
}

// maxBurst returns the largest burst that a key with an amount may have in the token bucket l.
func (l Limit) maxBurst(amount Credits) Credits {
	return min(scale(amount, int64(l.capacity())*MaxFillRatio, int64(l.Amount)),
		scale(amount, int64(MaxPer), int64(l.pace())))
}

// minAmount returns the least amount that a key may have in the token bucket l: the one at which a
// burst of 1 fills within MaxFillRatio.
func (l Limit) minAmount() Credits {
	return (l.Amount + l.capacity()*MaxFillRatio - 1) / (l.capacity() * MaxFillRatio)
}

// scale returns n*num/den, rounded down, within 1..MaxAmount.
func scale(n Credits, num, den int64) Credits {
	hi, lo := bits.Mul64(uint64(n), uint64(num))
	if hi >= uint64(den) {
		return MaxAmount
	}
	q, _ := bits.Div64(hi, lo, uint64(den))
	return Credits(min(max(1, q), uint64(MaxAmount)))
}

// Problem returns why a is not a valid amount of the canonical limit l, or nil.
func (a LimitAmount) Problem(l Limit) *FieldError {
	burst := strconv.FormatInt(int64(a.Burst), 10)
	switch {
	case a.Amount < 0 || a.Amount > MaxAmount:
		return &FieldError{Field: "amount", Value: strconv.FormatInt(int64(a.Amount), 10),
			Allowed: AllowedAmount + ", or 0 to block"}
	case a.Burst < 0 || a.Burst > MaxAmount || a.Burst != 0 && !l.Refills():
		return &FieldError{Field: "burst", Value: burst, Allowed: AllowedBurst}
	case a.Amount == 0 && a.Burst != 0:
		return &FieldError{Field: "burst", Value: burst, Allowed: "none with an amount of 0"}
	case a.Amount == 0:
		return nil
	case l.Refills() && a.Amount < l.minAmount():
		return &FieldError{Field: "amount", Value: strconv.FormatInt(int64(a.Amount), 10),
			Allowed: fmt.Sprintf("at least %d, unless the budget's burst is larger", l.minAmount())}
	case l.Refills() && a.Burst > l.maxBurst(a.Amount):
		return &FieldError{Field: "burst", Value: burst, Allowed: fmt.Sprintf(
			"at most %d: it may take %d times as long to fill as the budget's burst",
			l.maxBurst(a.Amount), MaxFillRatio)}
	}
	l.Amount, l.Burst, l.Lease, l.Blocked = a.Amount, cmp.Or(a.Burst, a.Resolve(l).Burst), 0, false
	if problems := l.canonical().problems(); len(problems) > 0 {
		return problems[0]
	}
	return nil
}

// amountProblems returns the validation errors of the amounts in a field.
func amountProblems(
	field string, amounts []LimitAmount, limits []Limit, allowPaced bool,
) (found []*FieldError) {
	if len(amounts) > MaxLimits {
		return []*FieldError{{Field: field, Value: strconv.Itoa(len(amounts)) + " limits",
			Allowed: fmt.Sprintf("at most %d limits", MaxLimits)}}
	}
	var seen []int
	for n, a := range amounts {
		i, p := a.find(limits)
		switch {
		case p != nil:
		case slices.Contains(seen, i):
			p = &FieldError{Field: "metric", Value: Quote(a.Selector().String()),
				Allowed: "each limit once"}
		case limits[i].Validate() == nil: // an invalid limit has an error of its own
			l := limits[i].canonical()
			if p = a.Problem(l); p == nil && !allowPaced && a.paces(l) {
				p = l.With(a).FillError()
			}
		}
		if seen = append(seen, i); p != nil {
			p.Field = fmt.Sprintf("%s[%d].%s", field, n, p.Field)
			found = append(found, p)
		}
	}
	return found
}
