package wire

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/leasedv1"
)

func limit(metric string) budget.Limit {
	return budget.Limit{Metric: metric, Kind: budget.KindWindow, Amount: 10, Per: time.Minute}
}

// FuzzAnswer feeds a holder what a node may send: nothing panics, and what is decoded lies within
// the bounds that the holder counts on.
func FuzzAnswer(f *testing.F) {
	for _, seed := range []*leasedv1.AcquireResponse{
		{Outcome: leasedv1.Outcome_OUTCOME_GRANTED, Grants: []*leasedv1.Grant{
			{Lease: 1, Amount: 5, TtlNanos: 1e9}, {Lease: 2, Limit: 1, Amount: 5, TtlNanos: 1e9},
		}},
		{Outcome: leasedv1.Outcome_OUTCOME_DENIED, Denial: &leasedv1.Denial{
			Limit: 1, Left: 3, RetryAfterNanos: 1e9,
		}},
		{Outcome: leasedv1.Outcome_OUTCOME_TOO_LARGE, Limit: 1},
		{Outcome: leasedv1.Outcome_OUTCOME_CHANGED, Revision: 2, Limits: []*leasedv1.Limit{
			{Metric: "x", Amount: 1, PerNanos: 1e9},
		}},
		{Outcome: leasedv1.Outcome_OUTCOME_UNKNOWN_SESSION},
	} {
		data, err := proto.Marshal(seed)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(data)
	}
	limits := []budget.Limit{limit("a"), limit("b")}
	f.Fuzz(func(t *testing.T, data []byte) {
		resp := new(leasedv1.AcquireResponse)
		if proto.Unmarshal(data, resp) != nil {
			return
		}
		h := lease.NewHolder(lease.Config{Session: 1, Limits: limits, DriftPPM: 5000})
		now := lease.Reading{Mono: 1, Wall: 1}
		h.Admit(now, lease.Cost{4, 4})
		request, due := h.Poll(now)
		if !due {
			t.Fatal("nothing to ask for")
		}
		attempt := h.StartAttempt(now)
		answer, err := DecodeAnswer(resp, request)
		if err != nil {
			return
		}
		for _, g := range answer.Grants {
			if g.Limit >= len(limits) || g.Amount < 1 || g.Amount > budget.MaxAmount {
				t.Errorf("accepted grant %+v", g)
			}
		}
		if d := answer.Denial; d != nil && (d.Limit >= len(limits) || d.RetryAfter < 0) {
			t.Errorf("accepted denial %+v", d)
		}
		h.Accept(now, attempt, answer)
		now.Mono += int64(time.Millisecond)
		h.Poll(now)
		h.Close(now)
	})
}

// TestLongWaitsAreBelieved: a limit of the longest period may be told to wait for several of them,
// where it takes the place of another, and an answer that says so is not taken for a broken one.
func TestLongWaitsAreBelieved(t *testing.T) {
	request := lease.Request{Asks: []lease.Ask{{Need: 1, Want: 1}}}
	for wait, ok := range map[time.Duration]bool{
		3 * budget.MaxPer: true, budget.MaxWait: true, budget.MaxWait + 1: false,
	} {
		a, err := DecodeAnswer(&leasedv1.AcquireResponse{
			Outcome: leasedv1.Outcome_OUTCOME_DENIED,
			Denial:  &leasedv1.Denial{RetryAfterNanos: int64(wait)},
		}, request)
		if (err == nil) != ok || ok && a.Denial.RetryAfter != wait {
			t.Errorf("wait of %v: got %+v, %v", wait, a.Denial, err)
		}
	}
}
