package ledger

import (
	"strings"

	"github.com/leased-io/leased/budget"
)

// Without Rules.ResizedBuckets, raising a burst adds no tokens. The added capacity is missing until
// it has been refilled, but it is not usage. So the usage of a bucket is measured against its
// baseline: the bucket that the key would have without any usage. Only reports depend on it.

// baseline is a token bucket without usage. The fields are those of budget.Account.
type baseline struct {
	Tokens budget.Credits `cbor:"1,keyasint,omitempty"`
	Parts  uint64         `cbor:"2,keyasint,omitempty"`
	At     budget.Instant `cbor:"3,keyasint,omitempty"`
}

// reportedUsage returns the usage to report for key, whose account a was advanced to t.
func (l *Limit) reportedUsage(a *budget.Account, key string, t budget.Instant) budget.Credits {
	spec := l.ForKey(key)
	used := spec.Used(*a, l.externalCharges(a, key, t))
	if l.spec.Refills() {
		used -= spec.Capacity() - l.baselineAt(key, t).Tokens
	}
	return max(0, used)
}

// baselineAt returns the baseline of key's bucket at t.
func (l *Limit) baselineAt(key string, t budget.Instant) baseline {
	spec, rates := l.ForKey(key), l.keyRateHistory(key)
	b := l.accounts.baseline(key)
	for i := 0; b == nil && i < len(l.past); i++ {
		b = l.past[i].baseline(key)
	}
	if b == nil && len(rates) == 0 {
		return baseline{Tokens: spec.Capacity(), At: t}
	}
	unused := unusedBucket(&spec, rates, rates, t)
	if b != nil {
		unused = budget.Account{Tokens: b.Tokens, Parts: b.Parts, At: b.At}
	}
	unused = advanceResizing(&spec, unused, rates, rates, 0, t)
	return baseline{Tokens: min(unused.Tokens, spec.Capacity()), Parts: unused.Parts, At: t}
}

// preserveBaseline stores prev, the baseline of key from before its settings changed, because the
// limit has no rate history for single keys. The key must have an account in the current window.
func (l *Limit) preserveBaseline(key string, prev baseline) {
	if !l.ledger.rules.BucketBaselines {
		return
	}
	delete(l.accounts.baselines, key)
	if min(prev.Tokens, l.ForKey(key).Capacity()) != l.baselineAt(key, l.now()).Tokens {
		l.accounts.setBaseline(key, &prev)
	}
}

// raiseBaseline raises key's baseline to the level of its bucket. A reset or credit can fill the
// bucket above the baseline, which would hide as much of the later usage.
func (l *Limit) raiseBaseline(key string) {
	if !l.ledger.rules.BucketBaselines || l.NeedsAccount(key) {
		return
	}
	t := l.now()
	if a := l.accountAt(key, t); a.Tokens > l.baselineAt(key, t).Tokens {
		l.advanceBucket(key) // moves the account to the current window
		l.accounts.setBaseline(key, &baseline{Tokens: a.Tokens, Parts: a.Parts, At: t})
	}
}

// moveBaseline moves key's baseline with its account to the current window, unless it is full by t.
func (l *Limit) moveBaseline(key string, from *table, t budget.Instant) {
	if b := from.baseline(key); b != nil && t.Sub(b.At) <= l.retention() {
		l.currentTable().setBaseline(key, b)
	}
}

// baseline returns the baseline that was recorded for key, or nil.
func (t *table) baseline(key string) *baseline {
	if t == nil {
		return nil
	}
	return t.baselines[key]
}

func (t *table) setBaseline(key string, b *baseline) {
	if t.baselines == nil {
		t.baselines = map[string]*baseline{}
	}
	t.baselines[strings.Clone(key)] = b // the key may be part of a long string
}
