package fsm_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"reflect"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/test/testseed"
	"github.com/leased-io/leased/test/tier"
)

// TestRandomLogs applies random logs with every command and field of the latest version to two
// replicas: see replicas.apply for the checks. It runs a sample of seeds, and without -short
// more until every field has been drawn.
func TestRandomLogs(t *testing.T) {
	const maxSeeds = 2000
	collectLessOften(t)
	covered, seeds := newCoverage(), 0
	for seed := range testseed.Range(t, maxSeeds) {
		runSeed(t, seed, covered)
		seeds++
		if seeds >= tier.Sample(fsm.Sample(400)) && (testing.Short() || len(covered.missing()) == 0) {
			return
		}
	}
	t.Errorf("add or extend a generator in random_*_test.go; after %d seeds:\n%s",
		seeds, strings.Join(covered.missing(), "\n"))
}

// collectLessOften saves the time of the garbage collector, which snapshots keep busy.
func collectLessOften(t *testing.T) {
	old := debug.SetGCPercent(800)
	t.Cleanup(func() { debug.SetGCPercent(old) })
}

// generator draws one command, or a sequence of related ones, and passes it to world.commit or
// world.batch.
type generator struct {
	name   string
	weight int // relative frequency; all weights add up to about 150
	draw   func(*world)
}

var generators []generator

// register adds generators. Each file calls it for its own, from init.
func register(list ...generator) {
	generators = append(generators, list...)
	slices.SortFunc(generators, func(a, b generator) int { return cmp.Compare(a.name, b.name) })
}

// world draws one log. Generators may read state, and change it only by commands.
type world struct {
	*rand.Rand
	state *fsm.State
	now   budget.Instant // the stamp of the next entry
	// wide allows periods from a second to a month, and huge the largest amounts.
	wide, huge bool
	names      []string // of callers: an element of callerNames
	// moneyWeight, if not 0, is the tokens that a microdollar costs in every budget.
	moneyWeight int64

	generators []generator
	replicas   *replicas
	covered    *coverage
	log        []step
	term       uint64
	batched    []fsm.Command
	memories   map[reflect.Type]any
}

// memory returns the world's value of a type, in which generators remember what callers would.
func memory[T any](w *world) *T {
	t := reflect.TypeFor[T]()
	if w.memories[t] == nil {
		w.memories[t] = new(T)
	}
	return w.memories[t].(*T)
}

// pick returns one of the values.
func pick[T any](w *world, values ...T) T { return values[w.IntN(len(values))] }

// oneIn returns true once in n times.
func (w *world) oneIn(n int) bool { return w.IntN(n) == 0 }

// isVersion7 reports whether the cluster version is at least 7. Earlier versions reject so many
// fields that most commands would have no effect if generators always drew them.
func (w *world) isVersion7() bool { return w.state.Version() >= 7 }

// runSeed draws and checks the log of one seed. On a failure it prints the shrunk log. A seed
// keeps its log if it is run without the generators that were added after it was found.
func runSeed(t *testing.T, seed uint64, covered *coverage, without ...string) {
	w := &world{Rand: rand.New(rand.NewPCG(seed, 0)), covered: covered,
		memories: map[reflect.Type]any{}, names: callerNames[seed%uint64(len(callerNames))]}
	w.generators = slices.DeleteFunc(slices.Clone(generators),
		func(g generator) bool { return slices.Contains(without, g.name) })
	w.wide, w.huge = w.oneIn(2), w.oneIn(4)
	small := w.oneIn(5)
	w.replicas = newReplicas(t, small)
	w.replicas.covered = covered
	w.state = w.replicas.leader
	problem := catch(w.run)
	if problem == "" {
		return
	}
	log, problem := shrink(t, small, w.log, problem)
	var text strings.Builder
	for _, s := range log {
		fmt.Fprintln(&text, s)
	}
	t.Fatalf("%s=%d, small tables: %t\n%s%s", testseed.Env, seed, small, &text, problem)
}

func (w *world) run() {
	w.openEpoch()
	version := fsm.LatestVersion
	if w.oneIn(3) {
		version = pick(w, fsm.LatestVersion-1, 1+fsm.Version(w.IntN(int(fsm.LatestVersion-1))))
	}
	if version > 1 {
		w.upgrade(version)
	}
	if !w.oneIn(10) {
		w.setCalendar()
	}
	if w.oneIn(6) {
		w.restoreBackup()
	}
	w.putBudget(parentBudget)
	w.putBudget(childBudget)

	// Each log leaves some generators out and favours one (swarm testing, Groce et al. 2012).
	var choices []*generator
	favourite := w.IntN(2 * len(w.generators))
	for i := range w.generators {
		weight := w.generators[i].weight
		if i == favourite {
			weight *= 8
		} else if w.oneIn(4) {
			continue
		}
		choices = append(choices, slices.Repeat([]*generator{&w.generators[i]}, weight)...)
	}
	for draws := 10 + w.IntN(60); draws > 0 && len(w.log) < 100; draws-- {
		w.advance()
		pick(w, choices...).draw(w)
	}
	if w.state.Version() < fsm.LatestVersion && w.oneIn(2) {
		w.upgrade(fsm.LatestVersion)
	}
	w.apply(fsm.Entry{Epoch: w.state.Epoch(), Stamp: w.now, Commands: w.batched}, step{backUp: true})
}

// advance lets time pass, or not.
func (w *world) advance() {
	d := pick(w, 0, 0, 0, 1, time.Millisecond, 300*time.Millisecond, time.Second, time.Second,
		4*time.Second, 15*time.Second)
	switch {
	case w.oneIn(40):
		d = pick(w, time.Minute, 3*time.Minute, 20*time.Minute)
	case w.wide && w.oneIn(50):
		d = pick(w, time.Hour, 23*time.Hour, 31*24*time.Hour)
	}
	w.now = w.now.Add(d)
}

// openEpoch commits the first entry of a new leader.
func (w *world) openEpoch() {
	w.term++
	w.apply(fsm.Entry{Open: true}, step{})
}

// batch is commit for a command whose result is not needed. It may wait for the next entry.
func (w *world) batch(c fsm.Command) {
	if w.oneIn(4) {
		w.batched = append(w.batched, w.withActor(c))
	} else {
		w.commit(c)
	}
}

// commit applies an entry that ends with c, and returns the result of c.
func (w *world) commit(c fsm.Command) fsm.Result {
	e := fsm.Entry{Epoch: w.state.Epoch(), Stamp: w.now, Commands: append(w.batched, w.withActor(c))}
	w.batched = nil
	if w.isVersion7() && w.oneIn(4) {
		e.Wall = budget.CalendarOf(startOfTest).Add(time.Duration(w.now))
		if w.oneIn(8) { // the leader's wall clock is wrong
			e.Wall = e.Wall.Add(pick(w, -25*time.Hour, -time.Hour, time.Hour, 49*time.Hour))
		}
	}
	results := w.apply(e, step{backUp: w.oneIn(150)})
	return results[len(results)-1]
}

// startOfTest is the wall time at cluster time 0, shortly before the end of a month.
var startOfTest = time.Date(2026, 5, 31, 23, 58, 7, 0, time.UTC)

func (w *world) withActor(c fsm.Command) fsm.Command {
	if c.Administrative() && w.isVersion7() && w.oneIn(2) {
		c.Actor = pick(w, &fsm.Actor{Node: "n1"}, &fsm.Actor{Client: "ops", Address: "192.0.2.1",
			Program: "leased", Wall: startOfTest.UnixNano() + int64(w.now)})
		if w.state.Version() >= 10 && w.oneIn(2) {
			c.Actor.ForClient, c.Actor.ForAddress, c.Actor.Application = "web", "192.0.2.2", true
		}
	}
	return c
}

// apply completes a step with an entry and random checks, and applies it.
func (w *world) apply(e fsm.Entry, s step) []fsm.Result {
	e.Commands = slices.Clone(e.Commands)
	fsm.DropUnloggable(w.state.Version(), e.Commands)
	data, err := fsm.EncodeEntry(e)
	if err != nil {
		failf("encode: %v", err)
	}
	s.data, s.term, s.restart, s.freeze = data, w.term, w.oneIn(3), w.oneIn(8)
	if w.oneIn(6) {
		s.readAt = w.now.Add(pick(w, 1, time.Second, 30*time.Second, 5*time.Minute, 3*time.Hour))
	}
	w.log = append(w.log, s)
	results := w.replicas.apply(s)
	if w.state.Version() == fsm.LatestVersion {
		w.covered.record(e.Commands, results)
		w.covered.recordDormancy(w.state, e.Commands)
	} else {
		w.covered.rounded = w.covered.rounded || w.state.HasRoundedCharges()
	}
	return results
}

// failure is the value with which a failed check panics.
type failure string

func failf(format string, args ...any) { panic(failure(fmt.Sprintf(format, args...))) }

// catch returns the failure or panic of run, or "".
func catch(run func()) (problem string) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case failure:
			problem = string(p)
		default:
			problem = fmt.Sprintf("panic: %v\n%s", p, debug.Stack())
		}
	}()
	run()
	return ""
}

var numbers = regexp.MustCompile(`[0-9]+`)

// shrink removes the entries from a log that it does not need to fail in the same way. The last
// entry is the one that fails.
func shrink(t *testing.T, small bool, log []step, problem string) ([]step, string) {
	class := func(problem string) string {
		return fmt.Sprintf("%.40s", numbers.ReplaceAllString(problem, ""))
	}
	for size := len(log) / 4; size > 0; size /= 2 {
		for end := len(log) - 1; end > size; end -= size {
			shorter := slices.Concat(log[:end-size], log[end:])
			got := catch(func() { newReplicas(t, small).replay(shorter) })
			if class(got) == class(problem) {
				log, problem = shorter, got
			}
		}
	}
	return log, problem
}

// TestBackupAfterAPartialReset: a backup lacked the usage that a reset of the largest first-hit
// window could not cancel.
func TestBackupAfterAPartialReset(t *testing.T) { runSeed(t, 700793, newCoverage(), "merge") }

// TestBurstRaisedAfterAnUpgrade: the burst was lowered below its leases before cluster version 9,
// and raising it added tokens for which the bucket had no room.
func TestBurstRaisedAfterAnUpgrade(t *testing.T) { runSeed(t, 709064, newCoverage(), "merge") }
