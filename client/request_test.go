package client

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/fake"
)

type admitter interface {
	Admit(context.Context, Request) (Result, error)
	Status() Status
}

// withAdmitter runs test with a Limiter or a Key that has 3 jobs per minute, or 3 slots.
func withAdmitter(t *testing.T, keyed, slots bool, test func(t *testing.T, a admitter)) {
	t.Helper()
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		limit := perMinute("jobs", 3)
		if slots {
			limit.Kind = budget.KindSlots
		}
		f.PutBudget(budget.Budget{Name: "api", Keyed: keyed, Limits: []budget.Limit{limit}})
		if !keyed {
			test(t, open(t, c, "api"))
			return
		}
		k, err := c.Keyed(t.Context(), "api")
		if err != nil {
			t.Fatal(err)
		}
		test(t, k.For("ann"))
	})
}

// callMethod calls a method with those of args that it takes, and collects its results.
func callMethod(a admitter, name string, args ...any) (res Result, err error) {
	method := reflect.ValueOf(a).MethodByName(name)
	var in []reflect.Value
	for param := range method.Type().Ins() {
		i := slices.IndexFunc(args, func(a any) bool { return reflect.TypeOf(a).AssignableTo(param) })
		in = append(in, reflect.ValueOf(args[i]))
	}
	for _, out := range method.Call(in) {
		switch v := out.Interface().(type) {
		case Result:
			res = v
		case Decision:
			res.Decision = v
		case *Reservation:
			res.Reservation = v
		case *Slot:
			res.Slot = v
		case error:
			err = v
		}
	}
	return res, err
}

// TestWrappersAgreeWithAdmit makes the same calls through each method and through Admit, on two
// clusters, and compares the errors, what is held, the waiting times, quotas and counters.
func TestWrappersAgreeWithAdmit(t *testing.T) {
	const byName, byNumber, one = 0, 1, 2 // how a method takes its cost
	for _, m := range []struct {
		name string
		cost int
		wait WaitPolicy
		hold Hold
	}{
		{"Allow", one, NoWait, HoldNothing},
		{"AllowN", byNumber, NoWait, HoldNothing},
		{"AllowCost", byName, NoWait, HoldNothing},
		{"Decide", byNumber, WaitForDecision, HoldNothing},
		{"DecideCost", byName, WaitForDecision, HoldNothing},
		{"Wait", byNumber, WaitForCredits, HoldNothing},
		{"WaitCost", byName, WaitForCredits, HoldNothing},
		{"DecideReserve", byName, WaitForDecision, HoldReservation},
		{"TryReserve", byName, WaitForDecision, HoldReservation},
		{"Reserve", byName, WaitForCredits, HoldReservation},
		{"TrySlot", one, NoWait, HoldSlot},
		{"DecideSlot", one, WaitForDecision, HoldSlot},
		{"DecideSlotCost", byName, WaitForDecision, HoldSlot},
		{"AcquireSlot", one, WaitForCredits, HoldSlot},
		{"AcquireSlotCost", byName, WaitForCredits, HoldSlot},
	} {
		play := func(keyed bool, method string) (log []string) {
			withAdmitter(t, keyed, m.hold == HoldSlot, func(t *testing.T, a admitter) {
				for _, n := range []int64{1, 1, 4, -1, 0, 2, 1, 1, 1, 1} {
					cost, r := Cost{"jobs": n}, Request{N: n, Wait: m.wait, Hold: m.hold}
					if m.cost == one {
						r.N = 1
					} else if m.cost == byName || n == 0 {
						r.N, r.Cost = 0, cost
					}
					synctest.Wait()
					start := time.Now()
					res, err := callMethod(a, method, within(t, 2*time.Second), n, cost, r)
					if err == nil && res.Verdict != 0 {
						err = res.Err()
					}
					if denied, is := errors.AsType[*DeniedError](err); is && m.hold == HoldSlot &&
						denied.RetryAfter != 0 {
						t.Errorf("%s: got %v, want no retry time for a slot", method, err)
					}
					if !strings.HasPrefix(m.name, "Allow") && !strings.HasPrefix(m.name, "Decide") {
						res.Decision = Decision{} // the method may not return one
					}
					log = append(log, fmt.Sprintln(n, err, res.Reservation != nil, res.Slot != nil,
						time.Since(start), res.Verdict, res.Quota()))
				}
				c := a.Status().Counters
				if key, is := a.(Key); is {
					c = key.keys.Status().Counters
				}
				log = append(log, fmt.Sprintln(c.Admitted, c.Denied, c.Pending, c.TooLarge, c.Invalid))
				if c.Admitted == 0 {
					t.Errorf("%s admitted nothing: %s", method, log)
				}
			})
			return log
		}
		for _, keyed := range []bool{false, true} {
			if got, want := play(keyed, m.name), play(keyed, "Admit"); !slices.Equal(got, want) {
				t.Errorf("%s, keyed %t: got\n%s\nand from Admit\n%s", m.name, keyed, got, want)
			}
		}
	}
}

func TestAdmitRejectsMalformedRequests(t *testing.T) {
	for _, keyed := range []bool{false, true} {
		withAdmitter(t, keyed, false, func(t *testing.T, a admitter) {
			for message, r := range map[string]Request{
				"Request.N: 0 is not allowed; use at least 1 unless Cost is set": {},
				"Request.N: 2 is not allowed; use only 0 if Cost is set":         {N: 2, Cost: Cost{"jobs": 1}},

				"Request.Cost: missing; want a cost by name":          {N: 1, Hold: HoldReservation},
				"Request.Wait: 4 is not allowed; use WaitForDecision": {N: 1, Wait: 4},
				"Request.Hold: 3 is not allowed; use HoldNothing":     {N: 1, Hold: 3},

				"Request.Wait: NoWait is not allowed": {Cost: Cost{"jobs": 1}, Wait: NoWait,
					Hold: HoldReservation},
			} {
				res, err := a.Admit(t.Context(), r)
				wantErr(t, err, ErrInvalid)
				if !errors.As(err, new(*budget.FieldError)) || !strings.Contains(err.Error(), message) ||
					res.Verdict != 0 || res.Budget != "api" {
					t.Errorf("got %+v, %v; want no verdict and %q", res, err, message)
				}
			}
			if k, ok := a.(Key); ok && k.lookup() != nil {
				t.Error("a malformed request opened the key")
			}
			// These are well-formed, and do not fit the budget.
			for _, r := range []Request{{N: -1}, {Cost: Cost{}}, {N: 1, Hold: HoldSlot}} {
				res, err := a.Admit(t.Context(), r)
				if err != nil || !errors.Is(res.Err(), ErrCost) || res.Slot != nil {
					t.Errorf("%+v: got %+v, %v; want the verdict Invalid", r, res, err)
				}
			}
			for _, name := range []string{
				"AllowCost", "DecideCost", "WaitCost", "Reserve", "TryReserve", "DecideReserve",
				"AcquireSlotCost", "DecideSlotCost",
			} {
				if res, err := callMethod(a, name, t.Context(), Cost(nil)); !errors.Is(
					decisionError(res.Decision, err), ErrCost) {
					t.Errorf("%s of a nil Cost: got %v, %v; want ErrCost", name, res.Verdict, err)
				}
			}
		})
	}
	for _, zero := range []admitter{&Limiter{}, Key{}} {
		res, err := zero.Admit(t.Context(), Request{Cost: Cost{"jobs": 1}, Hold: HoldReservation})
		if err != nil || res.Verdict != Closed || res.Reservation != nil {
			t.Errorf("zero %T: got %+v, %v; want Closed", zero, res, err)
		}
	}
}

// Only Admit takes a context with NoWait.
func TestAdmitWithCanceledContext(t *testing.T) {
	for _, keyed := range []bool{false, true} {
		withAdmitter(t, keyed, false, func(t *testing.T, a admitter) {
			ctx, cancel := context.WithCancel(t.Context())
			cancel()
			res, err := a.Admit(ctx, Request{N: 1, Wait: NoWait})
			wantErr(t, err, context.Canceled)
			if res.Verdict != 0 || res.Budget != "api" || a.Status().Counters.Admitted != 0 {
				t.Errorf("got %+v, want no verdict and no admission", res)
			}
		})
	}
}

func TestAdmitOnSlotsSuggestsHoldSlot(t *testing.T) {
	withAdmitter(t, false, true, func(t *testing.T, a admitter) {
		res, err := a.Admit(t.Context(), Request{N: 1})
		err = decisionError(res.Decision, err)
		if !errors.Is(err, ErrCost) || !strings.Contains(err.Error(), "Admit with HoldSlot") {
			t.Errorf("got %v, want ErrCost with advice for Admit", err)
		}
	})
}

// A rejection has a nil Reservation and Slot. A Cancel or Release that is deferred before the
// check of the verdict must not panic.
func TestNilReservationAndSlot(t *testing.T) {
	var res Result
	r, s := res.Reservation, res.Slot
	r.Cancel()
	s.Release()
	wantErr(t, r.Settle(Cost{"jobs": 1}), ErrSettled)
	wantErr(t, s.Err(), ErrSlotLost)
	if r.Quota().Known() || s.Quota().Known() || len(r.Cost()) != 0 {
		t.Errorf("got %+v, %+v and %v, want no quota and no cost", r.Quota(), s.Quota(), r.Cost())
	}
	for _, lost := range []<-chan struct{}{r.Lost(), s.Lost()} {
		select {
		case <-lost:
		default:
			t.Error("Lost returned an open channel")
		}
	}
}

func TestWaitPolicyAndHoldPrintTheirNames(t *testing.T) {
	got := fmt.Sprint(WaitForDecision, WaitForCredits, NoWait, WaitWhileAvailable, WaitPolicy(4),
		HoldNothing, HoldReservation, HoldSlot, Hold(3))
	want := "WaitForDecision WaitForCredits NoWait WaitWhileAvailable WaitPolicy(4) " +
		"HoldNothing HoldReservation HoldSlot Hold(3)"
	if got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
