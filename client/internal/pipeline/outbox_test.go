package pipeline

import (
	"context"
	"testing"
	"time"

	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
)

func newRecord() Update {
	return Update{Record: &direct.Record{Budget: "b", Used: []direct.Cost{{Name: "m", N: 1}}}}
}

func (s *sent) ignoreUpdates() { s.respond(direct.Response{Outcome: lease.Granted}) }

func (r *rig) wantIdle() {
	r.t.Helper()
	pass(time.Minute)
	r.wantNoAttempt()
	if !r.Status().Idle || r.outbox.unsent != 0 {
		r.t.Errorf("the pipeline is not idle: %+v", r.outbox)
	}
}

// A record is repeated with its current age. If an attempt may have taken effect, that ends before
// the cluster forgets it.
func TestRecordsAreRepeatedWhileThatChargesThemOnce(t *testing.T) {
	for name, test := range map[string]struct {
		end  func(*sent)
		kept bool
	}{
		"version 9": {(*sent).ignoreUpdates, true},
		"no leader": {func(s *sent) {
			s.request.Done(&rpc.Undecided{Harmless: true, Cause: errLost.Cause})
		}, true},
		"lost": {func(s *sent) { s.request.Done(errLost) }, false},
	} {
		inBubble(t, func(t *testing.T, r *rig) {
			r.Post(newRecord())
			test.end(r.next())
			pass(maxConfirmPause)
			slow := r.next()
			pass(maxRecordRetry)
			slow.request.Done(&rpc.Undecided{Harmless: true, Cause: errLost.Cause})
			pass(2 * maxConfirmPause)
			if test.kept {
				r.next().grant(0) // the probe
				pass(maxConfirmPause)
				last := r.next()
				if age := last.Updates.Records[0].Age; age < maxRecordRetry {
					t.Errorf("%s: got the age %s, want at least %s", name, age, maxRecordRetry)
				}
				last.grant(0)
			}
			r.wantIdle()
			if logged := r.log.Len() > 0; logged == test.kept {
				t.Errorf("%s: got the log %q", name, &r.log)
			}
		})
	}
}

// A proxy's refusal, or that of a token, dropped the backlog of an outage.
func TestUpdatesOutlastARefusal(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.Post(newRecord())
		r.next().request.Done(&rpc.Refusal{Err: rpc.ErrNotAllowed})
		r.wantNoAttempt()
		pass(2 * maxRecordRetry)
		r.next().grant(0)
		r.wantIdle()
	})
}

// A record that was posted in a partition expired, although the cluster had never seen it.
func TestRecordsWaitForAResponse(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.Post(Update{Withdrawn: direct.NewTicket(1)})
		r.next().request.Done(errLost)
		r.Post(newRecord())
		for range 3 {
			pass(maxRecordRetry)
			probe := r.next()
			if len(probe.Updates.Records) > 0 || probe.Validate() != nil {
				t.Fatalf("got %+v, want a valid request without records", probe.Updates)
			}
			probe.request.Done(errLost)
			r.wantNoAttempt()
		}
		pass(maxConfirmPause)
		r.next().grant(0)
		pass(maxConfirmPause)
		last := r.next()
		if len(last.Updates.Records) != 1 {
			t.Errorf("got %+v, want the record", last.Updates)
		}
		last.grant(0)
		r.wantIdle()
	})
}

func TestItemsDoNotOvertakeUpdates(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.Post(Update{Settlement: &direct.Settlement{}})
		alone := r.next()
		r.decide("ann")
		batch := r.next()
		if len(alone.Sessions) != 0 || alone.Updates.Len() != 1 || batch.Updates.Len() != 1 {
			t.Fatalf("got %+v and %+v, want the settlement in both", alone.Batch, batch.Batch)
		}
		batch.grant(time.Second)
		alone.request.Done(errLost)
		r.wantIdle()
	})
}

// A node may apply two batches in any order, so the second was denied what the first had refunded.
func TestItemsDoNotOvertakeTheSettlementsOfAnotherBatch(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.Post(Update{Settlement: &direct.Settlement{}})
		alone := r.next()
		r.decide("ann")
		first := r.next()
		r.decide("bob")
		pass(minGap)
		second := r.next()
		if second.Updates == nil || len(second.Updates.Settlements) != 1 {
			t.Errorf("got %+v, want the settlement in the second batch too", second.Batch)
		}
		second.grant(time.Second)
		first.grant(time.Second)
		alone.grant(0)
		r.wantIdle()
	})
}

// The refusal of a confirmation dropped the updates that it carried.
func TestOnlyTheirOwnRefusalDropsUpdates(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.Post(newRecord())
		ann := r.decide("ann")
		all := r.take()
		all[1].request.Done(errLost)
		ann.leave()
		all[0].request.Done(errLost)
		r.Pipeline.mu.Lock()
		r.outbox.retryAt = 0
		confirmation := r.confirmationLocked(r.terms.session)
		r.Pipeline.mu.Unlock()
		confirmation.Done(&rpc.Refusal{Err: rpc.ErrInvalid})
		pass(2 * maxConfirmPause)
		r.next().request.Done(&rpc.Refusal{Err: rpc.ErrInvalid})
		r.wantIdle()
	})
}

// A renewal's timeout applied to all later attempts, which then failed on a slow network.
func TestARenewalIsTimedFromItsLastAttempt(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		var sentAt lease.Reading
		var life time.Duration
		r.Post(Update{Renewal: &Renewal{Timeout: time.Millisecond,
			Renewed: func(sent lease.Reading, d time.Duration) { sentAt, life = sent, d }}})
		var failedAt lease.Reading
		for range maxHurried {
			s := r.next()
			if s.request.Timeout != time.Millisecond {
				t.Errorf("got the timeout %s, want 1ms", s.request.Timeout)
			}
			failedAt = r.cfg.Now()
			s.request.Done(errLost)
			pass(maxConfirmPause)
		}
		s, answeredAt := r.next(), r.cfg.Now()
		s.respond(direct.Response{Outcome: lease.Granted, Holds: true, DriftPPM: 5000,
			Renewed: []time.Duration{time.Minute}})
		if s.request.Timeout != 0 || life != lease.Life(time.Minute, 5000) ||
			sentAt.Mono <= failedAt.Mono || sentAt.Mono >= answeredAt.Mono {
			t.Errorf("got the timeout %s, and a life of %s from %v", s.request.Timeout, life, sentAt)
		}
	})
}

func TestTheOutboxIsBoundedAndFlushed(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		const posted = 2 * direct.MaxUpdates
		for range posted {
			r.Post(newRecord())
		}
		left, acknowledged := make(chan int, 1), 0
		go func() { left <- r.Flush(t.Context()) }()
		for all := r.take(); len(all) > 0; all = r.take() {
			for _, s := range all {
				acknowledged += s.Updates.Len()
				s.grant(0)
			}
		}
		if n := <-left; n != 0 || acknowledged != posted {
			t.Errorf("%d updates were acknowledged and %d are left, want %d and 0", acknowledged, n, posted)
		}
		for range maxUpdates {
			r.Post(Update{Withdrawn: direct.NewTicket(1)})
		}
		if r.Post(newRecord()) {
			t.Errorf("the outbox takes more than %d updates", maxUpdates)
		}
	})
}

func TestFlushReportsWhatIsLeft(t *testing.T) {
	for want, end := range map[time.Duration]func(*sent){
		0: (*sent).ignoreUpdates, time.Second: func(s *sent) { s.request.Done(errLost) },
	} {
		inBubble(t, func(t *testing.T, r *rig) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			r.Post(newRecord())
			start, left := time.Now(), make(chan int, 1)
			go func() { left <- r.Flush(ctx) }()
			end(r.next())
			if n := <-left; n != 1 || time.Since(start) != want {
				t.Errorf("got %d left after %s, want 1 after %s", n, time.Since(start), want)
			}
		})
	}
}

func TestAWithdrawalIsSentOnce(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.Post(Update{Withdrawn: direct.NewTicket(1)})
		s := r.next()
		if len(s.Withdrawn) != 1 {
			t.Errorf("got %+v, want a withdrawal", s.Batch)
		}
		s.request.Done(errLost)
		r.wantIdle()
	})
}
