package fsm

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/ledger"
)

// Credit resets or credits one key's accounts in a budget, not in its parents. It cancels debt
// first. A fixed window takes any amount, until the window ends. A sliding window or a token bucket
// takes at most what the key has used. Slots are not credited: their holders release them.
type Credit struct {
	// ID makes the command idempotent for its budget and key: 1..MaxCreditIDLen bytes. See
	// CreditIDMemory.
	ID     string `cbor:"1,keyasint"`
	Budget string `cbor:"2,keyasint"`
	// Key names the account. Labels may be set instead, and must be exactly those of the budget's key
	// template. Both are empty for a budget without keys.
	Key    string        `cbor:"3,keyasint,omitempty"`
	Labels budget.Labels `cbor:"4,keyasint,omitempty"`
	// Metric, Per, Kind and Zone select limits, and match any limit if they are zero. A reset covers
	// all of them. For a credit they must have one metric, and it goes to the longest.
	Metric string        `cbor:"5,keyasint,omitempty"`
	Per    time.Duration `cbor:"6,keyasint,omitempty"`
	Kind   budget.Kind   `cbor:"7,keyasint,omitempty"`
	Zone   string        `cbor:"10,keyasint,omitempty"`
	// Amount is 1..budget.MaxAmount, or 0 with Reset, which credits all that the key has used.
	Amount budget.Credits `cbor:"8,keyasint,omitempty"`
	Reset  bool           `cbor:"9,keyasint,omitempty"`
	// Refund caps a credit at what the key has used or owes, in a fixed window too.
	Refund bool `cbor:"11,keyasint,omitempty"`
}

// MaxCreditIDLen bounds Credit.ID, in bytes.
const MaxCreditIDLen = 128

// Validate returns the first field of c that is not allowed, whatever the state is.
func (c Credit) Validate() error {
	refuse := func(field string, value any, allowed string) error {
		return &budget.FieldError{Field: field, Value: fmt.Sprint(value), Allowed: allowed}
	}
	switch {
	case len(c.ID) > MaxCreditIDLen || budget.ValidateKey(true, c.ID) != nil:
		return refuse("id", budget.Quote(c.ID),
			fmt.Sprintf("1..%d bytes of UTF-8 without control characters", MaxCreditIDLen))
	case len(c.Metric) > budget.MaxNameLen:
		return refuse("metric", budget.Quote(c.Metric), "the metric of a limit, or none")
	case len(c.Kind) > budget.MaxNameLen:
		return refuse("kind", budget.Quote(string(c.Kind)), "window, sliding or bucket, or none")
	case len(c.Zone) > budget.MaxNameLen:
		return refuse("zone", budget.Quote(c.Zone), "the zone of a limit")
	case c.Reset && c.Refund:
		return refuse("refund", "set together with a reset", "a refund or a reset, not both")
	case c.Reset && c.Amount != 0:
		return refuse("amount", c.Amount, "0 with a reset")
	case !c.Reset && (c.Amount < 1 || c.Amount > budget.MaxAmount):
		return refuse("amount", c.Amount, fmt.Sprintf("1..%d", int64(budget.MaxAmount)))
	case c.Key != "" && len(c.Labels) > 0:
		return refuse("labels", "set together with a key", "a key or labels, not both")
	case c.Key != "":
		return budget.ValidateKey(true, c.Key)
	}
	return c.Labels.Validate()
}

// CreditKey returns the key of the accounts that c names, or why it names none. It returns c.Key if
// the budget does not exist.
func (s *State) CreditKey(c *Credit) (string, error) {
	p := s.budgets[c.Budget]
	switch {
	case p == nil:
		return c.Key, nil
	case p.Keyed && c.Key == "" && len(c.Labels) == 0:
		return "", errors.New("key: must be set, because the budget has keys")
	case len(c.Labels) == 0:
		return c.Key, budget.ValidateKey(p.Keyed, c.Key)
	}
	// An extra label must not satisfy a permission's scope.
	if err := p.template.Fits(c.Labels); err != nil {
		return "", err
	}
	return p.template.Key(c.Labels)
}

// credit applies a Credit to all of its limits, or to none.
func (s *State) credit(c *Credit) Result {
	p := s.budgets[c.Budget]
	if p == nil {
		return Result{Code: CodeUnknownBudget}
	}
	key, err := s.CreditKey(c)
	if err != nil {
		return Result{Code: CodeKeyNotAllowed, Detail: oneLine(err)}
	}
	receipt := newReceipt(c, key, s.t)
	if earlier := s.receipts.byID[receipt.ID]; earlier != nil {
		if earlier.Request != receipt.Request {
			return Result{Code: CodeInvalid, Detail: fmt.Sprintf(
				"id: %s was already used for a different reset or credit of this key", budget.Quote(c.ID))}
		}
		return Result{Code: CodeDone, Revision: p.revision, Credited: earlier.Credited}
	}
	limits, problem := p.creditedLimits(c)
	if problem != "" {
		return Result{Code: CodeInvalid, Detail: problem}
	}
	if !c.Reset && !s.version.before10() {
		limits = longestLimits(limits)
	}
	if refused, is := s.refuseCredit(limits, key); is {
		return refused
	}
	for _, l := range limits {
		open := l.OpenCredits(key)
		receipt.Credited = append(receipt.Credited, l.Credit(key, c.Amount, c.Reset, c.Refund))
		if c.Reset && !s.version.before10() {
			s.carryLeases(l, key, open)
			receipt.Budget, receipt.Key = c.Budget, key
		}
	}
	s.receipts.add(receipt)
	if slices.ContainsFunc(receipt.Credited, func(c LimitCredit) bool { return c.Credited > 0 }) {
		s.reviseKey(p, key) // so that limiters drop cached denials, and waiters are notified
	}
	return Result{Code: CodeDone, Revision: p.revision, Changed: true, Credited: receipt.Credited}
}

// creditedLimits returns the limits that c selects, or says why the selection is not allowed.
func (p *policy) creditedLimits(c *Credit) (limits []*ledger.Limit, problem string) {
	var names []string
	want := budget.Selector{Metric: c.Metric, Per: c.Per, Kind: c.Kind, Zone: c.Zone}
	slots := false
	for _, l := range p.states {
		spec := l.Spec()
		names = append(names, spec.Selector().String())
		switch {
		case !want.Matches(spec.ID()):
		case spec.Concurrent():
			slots = true
		default:
			limits = append(limits, l)
		}
	}
	all := strings.Join(names, ", ")
	switch {
	case len(p.states) == 0:
		return nil, "limit: the budget has no limits of its own; credit its parent instead"
	case len(limits) == 0 && slots:
		return nil, "limit: slots cannot be reset or credited; a slot is free when its holder " +
			"releases it or stops sending heartbeats"
	case len(limits) == 0:
		return nil, "limit: no limit matches; the budget has " + all
	case !c.Reset && slices.ContainsFunc(limits,
		func(l *ledger.Limit) bool { return l.Spec().Metric != limits[0].Spec().Metric }):
		return nil, "metric: must be set, because the budget has several: " + all
	}
	return limits, ""
}

// longestLimits returns the limits with the longest nominal period, so a calendar month ties with
// 30 days. All limits of a tie get a credit, because any of them could otherwise deny its use.
func longestLimits(limits []*ledger.Limit) []*ledger.Limit {
	var longest time.Duration
	for _, l := range limits {
		longest = max(longest, l.Spec().Per)
	}
	return slices.DeleteFunc(limits, func(l *ledger.Limit) bool { return l.Spec().Per < longest })
}

// refuseCredit refuses a Credit for which a table has no room, or that a closed limit would lose.
// Its id then stays unused, so the caller can repeat it later.
func (s *State) refuseCredit(limits []*ledger.Limit, key string) (refused Result, is bool) {
	n := s.ledger.Counts()
	for _, l := range limits {
		if l.Closed() && s.version.has(featureClosedCredits) {
			spec := l.Spec()
			return Result{Code: CodeInvalid, Detail: fmt.Sprintf("limit: %s is closed until "+
				"earlier leases have expired, and takes no reset or credit; repeat the request when it "+
				"is open", spec.Selector())}, true
		}
		offset, account := l.CreditAllocates(key)
		if offset {
			n.Offsets++
		}
		if account {
			n.Accounts++
		}
	}
	switch {
	case n.Offsets > s.bounds.offsets:
		return tableFull("credited accounts", s.bounds.offsets), true
	case n.Accounts > s.maxAccounts():
		return tableFull("accounts", s.maxAccounts()), true
	case !s.receipts.ensureSpace(s.t):
		return Result{Code: CodeFull, Detail: fmt.Sprintf(
			"credit ids: at most %d resets and credits within %s", s.receipts.capacity(),
			budget.FormatPer(minCreditIDMemory))}, true
	}
	return Result{}, false
}
