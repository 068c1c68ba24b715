package revision

import (
	"errors"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/leased-io/leased/transport/leasedv1"
)

// TestFieldsAreListed fails for a new field of stored data, and for a new message inside one.
func TestFieldsAreListed(t *testing.T) {
	for name, listed := range index {
		fullName := protoreflect.FullName("leased.v1").Append(name)
		found, err := protoregistry.GlobalTypes.FindMessageByName(fullName)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		fields := found.Descriptor().Fields()
		for i := range fields.Len() {
			field := fields.Get(i)
			if _, ok := listed[field.Name()]; !ok {
				t.Errorf("%s is new: list it in added, under revision %d", field.FullName(), Latest)
			}
			if field.IsMap() {
				field = field.MapValue()
			}
			if m := field.Message(); m != nil && index[m.Name()] == nil {
				t.Errorf("%s is new: list its fields in added, under revision %d", m.FullName(), Latest)
			}
		}
		for field, r := range listed {
			if fields.ByName(field) == nil || r > Latest {
				t.Errorf("%s.%s does not exist, or its revision %d is above %d", name, field, r, Latest)
			}
		}
	}
}

// TestReleasedRevisionsAreFrozen fails if a field is added to a revision that clients state
// already.
func TestReleasedRevisionsAreFrozen(t *testing.T) {
	counts := map[Revision]int{}
	for _, fields := range index {
		for _, r := range fields {
			counts[r]++
		}
	}
	released := map[Revision]int{
		Release5ca54ca: 44, ReleaseAd3b822: 16, Release88e7013e: 34, 4: 10, 5: 10,
	}
	for r, want := range released {
		if counts[r] != want {
			t.Errorf("revision %d has %d fields, and was released with %d: add a revision", r, counts[r],
				want)
		}
	}
}

func parse[M proto.Message](t *testing.T, m M, text string) M {
	t.Helper()
	if err := prototext.Unmarshal([]byte(text), m); err != nil {
		t.Fatal(err)
	}
	return m
}

// lostPath returns the path of a *LossError, or "" for nil.
func lostPath(t *testing.T, err error) string {
	t.Helper()
	loss, ok := errors.AsType[*LossError](err)
	if err != nil && !ok {
		t.Fatal(err)
	}
	if loss == nil {
		return ""
	}
	return loss.Path
}

func TestPreserve(t *testing.T) {
	const (
		credit  = `access {name: "a" credit {budget: "b"}}`
		both    = `access {name: "a" credit {budget: "b"} backup: true}`
		blocked = `budgets {name: "b" limits {amount: 1} limits {amount: 2 blocked: true}}`
	)
	for name, tc := range map[string]struct {
		client                   Revision
		next, stored, want, lost string
	}{
		"unknown fields stay": {2, `access {name: "z"} access {name: "a"}`, both,
			`access {name: "z"} ` + both, ""},
		"known fields go":      {3, `access {name: "a"}`, both, `access {name: "a" backup: true}`, ""},
		"the latest knows all": {Latest, `access {name: "a"}`, both, `access {name: "a"}`, ""},
		"a removed element":    {2, `access {name: "z"}`, both, `access {name: "z"}`, ""},
		"a field that is set": {2, credit + ` access {name: "z"}`, `access {name: "z" credit {}}`,
			credit + ` access {name: "z"}`, ""},
		"an unnamed element": {1, `budgets {name: "b" limits {}}`, blocked, "",
			`budgets["b"].limits[1].blocked`},
		"a known unnamed field": {2, `budgets {name: "b" limits {}}`, blocked,
			`budgets {name: "b" limits {}}`, ""},
	} {
		next := parse(t, &leasedv1.BackupResponse{}, tc.next)
		changed, err := tc.client.Preserve(next, parse(t, &leasedv1.BackupResponse{}, tc.stored))
		if lost := lostPath(t, err); lost != tc.lost {
			t.Errorf("%s: got the loss %q, want %q", name, lost, tc.lost)
		}
		want := parse(t, &leasedv1.BackupResponse{}, tc.want)
		if err == nil && (!proto.Equal(next, want) || changed != (tc.want != tc.next)) {
			t.Errorf("%s: got %v, changed: %t; want %v", name, next, changed, want)
		}
	}
}

// TestFutureField takes a field off the list, as if the next release had added it. It is then
// protected from every earlier revision without further code.
func TestFutureField(t *testing.T) {
	r := index["Rules"]["share"]
	delete(index["Rules"], "share")
	t.Cleanup(func() { index["Rules"]["share"] = r })
	client, stored := Latest-1, parse(t, &leasedv1.Budget{}, `rules {mode: "strict" share: 7}`)
	if client.Knows(&leasedv1.PutBudgetRequest{}) {
		t.Error("the client knows the new field")
	}
	if lost := lostPath(t, client.CheckExport("", stored)); lost != "rules.share" {
		t.Errorf("export: got the loss %q", lost)
	}
	next := parse(t, &leasedv1.Budget{}, `rules {mode: "shadow"}`)
	if _, err := client.Preserve(next, stored); err != nil || next.GetRules().GetShare() != 7 ||
		next.GetRules().GetMode() != "shadow" {
		t.Errorf("edit: got %v, %v", next, err)
	}
	if _, err := client.Preserve(&leasedv1.Budget{}, stored); lostPath(t, err) != "rules.share" {
		t.Errorf("without the enclosing message: got %v", err)
	}
}

func TestCheckExport(t *testing.T) {
	for _, tc := range []struct {
		client     Revision
		text, lost string
	}{
		{1, `budgets {name: "b" limits {amount: 1}} cluster_id: "c" removed {budget: "b"}`, ""},
		{1, `access {name: "a"}`, "access"},
		{2, `access {name: "a" read {budget: "*"}}`, ""},
		{2, `budgets {name: "b" limits {blocked: true}}`, `budgets["b"].limits[0].blocked`},
		{2, `budgets {name: "b" history {}}`, `budgets["b"].history`},
		{3, `budgets {name: "b" plans {} limits {blocked: true}} access {credit {}}`, ""},
		{3, `access {name: "a" backup: true}`, `access["a"].backup`},
	} {
		err := tc.client.CheckExport("", parse(t, &leasedv1.BackupResponse{}, tc.text))
		if lost := lostPath(t, err); lost != tc.lost {
			t.Errorf("revision %d, %s: got the loss %q, want %q", tc.client, tc.text, lost, tc.lost)
		}
	}
	keys := parse(t, &leasedv1.SyncVirtualKeysResponse{}, `created {key: 7 value {name: "k"}}`)
	if lost := lostPath(t, ReleaseAd3b822.CheckExport("", keys)); lost != "created[7].name" {
		t.Errorf("a map: got the loss %q", lost)
	}
}

func TestOnlyAnOperatorsFirstHitStopsAnOlderClient(t *testing.T) {
	for name, isLost := range map[string]bool{"login": true, "login/window-per-1m:inline": false} {
		stored := &leasedv1.Budget{Name: name, Limits: []*leasedv1.Limit{{FirstHit: true}}}
		_, editErr := (Latest - 1).Preserve(&leasedv1.Budget{Name: name}, stored)
		exportErr := (Latest - 1).CheckExport("", &leasedv1.ListBudgetsResponse{
			Budgets: []*leasedv1.GetBudgetResponse{{Budget: stored,
				Limits: []*leasedv1.LimitStatus{{Limit: stored.Limits[0]}}}}})
		if (editErr != nil) != isLost || (exportErr != nil) != isLost {
			t.Errorf("%s: got %v and %v, want errors: %t", name, editErr, exportErr, isLost)
		}
	}
}
