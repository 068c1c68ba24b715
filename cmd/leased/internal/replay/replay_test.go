package replay

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/internal/impact"
)

// csvLog returns a CSV log. Rows are separated by spaces, and begin with a number of seconds after
// 2026-03-31 21:59 UTC, which is one minute before April in Berlin.
func csvLog(header, rows string) string {
	log := "time," + header + "\n"
	for row := range strings.FieldsSeq(rows) {
		seconds, rest, _ := strings.Cut(row, ",")
		after, _ := time.ParseDuration(seconds + "s")
		at := time.Date(2026, 3, 31, 21, 59, 0, 0, time.UTC).Add(after)
		log += at.Format(time.RFC3339Nano) + "," + rest + "\n"
	}
	return log
}

// summarize returns "budget denied/requests" and the smallest amounts of each budget, and notes.
func summarize(r *impact.Report) (summary, notes string) {
	notes = strings.Join(r.Notes, "\n")
	for _, b := range r.Budgets {
		summary += fmt.Sprintf(" %s %d/%d", b.Name, b.Denied, b.Requests)
		notes += strings.Join(b.Notes, "\n")
		for _, l := range b.Limits {
			summary += fmt.Sprintf(" %s=%d", l.Plan+l.Key, l.Smallest.Amount)
			notes += l.Skipped
		}
	}
	return strings.TrimSpace(summary), notes
}

const (
	onePerMinute = "limits: [{metric: requests, amount: 1, per: 1m}]"
	oneSlot      = "[{name: a, limits: [{metric: calls, amount: 1, per: 1m, kind: slots}]}]"
	siblings     = "[{name: p, " + onePerMinute + "}, {name: a, parent: p, " + onePerMinute +
		"}, {name: b, parent: p, " + onePerMinute + "}]"
	gatewayLine = `{"time":"2026-03-02T09:00:00.5Z","level":"INFO","id":"1","remote_addr":` +
		`"192.0.2.1:1","protocol":"HTTP/1.1","method":"POST","path":"/v1/messages","status":200,` +
		`"duration_ms":5,"key":"k","labels":{"team":"search"},`
)

var runCases = []struct {
	name, budgets, log string
	options            Options
	want, note         string
}{
	{"shadow mode counts as enforced", "[{name: a, mode: shadow, " + onePerMinute + "}]",
		csvLog("key", "0,x 59,y 60,x"), Options{}, "a 1/3 =2", "without align"},
	{"first hit", "[{name: a, " + onePerMinute + "}]",
		csvLog("key", "30,x 60,x 90,x 91,x"), Options{FirstHit: true}, "a 2/4 =2", ""},
	{"month in a zone",
		"[{name: a, limits: [{metric: requests, amount: 1, align: month, zone: Europe/Berlin}]}]",
		csvLog("key", "59,x 60,x 9000,x 9001,x"), Options{}, "a 2/4 =3", ""},
	{"window with a burst", "[{name: a, limits: [{metric: requests, amount: 60, per: 1m, burst: 2}]}]",
		csvLog("key", "0,x 0,x 0,x 5,x"), Options{}, "a 1/4 =90 =4", "resolution of 1s"},
	{"independent budgets", siblings, csvLog("to", "0,a 1,b"), Options{},
		"a 1/2 =2 =2 b 1/2 =2 =2", "independently"},
	{"shared parent", siblings, csvLog("to", "0,a 1,b 2,c"), Options{BudgetField: "to"},
		"a 0/1 =1 =2 b 1/1 =1 =2", `1 request without a replayed budget`},
	{"selected parent", siblings, csvLog("to", "0,a 1,b"), Options{Budgets: []string{"p"}},
		"p 1/2 =2", ""},
	{"plan from a field",
		"[{name: a, keyed: true, " + onePerMinute + ", plans: {pro: [{metric: requests, amount: 3}]}}]",
		csvLog("key,tier", "0,x,free 1,x,free 2,x,Pro 3,x, 4,x,pro 60,x,free"),
		Options{PlanField: "tier"}, "a 2/6 =2 pro=5", `3 requests with an unknown plan, such as "free"`},
	{"the minimum of a plan", `[{name: a, keyed: true, keys: {x: {plan: low}},
    limits: [{metric: requests, amount: 160, per: 1h, kind: bucket, burst: 1}],
    plans: {low: [{metric: requests, amount: 80}]}}]`,
		csvLog("key", "1,x"), Options{}, "a 0/1 =0 low=10", ""},
	{"timed settings", "[{name: a, keyed: true, " + onePerMinute + `, keys: {
    x: {blocked: true, blocked_for: 10s},
    y: {limits: [{metric: requests, amount: 5, for: 10s}]}}}]`,
		csvLog("key", "0,x 1,y 2,y 10,x 11,y"), Options{}, "a 2/5 =3", ""},
	{"a block in a parent", `[{name: p, keyed: true, keys: {x: {blocked: true}},
    limits: [{metric: tokens, amount: 1, per: 1m}]}, {name: a, parent: p, keyed: true, ` +
		onePerMinute + "}]", csvLog("key,n", "0,x,0 1,y,1"),
		Options{Costs: map[string]string{"tokens": "n"}}, "a 1/2 =1 =1", ""},
	{"bad keys", "[{name: a, keyed: true, " + onePerMinute + "}]",
		csvLog("key", "0,x 1, 2,"+strings.Repeat("k", 300)), Options{}, "a 0/1 =1", "Skipped 2 requests"},
	{"no durations", oneSlot, csvLog("took", "5,1 7,1 10,9"), Options{}, "a 0/3 =0", "--duration"},
	{"logged at the end", oneSlot, csvLog("took", "5,1 7,1 10,9"), Options{Duration: "took:s"},
		"a 2/3 =2", ""},
	{"logged at the start", oneSlot, csvLog("took", "5,1 7,1 10,9"),
		Options{Duration: "took:s", LoggedAtStart: true}, "a 0/3 =1", ""},
	{"dollars", "[{name: a, limits: [{metric: microdollars, amount: 1000000, per: 1m}]}]",
		csvLog("paid", "0,0.75 1,0.2500001 2,"), Options{Costs: map[string]string{"dollars": "paid"}},
		"a 1/3 =1000001", "Used 0 for 1 request"},
	{"constant cost", "[{name: a, limits: [{metric: points, amount: 9, per: 1m}]}]",
		csvLog("key", "0,x 1,x"), Options{Costs: map[string]string{"points": "5"}}, "a 1/2 =10", ""},
	{"paced",
		"[{name: a, limits: [{metric: requests, amount: 100, per: 1s, kind: bucket, burst: 1}]}]",
		csvLog("key", "0.5,x 0.505,x 0.6,x"), Options{}, "a 1/3 =200", "under 160 ms"},
	{"sharing", "[{name: a, sharing: {by: user}, " + onePerMinute + "}]", csvLog("user", "1,x"),
		Options{}, "a 0/1 =1", "Fair sharing of a is not replayed"},
	{"the gateway charges no forbidden request", "[{name: a, " + onePerMinute + "}]",
		gatewayLine + `"msg":"request","rejected":"forbidden"}` + "\n" + gatewayLine + `"msg":"request"}`,
		Options{}, "a 0/1 =1", "Skipped 1 request that the gateway rejected"},
	{"a constant in dollars", "[{name: a, limits: [{amount: $1, per: 1m}]}]",
		csvLog("key", "1,x 2,x 3,x"), Options{Costs: map[string]string{"dollars": "$0.40"}},
		"a 1/3 =1200000", ""},
	{"gateway", `[{name: a, key: "{team}", limits: [{metric: microdollars, amount: 99, per: 1m},
    {metric: requests, amount: 9, per: 1m}, {metric: tokens, amount: 10, per: 1m}]}]`,
		gatewayLine + `"msg":"request","rejected":"limit"}` + "\n" +
			gatewayLine + `"msg":"usage","input_tokens":7,"output_tokens":5,"microdollars":40}` + "\n" +
			gatewayLine + `"msg":"request","input_tokens":1,"microdollars":2}` + "\n",
		Options{}, "a 1/2 =42 =2 =13", "1 request that the gateway rejected"},
}

func TestRun(t *testing.T) {
	for _, c := range runCases {
		t.Run(c.name, func(t *testing.T) {
			got, notes := summarize(run(t, parse(t, c.budgets), c.log, c.options))
			if got != c.want || !strings.Contains(notes, c.note) {
				t.Errorf("got %q, want %q and the note %q in:\n%s", got, c.want, c.note, notes)
			}
		})
	}
}

func TestScaled(t *testing.T) {
	for text, want := range map[string]budget.Credits{"": 0, "12": 12_000, "0.25": 250,
		"1.00100": 1001, "0.0001": 1, strings.Repeat("9", 40) + ".9999": tooLarge} {
		if got := scaled([]byte(text), 3); got != want {
			t.Errorf("%q: got %d, want %d", text, got, want)
		}
	}
}

func TestQueueKeepsRequestsWhileBatchesAreReused(t *testing.T) {
	const total = 3 * maxBatches * batchBytes / 1000
	q, next := newQueue(), 0
	go func() {
		defer q.close()
		r := request{labels: [][]byte{nil}, costs: []budget.Credits{0}, plan: make([]byte, 1000)}
		for i := range total {
			r.labels[0], r.costs[0] = fmt.Append(r.labels[0][:0], i), budget.Credits(i)
			q.send(&r)
		}
	}()
	q.receive(func(r *request) {
		if string(r.labels[0]) == strconv.Itoa(next) && r.costs[0] == budget.Credits(next) {
			next++
		}
	})
	if next != total {
		t.Errorf("request %d of %d is missing or changed", next, total)
	}
}

func TestSorterIsBoundedAndCountsLateRequests(t *testing.T) {
	e := &engine{}
	s := startSorter{emit: e.add}
	for i := range int64(maxPending + 100) {
		s.add(&request{start: time.Unix(1000+i, 0), duration: time.Duration(i%7*3) * time.Second})
	}
	s.add(&request{start: time.Unix(1e6, 0), duration: 1e6 * time.Second})
	held := len(s.pending)
	if s.flush(); held != maxPending || e.requests != maxPending+101 || e.late != 1 {
		t.Errorf("held %d of %d requests, and %d were late", held, e.requests, e.late)
	}
}

// TestStateDoesNotGrowWithTheLog sends one key 50,000 requests over five periods.
func TestStateDoesNotGrowWithTheLog(t *testing.T) {
	for _, k := range kinds {
		e, err := newEngine(parse(t, "[{name: a, limits: [{metric: requests, amount: 5000, "+
			k.fields+"}]}]"), Options{})
		if err != nil {
			t.Fatal(err)
		}
		e.hasDurations = true
		r := request{start: time.Unix(1e9, 0), duration: k.per / 100, costs: []budget.Credits{1}}
		for range 50_000 {
			r.start = r.start.Add(k.per / 10_000)
			e.add(&r)
		}
		a := e.targets[0].keys[0].accounts[0]
		if n := max(len(a.charges.List), len(a.demand.Charges.List)); n == 0 || n > 1100 {
			t.Errorf("%s: an account has %d entries", k.name, n)
		}
	}
}
