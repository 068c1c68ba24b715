package linear

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/leased-io/leased/transport/leasedv1"
)

// To its callers, a reservation that the log holds is an object of its own: whatever its budget
// has, it is charged by one call and settled by one, and all others are told of that. So each has a
// history and a model of its own. What is charged to the accounts is for the trace checker.

// Holding is a reservation as a client is told of it.
type Holding struct {
	State string // "" if it is open, and then what became of it
	Seq   uint64 // of the call that charged it
	Used  string // once it is not open any more
}

// ofReservation reports whether calls of the kind are about a reservation that the log holds.
func (k Kind) ofReservation() bool { return k >= Reserve && k <= GetReservation }

// onReservation returns a request as an input, if it is about a reservation.
func onReservation(req any) (Input, bool) {
	switch m := req.(type) {
	case *leasedv1.ReserveRequest:
		return Input{Kind: Reserve, Reservation: fmt.Sprintf("%x", m.GetId()), Budget: m.GetBudget(),
			Seq: m.GetSeq(), Cost: m.GetCost()}, true
	case *leasedv1.SettleRequest:
		return Input{Kind: SettleReservation, Reservation: fmt.Sprintf("%x", m.GetId()),
			Cost: m.GetUsed(), Close: m.GetCancel()}, true
	case *leasedv1.GetReservationRequest:
		return Input{Kind: GetReservation, Reservation: fmt.Sprintf("%x", m.GetId())}, true
	}
	return Input{}, false
}

// reserved returns the response to such a request as an output.
func reserved(resp any) (Output, bool) {
	var r *leasedv1.Reservation
	switch m := resp.(type) {
	case *leasedv1.ReserveResponse:
		switch r = m.GetReservation(); {
		case m.GetDenied() != nil:
			return Output{Answer: Denied}, true
		case m.GetTooLarge() != nil:
			return Output{Answer: TooLarge}, true
		}
	case *leasedv1.SettleResponse:
		r = m.GetReservation()
	case *leasedv1.GetReservationResponse:
		r = m.GetReservation()
	default:
		return Output{}, false
	}
	h := Holding{Seq: r.GetSeq()}
	if r.GetState() != leasedv1.ReservationState_RESERVATION_STATE_OPEN {
		h.State, h.Used = r.GetState().String(), fmt.Sprint(r.GetUsed())
	}
	return Output{Answer: Done, Holding: &h}, true
}

// holding is the state of the model of one reservation: it is not there before it is charged.
type holding struct {
	is bool
	Holding
}

const (
	isSettled   = "RESERVATION_STATE_SETTLED"
	isCancelled = "RESERVATION_STATE_CANCELLED"
	isExpired   = "RESERVATION_STATE_EXPIRED"
)

// transition is a possible effect of a call on a reservation.
type transition struct {
	next holding
	told *Holding // the response; nil: there is no such reservation, or the call was rejected
}

// after returns the possible effects of a call on a reservation of that cost.
func (h holding) after(in *Input, cost map[string]int64) (all []transition) {
	closed := func(state string, used map[string]int64) holding {
		return holding{true, Holding{state, h.Seq, fmt.Sprint(used)}}
	}
	tell := func(n holding) {
		t := transition{next: n}
		if n.is {
			t.told = &n.Holding
		}
		all = append(all, t)
	}
	switch {
	case in.Kind == Reserve && (!h.is || h.State == "" && in.Seq > h.Seq):
		// What it is for may not begin any more, or it may: the call knows, and the model does not.
		tell(h)
		tell(holding{true, Holding{Seq: in.Seq}})
		all = append(all, transition{next: h}) // a rejected retry leaves the reservation open
	case in.Kind == SettleReservation && h.is && h.State == "" && in.Close:
		none := maps.Clone(cost)
		for name := range none {
			none[name] = 0
		}
		tell(closed(isCancelled, none))
	case in.Kind == SettleReservation && h.is && h.State == "":
		used := maps.Clone(cost)
		maps.Copy(used, in.Cost)
		tell(closed(isSettled, used))
	default:
		tell(h)
	}
	return all
}

// fits reports whether a client can have been told out, where told is what is to tell.
func (out *Output) fits(told *Holding) bool {
	if told == nil {
		return out.Answer != Done
	}
	return out.Answer == Done && *out.Holding == *told
}

// modelOf is a reservation of that cost, as porcupine takes it.
func modelOf(cost map[string]int64) porcupine.Model {
	model := porcupine.NondeterministicModel{
		Init: func() []any { return []any{holding{}} },
		Step: func(s, in, out any) (next []any) {
			all := []holding{s.(holding)}
			if h := all[0]; h.is && h.State == "" { // its lifetime may be over
				all = append(all, holding{true, Holding{isExpired, h.Seq, fmt.Sprint(cost)}})
			}
			for _, h := range all {
				for _, t := range h.after(in.(*Input), cost) {
					if o := out.(*Output); o == nil || o.fits(t.told) {
						next = append(next, t.next)
					}
				}
				if out.(*Output) == nil { // it may never have had an effect
					next = append(next, h)
				}
			}
			return next
		},
		DescribeOperation: func(in, out any) string {
			return fmt.Sprintf("%+v -> %+v", *in.(*Input), out)
		},
	}
	return model.ToModel()
}

// apart takes the calls about reservations out of a history.
func apart(h History) (rest History, of map[string]History) {
	of = map[string]History{}
	for _, op := range h {
		if id := op.Input.Reservation; op.Input.Kind.ofReservation() {
			of[id] = append(of[id], op)
		} else {
			rest = append(rest, op)
		}
	}
	return rest, of
}

// checkReservations judges each reservation by itself.
func (v *Verdict) checkReservations(of map[string]History, until time.Time) {
	for _, id := range slices.Sorted(maps.Keys(of)) {
		h := of[id]
		slices.SortFunc(h, func(a, b Op) int { return cmp.Compare(a.Call, b.Call) })
		var cost map[string]int64
		ops, over := make([]porcupine.Operation, len(h)), int64(0)
		for _, op := range h {
			over = max(over, op.Call+1, op.Return, op.Settled)
		}
		for i := range h {
			op := &h[i]
			if op.Input.Kind == Reserve {
				cost = op.Input.Cost
			}
			end := op.Return
			if op.Output == nil {
				end = cmp.Or(op.Settled, over)
				v.Unanswered++
			}
			ops[i] = porcupine.Operation{ClientId: op.Client, Input: &op.Input, Output: op.Output,
				Call: op.Call, Return: end}
		}
		v.Reservations++
		v.Ops += len(h)
		model := modelOf(cost)
		result := map[porcupine.CheckResult]Result{porcupine.Ok: Valid, porcupine.Unknown: Unknown,
			porcupine.Illegal: Invalid}[porcupine.CheckOperationsTimeout(model, ops,
			max(1, time.Until(until)))]
		if result == Valid || v.Result == Invalid || v.Result == result {
			continue
		}
		v.Result, v.Account, v.history = result, Account{Budget: h[0].Input.Budget}, h
		v.Why = fmt.Sprintf("no order explains what clients were told of reservation %.8s: %s", id,
			listed(ops, model))
	}
}

// listed is what clients were told of a reservation.
func listed(ops []porcupine.Operation, model porcupine.Model) (text string) {
	for _, op := range ops {
		text += fmt.Sprintf("\n%d..%d client %d: %s", op.Call, op.Return, op.ClientId,
			model.DescribeOperation(op.Input, op.Output))
	}
	return text
}
