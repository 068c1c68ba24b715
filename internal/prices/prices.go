// Package prices converts the usage of LLM requests to money, from a price file. All arithmetic is
// in integers. docs/llm-prices.md describes the file.
package prices

import (
	"fmt"
	"math/bits"
	"strings"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/core/budget"
)

// Table holds the prices of models, and implements llm.Prices. It is immutable, and safe for
// concurrent use.
type Table struct {
	exact    map[string]*model
	patterns []pattern // the longest prefix first
}

// pattern is an entry whose name ends with *.
type pattern struct {
	prefix string
	model  *model
}

// model holds the prices of one entry.
type model struct {
	standard tokenPrices
	// long replaces standard for the whole request if it has more than longAbove input tokens.
	// longAbove is 0 if the model has no such tier.
	long      tokenPrices
	longAbove int64
	// audioMinute and webSearch are in microdollars per minute and per search.
	audioMinute, webSearch uint64
}

// tokenPrices are in microdollars per million tokens.
type tokenPrices struct {
	input, output                         uint64
	cacheRead, cacheWrite, cacheWriteHour uint64
	audioInput, audioOutput               uint64
}

// Microdollars returns the price of a request, rounded up once. The result saturates at the largest
// amount of a limit, and negative counts cost nothing. The only error is a model without a price.
// Tokens that were delegated to a model without a price cost as much as those of the named model.
func (t *Table) Microdollars(name string, u dialect.Usage) (int64, error) {
	m := t.find(name)
	if m == nil {
		return 0, fmt.Errorf("model %.128q has no price: add it to the price file", name)
	}
	var cost fraction
	if d := u.Delegated; d.Model != "" {
		if other := t.find(d.Model); other != nil {
			other.addCost(&cost, dialect.Usage{Input: d.Input, CacheRead: d.CacheRead,
				CacheWrite: d.CacheWrite, CacheWriteHour: d.CacheWriteHour, Output: d.Output})
			u.Input, u.Output = minus(u.Input, d.Input), minus(u.Output, d.Output)
			u.CacheRead, u.CacheWrite = minus(u.CacheRead, d.CacheRead), minus(u.CacheWrite, d.CacheWrite)
			u.CacheWriteHour = minus(u.CacheWriteHour, d.CacheWriteHour)
		}
	}
	m.addCost(&cost, u)
	return cost.ceil(), nil
}

func (m *model) addCost(cost *fraction, u dialect.Usage) {
	p := m.standard
	if m.isLong(u) {
		p = m.long
	}
	cost.add(minus(u.Input, u.AudioInput), p.input, million)
	cost.add(u.AudioInput, p.audioInput, million)
	cost.add(minus(u.Output, u.AudioOutput), p.output, million)
	cost.add(u.AudioOutput, p.audioOutput, million)
	cost.add(minus(u.CacheWrite, u.CacheWriteHour), p.cacheWrite, million)
	cost.add(u.CacheWriteHour, p.cacheWriteHour, million)
	cost.add(u.CacheRead, p.cacheRead, million)
	cost.add(u.Seconds, m.audioMinute, 60)
	cost.add(u.WebSearches, m.webSearch, 1)
}

// minus returns a count without a subset of it, and at least 0.
func minus(count, subset int64) int64 { return max(max(count, 0)-max(subset, 0), 0) }

func (t *Table) find(name string) *model {
	if m, ok := t.exact[name]; ok {
		return m
	}
	for _, p := range t.patterns {
		if strings.HasPrefix(name, p.prefix) {
			return p.model
		}
	}
	return nil
}

func (m *model) isLong(u dialect.Usage) bool {
	// Each term is clamped, so that the sum cannot overflow.
	clamp := func(n int64) int64 { return min(max(n, 0), m.longAbove+1) }
	return m.longAbove > 0 && clamp(u.Input)+clamp(u.CacheRead)+clamp(u.CacheWrite) > m.longAbove
}

const (
	million = 1_000_000
	// denominator is a multiple of a million tokens and of 60 seconds.
	denominator = 3 * million
)

// fraction is an exact number of microdollars: a 128-bit numerator over denominator. A count has 63
// bits. The scaled price of a search has at most 62 and the others 56, so a request's terms fit.
type fraction struct{ hi, lo uint64 }

// add adds the cost of count units, of which per units cost price.
func (f *fraction) add(count int64, price, per uint64) {
	hi, lo := bits.Mul64(uint64(max(count, 0)), price*(denominator/per))
	var carry uint64
	f.lo, carry = bits.Add64(f.lo, lo, 0)
	f.hi += hi + carry
}

// ceil returns the fraction rounded up, and at most budget.MaxAmount.
func (f *fraction) ceil() int64 {
	const most = uint64(budget.MaxAmount)
	if f.hi >= denominator { // the quotient needs more than 64 bits
		return int64(most)
	}
	quotient, remainder := bits.Div64(f.hi, f.lo, denominator)
	if quotient < most && remainder > 0 {
		quotient++
	}
	return int64(min(quotient, most))
}
