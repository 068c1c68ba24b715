package fsm_test

import (
	"slices"
	"strconv"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
)

func init() {
	register(
		generator{"put budget", 5, func(w *world) { w.putBudget(w.budgetName()) }},
		generator{"edit budget", 8, func(w *world) { w.editBudget(w.budget()) }},
		generator{"edit bucket often", 3, (*world).editBucketOften},
		generator{"edit bucket with plans", 4, (*world).editBucketWithPlans},
		generator{"delete budget", 2, (*world).deleteBudget},
		generator{"set limit", 8, func(w *world) { w.setLimit(w.budget()) }},
		generator{"set keys", 10, (*world).setKeys},
		generator{"credit", 10, (*world).credit},
		generator{"credit largest limit", 1, (*world).creditLargestLimit},
	)
}

// The names that logs use. They are few, so that commands meet.
const (
	childBudget  = "api"
	parentBudget = "org"
	otherBudget  = "other"
	testZone     = "Asia/Kolkata"
)

var (
	keyNames  = []string{"k", "l"}
	planNames = []string{"free", "pro"}
	// callerNames are the keys of a world. In the later pairs, the second has settings of the first.
	callerNames = [][]string{keyNames, keyNames, keyNames, {"k", "%2:k"},
		{"2001:db8::1", "%3:2001:db8::/64"}, {"192.0.2.0/24", "%2:192.0.2.1"}}
	allCallerNames = slices.Compact(slices.Sorted(slices.Values(slices.Concat(callerNames...))))
)

func (w *world) budgetName() string {
	return pick(w, childBudget, childBudget, childBudget, parentBudget)
}

// budget returns one of the budgets as it was put, and creates it if necessary. If that fails, the
// result is a definition that is not in force.
func (w *world) budget() (b budget.Budget, revision uint64) {
	name := w.budgetName()
	if _, ok := w.state.Budget(name, ""); !ok {
		b = w.putBudget(name).Canonical()
	}
	if st, ok := w.state.Budget(name, ""); ok {
		b, revision = st.Budget.Canonical(), st.Revision // a copy
	}
	return b, revision
}

// expect returns the Expect field of a command on a budget with a revision.
func (w *world) expect(revision uint64) uint64 {
	return pick(w, 0, 0, 0, 0, 0, 0, 0, 0, revision, revision, revision, revision+1)
}

// accountKeys returns the keys that sessions can have in a budget.
func accountKeys(b budget.Budget, names []string) (keys []string) {
	if !b.Keyed {
		return []string{""}
	}
	for _, name := range names {
		key, err := b.KeyTemplate().Key(budget.Labels{{Name: "key", Value: name},
			{Name: "team", Value: "a"}})
		if err != nil {
			failf("key: %v", err)
		}
		keys = append(keys, key)
	}
	return keys
}

// amount returns one of some amounts, or sometimes a huge one.
func (w *world) amount(usual ...budget.Credits) budget.Credits {
	if w.huge && w.oneIn(3) {
		return pick(w, 1<<40, budget.MaxAmount-5, budget.MaxAmount)
	}
	return pick(w, usual...)
}

func (w *world) limit(metric string) budget.Limit {
	l := budget.Limit{Metric: metric, Amount: w.amount(60, 100, 100, 150, 600),
		Per: pick(w, 10*time.Second, time.Minute, time.Minute, 5*time.Minute),
		Kind: pick(w, budget.KindBucket, budget.KindBucket, budget.KindBucket, budget.KindSliding,
			budget.KindSliding, budget.KindWindow, budget.KindWindow, budget.KindSlots)}
	if w.wide && w.oneIn(2) {
		l.Per = pick(w, time.Second, 7*time.Second, time.Hour, 24*time.Hour, 30*24*time.Hour)
		l.Amount = w.amount(1, 3, 100, 1000, 1_000_000)
	}
	if w.huge && w.oneIn(8) {
		l.Per = pick(w, budget.MinPer, budget.MaxPer)
	}
	switch l.Kind {
	case budget.KindBucket:
		l.Burst = min(pick(w, 0, 0, l.Amount/12, l.Amount/2, 4*l.Amount), budget.MaxAmount)
		if l.Amount >= 150 && l.Burst == l.Amount/2 && l.Per <= time.Minute {
			l.Burst = 1 // paced at most of these rates
		}
	case budget.KindSliding:
		l.Slots = pick(w, 0, 0, 1, 3, 60)
	case budget.KindSlots:
		l.Per = pick(w, time.Second, 10*time.Second, 5*time.Minute)
		l.Amount = pick[budget.Credits](w, 3, 100)
	case budget.KindWindow:
		if w.oneIn(2) {
			l.Per, l.Zone = 0, pick(w, "", "", testZone)
			l.Align = pick(w, budget.AlignMinute, budget.AlignHour, budget.AlignDay, budget.AlignWeek,
				budget.AlignMonth)
		} else {
			l.FirstHit = l.Amount%3 == 0
		}
	}
	if w.oneIn(25) {
		l.Amount, l.Burst, l.Blocked = 0, 0, true
	}
	return l
}

// limitAmount returns an amount of one of the limits of a canonical budget, for a plan or a key.
func (w *world) limitAmount(b budget.Budget) budget.LimitAmount {
	l := pick(w, b.Limits...)
	scaled := func(n budget.Credits) budget.Credits {
		if n > 1<<30 && !w.huge {
			n = 100 // it stands in for the amount of a blocked limit
		}
		return min(max(1, n*pick[budget.Credits](w, 1, 5, 10, 20, 40, 80)/20), budget.MaxAmount)
	}
	a := budget.LimitAmount{Metric: l.Metric, Per: l.Per, Kind: l.Kind, Amount: scaled(l.Amount),
		Zone: w.zoneOf(l, b)}
	switch {
	case w.oneIn(10):
		a.Amount = 0
	case l.Refills() && l.Validate() == nil && w.oneIn(2): // the largest burst that is allowed
		a.Burst = budget.MaxAmount
		a = a.Resolve(l)
	case l.Refills() && w.oneIn(2):
		a.Burst = scaled(pick(w, l.Burst, a.Amount))
	}
	return a
}

// zoneOf returns the zone that selects a limit of b, if the cluster version has such zones.
func (w *world) zoneOf(l budget.Limit, b budget.Budget) string {
	if w.state.Version() < 10 {
		return ""
	}
	return l.ExactSelector(b.Limits).Zone
}

// plans returns plans for a budget, if the cluster version has them.
func (w *world) plans(b budget.Budget) (plans []budget.Plan) {
	if !b.Keyed || !w.isVersion7() {
		return nil
	}
	for _, name := range planNames {
		p := budget.Plan{Name: name}
		if a := w.limitAmount(b.Canonical()); !w.oneIn(4) {
			p.Limits = []budget.LimitAmount{a}
		}
		b.Plans = []budget.Plan{p}
		if b.Validate() != nil && !w.oneIn(10) {
			p.Limits = nil
		}
		plans = append(plans, p)
	}
	return plans
}

// putBudget puts a new definition, and returns it.
func (w *world) putBudget(name string) budget.Budget {
	b := budget.Budget{Name: name, Keyed: (name == childBudget) != w.oneIn(8),
		Limits: []budget.Limit{w.limit("tokens")}}
	if w.oneIn(2) {
		b.Limits = append(b.Limits, w.limit(pick(w, "tokens", "requests")))
	}
	if l := b.Canonical().Limits[0]; l.Align != "" && w.state.Version() >= 10 {
		l.Align, l.Zone = "", "" // a limit that differs only in its alignment
		b.Limits = append(b.Limits, l)
	}
	if name == childBudget && w.oneIn(2) {
		b.Parent = parentBudget
	}
	if b.Keyed && w.oneIn(6) {
		b.Template = pick(w, "x{key}", "{team}/{key}")
	}
	if w.oneIn(8) {
		b.Weights = []budget.Weight{{Metric: "tokens", Cost: "input", Times: pick[int64](w, 2, 1000)}}
	}
	if w.oneIn(6) && !slices.ContainsFunc(b.Limits, budget.Limit.Concurrent) {
		b.Sharing = &budget.Sharing{By: "tenant", Reserved: pick[int64](w, 0, 20),
			Weights:    pick(w, nil, []budget.Portion{{Tenant: "a", N: 3}}),
			Guaranteed: pick(w, nil, []budget.Portion{{Tenant: "b", N: 30}})}
	}
	if w.oneIn(6) {
		b.Rules = pick(w, budget.Rules{Mode: budget.ModeStrict, Degraded: budget.DegradedOpen},
			budget.Rules{Mode: budget.ModeShadow, Degraded: budget.DegradedShare, Share: 4,
				Unlimited: []string{"images"}})
	}
	if w.state.Version() >= 9 && len(b.Unlimited) > 0 && w.oneIn(2) {
		b.DefaultMetric = b.Unlimited[0]
	}
	if w.oneIn(4) && w.isVersion7() {
		b.History = &budget.History{Hours: w.IntN(3), Days: w.IntN(3), Keys: w.IntN(3)}
	}
	if w.moneyWeight != 0 {
		b.Weights, b.History = moneyWeights(w.moneyWeight), nil
	}
	// This draws no number, so that known seeds keep their logs.
	if len(b.Limits) == 2 && w.state.Version() >= 8 {
		b.Owner = budget.Owner{Source: "b.yaml", Fleet: "f", Digest: b.Limits[0].Metric, Created: true}
	}
	if len(b.Limits) > 1 && w.state.Version() >= 9 {
		b.Sources = []budget.Source{
			{Kind: b.Limits[0].Metric, Name: "b.yaml", Version: "1", Record: b.Template}}
	}
	b.Plans = w.plans(b)
	w.commit(fsm.Command{PutBudget: &fsm.PutBudget{Budget: b,
		Expect: pick[uint64](w, 0, 0, 0, 0, 0, 0, 0, 0, 0, fsm.ExpectAbsent)}})
	return b
}

// editBudget changes one limit of a budget, or its plans, or both.
func (w *world) editBudget(b budget.Budget, revision uint64) {
	l := &b.Limits[w.IntN(len(b.Limits))]
	switch w.IntN(5) {
	case 0:
		*l = w.limit(l.Metric)
	case 1:
		l.Amount, l.Burst, l.Lease, l.Blocked = 0, 0, 0, true
		b.Plans = w.plans(b)
	case 2, 3:
		l.Amount = min(max(1, l.Amount*pick[budget.Credits](w, 2, 3, 5, 8)/4), budget.MaxAmount)
		l.Lease, l.Blocked = 0, false
	}
	if w.oneIn(2) || b.Validate() != nil {
		b.Plans = w.plans(b)
	}
	w.batch(fsm.Command{PutBudget: &fsm.PutBudget{Budget: b, Expect: w.expect(revision)}})
}

// editBucketWithPlans changes the time in which a token bucket fills, which bounds its plans.
func (w *world) editBucketWithPlans() {
	l := budget.Limit{Metric: "tokens", Kind: budget.KindBucket, Amount: 600, Per: 5 * time.Minute,
		Burst: pick[budget.Credits](w, 50, 300)}
	b := budget.Budget{Name: otherBudget, Keyed: true, Limits: []budget.Limit{l}}
	b.Plans = w.plans(b)
	w.commit(fsm.Command{PutBudget: &fsm.PutBudget{Budget: b}})
	w.batch(fsm.Command{SetLimit: &fsm.SetLimit{Budget: b.Name, Metric: l.Metric, Burst: l.Burst,
		Amount: pick[budget.Credits](w, 300, 1200), For: w.lifetime()}})
	w.advance()
	w.editBudget(b.Canonical(), 0)
}

// editBucketOften adjusts the rate of a token bucket many times while it fills, and sometimes gives
// a plan its own rate or takes that away. So the lists of earlier rates fill up.
func (w *world) editBucketOften() {
	l := budget.Limit{Metric: "tokens", Kind: budget.KindBucket, Per: time.Hour}
	b := budget.Budget{Name: pick(w, childBudget, otherBudget), Keyed: true}
	if w.isVersion7() {
		b.Plans = []budget.Plan{{Name: planNames[0]}, {Name: planNames[1]}}
	}
	edits := pick[budget.Credits](w, 3, 3, 3, 3, 3, 3, 3, 3, 3, 6, 30, 70)
	for i := range edits {
		last := i == edits-1 && w.oneIn(2) // it changes the plan at the instant of another edit
		if !last && !w.oneIn(5) {
			w.now = w.now.Add(time.Second)
		}
		l.Amount = 1000 + i
		if b.Limits = []budget.Limit{l}; len(b.Plans) > 0 {
			p := &b.Plans[1]
			if p.Limits = nil; last || w.oneIn(8) {
				p.Limits = []budget.LimitAmount{{Metric: l.Metric, Amount: 5000}}
			}
		}
		w.commit(fsm.Command{PutBudget: &fsm.PutBudget{Budget: b}})
	}
	if w.oneIn(2) {
		w.now = w.now.Add(2 * time.Hour) // the earlier rates are forgotten
	}
}

func (w *world) deleteBudget() {
	b, revision := w.budget()
	w.batch(fsm.Command{DeleteBudget: &fsm.DeleteBudget{Name: b.Name, Expect: w.expect(revision)}})
	if w.oneIn(2) {
		w.batch(fsm.Command{PutBudget: &fsm.PutBudget{Budget: b}})
	}
}

// lifetime returns for how long an override or a block lasts.
func (w *world) lifetime() time.Duration {
	return pick(w, 0, 0, 2*time.Second, 30*time.Second, time.Hour)
}

func (w *world) setLimit(b budget.Budget, revision uint64) {
	a := w.limitAmount(b)
	c := &fsm.SetLimit{Budget: b.Name, Metric: a.Metric, Per: a.Per, Kind: a.Kind,
		Zone: a.Zone, Expect: w.expect(revision), Clear: w.oneIn(4)}
	if !c.Clear {
		c.Amount, c.Burst, c.Block, c.For = a.Amount, a.Burst, a.Amount == 0, w.lifetime()
	}
	if w.oneIn(3) {
		c.Key = pick(w, accountKeys(b, w.names)...)
	}
	w.batch(fsm.Command{SetLimit: c})
}

func (w *world) setKeys() {
	b, revision := w.budget()
	c := &fsm.SetKeys{Budget: b.Name, Expect: w.expect(revision),
		Fields: budget.KeyFields(1 + w.IntN(int(budget.KeyAll)))}
	keys := accountKeys(b, w.names)
	for _, key := range pick(w, keys, keys[:1], keys[len(keys)-1:]) {
		k := budget.KeySettings{Key: key, Plan: pick(w, "", planNames[0], planNames[1])}
		if w.oneIn(6) {
			k.Blocked, k.BlockedFor = true, w.lifetime()
		}
		if w.oneIn(2) {
			k.Overrides = []budget.KeyOverride{{LimitAmount: w.limitAmount(b), For: w.lifetime()}}
		}
		c.Keys = append(c.Keys, k)
	}
	if revision%2 == 1 && w.state.Version() >= 9 { // draws no number, so known seeds keep their logs
		c.Fields |= budget.KeyRecord
		for i := range c.Keys {
			c.Keys[i].Record = c.Keys[i].Plan
		}
	}
	w.batch(fsm.Command{SetKeys: c})
}

func (w *world) credit() {
	b, _ := w.budget()
	count := memory[struct{ credits int }](w)
	if !w.oneIn(10) { // otherwise the id is repeated
		count.credits++
	}
	c := &fsm.Credit{ID: strconv.Itoa(count.credits), Budget: b.Name,
		Key: pick(w, accountKeys(b, w.names)...), Reset: w.oneIn(3)}
	if !c.Reset {
		c.Amount, c.Metric = w.amount(5, 30, 200), "tokens"
		c.Refund = count.credits%3 == 0 && w.state.Version() >= 10
	}
	if l := pick(w, b.Limits...); w.oneIn(3) {
		c.Metric, c.Per, c.Kind, c.Zone = l.Metric, l.Per, l.Kind, w.zoneOf(l, b)
	}
	if b.Keyed && w.oneIn(4) {
		c.Key, c.Labels = "", w.labels(b.KeyTemplate().Labels())
	}
	for _, done := range w.commit(fsm.Command{Credit: c}).Credited {
		if !c.Reset && done.Credited > c.Amount {
			failf("credited %d, more than %d", done.Credited, c.Amount)
		}
		if c.Refund && done.Left > max(done.Before, done.Limit.Capacity()) &&
			!w.hasUnspentCredits(b.Name) {
			failf("a refund has raised the limit: %+v", done)
		}
	}
}

// hasUnspentCredits reports whether a key of a budget has any. They outlast a change of kind.
func (w *world) hasUnspentCredits(name string) bool {
	for _, st := range w.state.Budgets(w.state.T()) {
		for _, l := range st.Limits {
			if st.Budget.Name == name && l.CreditedAccounts > 0 {
				return true
			}
		}
	}
	return false
}

// creditLargestLimit credits an account that has no room for a credit below budget.MaxAmount.
func (w *world) creditLargestLimit() {
	l := budget.Limit{Metric: "tokens", Per: time.Hour,
		Kind:   pick(w, budget.KindBucket, budget.KindBucket, budget.KindSliding, budget.KindWindow),
		Amount: budget.MaxAmount - pick[budget.Credits](w, 0, 5)}
	id := len(w.log)
	w.commit(fsm.Command{PutBudget: &fsm.PutBudget{Budget: budget.Budget{Name: otherBudget,
		Limits: []budget.Limit{l}}}})
	w.commit(fsm.Command{Reserve: &fsm.Reserve{ID: fsm.ReservationID{0, byte(id)},
		Whom: fsm.OpenSession{Budget: otherBudget}, Cost: []fsm.Cost{{Name: l.Metric, N: w.amount(10)}},
		Lifetime: time.Minute}})
	w.commit(fsm.Command{Credit: &fsm.Credit{ID: strconv.Itoa(id), Budget: otherBudget,
		Amount: w.amount(7, 200)}})
}
