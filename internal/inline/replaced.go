package inline

import (
	"crypto/sha256"
	"encoding/hex"
	"strconv"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
)

// This file describes the budgets of earlier releases, whose counts the state machine moves to
// shared budgets. They are stored data, so nothing here may change.
//
// Up to 0.3.0, every window had a budget per amount. Release 0.4.0 emulated a first-hit window with
// two shared sliding windows:
//
//   - NAME/start-PERIOD has one charge per key, the marker, which expires when the window ends.
//   - NAME/count-PERIOD has the window's count, in the account that the marker's size selects.

const (
	startInfix, countInfix = "/start-", "/count-"
	// generations is how many accounts of the count budget a key uses in rotation.
	generations = 6
)

// Replacement says which shared budget replaces a budget of an earlier release.
type Replacement struct {
	Shared budget.Budget
	// Counts is empty for a budget per amount. For the start budget of emulated first-hit windows,
	// it is the name of their count budget.
	Counts string
}

// ReplacementOf reports whether b is a window with a budget per amount or a start budget, and what
// replaces it.
func ReplacementOf(b budget.Budget) (Replacement, bool) {
	if !Is(b) || !HasPlainKeys(b) || b.Limits[0].Metric != Metric || b.Limits[0].FirstHit {
		return Replacement{}, false
	}
	namespace, _ := namespaceOf(b)
	shared, ok := Shared(namespace, b.Limits[0])
	if b.Name != shared.Name {
		return Replacement{Shared: shared}, ok
	}
	name, period, _ := strings.CutLast(namespace, startInfix)
	per, err := budget.ParsePer(period)
	if err != nil || b.Name != startBudget(name, per).Name {
		return Replacement{}, false
	}
	shared, _ = Shared(name, budget.Limit{Amount: 1, Per: per, FirstHit: true})
	r := Replacement{Shared: shared, Counts: countBudget(name, per).Name}
	return r, shared.Validate() == nil
}

// HasPlainKeys reports whether a budget has the keys of an inline limit.
func HasPlainKeys(b budget.Budget) bool { return b.SameKeys(budget.Budget{Keyed: true}) }

// CountKey returns the key of an emulated window's account in its count budget.
func CountKey(key string, marker budget.Credits) string {
	suffix := "#" + strconv.Itoa(int(marker%generations))
	if len(key)+len(suffix) > budget.MaxKeyLen {
		sum := sha256.Sum256([]byte(key))
		key = "%" + hex.EncodeToString(sum[:16])
	}
	return key + suffix
}

// startBudget has a shorter period than its windows, because a sliding window adds 0.5 %.
func startBudget(name string, per time.Duration) budget.Budget {
	return sliding(name+startInfix+budget.FormatPer(per), per-per/201+time.Millisecond-1)
}

func countBudget(name string, per time.Duration) budget.Budget {
	return sliding(name+countInfix+budget.FormatPer(per), min(per+per/2, budget.MaxPer))
}

func sliding(namespace string, per time.Duration) budget.Budget {
	b, _ := Shared(namespace,
		budget.Limit{Kind: budget.KindSliding, Amount: 1, Per: per.Truncate(time.Millisecond)})
	return b
}
