package fsm

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/documents"
	"github.com/leased-io/leased/test/testseed"
)

var docSources = []documents.Source{
	named(documents.Apply, "ci", "ci.yaml"),
	unnamed(documents.Apply, "a.yaml"),
	unnamed(documents.Apply, "b.yaml"),
	{Kind: documents.Agent, Name: "web", Named: true, Path: "/web.yaml", Fleet: "web", Version: "1"},
	agentFile,
	unnamed(documents.Agent, "/new/budgets.yaml"),
	unnamed(documents.Gateway, "/etc/gateway.yaml"),
	{Kind: documents.Code},
}

// TestRandomDocuments draws edits, reverts, restarts, removals and commands from all kinds of
// sources. After each one, the settings in force must be those of docModel.inForce.
func TestRandomDocuments(t *testing.T) { runDocumentSeeds(t, uint64(sample(200))) }

func runDocumentSeeds(t *testing.T, seeds uint64) {
	const steps = 60
	for seed := range testseed.Range(t, seeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := newDocRun(t, seed)
			for range steps {
				r.step()
			}
		})
	}
}

// docRun is one run of TestRandomDocuments.
type docRun struct {
	*testing.T
	rand    *rand.Rand
	cluster *merging
	model   docModel
	sources []documents.Source
	// texts has the last text of each source that has a document, and writers the source of each
	// author's definition.
	texts   map[documents.Source]docText
	writers map[string]documents.Source
	// hasPlanCommands says that a command may have written a plan.
	hasPlanCommands bool
	history         []string
}

func newDocRun(t *testing.T, seed uint64) *docRun {
	r := &docRun{T: t, rand: rand.New(rand.NewPCG(seed, 0)), sources: slices.Clone(docSources),
		texts: map[documents.Source]docText{}, writers: map[string]documents.Source{}}
	r.rand.Shuffle(len(r.sources), reflect.Swapper(r.sources))
	r.sources = r.sources[:2+r.rand.IntN(4)]
	r.cluster = newMerging(t, LatestVersion)
	r.cluster.pageSize = 1 + r.rand.IntN(len(docKeys))
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("seed %d, after:\n%s", seed, strings.Join(r.history, "\n"))
		}
	})
	r.model.say("", docSetting{name: "m"}, docValue{n: 100}, false)
	r.cluster.must(r.model.all().definition())
	return r
}

func (r *docRun) note(format string, args ...any) {
	r.history = append(r.history, fmt.Sprintf(format, args...))
}

func (r *docRun) step() {
	source := r.sources[r.rand.IntN(len(r.sources))]
	switch n := r.rand.IntN(20); {
	case n < 6:
		r.edit(source)
	case n < 8:
		r.editAndRevert(source)
	case n < 11:
		r.restart(source)
	case n < 12:
		r.remove(source)
	case n < 17:
		r.command()
	case n < 19:
		d := time.Duration(1+r.rand.IntN(3)) * time.Minute
		r.note("wait %s", d)
		r.cluster.wait(d)
		r.model.now = r.cluster.T()
	default:
		r.note("snapshot")
		r.cluster.State = restored(r, r.cluster.State, nil)
	}
	r.compare()
}

func (r *docRun) compare() {
	got := observeSettings(r.cluster.State)
	for _, s := range docSettings {
		if want := r.model.inForce(s); got[s].n != want {
			r.Fatalf("%v is %d, but the documents give %d", s, got[s].n, want)
		}
	}
}

// drawSetting returns a setting and a value. The values are few, so that sources often agree.
func (r *docRun) drawSetting() (s docSetting, v docValue) {
	s = docSettings[r.rand.IntN(len(docSettings))]
	values := []int{0, 10, 20, 30}
	switch {
	case s.name == "keyed" || s.name == "block":
		values = []int{0, 1, 1}
	case s.name == "mode" || s.name == "plan":
		values = []int{0, 1, 2}
	case s.key != "":
		values = []int{0, 1, 1, 11, 21, 31}
	case s.name == "m":
		values = values[1:]
	}
	v.n = values[r.rand.IntN(len(values))]
	if s.key != "" && s.name != "plan" && v.n != 0 && r.rand.IntN(3) == 0 {
		v.duration = time.Duration(1+r.rand.IntN(5)) * time.Minute
	}
	return s, v
}

// drawText returns a source's text after a few changes.
func (r *docRun) drawText(source documents.Source) docText {
	text, changes := maps.Clone(r.texts[source]), 1+r.rand.IntN(3)
	if text[docKeyed].n == 0 && (text == nil || r.rand.IntN(2) == 0) {
		text, changes = docText{docKeyed: {n: 1}, {name: "m"}: {n: 10}, {name: "n"}: {n: 10},
			{name: "pro"}: {n: 20}}, 8
	}
	for range changes {
		s, v := r.drawSetting()
		text[s] = v
		statesDefault := (s.name == "keyed" || s.name == "mode") && r.rand.IntN(2) == 0
		if v.n == 0 && !statesDefault || s.key != "" && source.Kind == documents.Code {
			delete(text, s)
		}
	}
	return text.valid()
}

func writeOf(source documents.Source, text docText) documents.Write {
	var keys []budget.KeySettings
	for _, key := range docKeys {
		if k := text.key(key); !k.Empty() {
			keys = append(keys, k)
		}
	}
	w := fileOf(source, text.definition(), keys...)
	for name, field := range map[string]string{"keyed": documents.KeyTemplate, "mode": "mode"} {
		if v, isStated := text[docSetting{name: name}]; isStated && v.n == 0 {
			w.Defaults = append(w.Defaults, field)
		}
	}
	slices.Sort(w.Defaults)
	w.Renew = source.Kind == documents.Apply
	return w
}

func (r *docRun) edit(source documents.Source) {
	text := r.drawText(source)
	w := writeOf(source, text)
	if w.Renew {
		w.Prune, w.PruneKeys, w.Unblock = r.rand.IntN(5) == 0, r.rand.IntN(8) == 0, r.rand.IntN(5) == 0
	}
	r.write(w, text)
}

// write merges a text, unless it has a new override of a limit that the budget will not have. The
// cluster stores such an override only if the limit is dormant, and the model has no such notion.
func (r *docRun) write(w documents.Write, text docText) (written bool) {
	next := docModel{slices.Clone(r.model.statements), r.model.now}
	next.write(w, text)
	for s := range text {
		isNew := r.model.index(authorOf(w.Source, s), s) < 0
		isAbsent := next.inForce(docKeyed) == 0 || next.inForce(docSetting{name: s.name}) == 0
		if isNew && s.key != "" && slices.Contains(docMetrics, s.name) && isAbsent {
			return false
		}
	}
	r.note("%s writes %v; prune %t, prune keys %t, unblock %t", w.Source, text, w.Prune, w.PruneKeys,
		w.Unblock)
	r.model, r.texts[w.Source], r.writers[authorOf(w.Source, docKeyed)] = next, text, w.Source
	r.merge(w)
	r.compare()
	return true
}

// merge checks that a dry run predicts the merge.
func (r *docRun) merge(w documents.Write) mergeReport {
	want, got := r.cluster.dryRun(w), r.cluster.merge(w)
	isSame := func(a, b documents.KeyChange) bool {
		// A later page finds the overrides that the new definition has woken or made dormant.
		if got.Changed && len(w.Keys) > r.cluster.pageSize {
			a.Before.Overrides = b.Before.Overrides
		}
		return reflect.DeepEqual(a, b)
	}
	if got.Changed != want.Changed || got.AddedKeys != want.AddedKeys ||
		!slices.EqualFunc(got.Keys, want.Keys, isSame) || (got.Proposals == 0) != (want.Proposals == 0) {
		r.Fatalf("the merge reports\n%+v\nbut the dry run\n%+v", got, want)
	}
	if stored := r.cluster.budgets["b"].definition(); !stored.Equal(want.Budget) {
		r.Fatalf("got the budget\n%+v\nbut the dry run has\n%+v", stored, want.Budget)
	}
	for _, k := range want.Keys {
		stored := r.cluster.StoredSettings("b", k.After.Key, 0)
		active, _ := r.cluster.KeySettings("b", k.After.Key, 0)
		if !w.Remove && !stored.Merge(active, budget.KeyOverrides).Equal(k.After) {
			r.Fatalf("got %+v, but the dry run has %+v", stored, k.After)
		}
	}
	return got
}

// editAndRevert checks that a revert restores every setting that the edit has not written.
func (r *docRun) editAndRevert(source documents.Source) {
	text, edited := r.texts[source], r.drawText(source)
	if text == nil || !r.write(writeOf(source, text), text) {
		return
	}
	before := observeSettings(r.cluster.State)
	if !r.write(writeOf(source, edited), edited) || !r.write(writeOf(source, text), text) {
		return
	}
	after := observeSettings(r.cluster.State)
	isWritten := func(s docSetting) bool {
		old, wasStated := text[s]
		v, isStated := edited[s]
		return old != v || wasStated != isStated
	}
	// The edit may also have written something that the setting needs.
	hasChanged := func(s docSetting) bool { return (before[s].n == 0) != (after[s].n == 0) }
	for _, s := range docSettings {
		needs := s.needs(max(before[s].n, after[s].n))
		if before[s] != after[s] && !isWritten(s) && !slices.ContainsFunc(needs, hasChanged) {
			r.Fatalf("%v is %d after the revert, and was %d", s, after[s].n, before[s].n)
		}
	}
}

// restart checks that an unchanged text needs no command.
func (r *docRun) restart(source documents.Source) {
	if r.writers[authorOf(source, docKeyed)] != source {
		return
	}
	r.note("%s restarts", source)
	w := writeOf(source, r.texts[source])
	w.Renew = false
	if report := r.merge(w); report.Proposals > 0 || report.Changed || len(report.Keys) > 0 {
		r.Fatalf("a restart writes: %+v", report)
	}
}

func (r *docRun) remove(source documents.Source) {
	if r.texts[source] == nil {
		return
	}
	r.note("%s is removed", source)
	author := authorOf(source, docKeyed)
	r.model.remove(source, r.writers[author] == source)
	if r.writers[author] == source {
		delete(r.writers, author)
	}
	delete(r.texts, source)
	r.hasPlanCommands = r.hasPlanCommands || !r.model.hasDefinition()
	r.merge(removalOf(source))
}

// command changes one setting, if the budget has what that needs.
func (r *docRun) command() {
	s, v := r.drawSetting()
	isAbsent := func(d docSetting) bool { return d.name != "" && r.model.inForce(d) == 0 }
	// A put without keys also removes the plans that commands have added.
	dropsKeys := s == docKeyed && v.n == 0
	if slices.ContainsFunc(s.needs(v.n), isAbsent) || dropsKeys && r.hasPlanCommands {
		return
	}
	r.note("a command sets %v to %v", s, v)
	r.model.command(s, v)
	r.model.settleCommands()
	k := docText{s: v}.key(s.key)
	switch {
	case s.key == "":
		r.hasPlanCommands = r.hasPlanCommands || slices.Contains(docPlans, s.name)
		r.cluster.must(r.model.all().definition())
	case s.name == "plan":
		r.cluster.must(setKeysOf("b", budget.KeyPlan, k))
	case s.name == "block":
		r.cluster.must(setKeysOf("b", budget.KeyBlock, k))
	default:
		c := &SetLimit{Budget: "b", Metric: s.name, Key: s.key, Clear: v.n == 0, Block: v.n == 1}
		for _, o := range k.Overrides {
			c.Amount, c.Burst, c.For = o.Amount, o.Burst, o.For
		}
		r.cluster.must(Command{SetLimit: c})
	}
}
