package checkscale

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/trace"
)

const (
	driftPPM = 5000
	// clockStart is the recorders' reading at cluster time 0.
	clockStart = int64(1000 * time.Hour)
	// sharedClock is the clock of every file unless nameClocks gives each its own.
	sharedClock = "host0"
	// flushEvery events fit into a writer's queue, so that it drops none.
	flushEvery = 1 << 14
	// hop is the time between two steps of a request.
	hop = int64(10 * time.Microsecond)
)

// generator is a leader and a client that write their traces.
type generator struct {
	workload
	tb           testing.TB
	rng          *rand.Rand
	now          int64
	state        *fsm.State
	node, client trace.Sink
	opened       fsm.Result // the parent session
	keyNames     []string
}

// generate writes the traces of a workload, and returns the leader's file and the client's.
func generate(tb testing.TB, w workload, dir string) (nodeFile, clientFile string) {
	tb.Helper()
	nodeFile, clientFile = filepath.Join(dir, "n1.jsonl"), filepath.Join(dir, "app.jsonl")
	g := &generator{workload: w, tb: tb, rng: rand.New(rand.NewPCG(1, 2)), now: clockStart}
	for i := range w.keys {
		g.keyNames = append(g.keyNames, fmt.Sprint("user-", i%w.accounts()))
	}
	node := g.create(nodeFile, "n1", trace.RoleNode)
	client := g.create(clientFile, "app", trace.RoleFleet)
	g.node, g.client = g.sink(node), g.sink(client)
	g.startCluster()
	if w.protocol == directDecisions {
		g.runDirect()
	} else {
		g.runLeases()
	}
	g.check(errors.Join(node.Close(), client.Close()))
	return nodeFile, clientFile
}

func (g *generator) check(err error) {
	g.tb.Helper()
	if err != nil {
		g.tb.Fatal(err)
	}
}

func (g *generator) create(path, name, role string) *trace.Writer {
	w, err := trace.Create(path,
		trace.Event{Run: "scale", Recorder: name, Role: role, DriftPPM: driftPPM},
		trace.Clock{Name: sharedClock, Now: func() int64 { return g.now }})
	g.check(err)
	return w
}

// sink returns a sink that waits for the disk instead of dropping events.
func (g *generator) sink(w *trace.Writer) trace.Sink {
	n := 0
	return func(e trace.Event) {
		w.Record(e)
		if n++; n%flushEvery == 0 {
			g.check(w.Flush())
		}
	}
}

// startCluster elects the leader, creates the budget and opens a parent session.
func (g *generator) startCluster() {
	g.state = fsm.New(g.node)
	g.node(trace.Event{Kind: trace.KindLeader, Term: 1, OK: true})
	g.state.Apply(1, 1, fsm.Entry{Open: true})
	midnight := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, c := range []fsm.Command{
		{Upgrade: &fsm.Upgrade{Version: fsm.LatestVersion,
			Cluster: strings.Repeat("ab", fsm.ClusterIDLen/2)}},
		{Calendar: &fsm.SetCalendar{Leap: time.Duration(midnight.UnixNano())}},
		{PutBudget: &fsm.PutBudget{Budget: g.budget()}},
		{OpenSession: &fsm.OpenSession{Budget: "users", Parent: true}},
	} {
		g.opened = g.mustCommit(c)
	}
}

// commit proposes and applies an entry.
func (g *generator) commit(commands ...fsm.Command) []fsm.Result {
	g.now += hop
	stamp := g.now - clockStart
	g.node(trace.Event{Kind: trace.KindPropose, First: g.now, Epoch: 1, Stamp: stamp})
	g.now += hop
	results := g.state.Apply(g.state.Index()+1, 1,
		fsm.Entry{Epoch: 1, Stamp: budget.Instant(stamp), Commands: commands})
	g.now += hop
	return results
}

func (g *generator) mustCommit(c fsm.Command) fsm.Result {
	r := g.commit(c)[0]
	if r.Code != fsm.CodeDone {
		g.tb.Fatalf("entry %d: got %s %s, want done", g.state.Index(), r.Code, r.Detail)
	}
	return r
}

// arrivals calls decide with the keys of each group of decisions, at the time of their arrival.
func (g *generator) arrivals(decide func(keys []int)) {
	start, keys := g.now, make([]int, g.perEntry)
	for n := 0; n < g.decisions; n += len(keys) {
		g.now = max(g.now, start+int64(n)*int64(time.Second)/int64(g.perSecond))
		keys = keys[:min(len(keys), g.decisions-n)]
		for i := range keys {
			keys[i] = g.rng.IntN(g.keys)
		}
		decide(keys)
	}
}

// copyToFollowers writes the files of followers, which have the leader's lines without its
// election and its proposals. That is several times faster than encoding each event again.
func copyToFollowers(leader string, followers []string) (err error) {
	in, err := os.Open(leader)
	if err != nil {
		return err
	}
	defer in.Close()
	lines := bufio.NewReaderSize(in, 1<<20)
	header, err := lines.ReadString('\n')
	var outs []*bufio.Writer
	for i, path := range followers {
		f, err := os.Create(path)
		if err != nil {
			return err
		}
		defer f.Close()
		outs = append(outs, bufio.NewWriterSize(f, 1<<20))
		_, _ = outs[i].WriteString(strings.Replace(header, `"n1"`, fmt.Sprintf(`"n%d"`, i+2), 1))
	}
	for err == nil {
		var line []byte
		line, err = lines.ReadSlice('\n')
		if bytes.HasPrefix(line, []byte(`{"kind":"propose"`)) ||
			bytes.HasPrefix(line, []byte(`{"kind":"leader"`)) {
			continue
		}
		for _, out := range outs {
			_, _ = out.Write(line) // Flush returns the error
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	for _, out := range outs {
		err = errors.Join(err, out.Flush())
	}
	return err
}

// nameClocks renames the clock in each file's header, to sharedClock or to one of its own.
func nameClocks(tb testing.TB, files []string, separate bool) {
	tb.Helper()
	const field = `"clock":"`
	for i, path := range files {
		name := sharedClock
		if separate {
			name = fmt.Sprint("host", i+1)
		}
		f, err := os.OpenFile(path, os.O_RDWR, 0)
		if err != nil {
			tb.Fatal(err)
		}
		header, readErr := bufio.NewReader(f).ReadString('\n')
		_, err = f.WriteAt([]byte(name), int64(strings.Index(header, field)+len(field)))
		if err := errors.Join(readErr, err, f.Close()); err != nil {
			tb.Fatal(err)
		}
	}
}
