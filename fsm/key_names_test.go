package fsm

import (
	"cmp"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/test/testseed"
)

// Settings used to apply only to the account with exactly their key.
func TestSettingsApplyByName(t *testing.T) {
	r := openReplicas(t)
	r.mustApply(t, 0, upgradeTo(version8), putWithPro(100, hourly(10)),
		assignKeys("pro", "ann", "192.0.2.1", "2001:DB8::1", "203.0.113.7", "198.51.100.0/24"),
		overrideKey("%3:ann", 7), blockWholeKey("203.0.113.0/24", time.Hour),
		blockWholeKey("2001:db8:bad::/48", 0), blockWholeKey("%2:bob", 0))
	amounts := map[string][2]int{ // before and after the upgrade
		"ann": {100, 100}, "%2:ann": {10, 100}, "%3:ann": {7, 7}, "%9:192.0.2.1": {10, 100},
		"%2:2001:db8::/64": {10, 100}, "2001:db8::/56": {10, 100}, "2001:db8::2/128": {10, 10},
		"%2:203.0.113.7": {10, 0}, "203.0.114.7": {10, 10}, "198.51.100.1": {10, 10},
		"%2:2001:db8:bad:1::/64": {10, 0}, "bob": {10, 10}, "%2:bob": {0, 0},
	}
	for step := range 2 {
		for _, s := range []*State{r.a, restored(t, r.a, nil)} {
			for account, want := range amounts {
				if limits, _ := s.Use("b", account, sec(1)); int(limits[0].Left) != want[step] {
					t.Errorf("version %d, %s: got %d, want %d", s.version, account, limits[0].Left, want[step])
				}
			}
		}
		r.mustApply(t, sec(1), upgradeTo(version9))
	}
}

// The bucket refills at its old rate until the change of the name's plan.
func TestPlanOfANameResizesItsBuckets(t *testing.T) {
	for name, account := range map[string]string{"k": "%2:k", "2001:db8::1": "%2:2001:db8::/64"} {
		r := openReplicas(t)
		r.mustApply(t, 0, upgradeTo(LatestVersion), putWithPro(600, perMinuteBucket(60)))
		drain(t, r, account, 0, 0)
		r.mustApply(t, sec(20), assignKeys("pro", name))
		if got := drain(t, r, account, sec(20), 0); got < 550 || got > 560 {
			t.Errorf("%s: got %d, want the 540 added tokens and at most 20 refilled", account, got)
		}
	}
}

func TestTheUpgradeRevisesABudgetOnlyForASessionThatANameMayConcern(t *testing.T) {
	for key, want := range map[string]Code{"%2:ann": CodeChanged, "192.0.2.1": CodeChanged,
		"bob": CodeDone} {
		s := newState(upgradeTo(version8), keyed(put("b", hourly(10))), blockKey("b", "ann"))
		opened := s.applyAt(0, sessionOn("b", key))[0]
		s.applyAt(0, upgradeTo(version9))
		if got := s.applyAt(0, ask(opened.Session, 1, opened.Revision, 1))[0]; got.Code != want {
			t.Errorf("%s: got %s, want %s", key, show(got), want)
		}
	}
}

func TestChangeOfANameOutdatesItsSessions(t *testing.T) {
	for _, name := range []string{"192.0.2.1", "192.0.2.0/24"} {
		s := newState(upgradeTo(LatestVersion), keyed(put("b", hourly(10))))
		opened := s.applyAt(0, sessionOn("b", "%2:192.0.2.1"))[0]
		got := s.applyAt(0, blockKey("b", name), ask(opened.Session, 1, opened.Revision, 1))[1]
		if got.Code != CodeChanged {
			t.Errorf("%s: got %s, want CodeChanged", name, show(got))
		}
		changes := s.KeyChangesAfter("b", opened.Revision, 100)
		notified := changes.Since > opened.Revision
		for _, k := range changes.Keys {
			notified = notified || k.Labels[0] == budget.Label{Name: "key", Value: "%2:192.0.2.1"}
		}
		if !notified {
			t.Errorf("%s: a watch omits the account: %+v", name, changes)
		}
	}
}

// TestTraceCheckerResolvesNames requires that the trace checker accepts the grants of keys that
// get their settings by name, while settings change and the cluster is upgraded.
func TestTraceCheckerResolvesNames(t *testing.T) {
	accounts := []string{"k", "%2:k", "%2:192.0.2.1", "2001:db8::/64", "%3:2001:db8::/48"}
	names := append([]string{"192.0.2.1", "192.0.2.0/24", "192.0.2.9/24", "192.0.0.0/8",
		"2001:db8::1", "2001:DB8::2", "2001:db8::/32"}, accounts...)
	for seed := range testseed.Range(t, 60) {
		random := rand.New(rand.NewPCG(seed, 0))
		sink, checkTrace := CheckedTrace(t)
		s, limit := New(sink), []budget.Limit{hourly(60), perMinuteBucket(60)}[seed%2]
		s.Apply(1, 1, Entry{Open: true})
		s.applyAt(0, upgradeTo(version8))
		s.applyAt(0, putWithPro(600, limit))
		for step := range int64(120) {
			now, name := sec(step), names[random.IntN(len(names))]
			if step == 20 && seed%3 > 0 {
				s.applyAt(now, upgradeTo(version9))
			} else if step == 40 {
				s.applyAt(now, upgradeTo(version10))
			}
			s.applyAt(now, []Command{assignKeys("pro", name), assignKeys("", name),
				overrideKey(name, 120), setKeysOf("b", budget.KeyAll, budget.KeySettings{Key: name}),
				blockWholeKey(name, time.Duration(random.IntN(4))*5*time.Second),
				overrideKey(name, 0)}[random.IntN(6)])
			account := accounts[random.IntN(len(accounts))]
			opened := s.applyAt(now, sessionOn("b", account))[0]
			limits, _ := s.Use("b", account, now)
			left := min(limits[0].Left, limits[0].Limit.Bound())
			s.applyAt(now, ask(opened.Session, 1, opened.Revision, max(1, left)))
			s.applyAt(now, ask(opened.Session, 2, opened.Revision, 1))
			s.applyAt(now, Command{Return: &Return{Session: opened.Session, Close: true}})
		}
		if err := cmp.Or(Check(s), checkTrace()); err != nil {
			t.Fatalf("%s=%d: %v", testseed.Env, seed, err)
		}
	}
}
