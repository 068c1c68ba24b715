package linear

import (
	"cmp"
	"slices"

	"github.com/anishathalye/porcupine"
)

// operations prepares an account's history for porcupine, in the order of their calls. A call that
// was not answered is one that is done at once: the model has it wait for its effect. Porcupine
// would have to try every place for it in every order of all others.
func operations(h History) []porcupine.Operation {
	waiters := queued(h)
	h = decided(withoutUnlogged(h, waiters))
	horizon := h.dates()
	h = slices.DeleteFunc(h, func(op Op) bool { return op.repeats() })
	before, after := numbers(h), alike(h)
	revisions := ranks(h, (*Op).revision)
	instants := ranks(h, func(op *Op) int64 { return op.at })
	claimed, latest, until := claimed(h), latest(h), h.untils()
	due, hasDeadline := deadlines(h), make([]bool, len(h))
	for _, d := range due {
		hasDeadline[d.op] = true
	}
	gapless := gaplessSpans(h)
	postponeCloses(h)
	all := make([]porcupine.Operation, 0, len(h))
	settled := map[int64]*command{}
	for i, op := range h {
		c := &command{Input: op.Input, number: i, until: op.until, horizon: horizon,
			before: before(op), after: after[op.request()], earlier: [2]int{revisions(&op), instants(&op)},
			claimed: claimed, latest: latest(&op), queued: waiters,
			deadlines: due, gaplessSpans: gapless, hasDeadline: hasDeadline[i]}
		if op.at > 0 {
			c.until = op.at
		}
		end := op.Return
		if op.Output == nil {
			end = op.Call
			if op.Settled > 0 {
				s := settled[op.Settled]
				if s == nil {
					s = &command{Input: Input{Kind: settle}, claimed: claimed, until: until(op.Settled),
						latest: latest(&Op{Return: op.Settled})}
					settled[op.Settled] = s
					all = append(all, porcupine.Operation{Input: s, Call: op.Settled,
						Output: &Output{Answer: Done}, Return: op.Settled})
				}
				s.settled = append(s.settled, i)
			}
		}
		all = append(all, porcupine.Operation{ClientId: op.Client, Input: c, Call: op.Call,
			Output: op.Output, Return: end})
	}
	slices.SortFunc(all, func(a, b porcupine.Operation) int {
		return cmp.Or(cmp.Compare(a.Call, b.Call), cmp.Compare(a.Return, b.Return),
			cmp.Compare(a.ClientId, b.ClientId))
	})
	return all
}

// numbers finds out which number of a session, or of a lease, was handed out before those that an
// operation was told, of all that anybody was told.
func numbers(h History) func(Op) uint64 {
	var sessions, leases []uint64
	for _, op := range h {
		if op.Output == nil {
			continue
		}
		if op.Input.Kind == OpenSession {
			sessions = append(sessions, op.Output.Session)
		}
		for _, g := range op.Output.Grants {
			leases = append(leases, g.Lease)
		}
	}
	slices.Sort(sessions)
	slices.Sort(leases)
	return func(op Op) uint64 {
		all, number := sessions, uint64(0)
		switch {
		case op.Output == nil:
			return 0
		case op.Input.Kind == OpenSession:
			number = op.Output.Session
		case len(op.Output.Grants) > 0:
			all, number = leases, op.Output.Grants[0].Lease
		}
		if i, _ := slices.BinarySearch(all, number); i > 0 {
			return all[i-1]
		}
		return 0
	}
}

// revision grows with that of the budget when an operation had its effect, if that was told; or 0.
// The change that began a revision is before all else that was told it.
func (op *Op) revision() int64 {
	out := op.Output
	switch {
	case out == nil || out.Revision == 0:
		return 0
	case op.Input.Kind == PutBudget && out.Changed:
		return int64(2 * out.Revision)
	}
	return int64(2*out.Revision + 1)
}

// ranks counts the operations of which something that only grows was less than of a given one; -1:
// that is not known of it.
func ranks(h History, of func(*Op) int64) func(*Op) int {
	var all []int64
	for i := range h {
		if n := of(&h[i]); n > 0 {
			all = append(all, n)
		}
	}
	slices.Sort(all)
	return func(op *Op) int {
		n := of(op)
		if n == 0 {
			return -1
		}
		i, _ := slices.BinarySearch(all, n)
		return i
	}
}
