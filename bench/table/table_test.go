package main

import (
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/bench/gotest"
)

func TestPlanJoinsWhatIsCompared(t *testing.T) {
	row := func(pkg, name, floor string) *Row {
		return &Row{Package: pkg, Benchmark: name, Floor: floor}
	}
	got := plan([]*Row{row("p", "A", "F"), row("p", "B", "G"), row("q", "A", "F"), row("p", "C", ""),
		row("p", "D", "F"), row("p", "G", "F")})
	var names []string
	for _, g := range got {
		names = append(names, g.String())
	}
	if s, want := strings.Join(names, ","), "p F A D G B,q F A,p C"; s != want {
		t.Errorf("got %s, want %s", s, want)
	}
	rows := 0
	for _, g := range got {
		rows += len(g.rows)
	}
	if len(got) != 3 || rows != 6 {
		t.Errorf("got %d groups of %d rows, want 3 of 6", len(got), rows)
	}
}

func TestShareKeepsTheBudget(t *testing.T) {
	groups := []*group{{cost: time.Second}, {cost: 10 * time.Second}, {cost: 3 * time.Second}}
	share(groups, 5, 30*time.Second)
	var need time.Duration
	for _, g := range groups {
		need += time.Duration(g.rounds-1) * g.cost
	}
	if need > 30*time.Second || groups[0].rounds != 5 || groups[1].rounds >= 5 {
		t.Errorf("rounds %d, %d, %d need %v", groups[0].rounds, groups[1].rounds, groups[2].rounds,
			need)
	}
	share(groups, 5, time.Hour)
	if groups[1].rounds != 5 {
		t.Errorf("with time left: %d rounds, want 5", groups[1].rounds)
	}
	share(groups, 5, -time.Second)
	if groups[1].rounds != 1 {
		t.Errorf("without time: %d rounds, want 1", groups[1].rounds)
	}
}

func TestRangeHasNoUnitOfItsOwn(t *testing.T) {
	for _, c := range [][3]string{
		{"1.3", "1.8", " (1.3 to 1.8)"}, {"1 us", "2 us", " (1 to 2)"},
		{"993 ms", "2 s", " (993 ms to 2 s)"}, {"5 B", "5 B", ""},
	} {
		if got := between(c[0], c[1]); got != c[2] {
			t.Errorf("%s and %s: got %q, want %q", c[0], c[1], got, c[2])
		}
	}
}

func TestSumTakesTheMedianOfRatios(t *testing.T) {
	row := &Row{Benchmark: "A", Metric: "u", Floor: "F", FloorMetric: "u",
		Target: Target{"<=", 1.25}}
	g := &group{rows: []*Row{row}}
	for _, v := range [][2]float64{{12, 10}, {240, 200}, {50, 10}, {11, 10}, {1, 10}} {
		g.samples = append(g.samples, gotest.Results{
			"A": {Metrics: map[string]float64{"u": v[0]}},
			"F": {Metrics: map[string]float64{"u": v[1]}}})
	}
	f := sum(g, row)
	if f.ratio != 1.2 || f.low != 0.1 || f.high != 5 || f.value != 12 || f.floor != 10 ||
		f.verdict() != "met" {
		t.Errorf("got %+v, %s", f, f.verdict())
	}
	row.Target.Bound = 1.1
	if got := sum(g, row).verdict(); got != "MISSED" {
		t.Errorf("got %s, want MISSED", got)
	}
	g.samples[0]["F"].Metrics["u"] = 0
	if got := sum(&group{samples: g.samples[:1]}, row).verdict(); got != "FAILED" {
		t.Errorf("over a floor of 0: got %s, want FAILED", got)
	}
}

func TestCellsRoundFiguresButNotTargets(t *testing.T) {
	rate := &Row{What: "rate", Metric: "requests/s", Target: Target{">=", 19_800}}
	again := &Row{What: "again, relative", Metric: "ns/op", Floor: "F", FloorMetric: "ns/op",
		Target: Target{"<=", 1.15}}
	for want, f := range map[string]figure{
		"20,000 requests/s|||>=19,800 requests/s MISSED": {
			row: rate, value: 19_700, ratio: 19_700, low: 19_700, high: 19_700},
		"||1.2|<=1.15 MISSED": {row: again, value: 61, floor: 50, ratio: 1.22, low: 1.22, high: 1.22},
	} {
		if got := strings.Join(cells(f)[1:5], "|"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestHuman(t *testing.T) {
	for _, c := range []struct {
		v    float64
		unit string
		want string
	}{
		{12.345, "ns/op", "12 ns"}, {4200, "ns/op", "4.2 µs"}, {1.5e6, "p50-ns", "1.5 ms"},
		{2e9, "ns/op", "2.0 s"}, {999.9, "ns/event", "1.0 µs/event"}, {0, "allocs/op", "0 allocs"},
		{2920, "B/key", "2,900 B/key"}, {1234567, "grants/s", "1,200,000 grants/s"},
		{2.26, "calls/1k", "2.3 calls/1k"}, {54.2, "%used", "54 %"}, {-1500, "x", "-1,500 x"},
		{0.0347, "cores", "0.035 cores"}, {9.96, "x", "10 x"}, {0.0002, "x", "0.00020 x"},
		{0.0000891, "x", "0.000089 x"}, {0.001, "x", "0.0010 x"},
	} {
		if got := human(c.v, c.unit); got != c.want {
			t.Errorf("%v %s: got %q, want %q", c.v, c.unit, got, c.want)
		}
	}
}
