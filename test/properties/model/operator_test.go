package model

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/budgetfile"
)

// Operator actions start the nodes first if they are down.

func (w *world) operator() *admin.Client { return w.operators["operator"].Admin() }

// command runs an admin call, which an available cluster must accept or refuse at once.
func (w *world) command(do func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(w.t.Context(), time.Second)
	defer cancel()
	start, allowed := w.clock.now(), prompt+w.forwardingDelay()
	err := do(ctx)
	if took := w.clock.now().Sub(start); took > allowed {
		w.violate("refusal", nil, "the command took %s: %v", took, err)
	}
	if err != nil {
		w.note("%v", err)
	}
	return err
}

// forwardingDelay returns how long a call that starts now may wait at a follower.
//
// Exemption: just after a partition, a node's connection to the leader can be in reconnect backoff.
// A call waits there until that backoff ends, or its client asks another node for the leader.
func (w *world) forwardingDelay() time.Duration {
	const (
		maxPeerBackoff = 1200 * time.Millisecond // including jitter
		redirectAfter  = 300 * time.Millisecond
	)
	return max(0, min(redirectAfter, time.Until(w.healedAt.Add(maxPeerBackoff))))
}

// changed gives connected clients the time to learn of a change, and verifies the configuration.
//
// Exemption: a request within notifyTime of a change may be decided under either configuration.
func (w *world) changed() {
	w.unsyncAll(w.clock.now().Add(notifyTime))
	w.sleep(notifyTime)
	w.verifyConfiguration()
}

// budgetFile returns the YAML file that a step describes.
func budgetFile(s step) string {
	limit := func(metric, kind, amount, per, burst string) string {
		fields := "kind: " + kind + ", per: " + per
		if kind == "aligned" {
			fields = "align: minute"
		} else if kind == "daily" {
			fields = "align: day"
		} else if kind == "firsthit" {
			fields = "first_hit: true, per: " + per
		} else if burst != "none" && kind != "slots" {
			fields += ", burst: " + burst
		}
		return fmt.Sprintf("{metric: %s, amount: %s, %s}", metric, amount, fields)
	}
	limits := limit("req", s.get("kind"), s.get("amount"), s.get("per"), s.get("burst"))
	if s.get("kind2") != "none" {
		limits += ", " + limit(s.get("metric2"), s.get("kind2"), s.get("amount2"), s.get("per2"), "none")
	}
	file := fmt.Sprintf("name: %s, limits: [%s]", s.get("budget"), limits)
	for _, field := range statedFields(s) {
		file += ", " + field + ": " + strings.Replace(s.get(field), "share", "{share: 2}", 1)
	}
	if template := templates[s.get("keys")]; template != "" {
		file += fmt.Sprintf(", key: %q", template)
	} else if s.get("keys") != "none" {
		file += fmt.Sprint(", keyed: ", isKeyed(s))
	}
	names := parameters["budget"]
	if i := slices.Index(names, s.get("budget")) + 1; s.get("parent") == "yes" && i < len(names) {
		file += ", parent: " + names[i]
	}
	if s.get("weight") != "1" {
		file += ", weights: {req: {req: " + s.get("weight") + "}}"
	}
	if s.get("sharing") != "none" && !strings.Contains(limits, "slots") &&
		!strings.Contains(limits, "first_hit") {
		file += ", sharing: {by: " + s.get("sharing") + "}"
	}
	if s.get("survive") != "none" {
		file += fmt.Sprintf(", regional: {survive: %s, percent: %s}", s.get("survive"), s.get("percent"))
	}
	return "budgets: [{" + file + plansField(s) + keysField(s) + "}]"
}

// isKeyed reports whether a step's budget has keys. The file omits them, or says "keyed: false".
func isKeyed(s step) bool { return s.get("keys") != "none" && s.get("keys") != "false" }

// statedFields returns the fields with a default that a step's budget file does not omit.
func statedFields(s step) []string {
	isOmitted := func(field string) bool { return s.args[field] == "" }
	return slices.DeleteFunc([]string{"mode", "degraded"}, isOmitted)
}

func (w *world) put(s step) {
	w.apply(s, func(ctx context.Context, c *admin.Client, b budget.Budget) (admin.PutResult, error) {
		return c.PutBudget(ctx, b)
	})
}

func (w *world) patch(s step) {
	if w.policies[s.get("budget")] == nil {
		return
	}
	w.apply(s, func(ctx context.Context, c *admin.Client, b budget.Budget) (admin.PutResult, error) {
		return c.PatchBudget(ctx, b.Name, func(old *budget.Budget) error {
			*old = b
			return nil
		})
	})
}

// apply makes a dry run of a budget file, writes the budget, and compares the two.
func (w *world) apply(
	s step, write func(context.Context, *admin.Client, budget.Budget) (admin.PutResult, error),
) {
	file, err := budgetfile.ParseFiles(budgetfile.File{Data: []byte(budgetFile(s))})
	if err != nil {
		w.note("%v", err)
		return
	}
	w.startNodes()
	b, c := file.Budgets[0], w.operators[s.get("as")]
	// The dry run of a file would keep the settings of other sources, and the plans of commands.
	old := w.policies[b.Name]
	asPatch := old != nil && len(old.Plans)+len(w.documents[b.Name].clauses) > 0
	predicted, warnings := dryRun(w.t.Context(), c, file, asPatch)
	var result admin.PutResult
	err = w.change(b.Name, s.get("as"), func(ctx context.Context) (_ bool, err error) {
		result, err = write(ctx, c.Admin(), b)
		return result.Changed, err
	})
	actual := outcome(result.Created, result.Changed, err)
	if actual != predicted && (predicted != "unchanged" || !errors.Is(err, admin.ErrNotAllowed)) {
		w.violate("dry-run", nil, "predicted %s, but the budget was %s: %v", predicted, actual, err)
	}
	if err == nil {
		w.redefine(b, result.Complies, warnings)
	}
	w.changed()
}

// redefine follows a write of a budget, whose earlier leases may last for some time.
func (w *world) redefine(b budget.Budget, leasesLast time.Duration, warnings string) {
	var before []*limit
	if old := w.policies[b.Name]; old != nil {
		before = old.limits
	}
	overrides := w.retire(b.Name, w.clock.now().Add(leasesLast))
	w.define(b)
	w.checkWindowEnds(0)
	w.carryOver(overrides, warnings)
	w.followDormant(w.policies[b.Name], before)
}

// outcome names what an apply does to a budget.
func outcome(created, changed bool, err error) string {
	switch {
	case err != nil:
		return "refused"
	case created:
		return "created"
	case changed:
		return "changed"
	}
	return "unchanged"
}

// define puts a budget into the model.
func (w *world) define(b budget.Budget) {
	old := w.policies[b.Name]
	if old != nil && describe(old.Budget) == describe(b) {
		return
	}
	if old != nil {
		b.DefaultMetric = defaultMetric(old.Budget)
	}
	if len(w.history[b.Name]) > 0 || w.hasLimiter(b.Name) {
		w.disturbEdited(old, b)
	}
	// Exemption: a caller whose labels the cluster has been rejecting retries within retryTime.
	if w.hasLimiter(b.Name) &&
		(old == nil || !old.SameKeys(b) && slices.ContainsFunc(w.history[b.Name], b.SameKeys)) {
		w.unsyncAll(w.clock.now().Add(retryTime))
	}
	if old != nil && !old.SameKeys(b) {
		w.removed[b.Name] = nil
	}
	w.policies[b.Name], w.removed[b.Name] = edit(old, b, w.removed[b.Name], w.now())
	w.history[b.Name] = append(w.history[b.Name], b)
	for _, p := range w.processes {
		p.missedEdit = true
	}
}

func (w *world) hasLimiter(budgetName string) bool {
	for _, p := range w.processes {
		for c := range p.served {
			if c.budget == budgetName {
				return true
			}
		}
		for name := range p.limiters {
			if strings.HasPrefix(name, budgetName+" ") {
				return true
			}
		}
	}
	return false
}

func (w *world) deleteBudget(s step) {
	clear(w.spend.queued)
	w.startNodes()
	name := s.get("budget")
	w.stopSources(name) // a process would create the budget again
	deletion := []admin.BudgetChange{{Budget: budget.Budget{Name: name}, Delete: true}}
	_, predicted := w.operator().CheckChanges(w.t.Context(), deletion, nil)
	err := w.change(name, "operator", func(ctx context.Context) (bool, error) {
		err := w.operator().DeleteBudget(ctx, name)
		return err == nil && w.policies[name] != nil, err
	})
	if (predicted == nil) != (err == nil) {
		w.violate("dry-run", nil, "predicted the error %v, but got %v", predicted, err)
	}
	if p := w.policies[name]; err == nil && p != nil {
		w.retire(name, w.clock.now())
		w.removed[name] = append(w.removed[name], p.limits...)
		delete(w.policies, name)
		delete(w.documents, name)
		for _, r := range w.admitted { // its sessions end with it
			r.reportLost = r.reportLost || r.budget == name && r.mayBeUnreported()
		}
	}
	w.changed()
}

func (w *world) override(s step) {
	amount := budget.Credits(s.number("amount"))
	w.setLimit(s, admin.LimitSetting{Amount: amount, For: s.duration("for")})
}

func (w *world) block(s step) { w.setLimit(s, admin.LimitSetting{For: s.duration("for")}) }

func (w *world) clearOverride(s step) { w.setLimit(s, admin.LimitSetting{Clear: true}) }

func (w *world) setLimit(s step, setting admin.LimitSetting) {
	if p := w.policies[s.get("budget")]; p != nil {
		w.startNodes()
		if s.get("scope") == "key" {
			setting.Key = accountKey(p.Budget, s.get("key"))
		}
		w.setLimitOf(p, p.limitOf(s), setting)
		w.changed()
	}
}

func (w *world) setLimitOf(p *policy, l *limit, setting admin.LimitSetting) (ok bool) {
	o := l.keyOverride(setting.Amount, setting.For)
	setting.Metric, setting.Kind, setting.Per, setting.Burst = o.Metric, o.Kind, o.Per, o.Burst
	setting.Zone = o.Zone
	var result admin.PutResult
	err := w.change(p.Name, "operator", func(ctx context.Context) (_ bool, err error) {
		result, err = w.operator().SetLimit(ctx, p.Name, setting)
		return result.Changed, err
	})
	if err != nil {
		return false
	}
	l.resize(setting.Key, w.now(), result.Complies, setting.For)
	if w.setOverride(l, setting.Key, o); setting.Clear {
		delete(l.overrides, setting.Key)
	}
	return true
}

// setOverride puts an override into the model. Repeating the amount may keep the earlier setting.
func (w *world) setOverride(l *limit, key string, o budget.KeyOverride) {
	origins := []budget.LimitAmount{o.LimitAmount}
	if old := l.overrides[key]; old.amount == o.Amount {
		origins = append(origins, old.origins...)
	}
	l.overrides[key] = override{o.Amount, o.Burst, w.endOf(o.For), origins}
}

// endOf returns the time at which a setting ends, or the zero time if it lasts.
func (w *world) endOf(lasts time.Duration) time.Time {
	if lasts == 0 {
		return time.Time{}
	}
	return w.clock.now().Add(lasts)
}

// expireOverrides ends the overrides whose time is over.
func (w *world) expireOverrides(now instant) {
	for _, p := range w.policies {
		w.expireBlocks(p, now)
		for _, l := range p.limits {
			for key, o := range l.overrides {
				if !o.ends.IsZero() && !o.ends.After(now.Time) && !w.down {
					l.retire(o.ends.Add(l.Per + l.Per/100))
					delete(l.overrides, key)
					w.expiries++
					w.unsyncAll(o.ends.Add(notifyTime))
				}
			}
		}
	}
}

// accessPolicy returns the permissions that the model expects.
func (w *world) accessPolicy() []access.Client {
	all := []access.Scope{{Budget: "*"}}
	token := func(name string) []access.TokenHash { return []access.TokenHash{access.HashToken(name)} }
	clients := []access.Client{{Name: "backup", Tokens: token("backup"), Backup: true}}
	for _, name := range slices.Sorted(maps.Keys(w.processes)) {
		c := access.Client{Name: "client" + name, Tokens: token("client" + name), Lease: all,
			Change: []access.Scope{{Budget: inlineNamespace + "/*"}}}
		switch w.processes[name].revoked {
		case "token":
			c.Tokens = nil
		case "permission":
			c.Lease, c.Change = nil, nil
		}
		clients = append(clients, c)
	}
	return append(clients,
		access.Client{Name: "developer", Tokens: token("developer"), Lease: all, Read: all,
			Change: []access.Scope{{Budget: "api"}}},
		access.Client{Name: "operator", Tokens: token("operator"), Operate: true})
}

func (w *world) putAccess() {
	policy, err := w.operator().GetAccess(w.t.Context())
	w.check(err)
	w.check(w.operator().CheckAccess(w.t.Context(), policy, w.accessPolicy()))
	as := "operator"
	if len(policy.Clients) == 0 {
		as = "" // access control is not enabled yet
	}
	policy.Clients = w.accessPolicy()
	w.check(w.change("", as, func(ctx context.Context) (bool, error) {
		return w.operator().PutAccess(ctx, policy, false)
	}))
}

// lockOut tries a policy that locks the operator out, which the dry run and the apply must refuse.
func (w *world) lockOut(s step) {
	w.startNodes()
	policy, err := w.operator().GetAccess(w.t.Context())
	w.check(err)
	clients := w.accessPolicy()
	if operator := &clients[len(clients)-1]; s.get("what") == "token" {
		operator.Tokens = []access.TokenHash{access.HashToken("another")}
	} else {
		operator.Operate = false
	}
	predicted := w.operator().CheckAccess(w.t.Context(), policy, clients)
	policy.Clients = clients
	if _, err = w.operator().PutAccess(w.t.Context(), policy, false); predicted == nil || err == nil {
		w.violate("dry-run", nil, "a lock-out: predicted the error %v, and got %v", predicted, err)
	}
}

func (w *world) revoke(s step) {
	clear(w.spend.queued)
	w.startNodes()
	w.leasesStranded, w.sessionsLost = true, true
	p := w.processes[s.get("client")]
	p.revoked = s.get("what")
	w.losePartsReports(p)
	w.putAccess()
	w.changed()
}
