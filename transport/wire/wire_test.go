package wire

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/leasedv1"
)

// full is a budget that uses every field.
func full() budget.Budget {
	return budget.Budget{
		Name: "team", Keyed: true, Template: "{org}/{team}", Parent: "org",
		Limits: []budget.Limit{
			{Metric: "requests", Kind: budget.KindWindow, Amount: 5, Per: time.Hour,
				Align: "hour", Zone: "Europe/Berlin"},
			{Metric: "requests", Kind: budget.KindSliding, Amount: 6, Per: time.Minute, Slots: 3},
			{Metric: "tokens", Kind: budget.KindBucket, Amount: 7, Per: time.Minute, Burst: 9},
		},
		Weights: []budget.Weight{{Metric: "tokens", Cost: "output", Times: 5}},
		Rules: budget.Rules{Mode: budget.ModeShadow, Degraded: budget.DegradedShare, Share: 4,
			Unlimited: []string{"bytes"}, DefaultMetric: "bytes"},
		Sharing: &budget.Sharing{By: "user", Reserved: 10,
			Weights:    []budget.Portion{{Tenant: "a", N: 3}},
			Guaranteed: []budget.Portion{{Tenant: "b", N: 20}}},
	}.Canonical()
}

// same fails the test unless what was decoded is what was encoded, after a trip through bytes.
func same[M proto.Message, T any](t *testing.T, want T, encoded M, decode func(M) (T, error)) {
	t.Helper()
	bytes, err := proto.Marshal(encoded)
	if err != nil {
		t.Fatal(err)
	}
	arrived := encoded.ProtoReflect().New().Interface().(M)
	if err := proto.Unmarshal(bytes, arrived); err != nil {
		t.Fatal(err)
	}
	if got, err := decode(arrived); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v\nwant %+v", got, err, want)
	}
}

func TestWhatIsEncodedIsDecoded(t *testing.T) {
	b := full()
	same(t, b, EncodeBudget(b), DecodeBudget)
	put := full()
	for i := range put.Limits {
		put.Limits[i].Lease = 0
	}
	same(t, put, EncodeBudget(b), DecodePut)
	levels := budget.Levels{
		{Budget: "team", Limits: 2}, {Budget: "org", Limits: 1, Weights: b.Weights},
	}
	session := Session{ID: 7, Revision: 8, Limits: b.Limits, Levels: levels, Rules: b.Rules,
		DriftPPM: 9, Parent: true, Template: b.Template}
	same(t, session, EncodeSession(session), DecodeSession)

	request := lease.Request{Session: 1, Seq: 2, Revision: 3,
		Asks:    []lease.Ask{{Limit: 0, Need: 4, Want: 5}, {Limit: 1, Lease: 6, Keep: 7}},
		Returns: []lease.Return{{Lease: 8, Window: 9, Amount: 10}}}
	same(t, request, EncodeRequest(request), DecodeRequest)
	for _, a := range []lease.Answer{
		{Outcome: lease.Granted, Grants: []lease.Grant{
			{Lease: 1, Limit: 0, Window: 2, Amount: 3, TTL: 4}, {Lease: 5, Limit: 1, Amount: 7}}},
		{Outcome: lease.Denied, Denial: &lease.Denial{Limit: 1, Left: 2, RetryAfter: 3}, DriftPPM: 4},
		{Outcome: lease.Denied, Denial: &lease.Denial{Unspent: true, Recalling: true, Shortened: true}},
		{Outcome: lease.Changed, Revision: 9, Limits: b.Limits, Levels: levels, Rules: b.Rules},
		{Outcome: lease.TooLarge, Limit: 1},
		{Outcome: lease.UnknownBudget}, {Outcome: lease.UnknownSession}, {Outcome: lease.Stale},
	} {
		same(t, a, EncodeAnswer(a), func(in *leasedv1.AcquireResponse) (lease.Answer, error) {
			return DecodeAnswer(in, request)
		})
	}
	failure := DecodeFailure(&leasedv1.Failure{Code: uint32(codes.Aborted), Message: "no",
		Reason: ReasonConflict})
	if got := EncodeFailure(failure); codes.Code(got.Code) != codes.Aborted || got.Message != "no" ||
		got.Reason != ReasonConflict || status.Code(failure) != codes.Aborted {
		t.Errorf("got %v", got)
	}
}

// TestBadAnswersAreRefused: an answer cannot push an index or an amount out of its bounds.
func TestBadAnswersAreRefused(t *testing.T) {
	request := lease.Request{Asks: []lease.Ask{{Limit: 1, Need: 1, Want: 1}}}
	granted := func(grants ...*leasedv1.Grant) *leasedv1.AcquireResponse {
		return &leasedv1.AcquireResponse{Outcome: leasedv1.Outcome_OUTCOME_GRANTED, Grants: grants}
	}
	denied := func(d *leasedv1.Denial) *leasedv1.AcquireResponse {
		return &leasedv1.AcquireResponse{Outcome: leasedv1.Outcome_OUTCOME_DENIED, Denial: d}
	}
	for names, answer := range map[string]*leasedv1.AcquireResponse{
		"outcome: 0":                  {},
		"outcome: 99":                 {Outcome: 99},
		"drift -1":                    {Outcome: leasedv1.Outcome_OUTCOME_STALE, DriftPpm: -1},
		"limit: 3":                    {Outcome: leasedv1.Outcome_OUTCOME_TOO_LARGE, Limit: 3},
		"limits: none":                {Outcome: leasedv1.Outcome_OUTCOME_CHANGED},
		"grants: none on limit 1":     granted(),
		"grants[0].limit: 4294967295": granted(&leasedv1.Grant{Limit: 1<<32 - 1, Amount: 1}),
		"grants[1].limit: 1": granted(&leasedv1.Grant{Limit: 1, Amount: 1},
			&leasedv1.Grant{Limit: 1, Amount: 1}),
		"grants[0].amount: is 0":   granted(&leasedv1.Grant{Limit: 1}),
		"denial.limit: 0":          denied(nil),
		"denial.left: is -1":       denied(&leasedv1.Denial{Limit: 1, Left: -1}),
		"denial.retry_after: is 2": denied(&leasedv1.Denial{Limit: 1, RetryAfterNanos: 1<<63 - 1}),
	} {
		if _, err := DecodeAnswer(answer, request); err == nil || !strings.Contains(err.Error(), names) {
			t.Errorf("got %v, want %s", err, names)
		}
	}
}

func TestUnknownFieldsAreFound(t *testing.T) {
	future := protowire.AppendVarint(protowire.AppendTag(nil, 99, protowire.VarintType), 1)
	type request = leasedv1.PutBudgetRequest
	for want, part := range map[string]func(*request) proto.Message{
		"put: has":              func(r *request) proto.Message { return r },
		"budget: has":           func(r *request) proto.Message { return r.Budget },
		"budget.limits[2]: has": func(r *request) proto.Message { return r.Budget.Limits[2] },
		"budget.sharing.weights[0]: has": func(r *request) proto.Message {
			return r.Budget.Sharing.Weights[0]
		},
	} {
		req := &leasedv1.PutBudgetRequest{Budget: EncodeBudget(full())}
		if err := CheckKnown("put", req); err != nil {
			t.Error(err)
		}
		part(req).ProtoReflect().SetUnknown(future)
		if err := CheckKnown("put", req); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
