package timeline_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/trace"
)

// history returns the rows under "Failovers and outages".
func (p page) history() []string {
	var rows []string
	for _, row := range page(p.find(`id="history"(.*?)<h2`)[0]).find(`(<dt>.*?</dd>)`) {
		rows = append(rows, page(row).text())
	}
	return rows
}

func undated(c *cluster) { c.undated = true }

func TestHistory(t *testing.T) {
	for _, tc := range []struct {
		name    string
		options []func(*cluster)
		script  func(c *cluster) // it begins after n1 has led for 10s
		want    []string
	}{
		{name: "a leader that still runs has not ended",
			script: func(*cluster) {},
			want:   []string{"12:00:00 n1 was elected leader."}},
		{name: "a stopped leader has not lost leadership",
			script: func(c *cluster) {
				c.stop("n1")
				c.wait(time.Second)
				c.elect("n2")
				c.wait(4 * time.Second)
				c.start("n1")
				c.wait(time.Second)
				c.stop("n2")
			},
			want: []string{"12:00:00 n1 was elected leader.",
				"12:00:10 The leader n1 was stopped cleanly.",
				"12:00:11 n2 was elected leader. The cluster had no leader for 1s.",
				"12:00:15 n1 restarted, 5s after it had stopped.",
				"12:00:16 The leader n2 was stopped cleanly."}},
		{name: "a killed leader replays the log an hour later",
			script: func(c *cluster) {
				c.kill("n1")
				c.wait(2 * time.Second)
				c.elect("n3")
				c.wait(time.Hour)
				c.start("n1")
			},
			want: []string{"12:00:00 n1 was elected leader.",
				"12:00:10 The leader n1 crashed or was killed: its trace breaks off here.",
				"12:00:12 n3 was elected leader. The cluster had no leader for at most 2s.",
				"13:00:12 n1 restarted, 1h after its last recorded event."}},
		{name: "a leader closes its trace without stepping down",
			script: func(c *cluster) {
				c.record("n1", trace.Event{Kind: trace.KindEnd})
				c.kill("n1")
				c.wait(time.Second)
				c.elect("n2")
			},
			want: []string{"12:00:00 n1 was elected leader.",
				"12:00:10 The leader n1 stopped without handing over.",
				"12:00:11 n2 was elected leader. The cluster had no leader for at most 1s."}},
		{name: "a deposed leader is stopped much later",
			script: func(c *cluster) {
				c.stepDown()
				c.wait(time.Minute)
				c.stop("n1")
				c.elect("n2")
			},
			want: []string{"12:00:00 n1 was elected leader.",
				"12:00:10 The leader n1 lost leadership or handed it over, without being stopped.",
				"12:01:10 n2 was elected leader. The cluster had no leader for 1m."}},
		{name: "the first leader's file is missing",
			script: func(c *cluster) {
				c.files[0].lost = true
				c.kill("n1")
				c.kill("n2")
				c.wait(time.Minute)
				c.start("n2")
				c.wait(time.Second)
				c.elect("n2")
			},
			want: []string{"12:00:00 A node whose files are missing was the leader.",
				"12:01:10 n2 restarted, 1m after its last recorded event.",
				"12:01:11 n2 was elected leader. The cluster had no leader for at most 1m 1s."}},
		{name: "the next leader's wall clock is behind",
			options: []func(*cluster){func(c *cluster) {
				c.skew = map[string]time.Duration{"n1": 30 * time.Second}
			}},
			script: func(c *cluster) {
				c.stop("n1")
				c.elect("n2")
			},
			want: []string{"12:00:00 n1 was elected leader.",
				"12:00:09 The leader n1 was stopped cleanly.", "12:00:10 n2 was elected leader."}},
		{name: "the files have no dates", options: []func(*cluster){undated},
			script: func(c *cluster) {
				c.stepDown()
				c.wait(5 * time.Second)
				c.elect("n1")
				c.failOpen(1)
			},
			want: []string{"0s n1 was elected leader.",
				"10s The leader n1 lost leadership or handed it over, without being stopped.",
				"15s n1 was elected leader. The cluster had no leader for 5s.",
				"time unknown Clients failed open on api for 1ms, " +
					"and admitted $0.25 outside the bound."}},
		{name: "all hosts are off overnight",
			script: func(c *cluster) {
				c.stop("n1")
				c.wait(20 * time.Hour)
				c.elect("n2")
				c.clusterTime += 19 * time.Hour
				c.record("n2", trace.Event{Kind: trace.KindDowntime, Epoch: c.term,
					Stamp: int64(c.clusterTime), Amount: int64(19 * time.Hour)})
				c.propose()
			},
			want: []string{"2026-03-14 12:00:00 n1 was elected leader.",
				"2026-03-14 12:00:10 The leader n1 was stopped cleanly.",
				"2026-03-15 08:00:10 n2 was elected leader. The cluster had no leader for 20h. " +
					"The hosts had been off, and 19h of downtime was counted " +
					"by their wall clocks."}},
		{name: "fail-open admissions are summed for each outage",
			script: func(c *cluster) {
				c.stop("n1")
				for _, pause := range []time.Duration{2, 1, 3, 60} {
					c.wait(pause * time.Second)
					c.failOpen(2)
				}
			},
			want: []string{"12:00:00 n1 was elected leader.",
				"12:00:10 The leader n1 was stopped cleanly.",
				"12:00:12 Clients failed open on api for 4s, and admitted $1.50 outside the bound.",
				"12:01:16 Clients failed open on api for 1ms, " +
					"and admitted $0.50 outside the bound."}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := newCluster(t, tc.options...)
			c.wait(10 * time.Second)
			tc.script(c)
			if got := c.render().history(); !slices.Equal(got, tc.want) {
				t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(tc.want, "\n"))
			}
		})
	}
}

// failOpen has the client admit count requests of $0.25 without a lease.
func (c *cluster) failOpen(count int64) {
	at := int64(c.running["app"].boot + c.now)
	c.record("app", trace.Event{Kind: trace.KindFailOpen, Budget: "api", Metric: "microdollars",
		Per: int64(time.Hour), N: count * 250_000, Count: count, First: at, Last: at})
}

// TestEndlessElections checks that the page stays small, and says that it is incomplete.
func TestEndlessElections(t *testing.T) {
	c := newCluster(t)
	c.kill("n2")
	c.kill("n3")
	for range 10_100 {
		c.stepDown()
		c.wait(time.Second)
		c.elect("n1")
	}
	p := c.render()
	p.want(t, "This list is incomplete")
	if len(p) > 300_000 {
		t.Errorf("the page has %d bytes", len(p))
	}
}
