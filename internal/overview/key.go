package overview

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/internal/impact"
)

// Bounds of the key reports of a document.
const (
	// MaxKeys bounds the reports: a search may name a key of several budgets.
	MaxKeys = 4
	// MaxChanges bounds the audit records of a report.
	MaxChanges = 8
	// MaxHours bounds the length of an hourly usage series.
	MaxHours = 48
	// MaxDays bounds the length of a daily one.
	MaxDays = 31
)

// Key reports whether one key of a budget is throttled, and why.
type Key struct {
	Budget string `json:"budget"`
	Key    string `json:"key"`
	// Known is false if the cluster has no account, settings or usage history of the key.
	Known bool   `json:"known"`
	Plan  string `json:"plan,omitempty"`
	// Blocked says that the whole key is blocked, and Throttled that it gets no new credits.
	Blocked   bool `json:"blocked,omitempty"`
	Throttled bool `json:"throttled"`
	// Shadow says that only shadow limits can deny the key. WouldThrottle replaces Throttled.
	Shadow        bool `json:"shadow,omitempty"`
	WouldThrottle bool `json:"would_throttle,omitempty"`
	// Explanation names the limit that denies the key, and says when that ends.
	Explanation string `json:"explanation"`
	// Limits are those of the budget, and then those of its ancestors.
	Limits []KeyLimit `json:"limits"`
	Usage  []Series   `json:"usage,omitempty"`
	// Changes are the latest audit records that affect the key, the newest first.
	Changes []Change `json:"changes,omitempty"`
}

// KeyLimit is a limit that a key's requests must satisfy, and the account that they draw on.
type KeyLimit struct {
	LimitName
	Key    string `json:"key,omitempty"` // empty: all keys share the account
	Amount int64  `json:"amount"`        // the amount in force, or a token bucket's burst
	Spent  int64  `json:"spent"`         // includes Debt if it is money
	Leased int64  `json:"leased"`        // held by limiters, which may have spent them already
	Left   int64  `json:"left"`
	// Debt is what the key has used beyond the limit. Left is net of it.
	Debt int64 `json:"debt,omitempty"`
	// Setting says where the amount comes from, such as "plan pro". Empty: from the budget.
	Setting string `json:"setting,omitempty"`
	// Shadow says that the limit denies nothing: its budget is in shadow mode, and the key is not
	// blocked there.
	Shadow bool `json:"-"`
	// Shared says that the account is divided among tenants, so a tenant may get less than Left.
	Shared bool `json:"shared,omitempty"`
	// Reason is why the limit denies every request: used_up, opening or blocked. Empty: it does not.
	Reason string `json:"reason,omitempty"`
	// ClearsInMS is when the limit grants again, if it has a Reason. 0: an operator must unblock it.
	ClearsInMS int64 `json:"clears_in_ms,omitempty"`
	// Slots says that the limit is a concurrency limit, which clears when a holder releases a slot.
	Slots bool `json:"slots,omitempty"`
}

// Series is a key's usage of one metric in consecutive UTC hours or days, up to the current one.
type Series struct {
	Metric    string  `json:"metric"`
	By        string  `json:"by"`       // hour or day
	StartMS   int64   `json:"start_ms"` // of Used[0], since 1970 in UTC
	Used      []int64 `json:"used"`
	Uncertain int64   `json:"uncertain,omitempty"` // leased beyond all Used, and possibly spent
	// Incomplete says that the history had no room for the key on some days.
	Incomplete bool `json:"incomplete,omitempty"`
}

// Change is a record of the audit log.
type Change struct {
	WallMS int64  `json:"wall_ms"`
	Client string `json:"client"`
	Text   string `json:"text"`
}

// Explain sets Throttled, WouldThrottle and Explanation from the other fields.
func (k *Key) Explain() {
	enforced, trial := *k, k.Budget
	enforced.Limits = slices.DeleteFunc(slices.Clone(k.Limits),
		func(l KeyLimit) bool { return l.Shadow })
	if enforced.explainEnforced(); enforced.Throttled {
		k.Shadow, k.Throttled, k.Explanation = false, true, enforced.Explanation
		return
	}
	if i := slices.IndexFunc(k.Limits, func(l KeyLimit) bool { return l.Reason != "" }); i >= 0 {
		k.Shadow, trial = true, k.Limits[i].Budget
	}
	if k.explainEnforced(); !k.Shadow {
		return
	}
	k.Throttled, k.WouldThrottle = false, k.Throttled
	k.Explanation = fmt.Sprintf("Budget %s is in shadow mode, so its limits deny nothing. %s",
		trial, k.Explanation)
}

// explainEnforced is Explain as if the budget were enforced. If several limits deny the key, the
// explanation names the one that clears last.
func (k *Key) explainEnforced() {
	denying := slices.DeleteFunc(slices.Clone(k.Limits),
		func(l KeyLimit) bool { return l.Reason == "" })
	if k.Throttled = len(denying) > 0; !k.Throttled {
		k.Explanation = k.explainAdmitted()
		return
	}
	l := slices.MaxFunc(denying, func(a, b KeyLimit) int {
		return cmp.Compare(uint64(a.ClearsInMS-1), uint64(b.ClearsInMS-1)) // 0 is the latest
	})
	clears := "in " + FormatMillis(l.ClearsInMS)
	switch {
	case l.Reason == "blocked":
		what := "The key"
		if !k.Blocked || l.Budget != k.Budget {
			what = "The limit on " + money.Unit(l.Metric) + " " + k.location(l)
		}
		if l.ClearsInMS == 0 {
			k.Explanation = what + " is blocked until an operator removes the block."
		} else {
			k.Explanation = what + " is blocked; the block ends " + clears + "."
		}
	case l.Reason == "opening":
		k.Explanation = fmt.Sprintf("%s is closed after a restore, an edit or a calendar correction; "+
			"it opens %s.", k.subject(l), clears)
	case l.Slots:
		k.Explanation = k.subject(l) + " is exhausted; it clears when a holder releases a slot."
	case l.Debt > 0:
		k.Explanation = fmt.Sprintf("%s is exhausted, with a debt of %s from usage beyond the limit; "+
			"it clears %s at the earliest.", k.subject(l), l.format(l.Debt), clears)
	case l.Leased > 0:
		k.Explanation = fmt.Sprintf("%s is exhausted, except for up to %s in leases and "+
			"reservations; it clears %s.", k.subject(l), l.format(l.Leased), clears)
	default:
		k.Explanation = fmt.Sprintf("%s is exhausted; it clears %s.", k.subject(l), clears)
	}
}

// explainAdmitted describes a key that no limit denies outright.
func (k *Key) explainAdmitted() string {
	if len(k.Limits) == 0 {
		return "The budget has no limits."
	}
	l := slices.MinFunc(k.Limits, func(a, b KeyLimit) int {
		return cmp.Compare(share(a.Left, a.Amount), share(b.Left, b.Amount))
	})
	for _, other := range k.Limits { // the fullest limit of a metric may not be its lowest
		if other.Metric == l.Metric && other.Left < l.Left {
			l = other
		}
	}
	verb := "is"
	if k.Shadow {
		verb = "would be"
	}
	text := fmt.Sprintf("%s has %s left; a request that costs more %s denied.", k.subject(l),
		l.format(l.Left), verb)
	if IsByRequest(l.Amount) {
		text = fmt.Sprintf("Each request carries its own limit of %s; the key has used %s.", l.Text,
			l.format(l.Spent+l.Leased))
	}
	if i := slices.IndexFunc(k.Limits, func(l KeyLimit) bool { return l.Shared }); i >= 0 {
		text += fmt.Sprintf(" Budget %s may reserve its remaining credits for other tenants.",
			k.Limits[i].Budget)
	}
	if !k.Known {
		text = "This key has no usage and no settings. " + text
	}
	return text
}

// IsUndecided reports whether the key has usage of a limit whose amount only its requests know.
func (k *Key) IsUndecided() bool {
	return !k.Throttled && slices.ContainsFunc(k.Limits,
		func(l KeyLimit) bool { return IsByRequest(l.Amount) && l.Spent+l.Leased > 0 })
}

// IsByRequest reports whether a limit's amount is only the ceiling of those that requests carry.
func IsByRequest(amount int64) bool { return amount == int64(budget.RequestAmountCeiling) }

func (k *Key) subject(l KeyLimit) string {
	return fmt.Sprintf("The limit of %s %s", l.WithAmount(l.format(l.Amount)), k.location(l))
}

func (k *Key) location(l KeyLimit) string {
	switch {
	case l.Budget == k.Budget:
		return "in budget " + l.Budget
	case l.Key != "":
		return "for " + budget.Quote(l.Key) + " in parent budget " + l.Budget
	}
	return "in parent budget " + l.Budget
}

// format formats an amount of the limit's metric.
func (l LimitName) format(n int64) string {
	if l.Metric == money.Metric {
		return money.Format(n)
	}
	return impact.Number(n)
}

// FormatMillis formats a duration for a sentence, rounded up to at most two units: "3 h 20 min".
func FormatMillis(ms int64) string {
	const day = 24 * time.Hour
	d := time.Duration(max(1, ms)) * time.Millisecond
	up := func(unit time.Duration) int64 { return int64((d + unit - 1) / unit) }
	switch minutes := up(time.Minute); {
	case d < 100*time.Second:
		return fmt.Sprintf("%d s", up(time.Second))
	case minutes < 100:
		return fmt.Sprintf("%d min", minutes)
	case d > 2*day:
		return fmt.Sprintf("%d days", up(day))
	case minutes%60 == 0:
		return fmt.Sprintf("%d h", minutes/60)
	default:
		return fmt.Sprintf("%d h %d min", minutes/60, minutes%60)
	}
}
