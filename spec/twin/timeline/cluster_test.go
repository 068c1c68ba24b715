package timeline_test

import (
	"encoding/json"
	"fmt"
	"html"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/spec/twin/timeline"
	"github.com/leased-io/leased/trace"
)

// noon is the wall clock time at which a cluster starts.
var noon = time.Date(2026, 3, 14, 12, 0, 0, 0, time.UTC)

// cluster writes the trace of a scripted run. Every process has its own host and clock.
type cluster struct {
	t       *testing.T
	undated bool                     // the files are those of release 0.4.0
	skew    map[string]time.Duration // of each host's wall clock
	from    time.Time                // where the check begins

	now, clusterTime time.Duration
	files            []*file
	running          map[string]*file
	leader           string
	term, ids        uint64
	log              [][]trace.Event // each entry with its events
}

type file struct {
	events []trace.Event
	boot   time.Duration // its clock's reading at noon
	lost   bool          // the checker does not get it
}

// newCluster starts the nodes n1 to n3 and a client, and elects n1.
func newCluster(t *testing.T, options ...func(*cluster)) *cluster {
	c := &cluster{t: t, running: map[string]*file{}}
	for _, option := range options {
		option(c)
	}
	for _, name := range []string{"n1", "n2", "n3", "app"} {
		c.start(name)
	}
	c.elect("n1")
	return c
}

func (c *cluster) record(name string, e trace.Event) {
	f := c.running[name]
	e.At = int64(f.boot + c.now)
	f.events = append(f.events, e)
}

// start starts a process. A node applies the whole log again.
func (c *cluster) start(name string) {
	f := &file{boot: time.Duration(name[1]) * time.Hour}
	c.files, c.running[name] = append(c.files, f), f
	header := trace.Event{Kind: trace.KindHeader, Version: 1, Run: "test",
		Recorder: name, Role: trace.RoleNode, Clock: "boot:" + name, DriftPPM: 5000}
	if name == "app" {
		header.Role = trace.RoleFleet
	}
	if !c.undated {
		header.Wall = noon.Add(c.now + c.skew[name]).UnixNano()
	}
	c.record(name, header)
	for _, entry := range c.log {
		c.apply(name, entry)
	}
}

func (c *cluster) apply(name string, entry []trace.Event) {
	for _, e := range entry {
		if name != "app" {
			c.record(name, e)
		}
	}
}

func (c *cluster) commit(entry trace.Event, events ...trace.Event) {
	entry.Kind, entry.OK, entry.Term = trace.KindEntry, true, c.term
	entry.Index, entry.T = uint64(len(c.log)+1), int64(c.clusterTime)
	entry.Hash = fmt.Sprintf("%032x", entry.Index)
	events = append([]trace.Event{entry}, events...)
	c.log = append(c.log, events)
	for name := range c.running {
		c.apply(name, events)
	}
}

// propose commits an entry with the given events.
func (c *cluster) propose(events ...trace.Event) {
	stamp := int64(c.clusterTime)
	c.record(c.leader, trace.Event{Kind: trace.KindPropose, Epoch: c.term, Stamp: stamp,
		First: int64(c.running[c.leader].boot + c.now)})
	c.commit(trace.Event{Epoch: c.term, Stamp: stamp}, events...)
}

func (c *cluster) elect(name string) {
	c.term++
	c.leader = name
	c.record(name, trace.Event{Kind: trace.KindLeader, Term: c.term, OK: true})
	c.commit(trace.Event{},
		trace.Event{Kind: trace.KindEpoch, Epoch: c.term, T: int64(c.clusterTime)})
	c.propose()
}

// wait lets time pass. Cluster time stands still without a leader.
func (c *cluster) wait(d time.Duration) {
	c.now += d
	if c.leader != "" {
		c.clusterTime += d
		c.propose()
	}
}

// rotate continues a node's trace in a new file. The cluster must not have any limits yet.
func (c *cluster) rotate(name string) {
	old := c.running[name]
	old.events[0].Stream, old.events[0].Segment = name, 1
	c.record(name, trace.Event{Kind: trace.KindEnd, Segment: 2})
	header, last := old.events[0], c.log[len(c.log)-1][0]
	header.Segment, header.Wall = 2, noon.Add(c.now).UnixNano()
	c.running[name] = &file{boot: old.boot}
	c.files = append(c.files, c.running[name])
	c.record(name, header)
	c.record(name, trace.Event{Kind: trace.KindCheckpoint, Index: last.Index, Term: c.term,
		Epoch: c.term, T: last.T, Hash: last.Hash})
	c.record(name, trace.Event{Kind: trace.KindCheckpointEnd})
}

func (c *cluster) stepDown() {
	c.record(c.leader, trace.Event{Kind: trace.KindLeader, Term: c.term})
	c.leader = ""
}

func (c *cluster) stop(name string) {
	if name == c.leader {
		c.stepDown()
	}
	c.record(name, trace.Event{Kind: trace.KindEnd})
	c.kill(name)
}

func (c *cluster) kill(name string) {
	if name == c.leader {
		c.leader = ""
	}
	delete(c.running, name)
}

// setLimit creates the limit, or edits it if it has an id, and returns it with its id.
func (c *cluster) setLimit(limit trace.Event) trace.Event {
	if limit.Limit == 0 {
		c.ids++
		limit.Limit = c.ids
	}
	limit.Kind, limit.OK = trace.KindLimit, true
	c.propose(limit)
	return limit
}

// spend grants the client a lease of n credits, of which it admits the given number at once.
func (c *cluster) spend(limit trace.Event, key string, n, admitted int64) {
	const ttl = int64(100 * time.Millisecond)
	c.ids++
	id, at := c.ids, int64(c.running["app"].boot+c.now)
	var window int64
	if limit.Span > 0 {
		window = int64(c.clusterTime) / limit.Span
	}
	c.record("app", trace.Event{Kind: trace.KindSend, Session: id, Seq: 1, Attempt: 1})
	c.propose(trace.Event{Kind: trace.KindSession, Session: id, Budget: limit.Budget, Key: key},
		trace.Event{Kind: trace.KindGrant, Session: id, Seq: 1, Limit: limit.Limit, Key: key,
			Window: window, Amount: n, Lease: id, TTL: ttl, Timed: limit.Span > 0})
	c.record("app", trace.Event{Kind: trace.KindAccept, Session: id, Seq: 1, Attempt: 1, Lease: id,
		Window: window, Amount: n, TTL: ttl, Life: ttl * 9 / 10})
	c.record("app", trace.Event{Kind: trace.KindAdmit, Session: id, Lease: id, Window: window,
		N: admitted, Count: 1, First: at, Last: at})
}

// render stops the client, checks the trace and returns its page.
func (c *cluster) render() page {
	c.t.Helper()
	c.stop("app")
	var paths []string
	dir := c.t.TempDir()
	for i, f := range c.files {
		var lines []byte
		for _, e := range f.events {
			line, err := json.Marshal(e)
			if err != nil {
				c.t.Fatal(err)
			}
			lines = append(append(lines, line...), '\n')
		}
		path := filepath.Join(dir, fmt.Sprintf("%s-%d.jsonl", f.events[0].Recorder, i))
		if err := os.WriteFile(path, lines, 0o600); err != nil {
			c.t.Fatal(err)
		}
		if !f.lost {
			paths = append(paths, path)
		}
	}
	var history timeline.Timeline
	report, err := twin.Check(paths, twin.Options{Slack: twin.DefaultSlack, From: c.from,
		Observe: history.Observe, Chart: func(_, _ string) bool { return false }})
	if err != nil {
		c.t.Fatal(err)
	}
	var text strings.Builder
	if err := history.WriteHTML(&text, report); err != nil {
		c.t.Fatal(err)
	}
	return page(text.String())
}

// page is the HTML of a report, or a part of it.
type page string

// find returns the first group of each match of a pattern.
func (p page) find(pattern string) []string {
	var found []string
	for _, match := range regexp.MustCompile("(?s)"+pattern).FindAllStringSubmatch(string(p), -1) {
		found = append(found, match[1])
	}
	return found
}

// text returns what a reader sees, with single spaces between words.
func (p page) text() string {
	text := regexp.MustCompile(`(?s)<style>.*</style>|<title>.*?</title>|<[^>]*>`).
		ReplaceAllString(string(p), " ")
	return strings.Join(strings.Fields(html.UnescapeString(text)), " ")
}

// want fails the test unless a reader sees each of the texts.
func (p page) want(t *testing.T, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(p.text(), text) {
			t.Errorf("the page lacks %q:\n%.3000s", text, p.text())
		}
	}
}
