package pipeline

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/trace"
)

// A grant is admitted only within its life, on both clocks (R5, R6, R7, R10).
func TestOnlyTimelyGrantsAreAdmitted(t *testing.T) {
	const ms = time.Millisecond
	for name, test := range map[string]struct {
		transit, suspend, elapsed time.Duration
		driftPPM, ownPPM          int64
		admitted                  bool
	}{
		"in time":                  {transit: 99 * ms, admitted: true},
		"at the end":               {transit: 100 * ms},
		"in the cluster's margin":  {transit: 90 * ms, driftPPM: 100_000},
		"in the client's margin":   {transit: 90 * ms, ownPPM: 100_000},
		"before the margin":        {transit: 80 * ms, driftPPM: 100_000, admitted: true},
		"after a suspend":          {transit: ms, suspend: time.Hour},
		"with the wall clock back": {transit: 100 * ms, suspend: -time.Hour},
		"decided long ago":         {transit: 50 * ms, elapsed: 50 * ms},
		"over before the response": {elapsed: 200 * ms},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, r *rig) {
				r.cfg.DriftPPM = test.ownPPM
				c := r.decide("ann")
				first := r.next()
				pass(test.transit)
				r.locked(func() { r.suspended = test.suspend })
				response := first.granted(100 * ms)
				response.DriftPPM, response.Elapsed = test.driftPPM, test.elapsed
				first.respond(response)
				if c.returned() != test.admitted {
					t.Fatalf("admitted: got %t, want %t", c.returned(), test.admitted)
				}
				if !test.admitted {
					again := r.next()
					r.wantSent(again, 2, 2, item0(1))
					if lease.Life(again.TTL, max(test.driftPPM, test.ownPPM)) <= test.transit {
						t.Errorf("got a TTL of %s after a round trip of %s", again.TTL, test.transit)
					}
					again.grant(100 * ms)
				}
				r.wantAdmitted(c)
			})
		})
	}
}

func TestARetryRepeatsTheBatchAndIsTimedFromItsOwnSend(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		c := r.decide("ann")
		first := r.next()
		pass(time.Second)
		first.request.Done(errLost)
		pass(20 * time.Millisecond)
		retry := r.next()
		r.wantSent(retry, 1, 1)
		if retry.TTL != first.TTL || !slices.Equal(retry.Items, first.Items) {
			t.Errorf("the retry is %+v, want %+v", retry.Batch, first.Batch)
		}
		response := retry.granted(1100 * time.Millisecond)
		response.Elapsed = time.Second
		retry.respond(response)
		r.wantAdmitted(c)
		want := trace.Event{Kind: trace.KindBatchAdmit, At: c.result.At.Mono, Session: testSession,
			Serial: 1, Attempt: 2, Costs: "requests=1", Elapsed: 1e9}
		if len(r.events) != 3 || r.events[2] != want {
			t.Errorf("got events %+v, want two sends and %+v", r.events, want)
		}
	})
}

func TestAMalformedResponseIsRetried(t *testing.T) {
	inBubble(t, func(_ *testing.T, r *rig) {
		c := r.decide("ann")
		s := r.next()
		one := s.granted(time.Hour).Answers
		for _, response := range []direct.Response{
			{Outcome: lease.Granted},
			{Outcome: lease.Granted, Answers: slices.Concat(one, one)},
			{Outcome: lease.Granted, Answers: one[:len(one)-1]},
			{Outcome: lease.Granted, Answers: direct.AppendAnswer(nil,
				&direct.Answer{Verdict: direct.Granted, Duration: time.Hour})},
			{Outcome: lease.Changed, Session: 1},
		} {
			s.respond(response)
			pass(time.Second)
			s = r.next()
			r.wantSent(s, 1, 1)
		}
		s.grant(time.Hour)
		r.wantAdmitted(c)
	})
}

func TestTheFloorWaitsForTheOldestBatch(t *testing.T) {
	inBubble(t, func(_ *testing.T, r *rig) {
		ann := r.decide("ann")
		first := r.next()
		bob := r.decide("bob")
		pass(minGap)
		second := r.next()
		r.wantSent(second, 2, 1)
		response := second.granted(time.Second)
		response.Confirm = true
		second.respond(response)
		r.wantAdmitted(bob)
		pass(100 * time.Millisecond)
		r.wantNoAttempt()

		first.grant(time.Second)
		r.wantAdmitted(ann)
		pass(10 * time.Millisecond)
		confirmation := r.next()
		r.wantSent(confirmation, 0, 3)
		confirmation.grant(0)
		pass(time.Minute)
		r.wantNoAttempt()
	})
}

func TestTheNextBatchCarriesTheConfirmation(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.decide("ann")
		first := r.next()
		response := first.granted(time.Second)
		response.Confirm = true
		first.respond(response)
		r.decide("bob")
		second := r.next()
		r.wantSent(second, 2, 2)
		second.grant(time.Second)
		pass(time.Minute)
		r.wantNoAttempt()
		if !r.Status().Idle {
			t.Error("the pipeline is not idle")
		}
	})
}

func TestCallersThatLeaveAreNotCharged(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.decide("first")
		first := r.next()
		early, stays, late := r.decide("early"), r.decide("stays"), r.decide("late")
		early.leave()
		first.grant(time.Second)
		second := r.next()
		if got := second.keys(); !slices.Equal(got, []string{"stays", "late"}) {
			t.Fatalf("sent %q, want the callers that still wait", got)
		}
		late.leave()
		second.grant(time.Second)
		r.wantAdmitted(stays)
		r.wantErr(late, context.Canceled)
		if !stays.result.Refunding {
			t.Error("the result does not say that a refund is pending")
		}
		for range 3 { // the refund is repeated until it is answered
			pass(100 * time.Millisecond)
			refund := r.next()
			r.wantSent(refund, 0, 3, direct.ItemID{Serial: 2, Item: 1})
			refund.request.Done(errLost)
		}
		pass(100 * time.Millisecond)
		r.next().grant(0)
		r.decide("next")
		r.wantSent(r.next(), 3, 3)
	})
}

// An abandoned batch may reach the cluster after its refund, unless the floor has passed it.
func TestUnusedGrantsAreRepeatedUntilTheFloorPassesThem(t *testing.T) {
	inBubble(t, func(_ *testing.T, r *rig) {
		r.decide("slow")
		first := r.next()
		leaves := r.decide("leaves")
		pass(minGap)
		abandoned := r.next()
		leaves.leave()
		r.decide("third")
		pass(minGap)
		third := r.next()
		r.wantSent(third, 3, 1, item0(2))
		third.grant(time.Second)
		abandoned.grant(time.Second)
		first.grant(time.Second)
		pass(10 * time.Millisecond)
		r.wantSent(r.next(), 0, 4, item0(2))
	})
}

func TestTheFloorStopsAtUnusedGrantsThatDoNotFit(t *testing.T) {
	var c confirmations
	const batches = direct.MaxUnused/direct.MaxItems + 1
	for serial := uint64(batches); serial > 0; serial-- {
		for i := range direct.MaxItems {
			c.addUnused(direct.ItemID{Serial: serial, Item: i})
		}
	}
	floor, unused := c.attach(batches + 1)
	if floor != batches || len(unused) != direct.MaxUnused {
		t.Fatalf("got floor %d and %d grants, want %d and %d",
			floor, len(unused), batches, direct.MaxUnused)
	}
	if at := c.sendAt(batches+1, 1); at != never {
		t.Error("the same grants are sent again before their response")
	}
	c.acknowledge(floor)
	if floor, unused = c.attach(batches + 1); floor != batches+1 || len(unused) != direct.MaxItems {
		t.Errorf("got floor %d and %d grants, want the last batch", floor, len(unused))
	}
}

func TestATimeoutEndsAllBatches(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		ann := r.decide("ann")
		pass(testTimeout / 2)
		ann.leave() // which must not hide the outage from others
		bob := r.decide("bob")
		pass(testTimeout/2 - 1)
		if bob.returned() {
			t.Fatal("timed out early")
		}
		pass(1)
		r.wantErr(bob, ErrTimeout)
		sent := r.take()
		sent[1].grant(time.Hour) // R9
		if slices.ContainsFunc(r.events, func(e trace.Event) bool {
			return e.Kind == trace.KindBatchAdmit
		}) {
			t.Error("a grant was admitted after it was given up")
		}
	})
}

func TestRetriesAreBounded(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		c := r.decide("ann")
		confirmations := 0
		for range 600 {
			for _, s := range r.take() {
				if s.Serial == 0 {
					confirmations++
				}
				s.request.Done(errLost)
			}
			pass(time.Second)
		}
		r.wantErr(c, ErrTimeout)
		if confirmations != maxFailures {
			t.Errorf("got %d confirmations, want %d", confirmations, maxFailures)
		}

		c = r.decide("ann")
		for i := range uint64(maxLate) {
			s := r.next()
			r.wantSent(s, i+2, i+2, item0(i+1))
			s.grant(0)
		}
		r.wantErr(c, ErrLate)
	})
}

func TestOutcomesOfWholeBatches(t *testing.T) {
	for _, outcome := range []lease.Outcome{
		lease.Changed, lease.UnknownSession, lease.Stale, lease.UnknownBudget,
	} {
		inBubble(t, func(t *testing.T, r *rig) {
			c := r.decide("ann")
			r.next().respond(direct.Response{Outcome: outcome})
			r.wantErr(c, ErrOutdated)
			pass(time.Minute)
			r.wantNoAttempt()
			if !slices.Equal(r.outcomes, []lease.Outcome{outcome}) {
				t.Errorf("reported %v, want %v", r.outcomes, outcome)
			}
		})
	}
}

func TestCloseRefundsWhatIsInFlight(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		ann, bob := r.decide("ann"), r.decide("bob")
		first := r.next()
		unrefunded := make(chan int)
		go func() { unrefunded <- r.terms.session.Close(t.Context()) }()
		refund := r.next()
		r.wantSent(refund, 0, 2, item0(1))
		first.grant(time.Hour)
		for _, c := range []*call{ann, bob, r.decide("late")} {
			r.wantErr(c, rpc.ErrClosed)
		}
		refund.grant(0)
		if n := <-unrefunded; n != 0 {
			t.Errorf("got %d unrefunded grants, want 0", n)
		}
	})
	inBubble(t, func(t *testing.T, r *rig) {
		r.decide("ann")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if n := r.terms.session.Close(ctx); n != 1 {
			t.Errorf("got %d unrefunded grants without a response, want 1", n)
		}
	})
}

// The trace omits a held cost, which the cluster records as a reservation.
func TestADecisionMayNameSeveralBudgets(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		tokens := r.newTerms(8, budget.Limit{Metric: "tokens"})
		held := partOf(tokens, "ann", 5)
		held.Hold = &direct.Hold{Cost: []direct.Cost{{Name: "tokens", N: 5}}, Lifetime: time.Minute}
		c := r.start(partOf(r.terms, "ann", 1), held, partOf(tokens, "org", 9))
		s := r.next()
		s.grant(time.Second)
		r.wantAdmitted(c)
		var costs []string
		for _, e := range r.events[1:] {
			costs = append(costs, e.Costs)
		}
		if len(s.Sessions) != 2 || len(c.result.Balances) != 3 ||
			!slices.Equal(costs, []string{"requests=1", "tokens=0", "tokens=9"}) {
			t.Errorf("got the sessions %v, %+v and the costs %q", s.Sessions, c.result.Answer, costs)
		}
	})
}

func TestAnotherBudgetDoesNotFailACaller(t *testing.T) {
	for name, end := range map[string]func(*Session, *sent){
		"changed": func(_ *Session, s *sent) { s.respond(direct.Response{Outcome: lease.Changed}) },
		"closed": func(carrier *Session, _ *sent) {
			ctx, cancel := context.WithCancel(context.Background())
			cancel()
			carrier.Close(ctx)
		},
	} {
		inBubble(t, func(t *testing.T, r *rig) {
			r.decide("ann")
			r.next().grant(time.Second)
			c := r.start(partOf(r.newTerms(8, budget.Limit{}), "bob", 1))
			end(r.terms.session, r.next())
			pass(minGap)
			all := r.take()
			i := slices.IndexFunc(all, func(s *sent) bool { return s.Serial != 0 })
			if i < 0 || !slices.Equal(all[i].Sessions, []direct.Session{{ID: 8, Revision: 1}}) {
				t.Fatalf("%s: got %d attempts, and no batch of session 8 alone", name, len(all))
			}
			all[i].grant(time.Second)
			r.wantAdmitted(c)
		})
	}
}

func heldPart(r *rig) Part {
	part := partOf(r.terms, "ann", 1)
	part.Hold = &direct.Hold{Lifetime: time.Minute}
	return part
}

// The refund of a late grant is repeated. It cancelled the hold of the next grant, which had the
// same ID and was in use.
func TestEachGrantHasItsOwnHold(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		part := heldPart(r)
		c := r.start(part)
		late := r.next()
		late.grant(0)
		again := r.next()
		again.grant(time.Second)
		r.wantAdmitted(c)
		if id := again.Holds[0].ID; id == late.Holds[0].ID || id != part.Hold.ID {
			t.Errorf("sent the IDs %x and %x, and returned %x", late.Holds[0].ID, id, part.Hold.ID)
		}
	})
}

func TestAGrantWithoutItsHoldIsRefunded(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		c := r.start(heldPart(r))
		s := r.next()
		version9 := s.granted(time.Second)
		version9.Holds = false
		s.respond(version9)
		if !c.returned() || c.err != nil || c.result.Verdict != direct.NeedsLease {
			t.Errorf("got %+v, %v, want NeedsLease", c.result.Answer, c.err)
		}
		pass(10 * time.Millisecond)
		r.wantSent(r.next(), 0, 2, item0(1))
	})
}
