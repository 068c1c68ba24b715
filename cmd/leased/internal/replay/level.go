package replay

import (
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/impact"
	"github.com/leased-io/leased/internal/keymatch"
	"github.com/leased-io/leased/internal/keyname"
	"github.com/leased-io/leased/internal/zones"
)

// level has the limits and the keys of one budget.
type level struct {
	budget    budget.Budget
	template  budget.Template
	labels    []int // the template's labels, as indexes of request.labels
	limits    []*limit
	plans     map[string]*plan
	settings  []budget.KeySettings
	resolver  *keymatch.Resolver // of settings
	hasHashes bool               // some key of settings is the hash of a secret
	// keys is indexed by the raw label values, so that the template runs only once for each key.
	keys    map[string]*key
	scratch []byte
}

// limit is one limit of a level.
type limit struct {
	index int // in level.limits
	base  tier
	// tiers has base, then the tiers of plans, then those of overrides.
	tiers []*tier
	zone  *budget.Zone   // nil unless the limit is aligned
	end   budget.Instant // the end of the current fixed window
}

// tier is a limit with the amount that the budget, a plan or the override of a key gives it.
type tier struct {
	spec      budget.Limit
	plan, key string
	lasts     time.Duration // the duration of an override; 0 means forever
	// peak is the largest impact.Demand.Peak of the tier's keys.
	peak budget.Credits
}

// plan has a tier for each limit of its level, which is nil if the plan keeps the budget's amount.
type plan struct {
	name  string
	tiers []*tier
}

// key is the state of one key of a level.
type key struct {
	name     string
	plan     *plan
	custom   *customKey // nil unless the key has a block or an override
	accounts []account  // one for each limit
	pacers   []pacer    // one for each draw of the key's target; nil until a paced limit applies
	counts   impact.Counts
	blocked  bool // a block has denied a request
}

type customKey struct {
	*budget.KeySettings
	tiers []*tier // as in plan
}

func newLevel(e *engine, b budget.Budget, keys []budget.KeySettings) (*level, error) {
	lv := &level{budget: b, template: b.KeyTemplate(), plans: map[string]*plan{},
		settings: keys, resolver: keymatch.NewResolver(b, keys), keys: map[string]*key{}}
	lv.hasHashes = slices.ContainsFunc(keys,
		func(k budget.KeySettings) bool { return keyname.IsHash(k.Key) })
	for _, name := range lv.template.Labels() {
		lv.labels = append(lv.labels, intern(&e.labels, name))
	}
	for i, spec := range b.Limits {
		zone, err := loadZone(spec.Zone)
		if err != nil {
			return nil, err
		}
		spec.FirstHit = spec.FirstHit || e.firstHit && spec.Kind == budget.KindWindow && zone == nil
		l := &limit{index: i, base: tier{spec: spec}, zone: zone}
		l.tiers, lv.limits = []*tier{&l.base}, append(lv.limits, l)
	}
	for _, p := range b.Plans {
		tiers := make([]*tier, len(b.Limits))
		for _, a := range p.Limits {
			lv.addTier(tiers, a, &tier{plan: p.Name})
		}
		lv.plans[p.Name] = &plan{p.Name, tiers}
	}
	return lv, nil
}

// loadZone returns nil for the empty name.
func loadZone(name string) (*budget.Zone, error) {
	switch name {
	case "":
		return nil, nil
	case budget.UTCZone:
		return budget.UTC, nil
	}
	data, err := zones.Find(name)
	if err != nil {
		return nil, err
	}
	return budget.NewZone(name, data)
}

// addTier gives t a validated amount, and adds it to that amount's limit and to tiers.
func (lv *level) addTier(tiers []*tier, a budget.LimitAmount, t *tier) {
	i, err := a.Find(lv.budget.Limits)
	if err != nil {
		panic("replay: a validated amount names no limit: " + err.Error())
	}
	l := lv.limits[i]
	t.spec = l.base.spec.With(a.Resolve(l.base.spec))
	tiers[i], l.tiers = t, append(l.tiers, t)
}

// key returns the state of a request's key, or nil if its labels do not form a valid key.
func (lv *level) key(r *request) *key {
	id := lv.scratch[:0]
	for n, i := range lv.labels {
		if len(r.labels[i]) == 0 {
			return nil
		}
		if n > 0 {
			id = append(id, 0) // no valid label contains it
		}
		id = append(id, r.labels[i]...)
	}
	lv.scratch = id
	if k := lv.keys[string(id)]; k != nil {
		return k
	}
	return lv.addKey(string(id), r)
}

// keyName returns the key for the values of labels, which are indexed as in request.labels.
func (lv *level) keyName(value func(label int) string) (string, error) {
	values := make(map[string]string, len(lv.labels))
	for n, label := range lv.template.Labels() {
		values[label] = value(lv.labels[n])
	}
	return lv.template.Key(budget.LabelsOf(values))
}

func (lv *level) addKey(id string, r *request) *key {
	name := id
	if lv.budget.Template != "" {
		var err error
		if name, err = lv.keyName(func(i int) string { return string(r.labels[i]) }); err != nil {
			return nil
		}
	}
	if budget.ValidateKey(lv.budget.Keyed, name) != nil {
		return nil
	}
	name = lv.hashOf(name)
	k := &key{name: name, accounts: make([]account, len(lv.limits))}
	if s, _ := lv.resolver.Resolve(name); !s.Empty() {
		if k.plan = lv.plans[s.Plan]; s.Blocked || len(s.Overrides) > 0 {
			k.custom = &customKey{new(s), make([]*tier, len(lv.limits))}
		}
		for _, o := range s.Overrides {
			lv.addTier(k.custom.tiers, o.LimitAmount, &tier{key: name, lasts: o.For})
		}
	}
	lv.keys[id] = k
	return k
}

// hashOf returns the hash by which the settings name a secret that the log has in clear text, or
// else the text.
func (lv *level) hashOf(text string) string {
	if !lv.hasHashes {
		return text
	}
	for _, hash := range keyname.Hashes(text) {
		if s, _ := lv.resolver.Resolve(hash); !s.Empty() {
			return hash
		}
	}
	return text
}

// tier returns the tier of a limit that applies to the key, in the order of budget.KeySettings.
func (k *key) tier(l *limit, c *clock) (t *tier, blocked bool) {
	t = &l.base
	if k.plan != nil && k.plan.tiers[l.index] != nil {
		t = k.plan.tiers[l.index]
	}
	if k.custom != nil {
		if o := k.custom.tiers[l.index]; o != nil && c.active(o.lasts) {
			t = o
		}
	}
	return t, k.isBlocked(c) || t.spec.Blocked
}

// isBlocked reports whether the key is blocked as a whole.
func (k *key) isBlocked(c *clock) bool {
	return k.custom != nil && k.custom.Blocked && c.active(k.custom.BlockedFor)
}

// windowEnd returns the end of the fixed window that all keys share.
func (l *limit) windowEnd(c *clock) budget.Instant {
	if c.now < l.end {
		return l.end
	}
	if l.end = l.base.spec.Until(c.now); l.zone != nil {
		l.end = c.instant(l.zone.End(l.base.spec.Align, c.calendar(c.now)))
	}
	return l.end
}
