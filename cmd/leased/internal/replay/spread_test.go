package replay

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// everySecond returns 40 seconds of a log that has the same keys, one letter each, in every second.
func everySecond(keys string) string {
	var rows strings.Builder
	for second := range 40 {
		for _, key := range keys {
			fmt.Fprintf(&rows, "%d,%c ", second, key)
		}
	}
	return csvLog("key", rows.String())
}

// A sliding window of a second used to hold the requests of two timestamps, which halved it.
func TestCoarseTimestampsAreSpread(t *testing.T) {
	const sliding = "limits: [{metric: requests, amount: 10, per: 1s, kind: sliding}]"
	keyed := func(limit string) string { return "[{name: a, keyed: true, " + limit + "}]" }
	steady, excess := strings.Repeat("x", 8), strings.Repeat("y", 20)
	for name, c := range map[string]struct{ budgets, log, want string }{
		"steady":         {keyed(sliding), everySecond(steady), "a 0/320 =9"},
		"excess":         {keyed(sliding), everySecond(excess), "a 418/800 =21"}, // 10 in 1.05 s
		"beside a burst": {keyed(sliding), everySecond(excess + steady), "a 418/1120 =21"},
		"a single burst": {keyed(sliding), csvLog("key", strings.Repeat("0,x ", 20)), "a 10/20 =20"},
		"precise times": {keyed(sliding), strings.ReplaceAll(everySecond(steady), "Z", ".5Z"),
			"a 120/320 =16"},
		"without keys": {"[{name: a, " + sliding + "}]", everySecond("abcdefgh"), "a 0/320 =9"},
		"a shared parent": {"[{name: p, " + sliding + "}, {name: a, keyed: true, parent: p, " +
			sliding + "}]", everySecond("abcdefgh"), "a 0/320 =2 =9"},
		"token bucket": {keyed(strings.Replace(sliding, "sliding", "bucket, burst: 2", 1)),
			everySecond(steady), "a 0/320 =9"},
		"short window": {keyed("limits: [{metric: requests, amount: 2, per: 250ms}]"),
			everySecond(steady), "a 0/320 =2"},
		"first hit": {keyed("limits: [{metric: requests, amount: 10, per: 1s, first_hit: true}]"),
			everySecond(strings.Repeat("x", 10)), "a 0/400 =10"},
		"minutes": {keyed(sliding), "time,key\n" + strings.Repeat("2026-03-02 09:00,x\n", 90),
			"a 0/90 =2"},
	} {
		if got, _ := summarize(run(t, parse(t, c.budgets), c.log, Options{})); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestSpreadingKeepsBudgetsIndependent(t *testing.T) {
	var log string
	for second := range 20 {
		for i := range 10 * (second % 2) {
			log += fmt.Sprintf("%d,k%d-%d,m ", second, second, i)
		}
		log += fmt.Sprintf("%[1]d,x,m %[1]d,y,m %[1]d,y,n ", second)
	}
	log = csvLog("key,model", log)
	budgets := []string{
		"{name: a, keyed: true, limits: [{metric: requests, amount: 3, per: 1s, burst: 1}]}",
		"{name: b, limits: [{metric: requests, amount: 99999, per: 1h}]}",
		"{name: c, key: '{model}', limits: [{metric: requests, amount: 5, per: 1s, kind: sliding}]}",
	}
	var alone []string
	for _, b := range budgets {
		got, _ := summarize(run(t, parse(t, "["+b+"]"), log, Options{}))
		alone = append(alone, got)
	}
	got, _ := summarize(run(t, parse(t, "["+strings.Join(budgets, ",")+"]"), log, Options{}))
	if want := strings.Join(alone, " "); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestSpreadingHasANote(t *testing.T) {
	for limit, want := range map[string]bool{"per: 1s, kind: bucket, burst: 1000": true,
		"per: 1s, first_hit: true": true, "per: 1s": false} {
		files := parse(t, "[{name: a, limits: [{metric: requests, amount: 100, "+limit+"}]}]")
		_, notes := summarize(run(t, files, everySecond("xx"), Options{}))
		if strings.Contains(notes, "spread evenly") != want {
			t.Errorf("%s: got %q", limit, notes)
		}
	}
}

func TestSpreaderKeepsTimeOrderInBoundedMemory(t *testing.T) {
	e := &engine{}
	s := newSpreader(spreadConfig{bySecond: true, byMinute: true}, e.add)
	add := func(n int, at, tick time.Duration) {
		for range n {
			s.add(&request{start: time.Unix(6000, int64(at)), tick: tick})
		}
	}
	add(7, 0, time.Minute)
	add(7, time.Second, time.Second)
	add(7, 1500*time.Millisecond, 0)
	add(maxSpreadRequests+1, time.Minute, time.Second)
	held := len(s.pending.requests)
	add(7, time.Minute+time.Second, time.Second)
	if s.flush(); held > 0 || s.unspread != maxSpreadRequests+1 || e.late > 0 ||
		e.requests != maxSpreadRequests+29 {
		t.Errorf("of %d requests, %d were held, %d unspread and %d late", e.requests, held, s.unspread,
			e.late)
	}
}
