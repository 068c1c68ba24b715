package fsm

import (
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/internal/spend"
	"github.com/leased-io/leased/lease"
)

// version10Commands has a command for each command, field and value that version 10 has added. The
// keys have the form of listedFields.
func version10Commands() map[string]Command {
	relayed := func() Command {
		c := blockKeys("b", true, "k")
		c.Actor = &Actor{ForClient: "alice", ForAddress: "10.0.0.1", Application: true}
		return c
	}
	block := budget.KeySettings{Key: "k", Blocked: true}
	m, _ := newState(upgradeTo(version10), put("b", hourly(1))).Merge(
		MergeRequest{Write: fileOf(agentFile, keyed(put("b", hourly(1))), block)})
	zoned := budget.LimitAmount{Metric: "m", Zone: budget.NoZone}
	held := []lease.Correction{{Life: 1, Held: 1}}
	return map[string]Command{
		"Acquire.Corrections.Held": {Acquire: &lease.Request{Corrections: held}},
		"Return.Corrections.Held":  {Return: &Return{Corrections: held}},
		"PutBudget.Budget.Plans.Limits.Zone": {PutBudget: &PutBudget{
			Budget: budget.Budget{Plans: []budget.Plan{{Limits: []budget.LimitAmount{zoned}}}}}},
		"SetKeys.Keys.Overrides.LimitAmount.Zone": {SetKeys: &SetKeys{
			Keys: []budget.KeySettings{{Overrides: []budget.KeyOverride{{LimitAmount: zoned}}}}}},
		"Decide.Holds": {Decide: &direct.Batch{Sessions: []direct.Session{{ID: 1}},
			Holds: []direct.Hold{{}}}},
		"Decide.Updates": {Decide: &direct.Batch{Sessions: []direct.Session{{ID: 1}},
			Updates: &direct.Updates{Renewals: []direct.ID{{}}}}},
		"Spend.Asks.Shortfall": {Spend: &spend.Report{Asks: []spend.Ask{{Shortfall: 1}}}},
		"SetLimit.Zone":        {SetLimit: &SetLimit{Zone: budget.UTCZone}},
		"Credit.Refund":        {Credit: &Credit{Refund: true}},
		"Credit.Zone":          {Credit: &Credit{Zone: budget.UTCZone}},
		"PutBudget.Documents":  *m.Definition,
		"PutBudget.Base":       *m.Definition,
		"PutBudget.Edits":      *m.Definition,
		"SetKeys.Edits":        *m.Keys,
		"Actor.ForClient":      relayed(),
		"Actor.ForAddress":     relayed(),
		"Actor.Application":    relayed(),
		"Restore":              {Restore: &RestoreBackup{Upload: 1, Data: []byte{0}}},
	}
}

// TestVersion10StaysOutOfOlderLogs checks that a member of 0.5.0 gets no entry that it cannot read.
func TestVersion10StaysOutOfOlderLogs(t *testing.T) {
	for field := range version10Commands() {
		for _, v := range []Version{version9, version10} {
			c := version10Commands()[field]
			if !isSetAt(reflect.ValueOf(c), field) {
				t.Fatalf("%s: the command does not set the field", field)
			}
			rejection, rejected := fsmOf(newState(upgradeTo(v))).PrepareProposal(c)
			logged := !rejected && isSetAt(reflect.ValueOf(c), field)
			if logged != (v == version10) || rejected && rejection.Code != CodeVersion {
				t.Errorf("%s at version %d: reaches the log: %t, %s", field, v, logged, show(rejection))
			}
		}
	}
}

// TestFeaturesAreFrozen fails if the list of features grows.
func TestFeaturesAreFrozen(t *testing.T) {
	const most = 68
	source, err := os.ReadFile("features.go")
	if err != nil {
		t.Fatal(err)
	}
	if features := strings.Count(string(source), "= feature("); features > most {
		t.Errorf("got %d features, want at most %d: see the package comment", features, most)
	}
}

// TestDigestRestartsAtVersion10 checks that the texts of older results no longer affect the digest.
func TestDigestRestartsAtVersion10(t *testing.T) {
	a, b := newState(upgradeTo(version9)), newState(upgradeTo(version9))
	a.applyAt(0, Command{})
	b.applyAt(0, put("", hourly(1)))
	if a.Digest() == b.Digest() {
		t.Fatal("different errors have the same digest at version 9")
	}
	a.applyAt(0, upgradeTo(version10))
	b.applyAt(0, upgradeTo(version10))
	if a.Digest() != b.Digest() {
		t.Errorf("got the digests %s and %s after the upgrade, want the same", a.Digest(), b.Digest())
	}
}

func TestDigestCoversOutcomesButNoHints(t *testing.T) {
	record := func(r Result) string { return string(New(nil).appendDigestRecord(nil, []Result{r})) }
	decided := func(a direct.Answer) Result {
		a.Balances = append(a.Balances, direct.Balance{})
		return Result{Decided: &Decided{Answers: direct.AppendAnswer(nil, &a)}}
	}
	spent := func(d spend.Decision) Result {
		return Result{Spend: &spend.Answer{Decisions: []spend.Decision{d}}}
	}
	var seen []string
	for _, r := range []Result{
		{}, {Code: CodeDenied}, {Session: 1}, {Revision: 1}, {Taken: []budget.Credits{1}},
		{Grants: []lease.Grant{{Lease: 1}}}, {Grants: []lease.Grant{{Amount: 1}}},
		{Grants: []lease.Grant{{TTL: 1}}}, {Parts: []lease.PartsGrant{{Size: 1}}},
		{Reservation: &ReservationStatus{Seq: 1}},
		{Reservation: &ReservationStatus{Used: []Cost{{N: 1}}}},
		spent(spend.Decision{}), spent(spend.Decision{Amount: 1}),
		decided(direct.Answer{Verdict: direct.Denied}), decided(direct.Answer{Verdict: direct.Granted}),
		decided(direct.Answer{Verdict: direct.Granted, Duration: time.Second}),
	} {
		if slices.Contains(seen, record(r)) {
			t.Errorf("%+v has the digest of another outcome", r)
		}
		seen = append(seen, record(r))
	}
	for _, pair := range [][2]Result{
		{{}, {Detail: "text"}},
		{{}, {Denial: &lease.Denial{RetryAfter: time.Second}}},
		{spent(spend.Decision{}), spent(spend.Decision{Detail: "text", RetryAfter: time.Second})},
		{decided(direct.Answer{Verdict: direct.Denied}), decided(direct.Answer{Verdict: direct.Denied,
			Duration: time.Second, Balances: []direct.Balance{{Left: 1}}})},
	} {
		if record(pair[0]) != record(pair[1]) {
			t.Errorf("the hints of %+v change the digest", pair[1])
		}
	}
}
