package client

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/transport/leasedv1"

	"google.golang.org/grpc/codes"

	"github.com/leased-io/leased/lease"
)

func slotsPer(amount budget.Credits, per time.Duration) budget.Limit {
	return budget.Limit{Metric: "jobs", Kind: budget.KindSlots, Amount: amount, Per: per}
}

func acquire(t testing.TB, l *Limiter) *Slot {
	t.Helper()
	s, err := l.AcquireSlot(within(t, time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// gone reports whether a slot said that it is lost.
func gone(s *Slot) bool {
	select {
	case <-s.Lost():
		return true
	default:
		return false
	}
}

// TestSlotsAreHeldUntilReleased: no more than there are, for as long as it takes, and whoever
// waits has one soon after it was released elsewhere.
func TestSlotsAreHeldUntilReleased(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("work", slotsPer(2, 8*time.Second))
		here, there := open(t, c, "work"), open(t, newClient(t, f), "work")
		first, second := acquire(t, here), acquire(t, there)
		// At its deadline, a waiter retries once per round trip until its goroutine runs. Round trips
		// take no virtual time, so the calls are counted just before.
		calls := make(chan int, 1)
		time.AfterFunc(time.Minute-time.Nanosecond, func() { calls <- len(f.Calls()) })
		if _, err := here.AcquireSlot(within(t, time.Minute)); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("a third slot of two: got %v, want to wait until the deadline", err)
		}
		if n := <-calls; n > 60 {
			t.Errorf("%d calls in a minute", n)
		}
		if first.Err() != nil || second.Err() != nil || gone(first) || gone(second) {
			t.Fatal("a slot was lost that heartbeats were to keep")
		}
		time.AfterFunc(10*time.Second, second.Release)
		before := time.Now()
		third := acquire(t, here)
		if took := time.Since(before); took < 10*time.Second || took > 12*time.Second {
			t.Errorf("got the slot after %v, and it was released after 10s", took)
		}
		if st := here.Status().Limits[0]; st.InUse != 2 || st.Live != 0 {
			t.Errorf("got %+v, want both in use", st)
		}
		third.Release()
		third.Release()
		first.Release()
		pass(2 * time.Second)
		if n := f.Used("work", "", 0); n != 0 {
			t.Errorf("%d slots are out, and none is in use", n)
		}
	})
}

// TestSlotIsLostBeforeOthersHaveIt: a holder that is cut off says so before anybody else is granted
// its slot, and not before half of its time is over; its Release does nothing then.
func TestSlotIsLostBeforeOthersHaveIt(t *testing.T) {
	bubble(t, 3, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("work", slotsPer(1, 9*time.Second))
		cut, other := open(t, c, "work"), open(t, newClient(t, f), "work")
		s := acquire(t, cut)
		pass(20 * time.Second)
		f.Intercept(func(ctx context.Context, req any, decide func() (any, error)) (any, error) {
			if r, is := req.(interface{ GetSession() uint64 }); is &&
				r.GetSession() == uint64(cut.cache.session) {
				<-ctx.Done()
				return nil, fake.Refuse(codes.Unavailable, "CUT_OFF", "nobody hears you")
			}
			return decide()
		})
		since := time.Now()
		taken := make(chan time.Duration, 1)
		go func() {
			o, err := other.AcquireSlot(within(t, time.Minute))
			taken <- time.Since(since)
			if err == nil {
				o.Release()
			}
		}()
		<-s.Lost()
		lost := time.Since(since)
		if lost < 5*time.Second || s.Err() == nil {
			t.Errorf("lost after %v, %v", lost, s.Err())
		}
		wantErr(t, s.Err(), ErrSlotLost)
		if had := <-taken; had < lost || had > 9*time.Second+3*time.Second {
			t.Errorf("lost after %v, and taken by another after %v", lost, had)
		}
		s.Release()
		if got := cut.Status(); got.Counters.SlotsLost != 1 || got.Limits[0].InUse != 0 {
			t.Errorf("got %+v", got)
		}
		f.Intercept(nil)
		acquire(t, cut).Release()
	})
}

// TestSleepLosesSlots: after a suspend the clocks say that a slot is lost, whatever the timers do.
func TestSleepLosesSlots(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, _ *Client) {
		f.Put("work", slotsPer(1, time.Minute))
		asleep := int64(0)
		c := newClient(t, f, WithClock(func() lease.Reading {
			now := time.Now().UnixNano()
			return lease.Reading{Mono: now, Wall: now + asleep}
		}))
		l := open(t, c, "work")
		s := acquire(t, l)
		l.cache.mu.Lock()
		asleep = int64(time.Minute)
		l.cache.mu.Unlock()
		wantErr(t, s.Err(), ErrSlotLost)
		if !gone(s) {
			t.Error("and does not say so")
		}
	})
}

// TestCloseLosesSlots, and gives nothing back of them: the work may go on.
func TestCloseLosesSlots(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("work", slotsPer(2, time.Minute))
		l := open(t, c, "work")
		s, released := acquire(t, l), acquire(t, l)
		released.Release()
		if err := l.Close(within(t, time.Second)); err != nil {
			t.Fatal(err)
		}
		if !gone(s) || gone(released) {
			t.Errorf("lost: %t in use, %t released", gone(s), gone(released))
		}
		if f.Used("work", "", 0) == 0 {
			t.Error("the slot in use was given back")
		}
	})
}

// TestTrySlot never waits, and asks for what it misses.
func TestTrySlot(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("work", slotsPer(1, time.Minute))
		l := open(t, c, "work")
		s, d := l.TrySlot()
		if want(t, d, Pending); s != nil {
			t.Fatal("a slot without credits")
		}
		pass(100 * time.Millisecond)
		beforeAnyAnswer(f, func() {
			s, d = l.TrySlot()
			want(t, d, Allowed)
			_, d = l.TrySlot()
			want(t, d, Pending)
		})
		pass(100 * time.Millisecond)
		_, d = l.TrySlot()
		want(t, d, Denied)
		s.Release()
		_, d = l.TrySlot()
		want(t, d, Allowed)
	})
}

// TestSlotsAndCreditsAreNotTheSame: what is given back is not admitted for good, and the other way
// round.
func TestSlotsAndCreditsAreNotTheSame(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("work", slotsPer(5, time.Minute))
		f.Put("llm", perMinute("requests", 5))
		work, llm := open(t, c, "work"), open(t, c, "llm")
		want(t, work.Allow(), Invalid)
		wantErr(t, work.Allow().Err(), ErrCost)
		_, err := llm.AcquireSlot(within(t, time.Second))
		wantErr(t, err, ErrCost)
		_, err = work.AcquireSlotCost(within(t, time.Second), Cost{"jobs": 6})
		wantErr(t, err, ErrTooLarge)
		if got := err.Error(); got != `leased: budget "work": cost 6 exceeds the 5 slots of jobs` {
			t.Errorf("got %q", got)
		}
		_, err = work.AcquireSlotCost(within(t, time.Second), nil)
		wantErr(t, err, ErrCost)
		three, err := work.AcquireSlotCost(within(t, time.Second), Cost{"jobs": 3})
		if err != nil || work.Status().Limits[0].InUse != 3 {
			t.Fatalf("got %v, %+v", err, work.Status())
		}
		three.Release()
		if work.Status().Limits[0].InUse != 0 {
			t.Errorf("got %+v after the release of all", work.Status())
		}
	})
}

// TestSlotsFailOpen: what is taken without the coordinator is outside the bound, is never lost, and
// is nothing to give back.
func TestSlotsFailOpen(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("work", slotsPer(1, time.Minute))
		l := open(t, c, "work", FailOpen())
		f.Node("a:1").Kill()
		s := acquire(t, l)
		pass(2 * time.Minute)
		if s.Err() != nil || l.Status().Counters.FailedOpen != 1 || l.Status().Limits[0].InUse != 0 {
			t.Errorf("got %v, %+v", s.Err(), l.Status())
		}
		s.Release()
	})
}

// TestAChangeOfLimitsAndSlots: a limit that is lowered keeps its slots, one of another kind does
// not, and a waiter hears that there are slots no more.
func TestAChangeOfLimitsAndSlots(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("work", slotsPer(2, 8*time.Second))
		l := open(t, c, "work")
		s, other := acquire(t, l), acquire(t, l)
		f.Put("work", slotsPer(1, 8*time.Second))
		pass(20 * time.Second)
		if s.Err() != nil || other.Err() != nil {
			t.Fatal("a lower limit took a slot from its holder")
		}
		f.Put("work", perMinute("jobs", 5))
		_, err := l.AcquireSlot(within(t, time.Minute))
		wantErr(t, err, ErrCost)
		if !gone(s) || !gone(other) {
			t.Error("slots outlived their limit")
		}
	})
}

func TestEditedPeriodKeepsHeldSlots(t *testing.T) {
	for _, per := range []time.Duration{2 * time.Second, time.Minute} {
		bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
			f.Put("work", slotsPer(2, 8*time.Second))
			l, elsewhere := open(t, c, "work"), open(t, newClient(t, f), "work")
			first, second := acquire(t, l), acquire(t, l)
			f.Put("work", slotsPer(2, per))
			_, err := elsewhere.AcquireSlot(within(t, 3*time.Minute))
			wantErr(t, err, context.DeadlineExceeded)
			if gone(first) || gone(second) {
				t.Fatalf("per %v: the edit revoked a slot", per)
			}
			first.Release()
			acquire(t, elsewhere)
			if n := f.Used("work", "", 0); n != 2 || gone(second) {
				t.Errorf("per %v: %d slots are held, want 2", per, n)
			}
		})
	}
}

// TestDecideSlot: the caller gets a free slot on its first call, a denial if there is none, and a
// slot that another process has just released.
func TestDecideSlot(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("work", slotsPer(3, time.Minute))
		here, there := open(t, c, "work"), open(t, newClient(t, f), "work")
		decideSlots := func(l *Limiter, n int64, v Verdict) *Slot {
			t.Helper()
			start := time.Now()
			s, d, err := l.DecideSlotCost(t.Context(), Cost{"jobs": n})
			want(t, d, v)
			if err != nil || (s != nil) != d.Allowed() || time.Since(start) > 10*time.Millisecond {
				t.Fatalf("got %v, %v with %v after %v", s, err, v, time.Since(start))
			}
			return s
		}
		two := decideSlots(here, 2, Allowed)
		if q := two.Quota(); q.Limit != 3 || q.Remaining != 1 || q.Reset != 0 {
			t.Errorf("got %+v", q)
		}
		decideSlots(there, 2, Denied)
		decideSlots(there, 4, TooLarge)
		if s, d, err := there.DecideSlot(t.Context()); s == nil {
			t.Fatalf("got %v, %v for the last slot", d.Err(), err)
		}
		two.Release()
		pass(10 * time.Millisecond)
		decideSlots(there, 2, Allowed)
	})
}

// A slot that no local caller needs goes back at once, also when a reservation held it.
func TestReleasedSlotGoesBackAtOnce(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("work", slotsPer(1, time.Minute))
		l := open(t, c, "work")
		wantFree := func(after string) {
			t.Helper()
			synctest.Wait()
			if n := f.Used("work", "", 0); n != 0 {
				t.Errorf("%d slots are leased after %s", n, after)
			}
		}
		s := acquire(t, l)
		pass(time.Second)
		s.Release()
		wantFree("Release")
		r, err := l.Reserve(t.Context(), Cost{"jobs": 1})
		if err != nil {
			t.Fatal(err)
		}
		pass(time.Second)
		r.Cancel()
		wantFree("Cancel")
	})
}

// The holder relies on its old, longer lease if the response to a heartbeat is lost.
func TestShorterPeriodFreesNoSlotEarly(t *testing.T) {
	bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
		f.Put("work", slotsPer(1, time.Minute))
		l, elsewhere := open(t, c, "work"), open(t, newClient(t, f), "work")
		first := acquire(t, l)
		revision := f.Put("work", slotsPer(1, 2*time.Second))
		var cutOff atomic.Uint64 // the first holder's session
		f.Intercept(func(ctx context.Context, req any, decide func() (any, error)) (any, error) {
			r, _ := req.(*leasedv1.AcquireRequest)
			renews := len(r.GetAsks()) > 0 && r.GetAsks()[0].GetKeep() > 0 && r.GetRevision() == revision
			if renews && cutOff.CompareAndSwap(0, r.GetSession()) {
				_, _ = decide() // its response is lost
			} else if r.GetSession() == 0 || r.GetSession() != cutOff.Load() {
				return decide()
			}
			<-ctx.Done()
			return nil, ctx.Err()
		})
		second, err := elsewhere.AcquireSlot(within(t, 3*time.Minute))
		if f.Intercept(nil); err != nil || !gone(first) {
			t.Fatalf("got %v, want a slot only after the first one is lost", err)
		}
		second.Release()
	})
}

func TestEditedTemplateKeepsHeldSlots(t *testing.T) {
	put := func(f *fake.Cluster, template string) {
		f.PutBudget(budget.Budget{Name: "work", Keyed: true, Template: template,
			Limits: []budget.Limit{slotsPer(1, 8*time.Second)}})
	}
	for template, key := range map[string]string{
		"{user}/{org}": "ann/acme", "{a}/{b}": "acme/ann", "{key}": "acme/ann", "{org}": "acme",
	} {
		bubble(t, 1, func(t *testing.T, f *fake.Cluster, c *Client) {
			put(f, "{org}/{user}")
			k, err := c.Keyed(t.Context(), "work")
			if err != nil {
				t.Fatal(err)
			}
			labels := map[string]string{"org": "acme", "user": "ann"}
			slot, err := k.ForLabels(labels).AcquireSlot(within(t, time.Minute))
			if err != nil {
				t.Fatal(err)
			}
			put(f, template)
			pass(time.Minute)
			if n := f.Used("work", key, 0); gone(slot) || n != 1 {
				t.Errorf("%q: got %v, and %d slots of %q, want it held", template, slot.Err(), n, key)
			}
			slot.Release()
			pass(time.Minute)
			if n := f.Used("work", key, 0); n != 0 {
				t.Errorf("%q: %d slots are held after the release", template, n)
			}
		})
	}
}
