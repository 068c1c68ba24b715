package model

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admin/configsync"
	"github.com/leased-io/leased/client/admin/plan"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/authz"
	"github.com/leased-io/leased/internal/budgetfile"
)

// This file has the operations of sources: edits, rollbacks, restarts and rollouts. merge_test.go
// predicts their results.

const (
	// timedBlock is the duration of a timed block in a source's text.
	timedBlock = 3 * time.Second
	// convergeTime bounds how long the version of a stopped process stays in force.
	convergeTime = 15 * time.Second
)

// source is the configuration of one budget in one kind of source.
type source struct {
	kind, budget string
	texts        []*text     // oldest first; a rollback removes the last
	running      []*instance // oldest first; two during a rollout
	stopped      time.Time   // when a process stopped last
}

// text is one version of a source's configuration.
type text struct {
	step // has the arguments of all edits up to this one
	yaml string
	file *budgetfile.Parsed
}

func (t *text) overwrites() bool { return t.get("overwrite") == "yes" }

// instance is a process that runs with a text.
type instance struct {
	text     *text
	client   *client.Client
	service  *admission.Service
	syncer   *configsync.Syncer // nil for a declaration in code
	cancel   context.CancelFunc
	running  sync.WaitGroup
	versions atomic.Pointer[map[string]string] // that a program claims

	mu  sync.Mutex
	log string // guarded by mu
}

func (w *world) source(s step) *source {
	name := s.get("source") + " " + s.get("budget")
	if w.sources[name] == nil {
		w.sources[name] = &source{kind: s.get("source"), budget: s.get("budget")}
	}
	return w.sources[name]
}

// keysField returns the list of keys of a step's budget file. A key loses a plan that the file
// lacks. Code declares no keys.
func keysField(s step) string {
	b := budget.Budget{Keyed: true, Template: templates[s.get("keys")]}
	var keys []string
	for _, key := range []string{"k1", "k2"} {
		setting := map[string]string{"blocked": "blocked: true",
			"timed": "blocked: true, blocked_for: " + timedBlock.String()}[s.get(key)]
		if strings.Contains(plansField(s), s.get(key)+":") {
			setting = "plan: " + s.get(key)
		}
		if setting != "" {
			keys = append(keys, fmt.Sprintf("%q: {%s}", accountKey(b, key), setting))
		}
	}
	if len(keys) == 0 || s.get("keys") == "none" || s.get("source") == "code" {
		return ""
	}
	return ", keys: {" + strings.Join(keys, ", ") + "}"
}

// edit changes the arguments that a step names in the source's text. A new source starts with the
// budget's latest text.
func (w *world) edit(s step) {
	src, args := w.source(s), map[string]string{}
	if n := len(src.texts); n > 0 && src.kind != "operator" {
		maps.Copy(args, src.texts[n-1].args)
	} else if t := w.latestTexts[src.budget]; t != nil {
		maps.Copy(args, t.args)
	}
	maps.Copy(args, s.args)
	args["source"] = src.kind
	if src.kind == "operator" { // its commands on keys are operations of their own
		delete(args, "k1")
		delete(args, "k2")
	}
	t := &text{step: step{s.op, args}}
	t.yaml = budgetFile(t.step)
	var err error
	t.file, err = budgetfile.ParseFiles(budgetfile.File{Name: src.path(), Data: []byte(t.yaml)})
	if err != nil {
		w.note("%v", err)
	} else if w.deploy(src, t, s) {
		src.texts = append(src.texts, t)
	}
}

func (src *source) path() string { return "/etc/" + src.kind + "/" + src.budget + ".yaml" }

// rollBack returns to the source's previous text.
func (w *world) rollBack(s step) {
	src := w.source(s)
	if n := len(src.texts); n > 1 && w.deploy(src, src.texts[n-2], s) {
		src.texts = src.texts[:n-1]
	}
}

// deploy gives a source a text, unless the result would not fit the budget's parent or children.
func (w *world) deploy(src *source, t *text, s step) bool {
	w.startNodes()
	if src.kind == "operator" {
		w.latestTexts[src.budget] = t
		w.patch(t.step)
		return true
	}
	if agent := w.sources["agent "+src.budget]; agent != nil && src.kind == "code" {
		// Exemption: for a few seconds after an agent has stopped, programs still leave it its budgets.
		w.sleep(max(0, agent.stopped.Add(agentLifetime+time.Second).Sub(w.clock.now())))
	}
	m := w.merge(src, t, s)
	if m.isUnspecified {
		return false
	}
	if m.isRefused || !w.fitsHierarchy(m.budget) {
		if w.startMisfit(src, t); m.keepsKeys {
			w.reportViolation(violation{property: "source", keepsKeys: true,
				message: "the budget still has keys"})
		}
		return false
	}
	w.note("%s", t.yaml)
	w.latestTexts[src.budget] = t
	if src.kind == "apply" {
		w.commit(m, w.applyFile(src, m))
		return true
	}
	kept := 1
	if s.get("how") == "restart" || s.get("how") == "reload" && src.kind == "code" {
		kept = 0
	}
	for len(src.running) > kept {
		w.stopInstance(src, 0)
	}
	if len(src.running) == 0 || s.get("how") == "rollout" {
		src.running = append(src.running, w.newInstance(src))
	}
	w.commit(m, w.load(src, src.running[len(src.running)-1], t))
	return true
}

// startMisfit starts and stops a process whose text does not fit the stored state. It must start,
// and change nothing. Apply and a declaration with overwrite report an error instead.
func (w *world) startMisfit(src *source, t *text) {
	b := t.file.Budgets[0]
	if src.kind == "apply" || src.kind == "code" && t.overwrites() || w.policies[b.Name] == nil ||
		b.Parent != "" && w.policies[b.Parent] == nil {
		return
	}
	w.note("does not fit: %s", t.yaml)
	src.running = append(src.running, w.newInstance(src))
	w.load(src, src.running[len(src.running)-1], t)
	w.stopInstance(src, len(src.running)-1)
	w.changed()
}

// fitsHierarchy reports whether the cluster would accept a definition, apart from its plans.
func (w *world) fitsHierarchy(b budget.Budget) bool {
	if p := w.policies[b.Name]; p != nil {
		b.Plans = carryPlans(p.Budget, b)
	}
	_, err := w.operator().CheckChanges(w.t.Context(), []admin.BudgetChange{{Budget: b}}, nil)
	if err != nil {
		w.note("%v", err)
	}
	return err == nil
}

// applyFile does what "leased budget apply" does, and returns the warnings of its dry run.
func (w *world) applyFile(src *source, m *merge) (warnings string) {
	options := plan.Options{Prune: m.prune, Scope: plan.Scope{src.budget}}
	err := w.command(func(ctx context.Context) error {
		p, err := options.Prepare(ctx, w.operator(), m.file, func() {})
		if err != nil {
			return err
		}
		warnings = strings.Join(p.OverrideWarnings, "\n")
		return p.Apply(ctx, w.operator(), plan.ApplyOptions{})
	})
	if err != nil {
		w.violate("source", nil, "apply has rejected a valid file: %v", err)
	}
	return warnings
}

func (w *world) newInstance(src *source) *instance {
	in := &instance{client: w.cluster.Client(client.WithToken("operator"), client.TokenInPlainText())}
	ctx, cancel := context.WithCancel(w.t.Context())
	in.service, in.cancel = newService(in.client), cancel
	if src.kind == "code" {
		in.running.Go(func() { in.claim(ctx) })
		return in
	}
	record := func(_ []string, a slog.Attr) slog.Attr {
		in.mu.Lock()
		defer in.mu.Unlock()
		if a.Key == "effect" || a.Key == "error" {
			in.log += a.Value.String() + " "
		}
		return a
	}
	log := slog.New(slog.NewTextHandler(io.Discard, &slog.HandlerOptions{ReplaceAttr: record}))
	if src.kind == "gateway" {
		in.syncer = configsync.NewForGateway(in.client.Admin(), true, log)
	} else {
		in.syncer = configsync.New("budgets", in.client.Admin(), in.service, log)
	}
	in.running.Go(func() { in.syncer.Run(ctx) })
	return in
}

// declare declares the text of a program.
func (in *instance) declare(ctx context.Context, mode admission.DeclareMode) error {
	b := in.text.file.Budgets[0]
	result, d := in.service.DeclareFor(ctx, authz.Self(), b,
		admission.DeclareOptions{Mode: mode, Overwrite: in.text.overwrites()})
	if d.Err == nil && result.Version != "" {
		in.versions.Store(&map[string]string{b.Name: result.Version})
	}
	return d.Err
}

// claim does what a client library does while its program runs.
func (in *instance) claim(ctx context.Context) {
	for tick := time.Tick(agentReportInterval); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
		if versions := in.versions.Load(); versions != nil {
			if renew, _ := in.service.ClaimFor(ctx, authz.Self(), *versions); len(renew) > 0 {
				_ = in.declare(ctx, admission.DeclareRenew) // the next tick repeats it
			}
		}
	}
}

// load makes a process use a text, which must succeed at once. It returns the process's warnings.
func (w *world) load(src *source, in *instance, t *text) (warnings string) {
	var err error
	if in.text = t; in.syncer == nil {
		err = in.declare(w.t.Context(), admission.DeclareStart)
	} else {
		in.syncer.Offer(configsync.Version{Files: t.file})
		for start := time.Now(); !in.syncer.IsStored() && time.Since(start) < prompt; {
			time.Sleep(time.Millisecond) //nolint:forbidigo // virtual time
		}
		err = in.syncer.Ready()
	}
	warnings = w.readLog(in)
	if err != nil {
		w.violate("source", nil, "the %s cannot start with a valid text: %v", src.kind, err)
	}
	return warnings
}

// readLog returns the side effects and errors that a process has logged since the last call.
func (w *world) readLog(in *instance) (log string) {
	if in.syncer == nil {
		return unlistedWarnings // Exemption: a program has no dry run that could name ending overrides
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	log, in.log = in.log, ""
	if log != "" {
		w.note("%s", log)
	}
	return log
}

func (w *world) stopInstance(src *source, i int) {
	in := src.running[i]
	src.running = slices.Delete(src.running, i, i+1)
	src.stopped = w.clock.now()
	in.cancel()
	if in.running.Wait(); in.syncer != nil {
		in.syncer.Close()
	}
	_ = in.service.Close(w.t.Context()) // has no limiters
	_ = in.client.Close(w.t.Context())
}

// stopSources stops the processes of all sources, or of those of one budget.
func (w *world) stopSources(budgetName string) {
	for _, src := range w.sources {
		for len(src.running) > 0 && (budgetName == "" || budgetName == src.budget) {
			w.stopInstance(src, 0)
		}
	}
}

// awaitAdoption follows an operator's edit. A running gateway adopts a budget without sources once
// that equals its text.
func (w *world) awaitAdoption(name string) {
	src := w.sources["gateway "+name]
	for i := 0; src != nil && i < len(src.running); i++ {
		if m := w.merge(src, src.running[i].text, w.step); m.adopts {
			w.sleep(2 * agentReportInterval)
			w.commit(m, w.readLog(src.running[i]))
		}
	}
}

// restartSource starts a source's older or newer process again, or repeats an apply.
func (w *world) restartSource(s step) {
	src := w.source(s)
	if len(src.texts) == 0 || src.kind == "operator" {
		return
	}
	t, how := src.texts[len(src.texts)-1], "restart"
	if len(src.running) == 2 {
		if s.get("version") == "newer" {
			slices.Reverse(src.running)
		}
		t, how = src.running[0].text, "rollout"
	}
	w.deploy(src, t, step{s.op, map[string]string{"how": how}})
}

// endRollout stops one of two processes. The text of the other one must come into force.
func (w *world) endRollout(s step) {
	src := w.source(s)
	if len(src.running) < 2 {
		return
	}
	w.startNodes()
	stopped := slices.Index(sourceParameters["version"], s.get("version"))
	remaining := src.running[1-stopped]
	m := w.merge(src, remaining.text, s)
	if m.isRefused || !w.fitsHierarchy(m.budget) || w.endsOverride(m.budget) {
		return
	}
	w.calls.Wait()
	w.sleep(0)
	w.stopInstance(src, stopped)
	if m.isForeign || m.last.text == remaining.text.yaml {
		return
	}
	// The stored sources only tell the model when to compare. Commit reports what is missing.
	stored := func() []budget.Source { return w.getBudget(w.policies[src.budget], "").Budget.Sources }
	before, deadline := stored(), w.clock.now().Add(convergeTime)
	for slices.Equal(stored(), before) && w.clock.now().Before(deadline) {
		w.sleep(prompt)
	}
	m = w.merge(src, remaining.text, s)
	if slices.Equal(stored(), before) && len(m.keys) == 0 &&
		describe(m.budget) == describe(w.policies[src.budget].Budget) {
		// Exemption: a text that only states a default is the same version, so its record stays. If it
		// returns, it is not an edit, and does not replace what an operator has set since.
		return
	}
	w.commit(m, w.readLog(remaining))
}

// endsOverride reports whether a definition may end an override for all keys.
//
// Exemption: the end of a rollout then waits. Nobody has edited anything, so an operator's
// emergency override must stay in force.
func (w *world) endsOverride(b budget.Budget) bool {
	p := w.policies[b.Name]
	for i, next := range successors(p.Budget, b) {
		o, exists := p.limits[i].overrides[""]
		if exists && (next < 0 || mayEndCommonOverride(p.Limits[i], b.Limits[next], o.amount)) {
			return true
		}
	}
	return false
}

// commit puts the expected result of a write into the model, and compares the cluster with it.
func (w *world) commit(m *merge, warnings string) {
	name := m.budget.Name
	status, err := w.operator().GetBudget(w.t.Context(), name, "")
	if got, want := describe(status.Budget), describe(m.budget); got != want {
		w.violate("source", nil, "got the budget %s (%v), want %s", got, err, want)
		return
	}
	if !m.isForeign {
		if w.records[name] == nil {
			w.records[name] = map[string]record{}
		}
		w.records[name][m.kind] = m.next
		w.pruneOverrides(m)
		w.redefine(m.budget, w.longestLease(name), warnings)
		for key, k := range m.keys {
			w.setKey(w.policies[name], key, k, timedBlock)
		}
	}
	w.changed()
}

// pruneOverrides removes the permanent overrides of keys, if apply prunes a list of keys.
func (w *world) pruneOverrides(m *merge) {
	_, hasList := m.file.Keys[m.budget.Name]
	p := w.policies[m.budget.Name]
	if p == nil || !m.prune || !hasList {
		return
	}
	for _, l := range p.limits {
		for key, o := range l.overrides {
			if key != "" && o.amount > 0 && o.ends.IsZero() {
				l.resize(key, w.now(), l.longestLease(), 0)
				delete(l.overrides, key)
			}
		}
	}
}

// longestLease returns how long a lease of a budget can be valid.
func (w *world) longestLease(name string) (longest time.Duration) {
	if p := w.policies[name]; p != nil {
		for _, l := range p.limits {
			longest = max(longest, l.longestLease())
		}
	}
	return max(longest, w.regionalLease(name))
}
