package linear

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// Result is the outcome of a check. Unknown is no success.
type Result string

// The results; of several, the worst counts, which is the last.
const (
	Valid   Result = "valid"
	Unknown Result = "unknown"
	Invalid Result = "invalid"
)

// Verdict says whether a history is linearizable.
type Verdict struct {
	Result Result
	// Account is the one whose operations it is about, and Why says what is wrong with them.
	// Empty if the history is valid.
	Account Account
	Why     string
	// Accounts, Ops and Unanswered count what was checked.
	Accounts, Ops, Unanswered int
	// Reservations counts those that the log held, which are judged one by one.
	Reservations int
	// Beyond counts the operations that were left out, since the model does not know limits of
	// their kinds (see ofWindows) or direct decisions.
	Beyond int

	history History // of the account, or of the reservation
	picture picture // of what does not fit; nil: there is none
}

// picture writes an HTML file that shows how far operations could be put in order, what was left
// out, and all others for comparison.
type picture func(others []porcupine.Annotation, file string) error

func (v Verdict) String() string {
	if v.Result == Valid {
		return fmt.Sprintf("%s: %d operations on %d accounts, %d of them not answered",
			v.Result, v.Ops, v.Accounts, v.Unanswered)
	}
	return fmt.Sprintf("%s: budget %q, key %q: %s", v.Result, v.Account.Budget, v.Account.Key, v.Why)
}

// Check says whether h is linearizable, account by account. All of it has timeout; what takes
// longer is unknown. It must not be called within a synctest bubble.
func Check(h History, timeout time.Duration) Verdict {
	verdict := Verdict{Result: Valid}
	until := time.Now().Add(timeout)
	h, decidedDirectly := withoutDirect(h)
	rest, of := apart(withoutParents(h))
	verdict.checkReservations(of, until)
	if verdict.Result == Invalid {
		return verdict
	}
	h, verdict.Beyond = ofWindows(rest, of)
	parts, problem := byAccount(h)
	if problem != "" {
		verdict.Result, verdict.Why, verdict.history = Unknown, problem, h
		return verdict
	}
	for _, op := range h {
		if op.Input.Kind != TakeOver {
			verdict.Ops++
		}
		if op.Output == nil {
			verdict.Unanswered++
		}
	}
	for account := range decidedDirectly {
		verdict.leaveOut(parts[account])
		delete(parts, account)
	}
	verdict.Accounts = len(parts)
	for _, account := range slices.SortedFunc(maps.Keys(parts), Account.Compare) {
		c := checker{until: until, memory: searchMemory, ops: operations(parts[account])}
		result, why := c.run()
		if result == Invalid && verdict.Result != Invalid ||
			result == Unknown && verdict.Result == Valid {
			verdict.Result, verdict.Account, verdict.Why = result, account, why
			verdict.history, verdict.picture = parts[account], c.picture
		}
	}
	return verdict
}

const (
	// thorough bounds, in real time, the search for all orders of what was under way together.
	// Beyond it the first that fits must do.
	thorough = 200 * time.Millisecond
	// blameBound bounds, in real time, the search for what is to blame.
	blameBound = 20 * time.Second
	// searchMemory is the live heap, in bytes, at which a search ends as Unknown.
	searchMemory = 4 << 30
)

// checker goes through the history of one account, from one instant at which nothing is under way
// to the next: porcupine decides what is between two of them. So time and memory are bounded by
// what is under way at once, and not by all that ever was.
type checker struct {
	until  time.Time             // when it gives up
	ops    []porcupine.Operation // in the order of their calls
	memory uint64                // the live heap at which the search stops, in bytes

	picture picture // of those that fit nowhere
}

// cut is an instant at which nothing is under way.
type cut struct {
	next   int     // the first operation after it
	states *states // that the coordinator can be in
}

// run returns the result, and why it is not Valid.
func (c *checker) run() (Result, string) {
	now := cut{0, newStates([]*state{(&state{corrects: tellsLives(c.ops)}).seal()})}
	sure := now // the last cut of which every state is known
	for now.next < len(c.ops) {
		end := c.quiet(now.next)
		next, found := c.explain(now, end, true)
		all := found != porcupine.Unknown && now == sure
		if found == porcupine.Unknown {
			next, found = c.explain(now, end, false)
		}
		if found == porcupine.Illegal && now != sure {
			next, found = c.explain(sure, end, false)
		}
		switch found {
		case porcupine.Unknown:
			return Unknown, fmt.Sprintf("the search ran out of time or memory, with %d of %d "+
				"operations in order", now.next, len(c.ops))
		case porcupine.Illegal:
			return Invalid, c.blame(sure, end)
		}
		if now = (cut{end, next}); all {
			sure = now
		}
	}
	return Valid, ""
}

// tellsLives reports whether the coordinator tells sessions the lives of their limits. Then limits
// that are removed take returns, and those that come instead grant what is left.
func tellsLives(ops []porcupine.Operation) bool {
	return slices.ContainsFunc(ops, func(op porcupine.Operation) bool {
		out := op.Output.(*Output)
		return out != nil && out.Lives || op.Input.(*command).Opens
	})
}

// quiet returns the end of the operations from begin on that are under way together, or one after
// the other without an instant between.
func (c *checker) quiet(begin int) (end int) {
	over := c.ops[begin].Return
	for end = begin + 1; end < len(c.ops) && c.ops[end].Call <= over; end++ {
		over = max(over, c.ops[end].Return)
	}
	return end
}

// explain finds orders of the operations from a cut to end that explain what was told, and returns
// the states that they lead to: of all orders, for which there may be no time, or of the first.
func (c *checker) explain(from cut, end int, all bool) (*states, porcupine.CheckResult) {
	ops, over := slices.Clone(c.ops[from.next:end]), int64(0)
	for _, op := range ops {
		over = max(over, op.Return)
	}
	// The last operation notes the states, and fits nowhere as long as others are wanted.
	var after []*state
	ops = append(ops, porcupine.Operation{Input: &command{end: &after, more: all},
		Output: &Output{}, Call: over + 1, Return: over + 1})
	left := time.Until(c.until)
	if left <= 0 { // a search would race with its timer
		return nil, porcupine.Unknown
	}
	if all {
		left = min(left, thorough)
	}
	exceeded := false
	model := withMemoryLimit(modelFrom(from.states), c.memory, &exceeded)
	found := porcupine.CheckOperationsTimeout(model, ops, left)
	if found == porcupine.Unknown || exceeded {
		return nil, porcupine.Unknown // and porcupine may be at it yet
	}
	if len(after) > 0 {
		found = porcupine.Ok
	}
	return newStates(after), found
}

// blame says which operation fits nowhere: of those that are left out by the longest order that
// porcupine found, the one that was answered first.
func (c *checker) blame(from cut, end int) string {
	part, model := c.ops[from.next:end], modelFrom(from.states)
	_, info := porcupine.CheckOperationsVerbose(model, part, blameBound)
	c.picture = func(others []porcupine.Annotation, file string) error {
		info.AddAnnotations(others)
		return porcupine.VisualizePath(model, info, file)
	}
	var longest []int
	for _, order := range info.PartialLinearizations()[0] {
		if len(order) > len(longest) {
			longest = order
		}
	}
	first := -1
	for i, op := range part {
		if !slices.Contains(longest, i) && (first < 0 || op.Return < part[first].Return) {
			first = i
		}
	}
	why := "no order of its operations explains what the clients were told"
	if first >= 0 {
		op := part[first]
		why += fmt.Sprintf(": with %d of %d in order, client %d's does not fit: %s",
			from.next+len(longest), len(c.ops), op.ClientId,
			tell(op.Input.(*command), op.Output.(*Output)))
	}
	return why
}
