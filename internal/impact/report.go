// Package impact describes what limits would do to traffic if they were enforced. A replay of a log
// and a budget in shadow mode both produce its Report. Demand finds the smallest amount that denies
// nothing. The package uses no clock and no I/O.
package impact

import (
	"cmp"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
)

// Source says where the traffic of a report came from.
type Source string

// The sources of a report.
const (
	SourceReplay Source = "replay"
	SourceShadow Source = "shadow"
)

// Report is the impact of one or more budgets. Its JSON form is a public format.
type Report struct {
	Source Source `json:"source"`
	// From and To are the times of the first and the last request, or zero if there was none.
	From    time.Time `json:"from,omitzero"`
	To      time.Time `json:"to,omitzero"`
	Budgets []Budget  `json:"budgets"`
	// Input is nil unless logs were read.
	Input *Input `json:"input,omitempty"`
	// Notes are sentences about what the report assumes or leaves out.
	Notes []string `json:"notes,omitempty"`
}

// Counts is a number of requests, and how many of them would be denied.
type Counts struct {
	Requests int64 `json:"requests"`
	Denied   int64 `json:"denied"`
}

// Count adds one request.
func (c *Counts) Count(denied bool) {
	c.Requests++
	if denied {
		c.Denied++
	}
}

// Add adds the requests of d.
func (c *Counts) Add(d Counts) {
	c.Requests += d.Requests
	c.Denied += d.Denied
}

// Budget is the impact on the requests to one budget, including denials by its parents.
type Budget struct {
	Name string `json:"name"`
	Counts
	// Keys counts the keys with a request, and AffectedKeys those with a denial. Both are 0 for a
	// budget without keys.
	Keys         int64 `json:"keys"`
	AffectedKeys int64 `json:"affected_keys"`
	// Blocked counts the denials that are due to a block, which no amount prevents.
	Blocked int64   `json:"blocked,omitempty"`
	Limits  []Limit `json:"limits"`
	// TopKeys has the most affected keys: see AddKey.
	TopKeys  []Key    `json:"top_keys,omitempty"`
	Timeline Timeline `json:"timeline,omitzero"`
	Notes    []string `json:"notes,omitempty"`
}

// Limit is the impact of one limit on the keys that get their amount from the same place: the
// budget, a plan, or an override.
type Limit struct {
	// Budget is the budget that defines the limit, which may be a parent.
	Budget string `json:"budget"`
	// Plan names the plan that sets the amount, and Key the key whose override does.
	Plan string `json:"plan,omitempty"`
	Key  string `json:"key,omitempty"`
	// Limit has the amount and burst that apply to these keys.
	Limit budget.Limit `json:"limit"`
	// Denied counts the requests that exceed the limit. A request can exceed several limits.
	Denied int64 `json:"denied"`
	// Smallest is the smallest amount that denies nothing. It is zero if there is none.
	Smallest Amount `json:"smallest,omitzero"`
	// Skipped says in a few words why the limit was not evaluated, and is empty if it was.
	Skipped string `json:"skipped,omitempty"`
}

// Amount is the amount of a limit, and its burst if the limit is a token bucket.
type Amount struct {
	Amount budget.Credits `json:"amount"`
	Burst  budget.Credits `json:"burst,omitempty"`
}

// Key is the impact on one key.
type Key struct {
	Key  string `json:"key"`
	Plan string `json:"plan,omitempty"`
	Counts
	// Blocked is true if a block denied a request of the key.
	Blocked bool `json:"blocked,omitempty"`
	// Needs has the limits of the budget that are too small for the key, each with the smallest
	// amount that denies the key nothing.
	Needs []budget.Limit `json:"needs,omitempty"`
}

// AddKey counts a key, and lists it in TopKeys if it is affected. Call RankKeys after the last key.
func (b *Budget) AddKey(k Key) {
	b.Keys++
	if k.Denied > 0 {
		b.AffectedKeys++
		b.TopKeys = append(b.TopKeys, k)
	}
}

// RankKeys sorts TopKeys by denials, most first, and keeps the first top of them, or all if top is
// 0.
func (b *Budget) RankKeys(top int) {
	slices.SortFunc(b.TopKeys, func(k, m Key) int {
		return cmp.Or(cmp.Compare(m.Denied, k.Denied), cmp.Compare(k.Key, m.Key))
	})
	if top > 0 && len(b.TopKeys) > top {
		b.TopKeys = b.TopKeys[:top]
	}
}

// Input describes the logs of a replay.
type Input struct {
	Files []File `json:"files"`
	// Requests counts the lines that were read as requests, and Unreadable those that could not be.
	Requests   int64 `json:"requests"`
	Unreadable int64 `json:"unreadable"`
	// Problems groups the unreadable lines by cause.
	Problems []Problem `json:"problems,omitempty"`
}

// File is a log and its format.
type File struct {
	Name   string `json:"name"`
	Format string `json:"format"`
}

// Problem is one cause of unreadable lines, with the first few of them.
type Problem struct {
	Cause    string `json:"cause"`
	Count    int64  `json:"count"`
	Examples []Line `json:"examples"`
}

// Line is an unreadable line of a log.
type Line struct {
	File string `json:"file"`
	Line int64  `json:"line"`
	Text string `json:"text,omitempty"`
}
