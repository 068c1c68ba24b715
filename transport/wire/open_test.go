package wire

import (
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/leasedv1"
)

func askingRequest() lease.Request {
	return lease.Request{Session: 1, Seq: 1, Revision: 2, Wait: time.Second, Waited: time.Millisecond,
		Asks:  []lease.Ask{{Need: 1, Want: 5, Due: 2, TTL: time.Minute, Spare: true}},
		Spent: []lease.Spent{{Lease: 1, Amount: 1, Early: time.Second}}}
}

func TestOpeningRequestsRoundTrip(t *testing.T) {
	for _, r := range []lease.Request{askingRequest(), {Open: &lease.Open{Parent: 3}}} {
		same(t, r, EncodeRequest(r), DecodeRequest)
	}
}

func TestMalformedOpeningRequestsAreRejected(t *testing.T) {
	type request = leasedv1.AcquireRequest
	open := &leasedv1.Open{Parent: 3}
	for want, change := range map[string]func(*request){
		"session: is 1, must be 0": func(r *request) { r.Open = open },
		"seq: is 0":                func(r *request) { r.Seq = 0 },
		"open.parent: is 0":        func(r *request) { r.Session, r.Open = 0, &leasedv1.Open{} },
		"must be empty with open":  func(r *request) { r.Session, r.Open = 0, open },
		"wait -1ns":                func(r *request) { r.WaitNanos = -1 },
		"waited -1ns":              func(r *request) { r.WaitedNanos = -1 },
		"asks[0]: due 6":           func(r *request) { r.Asks[0].Due = 6 },
		"asks[0]: ttl -1ns":        func(r *request) { r.Asks[0].TtlNanos = -1 },
		"spent[0].early: is -1ns":  func(r *request) { r.Spent[0].EarlyNanos = -1 },
	} {
		r := EncodeRequest(askingRequest())
		change(r)
		if _, err := DecodeRequest(r); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestNegativeBalancesAreClamped(t *testing.T) {
	answer := EncodeAnswer(lease.Answer{Outcome: lease.Granted,
		Balances: []lease.Balance{{Left: -1, Reset: -1}}})
	got, err := DecodeAnswer(answer, lease.Request{Session: 1})
	if err != nil || got.Balances[0] != (lease.Balance{}) {
		t.Errorf("got %+v, %v, want a balance of zero", got, err)
	}
}
