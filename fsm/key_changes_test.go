package fsm

import (
	"fmt"
	"testing"
)

func blockKey(name, key string) Command {
	return Command{SetLimit: &SetLimit{Budget: name, Metric: "m", Key: key, Block: true}}
}

// TestKeyChangesAreBounded: when a budget forgets a change, sessions that may have missed it are
// told their limits once. New keys and watches that have kept up notice nothing.
func TestKeyChangesAreBounded(t *testing.T) {
	s := parentState(hourly(10))
	s.applyAt(0, sessionOn("b", "k0"), blockKey("b", "k0"))
	for i := 1; i <= maxKeyChanges; i++ {
		unblock := Command{SetLimit: &SetLimit{Budget: "b", Metric: "m", Key: fmt.Sprint("k", i),
			Clear: true}}
		s.applyAt(0, blockKey("b", unblock.SetLimit.Key), unblock)
	}
	s = restored(t, s, nil)
	latest := s.budgets["b"].revision
	if got := len(s.budgets["b"].changes.Keys); got != maxKeyChanges {
		t.Errorf("%d changes are remembered, want %d", got, maxKeyChanges)
	}
	got := s.applyAt(0, ask(2, 1, 1, 1), ask(2, 2, latest, 1), opening(1, 1, 1, "new", 1))
	for i, want := range []Code{CodeChanged, CodeDenied, CodeDone} {
		if got[i].Code != want {
			t.Errorf("command %d: got %s, want %s", i, show(got[i]), want)
		}
	}
	if c := s.KeyChangesAfter("b", latest-1, 10); c.Since != latest-1 || len(c.Keys) != 1 {
		t.Errorf("got %+v, want the last change alone", c)
	}
}

func TestKeyChangesAfter(t *testing.T) {
	org, team := put("org", hourly(10)), put("team", hourly(10))
	org.PutBudget.Budget.Template = "{org}"
	team.PutBudget.Budget.Template, team.PutBudget.Budget.Parent = "{org}/{team}", "org"
	s := newState(upgradeTo(LatestVersion), org, team, blockKey("team", "a/x"), blockKey("org", "b"),
		blockKey("team", "no session has this key"))
	for _, c := range []struct {
		name  string
		after uint64
		most  int
		want  string
	}{
		{"team", 0, 9, "{5 2 [{a x 3} {b 4}]}"},
		{"team", 3, 9, "{5 3 [{b 4}]}"},
		{"team", 0, 2, "{5 3 [{b 4}]}"},
		{"team", 0, 0, "{5 5 []}"},
		{"team", 9, 9, "{5 5 []}"},
		{"org", 0, 9, "{4 1 [{b 4}]}"},
		{"none", 0, 9, "{0 0 []}"},
	} {
		changes := s.KeyChangesAfter(c.name, c.after, c.most)
		var keys []string
		for _, k := range changes.Keys {
			text := "{"
			for _, l := range k.Labels {
				text += l.Value + " "
			}
			keys = append(keys, fmt.Sprintf("%s%d}", text, k.Revision))
		}
		if got := fmt.Sprintf("{%d %d %v}", changes.Revision, changes.Since, keys); got != c.want {
			t.Errorf("%s after %d, at most %d: got %s, want %s", c.name, c.after, c.most, got, c.want)
		}
	}
}

// TestKeyChangesCanBreak plants each way in which the changes of keys can be wrong.
func TestKeyChangesCanBreak(t *testing.T) {
	for name, fault := range map[string]func(*keyChanges){
		"empty":        func(c *keyChanges) { c.Keys = nil },
		"out of order": func(c *keyChanges) { c.Keys[0].Key = "z" },
		"forgotten":    func(c *keyChanges) { c.Since = 2 },
		"not the last": func(c *keyChanges) { c.Keys = c.Keys[:1] },
	} {
		s := parentState(hourly(10))
		s.applyAt(0, blockKey("b", "a"), blockKey("b", "b"))
		if fault(s.budgets["b"].changes); keyChangesOK(s) == nil {
			t.Errorf("%s: not detected", name)
		}
	}
}
