package wire

import (
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/leasedv1"
)

func openingRequest() lease.Request {
	return lease.Request{Seq: 1, Revision: 2, Wait: time.Second, Waited: time.Millisecond,
		Asks:  []lease.Ask{{Need: 1, Want: 5, Due: 2, TTL: time.Minute, Spare: true}},
		Spent: []lease.Spent{{Lease: 1, Amount: 1, Early: time.Second}},
		Open: &lease.Open{Parent: 3, Serial: 5, Floor: 4, Key: "alice", Close: []lease.SessionID{6, 7},
			Waits: true}}
}

func TestOpeningRequestsRoundTrip(t *testing.T) {
	byKey, byLabels := openingRequest(), openingRequest()
	byLabels.Wait, byLabels.Open.Waits, byLabels.Open.Key = 0, false, ""
	byLabels.Open.Labels = budget.Labels{{Name: "org", Value: "a"}, {Name: "team", Value: "b"}}
	for _, r := range []lease.Request{byKey, byLabels, {Open: &lease.Open{Parent: 3}}} {
		same(t, r, EncodeRequest(r), DecodeRequest)
	}
}

func TestMalformedOpeningRequestsAreRejected(t *testing.T) {
	type request = leasedv1.AcquireRequest
	for want, change := range map[string]func(*request){
		"session: is 1, must be 0": func(r *request) { r.Session = 1 },
		"seq: is 0":                func(r *request) { r.Seq = 0 },
		"open.parent: is 0":        func(r *request) { r.Open.Parent = 0 },
		"open.serial: is 0":        func(r *request) { r.Open.Serial = 0 },
		"open.key: is empty":       func(r *request) { r.Open.Key = "" },
		"open.key":                 func(r *request) { r.Open.Key = "\n" },
		"open.labels: key and":     func(r *request) { r.Open.Labels = map[string]string{"a": "b"} },
		"open.close: 65":           func(r *request) { r.Open.Close = make([]uint64, 65) },
		"wait -1ns":                func(r *request) { r.WaitNanos = -1 },
		"waited -1ns":              func(r *request) { r.WaitedNanos = -1 },
		"asks[0]: due 6":           func(r *request) { r.Asks[0].Due = 6 },
		"asks[0]: ttl -1ns":        func(r *request) { r.Asks[0].TtlNanos = -1 },
		"spent[0].early: is -1ns":  func(r *request) { r.Spent[0].EarlyNanos = -1 },
	} {
		r := EncodeRequest(openingRequest())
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
