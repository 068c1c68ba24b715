// Package fields checks that every field of a budget survives every format that carries budgets.
package fields

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/transport/leasedv1"
	"github.com/leased-io/leased/transport/wire"
)

// sampleFile is the budget file of samples.
const sampleFile = `budgets:
  - name: a-org
    limits:
      - {metric: connections, kind: slots, amount: 7, per: 30s}
      - {metric: tokens, kind: sliding, amount: 900, per: 1m, slots: 6}
      - {metric: tokens, kind: bucket, amount: 800, per: 1h, burst: 50}
      - {metric: tokens, amount: 9000, align: day, zone: UTC}
    degraded: {share: 20}
  - name: b-team
    key: "{org}/{team}"
    parent: a-org
    limits: [{metric: tokens, amount: 300, per: 1m}]
    weights: {tokens: {input: 1, output: 5}}
    sharing: {by: user, weights: {"": 3, batch: 2}, guaranteed: {web: 20}, reserved: 10}
    mode: shadow
    degraded: {share: 20}
    unlimited: [hits]
  - name: c-zeros
    keyed: true
    limits:
      - {metric: a, amount: 0, per: 1s}
      - {metric: b, amount: 0, per: 1s, kind: sliding}
      - {metric: c, amount: 0, per: 1s, kind: bucket}
      - {metric: d, amount: 0, per: 1s, kind: bucket, burst: 5}
      - {metric: e, amount: 0, per: 1s, kind: slots}
      - {metric: f, amount: 9007199254740992, per: 1s}
    default_metric: f
  - {name: d-no-limits, unlimited: [hits]}
  - {name: e-no-portions, limits: [{metric: a, amount: 1, per: 1s}], sharing: {by: user}}
  - name: f-plans
    keyed: true
    limits: [{metric: a, kind: bucket, amount: 10, per: 1m, burst: 5}]
    plans:
      blocked: [{metric: a, amount: 0}]
      pro: [{metric: a, amount: 100, burst: 20}]
    history: {hours: 72, days: 40, keys: 500}
  - name: f-plans-by-zone
    keyed: true
    limits: [{metric: a, amount: 10, per: 24h}, {metric: a, amount: 20, align: day, zone: UTC}]
    plans: {pro: [{metric: a, amount: 100, per: 24h, zone: none}]}
  - name: f-regional
    limits: [{metric: a, kind: sliding, amount: 10, per: 1s}]
    regional: {survive: 2m, percent: 30}
  - name: g-no-history
    limits: [{metric: a, amount: 1, per: 1s, first_hit: true}]
    history: {hours: 0, days: 0, keys: 0}
`

// sampleOwner is the owner of the last sample. An agent sets it, and no budget file can.
var sampleOwner = budget.Owner{Source: "/etc/budgets.yaml", Fleet: "f", Digest: "d", Created: true}

// sampleSources are the sources of the last sample. No budget file can set them either.
var sampleSources = []budget.Source{{Kind: "agent", Name: "/etc/b.yaml", Version: "d", Record: "r"}}

// samples returns budgets that together set every field. They also have the zero values with a
// meaning: an amount of 0, the empty tenant, a sharing without portions, no limits, and
// a history that records nothing.
func samples() []budget.Budget {
	share := budget.Rules{Degraded: budget.DegradedShare, Share: 20}
	all := []budget.Budget{
		{Name: "a-org", Rules: share, Limits: []budget.Limit{
			{Metric: "connections", Kind: budget.KindSlots, Amount: 7, Per: 30 * time.Second},
			{Metric: "tokens", Kind: budget.KindSliding, Amount: 900, Per: time.Minute, Slots: 6},
			{Metric: "tokens", Kind: budget.KindBucket, Amount: 800, Per: time.Hour, Burst: 50},
			{Metric: "tokens", Amount: 9000, Align: budget.AlignDay, Zone: budget.UTCZone}}},
		{Name: "b-team", Template: "{org}/{team}", Parent: "a-org",
			Limits: []budget.Limit{{Metric: "tokens", Amount: 300, Per: time.Minute}},
			Weights: []budget.Weight{{Metric: "tokens", Cost: "input", Times: 1},
				{Metric: "tokens", Cost: "output", Times: 5}},
			Sharing: &budget.Sharing{By: "user", Weights: []budget.Portion{{N: 3}, {Tenant: "batch", N: 2}},
				Guaranteed: []budget.Portion{{Tenant: "web", N: 20}}, Reserved: 10},
			Rules: budget.Rules{Mode: budget.ModeShadow, Degraded: budget.DegradedShare, Share: 20,
				Unlimited: []string{"hits"}}},
		{Name: "c-zeros", Keyed: true, Rules: budget.Rules{DefaultMetric: "f"}, Limits: []budget.Limit{
			{Metric: "a", Per: time.Second, Blocked: true},
			{Metric: "b", Per: time.Second, Blocked: true, Kind: budget.KindSliding},
			{Metric: "c", Per: time.Second, Blocked: true, Kind: budget.KindBucket},
			{Metric: "d", Per: time.Second, Blocked: true, Kind: budget.KindBucket, Burst: 5},
			{Metric: "e", Per: time.Second, Blocked: true, Kind: budget.KindSlots},
			{Metric: "f", Per: time.Second, Amount: budget.MaxAmount}}},
		{Name: "d-no-limits", Rules: budget.Rules{Unlimited: []string{"hits"}}},
		{Name: "e-no-portions", Limits: []budget.Limit{{Metric: "a", Amount: 1, Per: time.Second}},
			Sharing: &budget.Sharing{By: "user"}},
		{Name: "f-plans", Keyed: true, History: &budget.History{Hours: 72, Days: 40, Keys: 500},
			Limits: []budget.Limit{
				{Metric: "a", Kind: budget.KindBucket, Amount: 10, Per: time.Minute, Burst: 5}},
			Plans: []budget.Plan{{Name: "blocked", Limits: []budget.LimitAmount{{Metric: "a"}}},
				{Name: "pro", Limits: []budget.LimitAmount{{Metric: "a", Amount: 100, Burst: 20}}}}},
		{Name: "f-plans-by-zone", Keyed: true,
			Limits: []budget.Limit{{Metric: "a", Amount: 10, Per: 24 * time.Hour},
				{Metric: "a", Amount: 20, Align: budget.AlignDay, Zone: "UTC"}},
			Plans: []budget.Plan{{Name: "pro", Limits: []budget.LimitAmount{
				{Metric: "a", Amount: 100, Per: 24 * time.Hour, Zone: budget.NoZone}}}}},
		{Name: "f-regional",
			Limits: []budget.Limit{{Metric: "a", Kind: budget.KindSliding, Amount: 10, Per: time.Second}},
			Rules:  budget.Rules{Regional: budget.Regional{Survive: 2 * time.Minute, Percent: 30}}},
		{Name: "g-no-history",
			Limits:  []budget.Limit{{Metric: "a", Amount: 1, Per: time.Second, FirstHit: true}},
			History: &budget.History{}, Owner: sampleOwner, Sources: sampleSources},
	}
	for i := range all {
		all[i] = all[i].Canonical()
	}
	return all
}

// fieldsOf returns the paths of all scalar fields below a type.
func fieldsOf(path string, t reflect.Type) (paths []string) {
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return fieldsOf(path, t.Elem())
	case reflect.Struct:
		for i := range t.NumField() {
			paths = append(paths, fieldsOf(path+"."+t.Field(i).Name, t.Field(i).Type)...)
		}
		return paths
	}
	return []string{path}
}

// valuesOf returns "path=value" for each scalar below v that is not zero, and marks where a pointer
// or an element begins. A nil slice and an empty one have the same values.
func valuesOf(path string, v reflect.Value) (values []string) {
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			values = append([]string{path + ":"}, valuesOf(path, v.Elem())...)
		}
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			values = append(append(values, path+":"), valuesOf(path, v.Index(i))...)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			values = append(values, valuesOf(path+"."+v.Type().Field(i).Name, v.Field(i))...)
		}
	default:
		if !v.IsZero() {
			values = []string{fmt.Sprintf("%s=%v", path, v)}
		}
	}
	return values
}

// TestSamplesSetEveryField fails for a new field until the samples have it. Then
// TestEveryFieldSurvives fails until every format carries it.
func TestSamplesSetEveryField(t *testing.T) {
	values := valuesOf("Budget", reflect.ValueOf(samples()))
	for _, path := range fieldsOf("Budget", reflect.TypeFor[budget.Budget]()) {
		if path == "Budget.Limits.KeyBlocked" { // describes one key, and Canonical clears it
			continue
		}
		if !slices.ContainsFunc(values, func(v string) bool { return strings.HasPrefix(v, path+"=") }) {
			t.Errorf("%s is zero in all samples: set it in samples and in sampleFile", path)
		}
	}
}

// TestEveryFieldSurvives: JSON left out Limit.Blocked, so a backup restored an amount of 0 as 2^53.
func TestEveryFieldSurvives(t *testing.T) {
	for name, through := range map[string]func(*testing.T, []budget.Budget) []budget.Budget{
		"YAML": fromYAML, "JSON": throughJSON, "wire": throughWire, "snapshot": throughSnapshot,
		"backup": throughBackup,
	} {
		t.Run(name, func(t *testing.T) {
			got := valuesOf("Budget", reflect.ValueOf(through(t, samples())))
			want := valuesOf("Budget", reflect.ValueOf(samples()))
			if !slices.Equal(got, want) {
				i := 0
				for i < min(len(got), len(want)) && got[i] == want[i] {
					i++
				}
				t.Errorf("after %q: got %q, want %q", want[max(0, i-4):i], got[i:min(i+1, len(got))],
					want[i:min(i+1, len(want))])
			}
		})
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fromYAML ignores the budgets that it is given: budget files are only read.
func fromYAML(t *testing.T, _ []budget.Budget) []budget.Budget {
	out, err := budgetfile.Parse([]byte(sampleFile))
	check(t, err)
	out[len(out)-1].Owner, out[len(out)-1].Sources = sampleOwner, sampleSources
	return out
}

func throughJSON(t *testing.T, in []budget.Budget) (out []budget.Budget) {
	data, err := json.Marshal(in)
	check(t, err)
	check(t, json.Unmarshal(data, &out))
	for i := range out {
		out[i] = out[i].Canonical() // which chooses Limit.Lease again
	}
	return out
}

// throughWire sends each budget as a request, and back as a response.
func throughWire(t *testing.T, in []budget.Budget) (out []budget.Budget) {
	send := func(b budget.Budget) *leasedv1.Budget {
		data, err := proto.Marshal(wire.EncodeBudget(b))
		check(t, err)
		message := &leasedv1.Budget{}
		check(t, proto.Unmarshal(data, message))
		return message
	}
	for _, b := range in {
		b, err := wire.DecodePut(send(b))
		check(t, err)
		b, err = wire.DecodeBudget(send(b.Canonical()))
		check(t, err)
		out = append(out, b)
	}
	return out
}

// throughSnapshot passes the budgets through a log entry, and then through a snapshot.
func throughSnapshot(t *testing.T, in []budget.Budget) (out []budget.Budget) {
	commands := []fsm.Command{
		{Upgrade: &fsm.Upgrade{Version: fsm.LatestVersion,
			Cluster: strings.Repeat("0", fsm.ClusterIDLen)}},
		{Calendar: &fsm.SetCalendar{Leap: 50 * 365 * 24 * time.Hour}}}
	for _, b := range in {
		commands = append(commands, fsm.Command{PutBudget: &fsm.PutBudget{Budget: b}})
	}
	data, err := fsm.EncodeEntry(fsm.Entry{Epoch: 1, Commands: commands})
	check(t, err)
	entry, err := fsm.DecodeEntry(data)
	check(t, err)
	s := fsm.New(nil)
	s.Apply(1, 1, fsm.Entry{Open: true})
	for i, res := range s.Apply(2, 1, entry) {
		if res.Code != fsm.CodeDone {
			t.Fatalf("command %d: got %v: %s", i, res.Code, res.Detail)
		}
	}
	var snapshot bytes.Buffer
	check(t, s.Snapshot(&snapshot))
	s, err = fsm.Restore(&snapshot, nil)
	check(t, err)
	for _, st := range s.Budgets(0) {
		out = append(out, st.Budget)
	}
	return out
}

// throughBackup backs up one coordinator to a file, and restores the file into another one.
func throughBackup(t *testing.T, in []budget.Budget) (out []budget.Budget) {
	lost, successor := clienttest.NewCoordinator(in...), clienttest.NewCoordinator()
	defer lost.Close()
	defer successor.Close()
	backup, err := lost.Client().Admin().Backup(t.Context())
	check(t, err)
	backup, err = admin.ParseBackup(backup.Encode())
	check(t, err)
	c := successor.Client().Admin()
	_, err = c.Restore(t.Context(), backup, nil)
	check(t, err)
	restored, err := c.Budgets(t.Context())
	check(t, err)
	for _, st := range restored {
		out = append(out, st.Budget)
	}
	return out
}
