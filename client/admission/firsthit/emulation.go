// Package firsthit upgrades the first-hit windows of inline limits. From cluster version 9 on, such
// a window is an account of a limit with budget.Limit.FirstHit. Before that, agents emulate it with
// two sliding windows:
//
//   - The start limit holds one charge per key, the marker, which expires when the window ends. Its
//     size encodes the window's generation. Two markers never fit, so the cluster picks one winner
//     among agents that race to start a window.
//   - The count limit has one account per key and generation. Its charges outlast the window, so
//     the bound of a sliding window holds for all requests of that window.
//
// An emulated window stays in use until it ends, so its count survives the upgrade. A Tracker knows
// for which limits there may be one. Package admission makes the requests.
package firsthit

import (
	"strconv"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/accountkey"
)

const (
	// generations is how many accounts a key uses in rotation. An account is reused after five
	// periods at the earliest, when even the lease of a crashed agent has stopped counting.
	generations = 6
	// MaxMarker is the largest marker, and less than any two together.
	MaxMarker = 2*generations - 1

	startInfix, countInfix = "/start-", "/count-"
)

// Window is a key's emulated window. The base budget is the inline limit's own.
type Window struct {
	// Marker is 0 if no window is open. Otherwise the window lasts until End.
	Marker budget.Credits
	End    time.Time

	// Base is the name of the base budget.
	Base string
	// UseBase says that the base budget decides: the key is blocked there, or an operator has edited
	// that budget.
	UseBase bool
	// Amount is the key's amount in the base budget, which an override may have lowered.
	Amount budget.Credits
	// Carried is what other callers have used in the base budget. It counts until CarriedEnd.
	Carried    budget.Credits
	CarriedEnd time.Time
}

// Marker returns the marker of a window that starts now. The clock only rotates the generations. If
// it is wrong, a window may inherit the count of an earlier one, but never admits more.
func Marker(now time.Time, per time.Duration) budget.Credits {
	return budget.Credits(generations + max(0, now.UnixNano())/int64(per)%generations)
}

// CountKey returns the key of a window's account in the count limit.
func CountKey(key string, marker budget.Credits) string {
	suffix := "#" + strconv.Itoa(int(marker%generations))
	if len(key)+len(suffix) > budget.MaxKeyLen {
		key = accountkey.Hash(key)
	}
	return key + suffix
}

// StartLimit returns the namespace and the inline limit that hold the markers.
func StartLimit(name string, per time.Duration, amount budget.Credits) (string, *budget.Limit) {
	// A sliding window adds 0.5 % to its period, which a fixed window does not.
	shortened := (per - per/201 + time.Millisecond - 1).Truncate(time.Millisecond)
	return name + startInfix + budget.FormatPer(per), sliding(shortened, amount)
}

// IsStartLimit reports whether an inline budget has a namespace that StartLimit returns.
func IsStartLimit(name string) bool {
	i := strings.LastIndex(name, startInfix)
	if i < 0 {
		return false
	}
	period, _, _ := strings.Cut(name[i+len(startInfix):], "/")
	_, err := budget.ParsePer(period)
	return err == nil
}

// CountLimit returns the namespace and the inline limit that hold the counts. The extra half period
// covers requests that are in flight when their window ends.
func CountLimit(name string, per time.Duration, amount budget.Credits) (string, *budget.Limit) {
	extended := min(per+per/2, budget.MaxPer).Truncate(time.Millisecond)
	return name + countInfix + budget.FormatPer(per), sliding(extended, amount)
}

func sliding(per time.Duration, amount budget.Credits) *budget.Limit {
	return &budget.Limit{Kind: budget.KindSliding, Amount: amount, Per: per,
		Slots: int(min(budget.DefaultSlots, per/budget.MinPer))}
}

// ParseNamespace returns the period for which StartLimit or CountLimit derives a namespace from
// name, and whether it is CountLimit. The period is 0 if neither does.
func ParseNamespace(name, namespace string) (per time.Duration, isCount bool) {
	for _, infix := range []string{startInfix, countInfix} {
		if text, found := strings.CutPrefix(namespace, name+infix); found {
			if per, err := budget.ParsePer(text); err == nil {
				return per, infix == countInfix
			}
		}
	}
	return 0, false
}
