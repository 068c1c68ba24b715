package ownership

import (
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
)

type settings = budget.KeySettings

var (
	none, pro, gold = settings{}, settings{Plan: "pro"}, settings{Plan: "gold"}
	blocked         = settings{Blocked: true}
	paused          = settings{Blocked: true, BlockedFor: time.Minute}
)

func amount(n budget.Credits, remaining time.Duration) settings {
	return settings{Overrides: []budget.KeyOverride{
		{LimitAmount: budget.LimitAmount{Metric: "m", Per: time.Hour, Amount: n}, For: remaining}}}
}

// TestKeySettingsOfOthers applies a file to a key whose settings an operator has written.
func TestKeySettingsOfOthers(t *testing.T) {
	for name, c := range map[string]struct {
		flags               string
		current, file, want settings
	}{
		"an omitted plan stays":            {"", pro, none, pro},
		"an omitted plan is pruned":        {"prune", pro, none, none},
		"an omitted override stays":        {"unblock", amount(5, 0), none, amount(5, 0)},
		"an omitted override is pruned":    {"prune", amount(5, 0), none, none},
		"a temporary override stays":       {"prune unblock", amount(5, 9), none, amount(5, 9)},
		"a temporary override is replaced": {"", amount(5, 9), amount(6, 0), amount(6, 0)},
		"a running override is not reset":  {"", amount(5, 9), amount(5, 99), amount(5, 9)},
		"a block is not pruned":            {"prune", blocked, none, blocked},
		"a block is not shortened":         {"prune", blocked, paused, blocked},
		"a block is made permanent":        {"", paused, blocked, blocked},
		"a block is lifted":                {"unblock", blocked, pro, pro},
		"a temporary block stays":          {"prune unblock", paused, none, paused},
		"an unlisted block stays":          {"unblock unlisted", blocked, none, blocked},
		"an unlisted block is lifted":      {"prune unblock unlisted", blocked, none, none},
		"an amount of 0 is not pruned":     {"prune", amount(0, 0), none, amount(0, 0)},
		"an amount of 0 is not replaced":   {"prune", amount(0, 0), amount(6, 0), amount(0, 0)},
		"an amount of 0 is lifted":         {"unblock", amount(0, 0), amount(6, 0), amount(6, 0)},
		"a missing column is not pruned":   {"prune plan-column", amount(5, 0), none, amount(5, 0)},
	} {
		has := func(flag string) bool { return strings.Contains(c.flags, flag) }
		w := Writer{Kind: Apply, Force: true, Prune: has("prune"), Unblock: has("unblock")}
		text := KeyText{Settings: c.file, IsListed: !has("unlisted"), Fields: budget.KeyAll}
		if has("plan-column") {
			text.Fields = budget.KeyPlan
		}
		got := w.MergeKey(c.current, text)
		again := w.MergeKey(got, text)
		if !got.Equal(c.want) || !again.Equal(got) || again.Record != got.Record {
			t.Errorf("%s: got %+v and then %+v, want %+v", name, got, again, c.want)
		}
	}
}

func TestKeyHistories(t *testing.T) {
	// by is a source, or "" for an operator's command or an expiry.
	type step struct {
		by         string
		text, want settings
	}
	writers := map[string]Writer{
		"agent": {Kind: Agent, Name: "/a"}, "other": {Kind: Agent, Name: "/b"},
		"apply": {Kind: Apply, Name: "a", Force: true}, "stdin": {Kind: Apply, Force: true},
		"repair": {Kind: Agent, Name: "/a", Yield: true}}
	longer := settings{Blocked: true, BlockedFor: time.Hour}
	for name, steps := range map[string][]step{
		"a file lifts its block":       {{"agent", blocked, blocked}, {"agent", none, none}},
		"a file removes its plan":      {{"apply", pro, pro}, {"apply", none, none}},
		"a file removes its override":  {{"agent", amount(0, 0), amount(0, 0)}, {"agent", none, none}},
		"a file ends its timed block":  {{"agent", paused, paused}, {"agent", none, none}},
		"a restart keeps an unblock":   {{"agent", blocked, blocked}, {}, {"agent", blocked, none}},
		"apply repeats a block":        {{"apply", blocked, blocked}, {}, {"apply", blocked, blocked}},
		"an expired block stays over":  {{"apply", paused, paused}, {}, {"apply", paused, none}},
		"a new duration blocks again":  {{"apply", paused, paused}, {}, {"apply", longer, longer}},
		"another file keeps its block": {{"agent", blocked, blocked}, {"other", none, blocked}},
		"a restart keeps a plan":       {{"agent", pro, pro}, {"", gold, gold}, {"agent", pro, gold}},
		"a pipe removes nothing":       {{"stdin", pro, pro}, {"stdin", none, pro}},
		"a repair replaces only its own": {
			{"agent", pro, pro}, {"repair", gold, gold}, {}, {"repair", pro, none}},
		"a changed plan is not removed": {
			{"agent", pro, pro}, {"", gold, gold}, {"agent", none, gold}},
		"an edit replaces a plan": {
			{"agent", pro, pro}, {}, {"agent", gold, gold}, {"agent", pro, pro}},
		"a moved file keeps an unblock, and then owns the key": {
			{"agent", blocked, blocked}, {}, {"other", blocked, none}, {"other", pro, pro}},
		"a shared plan stays until both drop it": {
			{"agent", pro, pro}, {"apply", pro, pro}, {"agent", none, pro}, {"apply", none, none}},
		"an override returns after an operator's has expired": {
			{"agent", amount(5, 0), amount(5, 0)}, {"", amount(9, 9), amount(9, 9)},
			{"agent", amount(5, 0), amount(9, 9)}, {}, {"agent", amount(5, 0), amount(5, 0)}},
	} {
		var k settings
		for i, s := range steps {
			if w, isSource := writers[s.by]; isSource {
				k = w.MergeKey(k, KeyText{Settings: s.text, IsListed: true, Fields: budget.KeyAll})
			} else {
				k = k.Merge(s.text, budget.KeyAll)
			}
			if !k.Equal(s.want) {
				t.Errorf("%s: step %d: got %+v, want %+v", name, i, k, s.want)
			}
		}
	}
}

func TestConvertedOverrideKeepsItsOwner(t *testing.T) {
	w, from, to := Writer{Kind: Agent, Name: "/a"}, amount(5, 0), amount(10, 0)
	to.Overrides[0].Per = 2 * time.Hour
	record := w.MergeKey(none, KeyText{Settings: from}).Record
	to.Record = CarryOverride(record, from.Overrides[0], to.Overrides[0])
	if got := w.MergeKey(to, KeyText{}); !got.Empty() || got.Record != "" {
		t.Errorf("dropped: got %+v, want nothing", got)
	}
	want := amount(5, 0)
	want.Overrides[0].Per = 2 * time.Hour
	if got := w.MergeKey(to, KeyText{Settings: want}); !got.Equal(want) {
		t.Errorf("listed: got %+v, want %+v", got, want)
	}
}
