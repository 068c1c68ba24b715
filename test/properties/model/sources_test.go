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
	name         string      // that of --source, or ""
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
	text      *text
	isForeign bool // its declaration has written nothing, so it claims no version
	client    *client.Client
	service   *admission.Service
	syncer    *configsync.Syncer // nil for a declaration in code
	cancel    context.CancelFunc
	running   sync.WaitGroup
	versions  atomic.Pointer[map[string]string] // that a program claims

	mu  sync.Mutex
	log string // guarded by mu
}

func (w *world) source(s step) *source {
	src := &source{kind: s.get("source"), budget: s.get("budget")}
	if s.get("name") != "none" && src.kind != "code" && src.kind != commands {
		src.name = s.get("name")
	}
	if w.sources[src.path()] == nil {
		w.sources[src.path()] = src
	}
	return w.sources[src.path()]
}

// id identifies a source among those of its budget.
func (src *source) id() string { return src.kind + src.name }

func (src *source) path() string { return "/etc/" + src.id() + "-" + src.budget + ".yaml" }

// hasFlag reports whether a step passes a flag of "leased budget apply".
func (src *source) hasFlag(s step, flag string) bool {
	return src.kind == "apply" && s.get(flag) == "yes"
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
	if len(keys) == 0 || !isKeyed(s) || s.get("source") == "code" {
		return ""
	}
	return ", keys: {" + strings.Join(keys, ", ") + "}"
}

// edit changes the arguments that a step names in the source's text. A new source starts with the
// budget's latest text.
func (w *world) edit(s step) {
	src, args := w.source(s), map[string]string{}
	if n := len(src.texts); n > 0 && src.kind != commands {
		maps.Copy(args, src.texts[n-1].args)
	} else if t := w.latestTexts[src.budget]; t != nil {
		maps.Copy(args, t.args)
	}
	maps.Copy(args, s.args)
	if src.kind == commands { // its commands on keys are operations of their own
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

// rollBack returns to the source's previous text.
func (w *world) rollBack(s step) {
	src := w.source(s)
	if n := len(src.texts); n > 1 && w.deploy(src, src.texts[n-2], s) {
		src.texts = src.texts[:n-1]
	}
}

// deploy gives a source a text, and reports whether the source could use it.
func (w *world) deploy(src *source, t *text, s step) bool {
	w.startNodes()
	if src.kind == commands {
		w.latestTexts[src.budget] = t
		w.patch(t.step)
		return true
	}
	w.outlastAgents(src, t)
	m := w.merge(src, t, s)
	if m.isRefused {
		w.tryRefused(src, t, s)
		return false
	}
	w.note("%s", t.yaml)
	w.latestTexts[src.budget] = t
	if src.kind == "apply" {
		warnings, err := w.applyFile(src, t, s)
		if err != nil {
			w.violate("source", nil, "apply has rejected a valid file: %v", err)
		}
		w.commit(src, t, s, m, warnings)
		return true
	}
	kept, warnings := 1, w.previewDeclaration(src, m)
	if s.get("how") == "restart" || s.get("how") == "reload" && src.kind == "code" {
		kept = 0
	}
	for len(src.running) > kept {
		w.stopInstance(src, 0)
	}
	if len(src.running) == 0 || s.get("how") == "rollout" {
		src.running = append(src.running, w.newInstance(src))
	}
	in := src.running[len(src.running)-1]
	in.isForeign = m.isForeign
	if err := in.load(w.t.Context(), t); err != nil {
		w.violate("source", nil, "the %s cannot start with a valid text: %v", src.kind, err)
	}
	w.commit(src, t, s, m, warnings+w.readLog(in))
	return true
}

// outlastAgents precedes a declaration. A program may not write a budget of an agent's files, even
// one without the agent's document, until that agent has been silent for agentLifetime.
func (w *world) outlastAgents(src *source, t *text) {
	var stopped time.Time
	for _, agent := range w.sources {
		if agent.kind == "agent" && agent.budget == src.budget && agent.stopped.After(stopped) {
			stopped = agent.stopped
		}
	}
	if src.kind != "code" || stopped.IsZero() {
		return
	}
	if w.clock.now().Sub(stopped) < agentLifetime-agentReportInterval-prompt {
		w.tryRefused(src, t, w.step)
	}
	w.sleep(max(0, stopped.Add(agentLifetime+time.Second).Sub(w.clock.now())))
}

// tryRefused tries a text that the source cannot write, which must change nothing. Apply must fail.
// A process must start if it can serve the stored budget, unless it declares with overwrite.
func (w *world) tryRefused(src *source, t *text, s step) {
	w.note("is refused: %s", t.yaml)
	defer w.changed()
	if src.kind == "apply" {
		if _, err := w.applyFile(src, t, s); err == nil {
			w.violate("source", nil, "apply has accepted a file that does not fit")
		}
		return
	}
	in, b := w.newInstance(src), t.file.Budgets[0]
	src.running = append(src.running, in)
	err := in.load(w.t.Context(), t)
	w.readLog(in)
	w.stopInstance(src, len(src.running)-1)
	canServe := w.policies[b.Name] != nil && (b.Parent == "" || w.policies[b.Parent] != nil)
	if err != nil && canServe && (src.kind != "code" || !t.overwrites()) {
		w.violate("source", nil, "the %s cannot start with the stored budget: %v", src.kind, err)
	}
}

// fitsHierarchy reports whether the cluster would accept a definition.
func (w *world) fitsHierarchy(b budget.Budget) bool {
	_, err := w.operator().CheckChanges(w.t.Context(), []admin.BudgetChange{{Budget: b}}, nil)
	if err != nil {
		w.note("%v", err)
	}
	return err == nil
}

// previewDeclaration returns the warnings of a dry run of the definition that a program is about to
// write. A declaration must end exactly the overrides that the same edit by a command would.
func (w *world) previewDeclaration(src *source, m merge) (warnings string) {
	if src.kind == "code" {
		file := &budgetfile.Parsed{Budgets: []budget.Budget{m.budget}}
		_, warnings = dryRun(w.t.Context(), w.operators["operator"], file, true)
	}
	return warnings
}

// applyFile does what "leased budget apply" does, and returns the warnings of its dry run.
func (w *world) applyFile(src *source, t *text, s step) (warnings string, err error) {
	options := plan.Options{Source: src.name, Scope: plan.Scope{src.budget},
		Prune: src.hasFlag(s, "prune"), PruneKeys: src.hasFlag(s, "prune-keys"),
		Unblock: src.hasFlag(s, "unblock")}
	err = w.command(func(ctx context.Context) error {
		p, err := options.Prepare(ctx, w.operator(), t.file, func() {})
		if err != nil {
			return err
		}
		warnings = strings.Join(p.OverrideWarnings, "\n")
		predicted := p.Steps[0]
		err = p.Apply(ctx, w.operator(), plan.ApplyOptions{})
		if got := p.Steps[0]; err != nil || got.ChangedKeys != predicted.ChangedKeys ||
			describe(got.Desired) != describe(predicted.Desired) {
			w.violate("dry-run", nil, "predicted %s and %d changed keys, but got %s and %d (%v)",
				describe(predicted.Desired), predicted.ChangedKeys,
				describe(got.Desired), got.ChangedKeys, err)
		}
		return err
	})
	return warnings, err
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
		in.syncer = configsync.NewForGateway(in.client.Admin(), log)
	} else {
		in.syncer = configsync.New("budgets", in.client.Admin(), in.service, log)
	}
	in.syncer.Source = src.name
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

// load makes a process use a text, and returns an error if it is not ready at once.
func (in *instance) load(ctx context.Context, t *text) error {
	in.text = t
	if in.syncer == nil {
		return in.declare(ctx, admission.DeclareStart)
	}
	in.syncer.Offer(configsync.Version{Files: t.file})
	for start := time.Now(); !in.syncer.IsStored() && time.Since(start) < prompt; {
		time.Sleep(time.Millisecond) //nolint:forbidigo // virtual time
	}
	return in.syncer.Ready()
}

// readLog returns the side effects and errors that a process has logged since the last call.
func (w *world) readLog(in *instance) (log string) {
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

// restartSource starts a source's older or newer process again, or repeats an apply.
func (w *world) restartSource(s step) {
	src := w.source(s)
	if len(src.texts) == 0 || src.kind == commands {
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

// endRollout stops one of two processes. If that is the newer one, the older one takes over, which
// is an edit like any other.
func (w *world) endRollout(s step) {
	src := w.source(s)
	if len(src.running) < 2 {
		return
	}
	w.startNodes()
	older := src.running[0]
	if s.get("version") == "older" {
		w.stopInstance(src, 0)
		return
	}
	w.outlastAgents(src, older.text)
	if w.merge(src, older.text, s).isRefused {
		return // its takeover would follow at any time after the obstacle has gone
	}
	w.calls.Wait()
	w.sleep(0)
	w.stopInstance(src, 1)
	// The stored versions only tell the model when to compare. Commit reports what is missing.
	stored := func() string { return fmt.Sprint(versionsOf(w.getBudget(w.policies[src.budget], ""))) }
	m, before, deadline := w.merge(src, older.text, s), stored(), w.clock.now().Add(convergeTime)
	warnings := ""
	for stored() == before && w.clock.now().Before(deadline) {
		warnings = w.previewDeclaration(src, m)
		w.sleep(prompt)
	}
	m.isForeign = m.isForeign || older.isForeign
	w.commit(src, older.text, s, m, warnings+w.readLog(older))
}

func versionsOf(status admin.BudgetStatus) (versions []string) {
	for _, h := range status.Documents {
		versions = append(versions, h.Version)
	}
	return versions
}

// commit puts the expected result of a write into the model, and compares the cluster with it.
func (w *world) commit(src *source, t *text, s step, m merge, warnings string) {
	if m.isForeign {
		w.changed()
		return
	}
	status, err := w.operator().GetBudget(w.t.Context(), src.budget, "")
	if got, want := describe(status.Budget), describe(m.budget); got != want {
		w.violate("source", nil, "got the budget %s (%v), want %s", got, err, want)
		return
	}
	w.documents[src.budget] = documents{m.clauses, w.documents[src.budget].entries}
	w.pruneOverrides(src, t, s)
	w.redefine(m.budget, w.longestLease(src.budget), warnings)
	w.writeKeys(src, t, s)
	w.changed()
	w.verifyOrigins(w.policies[src.budget])
}

// verifyOrigins compares the sources that the cluster names for fields, plans and the settings of
// keys with the model's.
func (w *world) verifyOrigins(p *policy) {
	d := w.documents[p.Name]
	d.command(p.Budget)
	want := map[string]string{}
	for name, c := range d.latest(anySource) {
		want[name] = c.source
	}
	for _, key := range slices.Sorted(maps.Keys(p.keys)) {
		want["the key's plan"] = d.winner(keyField{key, budget.KeyPlan}, w.clock.now()).source
		want["the key's block"] = p.keys[key].blockedBy
		if !p.Keyed {
			key = ""
		}
		origins, err := w.operator().Origins(w.t.Context(), p.Name, key)
		w.check(err)
		for _, o := range origins {
			got := commands
			if len(o.Sources) > 0 {
				got = string(o.Sources[0].Kind)
				if o.Sources[0].Named {
					got += o.Sources[0].Name
				}
			}
			if source, isKnown := want[o.Setting]; isKnown && got != source {
				w.violate("source", nil, "key %q: got %s, want the source %s", key, o, source)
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
