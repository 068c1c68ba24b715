package linear

import "slices"

// ofWindows returns what the model can judge of h, and how many operations it cannot: those on
// budgets that had a limit of another kind than a window, at any time, or reservations. The model
// counts what sessions are charged of one window. What others may grant is for the trace checker.
func ofWindows(h History, reservations map[string]History) (rest History, left int) {
	beyond := map[string]bool{}
	for _, of := range reservations {
		for _, op := range of {
			if op.Input.Kind == Reserve {
				beyond[op.Input.Budget] = true
			}
		}
	}
	budgetOf := map[uint64]string{} // by session
	for _, op := range h {
		if id := op.opened(); id > 0 {
			budgetOf[id] = op.Input.Budget
		}
	}
	name := func(op *Op) string {
		if op.Input.Kind == Acquire || op.Input.Kind == GiveBack {
			return budgetOf[op.Input.Session]
		}
		return op.Input.Budget
	}
	other := func(l Limit) bool { return l.Kind != "" && l.Kind != "window" }
	for i := range h {
		told := h[i].Output != nil && slices.ContainsFunc(h[i].Output.Limits, other)
		if told || slices.ContainsFunc(h[i].Input.Limits, other) {
			beyond[name(&h[i])] = true
		}
	}
	if len(beyond) == 0 {
		return h, 0
	}
	for i := range h {
		if beyond[name(&h[i])] {
			left++
		} else {
			rest = append(rest, h[i])
		}
	}
	return rest, left
}
