package pipeline

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
)

func TestOnASlowNetworkCallersDoNotWaitForTheBatchInFlight(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		const rtt = 160 * time.Millisecond
		r.policy.rtt.Record(rtt)
		r.decide("first")
		first := r.next()
		for range maxInFlight - 1 {
			r.decide("ann")
			r.decide("bob")
			pass(rtt/gapsPerRoundTrip - 1)
			r.wantNoAttempt()
			pass(1)
			if n := r.next().Len(); n != 2 {
				t.Fatalf("got %d items, want 2", n)
			}
		}
		r.decide("last")
		pass(rtt)
		r.wantNoAttempt()
		first.grant(time.Hour)
		r.next()
	})
}

func TestABatchLingersForTheCallersOfTheLastOne(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		const callers = 64
		arrive := func(n int) {
			for range n {
				r.decide("ann")
			}
		}
		arrive(callers)
		r.next().grant(time.Hour) // the first caller was alone
		for _, n := range []int{callers - 1, callers - callers/lingerSlack} {
			s := r.next()
			if s.Len() != n {
				t.Fatalf("got %d items, want %d", s.Len(), n)
			}
			r.decide("bob")
			s.grant(time.Hour)
			r.wantNoAttempt()
			arrive(r.policy.expected - 1)
		}
		r.next().grant(time.Hour)
		r.decide("alone")
		r.wantNoAttempt()
		pass(maxLinger)
		r.next()
	})
}

func TestBatchesAreBounded(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.decide("first")
		r.next()
		for range direct.MaxItems + 1 {
			r.start(partOf(r.terms, "ann", 1))
		}
		if n := r.next().Len(); n != direct.MaxItems {
			t.Errorf("got %d items, want a full batch at once", n)
		}
	})
}

func TestTTLFollowsTheRoundTripAndThePeriod(t *testing.T) {
	sliding := func(per time.Duration) []*Terms {
		return []*Terms{New(Config{}).NewSession(SessionConfig{}).NewTerms(1,
			[]budget.Limit{{Kind: budget.KindSliding, Per: per, Slots: 10}})}
	}
	for _, test := range []struct{ per, rtt, least, most time.Duration }{
		{time.Second, time.Millisecond, 2 * time.Millisecond, 5 * time.Millisecond},
		{time.Second, 100 * time.Millisecond, 110 * time.Millisecond, 150 * time.Millisecond},
		{time.Hour, time.Millisecond, 250 * time.Millisecond, 250 * time.Millisecond},
	} {
		p := policy{rtt: lease.RTT{Smoothed: test.rtt}}
		if got := p.ttl(sliding(test.per), 5000); got < test.least || got > test.most {
			t.Errorf("per %s, round trip %s: got %s, want %s..%s",
				test.per, test.rtt, got, test.least, test.most)
		}
	}
}

func TestJoiningABatchAllocatesNothing(t *testing.T) {
	p := New(Config{Send: func(*rpc.Request) {}, RTT: func() lease.RTT { return lease.RTT{} }})
	defer p.Close()
	p.policy.expected, p.policy.lingerEnd = direct.MaxItems, time.Hour
	terms := p.NewSession(SessionConfig{ID: 1, Timeout: time.Hour}).NewTerms(1, nil)
	part := partOf(terms, "ann", 1)
	if n := testing.AllocsPerRun(100, func() {
		_, _, _ = p.join(&Caller{}, []Part{part})
	}); n != 0 {
		t.Errorf("got %v allocations, want 0", n)
	}
}
