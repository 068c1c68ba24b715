package pipeline

import (
	"context"
	"slices"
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

// A record is repeated with its current age, until shortly before the cluster may forget it.
func TestRecordsAreRepeatedWhileThatChargesThemOnce(t *testing.T) {
	for name, end := range map[string]func(*sent){
		"version 9": (*sent).ignoreUpdates, "lost": func(s *sent) { s.request.Done(errLost) },
	} {
		for silence, kept := range map[time.Duration]bool{12 * time.Hour: true, maxRecordRetry: false} {
			inBubble(t, func(t *testing.T, r *rig) {
				r.Post(newRecord())
				first := r.next()
				pass(silence)
				end(first)
				pass(maxConfirmPause)
				if kept {
					last := r.next()
					if got := last.Updates.Records[0]; got.Age < silence || got.Seq != 1 ||
						got.ID != first.Updates.Records[0].ID {
						t.Errorf("%s: got %+v, want the same record, %s older", name, got, silence)
					}
					last.grant(0)
				}
				r.wantIdle()
				if logged := r.log.Len() > 0; logged == kept {
					t.Errorf("%s: got the log %q", name, &r.log)
				}
			})
		}
	}
}

// A proxy's refusal, or that of a token, dropped the backlog of an outage.
func TestUpdatesOutlastARefusal(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.Post(newRecord())
		r.next().request.Done(&rpc.Refusal{Err: rpc.ErrNotAllowed})
		r.wantNoAttempt()
		pass(time.Hour)
		r.next().grant(0)
		r.wantIdle()
	})
}

// The cluster ignores a record that a later one has overtaken.
func TestARecordTravelsWithAllEarlierOnes(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		next := func(want ...uint64) *sent {
			t.Helper()
			s := r.next()
			var got []uint64
			for _, record := range s.Updates.Records {
				got = append(got, record.Seq)
			}
			if !slices.Equal(got, want) {
				t.Fatalf("got the records %d, want %d", got, want)
			}
			return s
		}
		r.Post(newRecord())
		alone := next(1)
		r.Post(newRecord())
		r.wantNoAttempt()
		r.decide("ann")
		batch := next(1, 2)
		r.Post(newRecord())
		alone.grant(0)
		batch.grant(time.Second)
		pass(maxConfirmPause)
		for _, s := range r.take() { // and the batch's confirmation
			if s.Updates.Len() != 1 || s.Updates.Records[0].Seq != 3 {
				t.Errorf("got %+v, want only the third record", s.Updates)
			}
			s.grant(0)
		}
		r.wantIdle()
	})
}

// A backlog went out one request per round trip, so Close lost most of it.
func TestABacklogOfRecordsIsSentInParallel(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		for range 2 * maxQueues * queueLength {
			r.Post(newRecord())
		}
		pass(time.Second)
		all, ids := r.take(), map[direct.ID]bool{}
		for _, s := range all {
			ids[s.Updates.Records[0].ID] = true
		}
		if len(all) != maxQueues || len(ids) != maxQueues {
			t.Errorf("got %d requests with %d IDs, want %d of each", len(all), len(ids), maxQueues)
		}
		r.decide("ann")
		pass(minGap)
		batch := r.next()
		if batch.Updates != nil {
			t.Errorf("a batch repeats %d records of the backlog", batch.Updates.Len())
		}
		batch.grant(time.Second)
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
