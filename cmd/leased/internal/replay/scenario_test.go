package replay

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/budgetfile"
	"github.com/leased-io/leased/internal/impact"
	"github.com/leased-io/leased/internal/trafficlog"
)

// kinds has the fields of each kind of limit that the random tests cover, and its period.
var kinds = []kind{
	{"window", "per: 10s", 10 * time.Second},
	{"aligned", "align: minute", time.Minute},
	{"zoned", "align: hour, zone: Asia/Kathmandu", 6 * time.Minute}, // its hours start at :15 UTC
	{"sliding", "per: 10s, kind: sliding", 10 * time.Second},
	{"bucket", "per: 10s, kind: bucket", 10 * time.Second},
	{"burst", "per: 10s, kind: bucket, burst: 4", 10 * time.Second},
	{"paced", "per: 100ms, kind: bucket, burst: 3", 100 * time.Millisecond},
	{"paced parent", "per: 100ms, kind: bucket, burst: 3", 100 * time.Millisecond},
	{"slots", "per: 10s, kind: slots", 10 * time.Second},
}

type kind struct {
	name, fields string
	per          time.Duration
}

// arrival is a request to the budget "user" of a scenario.
type arrival struct {
	at, held  time.Duration
	org, user string
	tokens    int
}

// randomScenario returns budgets with a parent, plans, an override, a block and weights, and three
// periods of traffic that exceeds them.
func randomScenario(t *testing.T, k kind, seed uint64) (*budgetfile.Parsed, []arrival) {
	t.Helper()
	rng := rand.New(rand.NewPCG(seed, 0))
	parent := k.fields
	if k.name == "paced" {
		parent = "per: 100ms"
	}
	files := parse(t, fmt.Sprintf(`
  - name: org
    key: "{org}"
    limits: [{metric: requests, amount: %[2]d, %[7]s}]
    plans: {large: [{metric: requests, amount: 60}]}
    keys: {o1: {plan: large}}
  - name: user
    key: "{org}/{user}"
    parent: org
    limits:
      - {metric: requests, amount: %[3]d, %[1]s}
      - {metric: load, amount: %[4]d, per: %[5]s}
    weights: {load: {tokens: 3}}
    plans: {pro: [{metric: requests, amount: %[6]d}]}
    keys:
      o0/u0: {plan: pro}
      o1/u0: {plan: pro}
      o1/u1: {plan: pro, limits: [{metric: requests, amount: 2}]}
      o1/u3: {blocked: true}
`, k.fields, 10+rng.IntN(10), 3+rng.IntN(5), 60+rng.IntN(60), k.per, 9+rng.IntN(6), parent))
	// Times are whole milliseconds, because a limiter repeats a denial for at least one.
	var arrivals []arrival
	for at := time.Duration(0); at < 3*k.per; {
		gap := time.Duration(rng.ExpFloat64() * float64(k.per) / 45)
		at += gap.Truncate(time.Millisecond) + time.Millisecond
		a := arrival{at: at, org: fmt.Sprint("o", rng.IntN(2)), user: fmt.Sprint("u", rng.IntN(4))}
		for range 1 + rng.IntN(3) {
			a.tokens, a.held = rng.IntN(7), time.Duration(rng.Int64N(int64(k.per)))
			arrivals = append(arrivals, a)
		}
	}
	return files, arrivals
}

// jsonLog returns arrivals as JSON lines, each with the time at which it starts.
func jsonLog(start time.Time, arrivals []arrival) string {
	var log strings.Builder
	for _, a := range arrivals {
		fmt.Fprintf(&log, `{"time":%q,"org":%q,"user":%q,"tokens":%d,"held_ns":%d}`+"\n",
			start.Add(a.at).Format(time.RFC3339Nano), a.org, a.user, a.tokens, a.held)
	}
	return log.String()
}

func parse(tb testing.TB, budgets string) *budgetfile.Parsed {
	tb.Helper()
	files, err := budgetfile.ParseFiles(budgetfile.File{Data: []byte("budgets: " + budgets)})
	if err != nil {
		tb.Fatalf("%v in %s", err, budgets)
	}
	return files
}

func run(t *testing.T, files *budgetfile.Parsed, text string, o Options) *impact.Report {
	t.Helper()
	log, err := trafficlog.Open([]string{"-"}, strings.NewReader(text), trafficlog.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	report, err := Run(t.Context(), files, log, o)
	if err != nil {
		t.Fatal(err)
	}
	return report
}

// withAmounts returns the files with the Smallest amount of each row, after a trip through YAML.
func withAmounts(files *budgetfile.Parsed, rows []impact.Limit) (*budgetfile.Parsed, error) {
	var budgets []budget.Budget
	keys := map[string][]budget.KeySettings{}
	for _, b := range files.Budgets {
		b = b.Canonical() // a copy
		set := func(plan, key, metric string, amount, burst *budget.Credits) {
			for _, r := range rows {
				if r.Budget == b.Name && r.Plan == plan && r.Key == key && r.Limit.Metric == metric &&
					r.Smallest.Amount > 0 {
					*amount, *burst = r.Smallest.Amount, r.Smallest.Burst
				}
			}
		}
		for _, k := range files.Keys[b.Name] {
			k = k.Canonical(b)
			for i, o := range k.Overrides {
				set("", k.Key, o.Metric, &k.Overrides[i].Amount, &k.Overrides[i].Burst)
			}
			keys[b.Name] = append(keys[b.Name], k)
		}
		for i, l := range b.Limits {
			set("", "", l.Metric, &b.Limits[i].Amount, &b.Limits[i].Burst)
			b.Limits[i].Lease = 0
		}
		for _, p := range b.Plans {
			for i, a := range p.Limits {
				set(p.Name, "", a.Metric, &p.Limits[i].Amount, &p.Limits[i].Burst)
			}
		}
		budgets = append(budgets, b)
	}
	data, err := budgetfile.Marshal(budgets, keys)
	if err != nil {
		return nil, err
	}
	return budgetfile.ParseFiles(budgetfile.File{Data: data})
}
