package timeline_test

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/trace"
)

// sliding is a limit of 100 requests in any 10s.
var sliding = trace.Event{Budget: "api", Metric: "requests", Amount: 100, Shape: "sliding",
	Per: int64(10 * time.Second), Slots: 10, Span: int64(1005 * time.Millisecond)}

// chart returns the only figure whose caption contains name.
func (p page) chart(t *testing.T, name string) page {
	t.Helper()
	figures := slices.DeleteFunc(p.find(`(<figure.*?</figure>)`), func(figure string) bool {
		return !strings.Contains(page(figure).text(), name)
	})
	if len(figures) != 1 {
		t.Fatalf("%d charts of %s in:\n%.3000s", len(figures), name, p.text())
	}
	return page(figures[0])
}

// height returns the height of a step curve at x, both in percent of the plot.
func (p page) height(curve string, x float64) float64 {
	path := page(p.find(`class="` + curve + `" d="(.*?)"`)[0])
	y, _ := strconv.ParseFloat(path.find(`^M\d+ (\d+)`)[0], 64)
	for _, command := range path.find(`([HV]\d+)`) {
		n, _ := strconv.ParseFloat(command[1:], 64)
		if command[0] == 'V' {
			y = n
		} else if n/20 > x {
			break
		}
	}
	return 100 - y/10
}

// positions returns where the marks of a class are, in percent of the plot's width.
func (p page) positions(class string) []float64 {
	var xs []float64
	for _, text := range p.find(`class="` + class + `"[^%]*?x1?="([\d.]+)%"`) {
		x, _ := strconv.ParseFloat(text, 64)
		xs = append(xs, x)
	}
	return xs
}

func TestFullSlidingLimitLooksFull(t *testing.T) {
	c := newCluster(t)
	limit := c.setLimit(sliding)
	for range 5 {
		c.wait(time.Second)
		c.spend(limit, "", 20, 20)
	}
	c.wait(25 * time.Second)
	p := c.render()
	p.want(t, "valid No limit was exceeded")
	chart := p.chart(t, "api")
	chart.want(t, "requests per 10s, sliding window",
		"At its fullest: 100 of 100 requests admitted.")
	for second, want := range map[float64]float64{0.5: 0, 2.5: 40, 8: 100, 25: 0} {
		x := 100 * second / 30
		if got := chart.height("admitted", x); got != want || chart.height("cap", x) != 100 {
			t.Errorf("after %vs, the curve is at %v %% and the cap at %v %%; want %v and 100",
				second, got, chart.height("cap", x), want)
		}
	}
}

// TestCurvesFollowClockTime checks that an outage, in which cluster time stands still, has its
// length on the axis.
func TestCurvesFollowClockTime(t *testing.T) {
	c := newCluster(t)
	limit := c.setLimit(sliding)
	c.wait(time.Second)
	c.spend(limit, "", 30, 30)
	c.wait(time.Second)
	c.kill("n1")
	c.wait(88 * time.Second)
	c.elect("n2")
	c.wait(2 * time.Second)
	c.spend(limit, "", 50, 10)
	c.wait(7 * time.Second)
	p := c.render()
	chart := p.chart(t, "api")
	chart.want(t, "12:00:15 12:00:30 12:00:45", "40 of 100 requests admitted. Up to 80 counted.")
	if before, after := chart.height("counted", 91), chart.height("counted", 93); before != 30 ||
		after != 80 || chart.height("admitted", 93) != 40 {
		t.Errorf("around the second grant, %v %% and %v %% counted; want 30 and 80", before, after)
	}
	if xs := chart.positions("election"); len(xs) != 1 || math.Abs(xs[0]-90) > 0.1 {
		t.Errorf("elections are at %v %%, want 90", xs)
	}
	if band := p.find(`id="leaderless"[^>]* d="(.*?)"`); band[0] != "M40.0 0H1800.2V1000H40.0z" {
		t.Errorf("the time without a leader is %q, want 2 to 90 %% of 2000", band)
	}
}

// TestAxisBeginsWithTheCheck has files that begin an hour before the checked period.
func TestAxisBeginsWithTheCheck(t *testing.T) {
	c := newCluster(t)
	c.wait(time.Hour)
	c.rotate("n1")
	c.spend(c.setLimit(sliding), "", 10, 10)
	c.wait(5 * time.Minute)
	c.from = noon.Add(63 * time.Minute)
	p := c.render()
	p.want(t, "from a later entry")
	p.chart(t, "api").want(t, "13:03:30 13:04:00 13:04:30")
	if rows := p.history(); len(rows) != 1 || !strings.HasSuffix(rows[0], "n1 was the leader.") {
		t.Errorf("a rotation is no event, but the history is %q", rows)
	}
}

// TestInlineLimitHasNoCap checks an account whose requests carry their own amounts.
func TestInlineLimitHasNoCap(t *testing.T) {
	c := newCluster(t)
	limit := sliding
	limit.Amount = 1 << 52
	c.spend(c.setLimit(limit), "", 8, 8)
	c.wait(5 * time.Second)
	chart := c.render().chart(t, "api")
	chart.want(t, "At its fullest: 8 requests admitted.")
	if chart.height("admitted", 50) != 100 || len(chart.find(`class="cap" d="([^"]+)"`)) > 0 {
		t.Errorf("want a curve that fills the chart, and no cap:\n%s", chart)
	}
}

func TestEditsAreMarkedOnTheirAccounts(t *testing.T) {
	c := newCluster(t)
	limit, other := sliding, sliding
	limit.Keyed, other.Budget = true, "search"
	limit, other = c.setLimit(limit), c.setLimit(other)
	c.wait(time.Second)
	c.spend(limit, "ann", 80, 80)
	c.spend(limit, "bob", 10, 10)
	c.spend(other, "", 10, 10)
	c.wait(time.Second)
	limit.Amount = 200
	c.setLimit(limit)
	c.spend(limit, "ann", 10, 10)
	c.wait(3 * time.Second)
	limit.Key, limit.Amount = "ann", 100
	c.setLimit(limit)
	c.spend(limit, "ann", 10, 10)
	c.wait(5 * time.Second)
	p := c.render()
	for name, want := range map[string]int{`"ann"`: 2, `"bob"`: 1, "search": 0} {
		if got := p.chart(t, name).positions("edit"); len(got) != want {
			t.Errorf("%s has marks at %v, want %d", name, got, want)
		}
	}
	ann := p.chart(t, `"ann"`)
	for x, want := range map[float64]float64{10: 50, 30: 100, 70: 50} {
		if got := ann.height("cap", x); got != want {
			t.Errorf("at %v %%, the cap is at %v %%, want %v", x, got, want)
		}
	}
	p.want(t, "Changes of limits 12:00:02 api")
}

func TestDenseMarksDoNotOverlap(t *testing.T) {
	c := newCluster(t)
	limit := c.setLimit(sliding)
	c.spend(limit, "", 10, 10)
	for i := range 1200 {
		c.stepDown()
		c.wait(time.Second)
		c.elect("n1")
		c.wait(time.Second)
		limit.Amount = int64(101 + i)
		c.setLimit(limit)
	}
	p := c.render()
	p.want(t, "This list is cut: 200 more follow.")
	chart := p.chart(t, "api")
	// On a phone, a mark takes 3 % of the width, and every second label 24 %.
	for class, distance := range map[string]float64{"edit": 3, "election": 3, "tick": 12} {
		xs := chart.positions(class)
		if len(xs) < 3 {
			t.Errorf("%s: only %v", class, xs)
		}
		for i := 1; i < len(xs); i++ {
			if xs[i]-xs[i-1] < distance {
				t.Errorf("%s: %v and %v overlap", class, xs[i-1], xs[i])
			}
		}
	}
	if len(chart) > 50_000 {
		t.Errorf("the chart has %d bytes", len(chart))
	}
}

func TestDollarsPerMonth(t *testing.T) {
	c := newCluster(t)
	limit := c.setLimit(trace.Event{Budget: "spend", Metric: "microdollars", Amount: 5_000_000,
		Per: int64(30 * 24 * time.Hour), Align: "month", Zone: "UTC"})
	c.wait(time.Second)
	c.spend(limit, "", 800_000, 800_000)
	p := c.render()
	p.chart(t, "spend").want(t, "dollars per calendar month",
		"At its fullest: $0.80 of $5.00 admitted.")
	for _, word := range []string{"microdollars", "30d", "800,000"} {
		if strings.Contains(p.text(), word) {
			t.Errorf("the page has %q:\n%s", word, p.text())
		}
	}
}

// TestViolation also checks that a key with markup stays text, wherever it appears.
func TestViolation(t *testing.T) {
	const key = `</svg><script>alert(1)</script>`
	c := newCluster(t)
	limit := sliding
	limit.Keyed = true
	limit = c.setLimit(limit)
	c.spend(limit, "ann", 100, 100)
	limit.Key = key
	limit.Amount = 90
	c.setLimit(limit)
	for range 2 {
		c.wait(time.Second)
		c.spend(limit, key, 60, 60)
	}
	p := c.render()
	p.want(t, "invalid The check found a violation", "Violation of ", ".jsonl:", `{"kind":"grant"`)
	first := page(p.find(`(<figure.*?</figure>)`)[0])
	first.want(t, key)
	if len(first.find(`(class="excess")`)) != 1 || first.height("cap", 99.9) != 75 ||
		first.height("counted", 99.9) != 100 {
		t.Errorf("the first chart does not show 120 above a cap of 90:\n%s", first)
	}
	if found := p.find(`(<script|src=|href="[^#]|url\()`); len(found) > 0 {
		t.Errorf("the page runs or loads something: %q", found)
	}
}
