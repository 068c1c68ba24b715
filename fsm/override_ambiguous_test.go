package fsm_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
)

// An edit could add an aligned limit beside one with overrides. Those overrides then named two
// limits, which made the backup of the whole cluster unreadable.
func TestAmbiguousOverrides(t *testing.T) {
	for _, key := range []string{"", keyNames[0]} {
		t.Run(fmt.Sprintf("rejected/%q", key), func(t *testing.T) {
			s, apply := stateWithOverride(t, 8, key)
			for _, got := range []fsm.Result{s.CheckChange(putDaily(2), true), apply(putDaily(2))} {
				if got.Code != fsm.CodeInvalid || !strings.Contains(got.Detail, "has overrides") {
					t.Errorf("got %v %q, want a rejection", got.Code, got.Detail)
				}
			}
			apply(fsm.Command{SetLimit: &fsm.SetLimit{Budget: "b", Metric: "m", Key: key, Clear: true}})
			if got := apply(putDaily(2)); !got.Changed {
				t.Errorf("without the override: got %+v, want a change", got)
			}
		})
		t.Run(fmt.Sprintf("stored/%q", key), func(t *testing.T) {
			s, apply := stateWithOverride(t, 7, key)
			apply(putDaily(2))
			apply(upgradeCommand(8, "c"))
			edit := putDaily(2)
			edit.PutBudget.Budget.Mode = budget.ModeStrict
			if got := apply(edit); !got.Changed {
				t.Errorf("another edit: got %+v, want a change", got)
			}
			if got := ambiguousOverrides(s); len(got) != 1 {
				t.Errorf("got %+v, want one ambiguous override", got)
			}
			if problem := catch(func() { checkBackup(s, nil) }); problem != "" {
				t.Error(problem)
			}
		})
	}
}

// From version 10 on, such an edit is accepted, and a zone selects either limit.
func TestZoneSelectsALimit(t *testing.T) {
	s, apply := stateWithOverride(t, fsm.LatestVersion, keyNames[0])
	set := func(zone string, amount budget.Credits) fsm.Result {
		return apply(fsm.Command{SetLimit: &fsm.SetLimit{Budget: "b", Metric: "m", Zone: zone,
			Key: keyNames[0], Amount: amount}})
	}
	want := func(unaligned, aligned budget.Credits) {
		t.Helper()
		status, _ := s.Budget("b", keyNames[0])
		if a, b := status.Limits[0].Left, status.Limits[1].Left; a != unaligned || b != aligned {
			t.Errorf("got %d and %d left, want %d and %d", a, b, unaligned, aligned)
		}
		if err := status.Key.Validate(status.Budget); err != nil {
			t.Errorf("the key's settings cannot be written back: %v", err)
		}
	}
	if got := apply(putDaily(2)); !got.Changed {
		t.Fatalf("got %+v, want a change", got)
	}
	want(5, 10)
	if got := set("", 1); got.Code != fsm.CodeInvalid {
		t.Errorf("without a zone: got %+v, want a rejection", got)
	}
	set(budget.UTCZone, 7)
	set(budget.NoZone, 6)
	want(6, 7)

	credit := fsm.Credit{ID: "a", Budget: "b", Key: keyNames[0], Zone: budget.UTCZone, Amount: 100}
	apply(fsm.Command{Credit: &credit})
	want(6, 107)
	credit.Zone = budget.NoZone
	if got := apply(fsm.Command{Credit: &credit}); got.Code != fsm.CodeInvalid {
		t.Errorf("the same id for another zone: got %+v, want a rejection", got)
	}
	if problem := catch(func() { checkBackup(s, nil) }); problem != "" {
		t.Error(problem)
	}
}

func TestBlockedAmbiguousLimitAdoptsByVersion(t *testing.T) {
	for version, want := range map[fsm.Version]budget.Credits{7: 10, 8: 20} {
		s, apply := stateWithOverride(t, version, "")
		apply(fsm.Command{SetLimit: &fsm.SetLimit{Budget: "b", Metric: "m", Clear: true}})
		for _, amount := range []budget.Credits{20, 0} {
			put := putDaily(2)
			l := &put.PutBudget.Budget.Limits[1]
			l.Amount, l.Blocked = amount, amount == 0
			apply(put)
		}
		status, _ := s.Budget("b", "")
		if got := status.Budget.Limits[1]; !got.Blocked || got.Amount != want {
			t.Errorf("version %d: got %+v, want it blocked with an amount of %d", version, got, want)
		}
	}
}

// putDaily puts a budget with one daily limit, or with two that differ only in their alignment.
func putDaily(limits int) fsm.Command {
	return fsm.Command{PutBudget: &fsm.PutBudget{Budget: budget.Budget{
		Name: "b", Keyed: true, Plans: []budget.Plan{{Name: "pro"}},
		Limits: []budget.Limit{
			{Metric: "m", Amount: 10, Per: 24 * time.Hour},
			{Metric: "m", Amount: 10, Align: budget.AlignDay},
		}[:limits]}}}
}

func stateWithOverride(
	t *testing.T, version fsm.Version, key string,
) (s *fsm.State, apply func(fsm.Command) fsm.Result) {
	s, index := fsm.New(nil), uint64(1)
	s.Apply(index, 1, fsm.Entry{Open: true})
	apply = func(c fsm.Command) fsm.Result {
		index++
		return s.Apply(index, 1, fsm.Entry{Epoch: 1, Commands: []fsm.Command{c}})[0]
	}
	for _, c := range []fsm.Command{
		upgradeCommand(version, "c"),
		{Calendar: &fsm.SetCalendar{Leap: time.Duration(budget.CalendarOf(startOfTest))}},
		putDaily(1),
		{SetKeys: &fsm.SetKeys{Budget: "b", Fields: budget.KeyPlan,
			Keys: []budget.KeySettings{{Key: keyNames[0], Plan: "pro"}}}},
		{SetLimit: &fsm.SetLimit{Budget: "b", Metric: "m", Key: key, Amount: 5}},
	} {
		if got := apply(c); got.Code != fsm.CodeDone {
			t.Fatalf("got %+v", got)
		}
	}
	return s, apply
}

type ambiguousOverride struct {
	budget, key string
	amount      budget.LimitAmount
}

func ambiguousOverrides(s *fsm.State) (all []ambiguousOverride) {
	for _, name := range s.BudgetNames() {
		status, _ := s.Budget(name, "")
		for _, o := range status.Overrides {
			l := status.Budget.Limits[o.Limit]
			if !l.Ambiguous(status.Budget.Limits) {
				continue
			}
			all = append(all, ambiguousOverride{name, o.Key,
				budget.LimitAmount{Metric: l.Metric, Per: l.Per, Amount: o.Amount}})
		}
	}
	return all
}
