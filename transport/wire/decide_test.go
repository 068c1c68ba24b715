package wire

import (
	"math"
	"reflect"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/leasedv1"
)

func exampleBatch() direct.Batch {
	return direct.Batch{Sessions: []direct.Session{{ID: 7, Revision: 3}, {ID: 8, Revision: 4}},
		Serial: 5, Floor: 2, TTL: time.Second, Unused: []direct.ItemID{{Serial: 1, Item: 9}},
		Items: direct.AppendItem(nil, direct.Part{Session: 1, Key: "k", Cost: []budget.Credits{1}})}
}

// The fields that the leader sets are not on the wire, so a client cannot choose them.
func TestDecideRoundTrip(t *testing.T) {
	sent := exampleBatch()
	sent.Reserved, sent.Forbidden = []direct.Reserved{{Amount: 1}}, []int{0}
	if got, err := DecodeDecide(EncodeDecide(sent)); err != nil ||
		!reflect.DeepEqual(got, exampleBatch()) {
		t.Errorf("got %+v, %v, want %+v", got, err, exampleBatch())
	}
	want := direct.Response{Outcome: lease.Changed, Session: 1, Revision: 9, Answers: []byte{1},
		Elapsed: time.Second, Confirm: true, DriftPPM: 100}
	if got, err := DecodeDecided(EncodeDecided(want)); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
}

func TestMalformedDecideRequests(t *testing.T) {
	type request = leasedv1.DecideRequest
	for want, spoil := range map[string]func(*request){
		"sessions: has 0":     func(r *request) { r.Sessions = nil },
		"sessions: 65":        func(r *request) { r.Sessions = make([]*leasedv1.DecideSession, 65) },
		"sessions[1].session": func(r *request) { r.Sessions[1].Session = 0 },
		"unused: 4097":        func(r *request) { r.Unused = make([]*leasedv1.UnusedGrant, 4097) },
		"unused[0].item":      func(r *request) { r.Unused[0].Item = math.MaxUint32 },
		"items[0]":            func(r *request) { r.Items = r.GetItems()[:3] },
		"ttl":                 func(r *request) { r.TtlNanos = -1 },
	} {
		r := EncodeDecide(exampleBatch())
		spoil(r)
		if _, err := DecodeDecide(r); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("got %v, want an error about %s", err, want)
		}
	}
}

func TestMalformedDecideResponses(t *testing.T) {
	const granted = leasedv1.Outcome_OUTCOME_GRANTED
	for want, r := range map[string]*leasedv1.DecideResponse{
		"outcome: is 99":             {Outcome: 99},
		"outcome: is OUTCOME_DENIED": {Outcome: leasedv1.Outcome_OUTCOME_DENIED},
		"session":                    {Outcome: granted, Session: direct.MaxSessions},
		"elapsed":                    {Outcome: granted, ElapsedNanos: -1},
		"max clock drift":            {Outcome: granted, DriftPpm: -1},
	} {
		if _, err := DecodeDecided(r); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("got %v, want an error about %s", err, want)
		}
	}
}

// The largest batch fits a request, and the answers to the fullest request fit a response.
func TestDecideMessageSizes(t *testing.T) {
	b := direct.Batch{Serial: math.MaxUint64, Floor: math.MaxUint64, TTL: budget.MaxPer,
		Items: make([]byte, direct.MaxBytes)}
	for range direct.MaxSessions {
		b.Sessions = append(b.Sessions, direct.Session{ID: math.MaxUint64, Revision: math.MaxUint64})
	}
	for range direct.MaxUnused {
		b.Unused = append(b.Unused, direct.ItemID{Serial: math.MaxUint64, Item: direct.MaxItems - 1})
	}
	call := &leasedv1.ExchangeRequest{Id: math.MaxUint64, TimeoutNanos: math.MaxInt64,
		Call: &leasedv1.ExchangeRequest_Decide{Decide: &leasedv1.DecideBatchRequest{
			Requests: []*leasedv1.DecideRequest{EncodeDecide(b)}}}}
	if size := proto.Size(call); size > MaxRequest {
		t.Errorf("the largest batch has %d bytes, and a request at most %d", size, MaxRequest)
	}
	// No answer is larger for the size of its item than a full message for an item without costs.
	item := direct.AppendItem(nil, direct.Part{})
	answer := direct.AppendAnswer(nil, &direct.Answer{Verdict: direct.Invalid,
		Detail: strings.Repeat("x", direct.MaxDetail)})
	if size := MaxRequest / len(item) * len(answer); size > MaxAnswer/2 {
		t.Errorf("the answers to one request have %d bytes, and a response at most %d", size, MaxAnswer)
	}
}
