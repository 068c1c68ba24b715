package replay

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/budgetfile"
)

// request is one request of a log.
type request struct {
	file     string
	line     int64
	start    time.Time
	tick     time.Duration // the resolution of start; 0 if it is exact
	duration time.Duration
	labels   [][]byte         // in the order of engine.labels
	costs    []budget.Credits // in the order of engine.costs, each 0..tooLarge
	budget   []byte
	plan     []byte
	// usageOnly marks the late usage of an earlier request, which is charged but not decided.
	usageOnly bool
}

// tooLarge stands for every cost that no limit can admit.
const tooLarge = budget.MaxAmount + 1

// clock is the virtual time, which never runs back.
type clock struct {
	epoch      budget.Calendar
	first, now budget.Instant
	started    bool
}

func (c *clock) calendar(t budget.Instant) budget.Calendar { return c.epoch + budget.Calendar(t) }

func (c *clock) instant(t budget.Calendar) budget.Instant { return budget.Instant(t - c.epoch) }

// active reports whether a block or override with a duration is in force. The budget file counts as
// applied at the first request.
func (c *clock) active(lasts time.Duration) bool { return lasts == 0 || c.now.Sub(c.first) < lasts }

// engine routes requests to their targets.
type engine struct {
	clock
	targets  []*target
	byName   map[string]*target // nil unless requests name their budget
	previous *target            // the last one that a request named
	// labels and costs are the names that the targets need from each request.
	labels, costs []string
	firstHit      bool
	hasDurations  bool
	filtered      bool // --budget leaves out the requests to other budgets

	requests, late int64
	unrouted       tally
	firstSkipped   *atomic.Pointer[skippedRequest] // shared with the engines of pipelines
}

// tally counts requests that have something in common, and keeps the first example.
type tally struct {
	n       int64
	example string
}

func (t *tally) add(example []byte) {
	if t.n++; t.n == 1 {
		t.example = budget.Quote(string(example))
	}
}

// Targets returns the budgets of the files that requests are made to.
func Targets(files *budgetfile.Parsed, o Options) (targets []budget.Budget, err error) {
	var names []string
	parents := map[string]bool{}
	for _, b := range files.Budgets {
		names, parents[b.Parent] = append(names, b.Name), true
	}
	for _, name := range o.Budgets {
		if !slices.Contains(names, name) {
			return nil, fmt.Errorf("--budget is %q, must be one of: %s", name, list(names))
		}
	}
	for _, b := range files.Budgets {
		if slices.Contains(o.Budgets, b.Name) ||
			len(o.Budgets) == 0 && (o.BudgetField != "" || !parents[b.Name]) {
			targets = append(targets, b)
		}
	}
	return targets, nil
}

func newEngine(files *budgetfile.Parsed, o Options) (*engine, error) {
	budgets, err := Targets(files, o)
	if err != nil {
		return nil, err
	}
	e := &engine{firstHit: o.FirstHit, filtered: len(o.Budgets) > 0,
		firstSkipped: new(atomic.Pointer[skippedRequest])}
	if !o.Epoch.IsZero() {
		e.epoch = budget.CalendarOf(o.Epoch)
	}
	if o.BudgetField != "" {
		e.byName = map[string]*target{}
	}
	shared := map[string]*level{}
	for _, b := range budgets {
		levels, err := e.levels(files, b, shared)
		if err != nil {
			return nil, fmt.Errorf("budget %q: %w", b.Name, err)
		}
		t := newTarget(e, levels)
		if e.targets = append(e.targets, t); e.byName != nil {
			e.byName[b.Name] = t
		} else {
			clear(shared)
		}
	}
	return e, nil
}

// levels returns the levels of b and its ancestors. It adds to shared those that are not in it.
func (e *engine) levels(
	files *budgetfile.Parsed, b budget.Budget, shared map[string]*level,
) (levels []*level, err error) {
	chain, whole, err := budget.Hierarchy(b, func(name string) (budget.Budget, bool) {
		i := slices.IndexFunc(files.Budgets, func(b budget.Budget) bool { return b.Name == name })
		return files.Budgets[max(0, i)], i >= 0
	})
	if err != nil {
		return nil, err
	}
	if !whole {
		return nil, fmt.Errorf("the parent %q is not defined: add its file with -f",
			chain[len(chain)-1].Parent)
	}
	for _, b := range chain {
		if shared[b.Name] == nil {
			if shared[b.Name], err = newLevel(e, b, files.Keys[b.Name]); err != nil {
				return nil, err
			}
		}
		levels = append(levels, shared[b.Name])
	}
	return levels, nil
}

// add replays the next request. It keeps no reference to r.
func (e *engine) add(r *request) {
	t := max(0, e.instant(budget.CalendarOf(r.start)))
	if !e.started {
		e.first, e.started = t, true
	}
	if t < e.now {
		e.late++
	}
	e.now = max(e.now, t)
	if !r.usageOnly {
		e.requests++
	}
	if e.byName == nil {
		for _, t := range e.targets {
			t.confirm()
			t.add(r)
		}
	} else if t := e.byName[string(r.budget)]; t != nil {
		cmp.Or(e.previous, t).confirm() // they may share a parent
		e.previous = t
		t.add(r)
	} else {
		e.unrouted.add(r.budget)
		if !e.filtered {
			e.skip(r, nil)
		}
	}
}

func (e *engine) hasPlans() bool {
	return slices.ContainsFunc(e.targets, func(t *target) bool { return t.planLevel >= 0 })
}

// anyDraw reports whether a limit of some target satisfies a condition.
func (e *engine) anyDraw(matches func(draw) bool) bool {
	return slices.ContainsFunc(e.targets,
		func(t *target) bool { return slices.ContainsFunc(t.draws, matches) })
}

// intern returns the index of a name in a list, to which it adds a new name.
func intern(names *[]string, name string) int {
	if !slices.Contains(*names, name) {
		*names = append(*names, name)
	}
	return slices.Index(*names, name)
}

// maxListed bounds the names that an error lists.
const maxListed = 60

func list(names []string) string {
	if len(names) == 0 {
		return "none"
	}
	if more := len(names) - maxListed; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxListed], ", "), more)
	}
	return strings.Join(names, ", ")
}
