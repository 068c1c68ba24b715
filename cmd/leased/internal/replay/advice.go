package replay

import (
	"bytes"
	"fmt"
	"hash/maphash"
	"net/netip"
	"slices"
	"strings"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/impact"
	"github.com/leased-io/leased/internal/trafficlog"
)

// advisor watches a field that the replay ignores, and may recommend the flag that reads it. The
// name of a field is no evidence, because following wrong advice turns a right result wrong.
type advisor interface {
	observe(record *trafficlog.Record, r *request)
	// advice returns a warning, or "".
	advice(requests int64) string
}

var (
	_ advisor = (*proxyAdvisor)(nil)
	_ advisor = (*countAdvisor)(nil)
	_ advisor = (*planAdvisor)(nil)
)

// addAdvisors watches the fields that the user may expect to be read by default.
func (m *mapping) addAdvisors(e *engine, o Options) {
	ignored := func(name string) bool {
		return m.log.Has(name) &&
			!slices.ContainsFunc(m.fields, func(f trafficlog.Field) bool { return f.Name == name })
	}
	if i := slices.IndexFunc(countFields, ignored); i >= 0 && o.Costs["requests"] == "" &&
		slices.Contains(e.costs, "requests") &&
		(i == 0 || !slices.ContainsFunc(requestFields, m.log.Has)) {
		m.advisors = append(m.advisors, &countAdvisor{name: countFields[i],
			field: m.addOptional(countFields[i]), seed: maphash.MakeSeed(), last: map[uint64]int64{}})
	}
	if o.PlanField == "" && e.hasPlans() && ignored("plan") {
		m.advisors = append(m.advisors, newPlanAdvisor(e, m.addOptional("plan")))
	}
}

func (m *mapping) addOptional(name string) int {
	m.fields = append(m.fields, trafficlog.Field{Name: name, Optional: true})
	return len(m.fields) - 1
}

// proxyAdvisor finds out whether the field ip is the address of a load balancer. Visitors can also
// send X-Forwarded-For, so a few such requests mean nothing.
type proxyAdvisor struct {
	peer, forwardedFor int
	flag               string // selects other fields for the label

	proxied  int64 // requests whose addresses differ
	internal int64 // those of them that a private address forwarded for a public one
	// One client behind several peers is another column, such as the address of the server.
	firstPeer, firstClient string
	peersVary, clientsVary bool
}

func (a *proxyAdvisor) observe(record *trafficlog.Record, _ *request) {
	peer, client := record.Values[a.peer], record.Values[a.forwardedFor]
	if !trafficlog.LooksLikeIP(client) || bytes.Equal(client, peer) {
		return
	}
	if a.proxied == 0 {
		a.firstPeer, a.firstClient = string(peer), string(client)
	}
	a.peersVary = a.peersVary || a.firstPeer != string(peer)
	a.clientsVary = a.clientsVary || a.firstClient != string(client)
	if a.proxied++; isInternal(peer) && !isInternal(client) {
		a.internal++
	}
}

// isInternal also accepts what is no address, such as a Unix socket.
func isInternal(text []byte) bool {
	address, err := netip.ParseAddr(string(text))
	return err != nil || address.IsPrivate() || address.IsLoopback()
}

// advice needs three quarters of the requests, or a tenth from a private address, because a load
// balancer's health checks can be most of a log.
func (a *proxyAdvisor) advice(requests int64) string {
	if a.proxied == 0 || a.peersVary && !a.clientsVary ||
		4*a.proxied < 3*requests && 10*a.internal < requests {
		return ""
	}
	return fmt.Sprintf("the field ip may be a proxy's address, because X-Forwarded-For has another "+
		"one in %s. To limit clients, use %sforwarded_for,ip.", impact.Count(a.proxied, "request"),
		a.flag)
}

var (
	// countFields are the usual names of the number of requests in a row of an aggregated log.
	countFields = []string{"requests", "request_count", "num_requests", "count", "hits"}
	// requestFields suggest that each line is one request, and that such a field counts other things.
	requestFields = []string{"method", "path", "status", "user_agent"}
)

const (
	// minIncrements is the number of increments by one that identify a counter.
	minIncrements = 5
	// maxCounterKeys bounds the keys whose last value is kept.
	maxCounterKeys = 1000
)

// countAdvisor recommends a numeric field as the number of requests, unless it is a counter that
// increments by one, for the whole log or for each key.
type countAdvisor struct {
	name  string
	field int
	seed  maphash.Seed

	last                       map[uint64]int64 // by the hash of a key
	previous                   int64            // of any key
	numbers, texts, increments int64
	several                    bool // a value was above 1
}

func (a *countAdvisor) observe(record *trafficlog.Record, r *request) {
	text := record.Values[a.field]
	if len(text) == 0 {
		return
	}
	if len(bytes.Trim(text, "0123456789,.")) > 0 {
		a.texts++
		return
	}
	n, key := int64(scaled(bytes.ReplaceAll(text, []byte(","), nil), 0)), uint64(0)
	for _, label := range r.labels {
		key = 31*key + maphash.Bytes(a.seed, label)
	}
	last, known := a.last[key]
	if known || len(a.last) < maxCounterKeys {
		a.last[key] = n
	}
	if known && n == last+1 || n == a.previous+1 {
		a.increments++
	}
	a.numbers++
	a.previous, a.several = n, a.several || n > 1
}

func (a *countAdvisor) advice(int64) string {
	// Concurrent requests and restarts leave a counter partly out of order.
	isCounter := a.increments >= minIncrements && 4*a.increments >= 3*a.numbers
	if a.texts >= a.numbers || !a.several || isCounter {
		return ""
	}
	return fmt.Sprintf("each line counted as one request, although the log has the field %[1]s. "+
		"If that is the number of requests in a line, use --cost requests=%[1]s.", a.name)
}

// planAdvisor recommends a field that names plans of the budgets, unless it would undo a plan that
// the files give to a key.
type planAdvisor struct {
	field              int
	levels             []*level // those to which a request's plan applies
	matches, conflicts bool
}

func newPlanAdvisor(e *engine, field int) *planAdvisor {
	a := &planAdvisor{field: field}
	for _, t := range e.targets {
		if t.planLevel >= 0 {
			a.levels = append(a.levels, t.levels[t.planLevel])
		}
	}
	return a
}

// observe runs concurrently with the engine, so it reads only the definitions of the levels.
func (a *planAdvisor) observe(record *trafficlog.Record, r *request) {
	if len(record.Values[a.field]) == 0 || a.conflicts {
		return
	}
	plan := string(record.Values[a.field])
	for _, lv := range a.levels {
		a.matches = a.matches || slices.ContainsFunc(lv.budget.Plans,
			func(p budget.Plan) bool { return strings.EqualFold(p.Name, plan) })
		if len(lv.settings) == 0 {
			continue
		}
		if key, err := lv.keyName(func(i int) string { return string(r.labels[i]) }); err == nil {
			s, _ := lv.resolver.Resolve(key)
			a.conflicts = a.conflicts || s.Plan != "" && !strings.EqualFold(s.Plan, plan)
		}
	}
}

func (a *planAdvisor) advice(int64) string {
	if !a.matches || a.conflicts {
		return ""
	}
	return "the field plan was ignored. To apply it, use --plan-field plan."
}
