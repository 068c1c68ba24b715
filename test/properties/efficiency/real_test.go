//go:build nightly && integration

package efficiency

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/test/testcluster"
)

// realCells are the default cells of TestEfficiencyOnProcesses.
var realCells = []string{
	"window 5/1m 20 1 Decide keys=50 shape=visit gap=2s run=20s",
	"window 100/1m 200 0.5 Decide keys=10 shape=visit run=10s",
	"window 10/1s 20 0.5 Decide run=15s",
	"sliding 10/1s 20 0.5 Decide run=15s",
	"bucket 10/1s 3 0.5 Allow run=15s",
	"slots 10/30s 20 0.5 Allow run=10s",
	"slots 10/30s 20 0.5 DecideSlot run=10s",
	"bucket 100/1s 3 2 Decide rtt=80ms run=10s",
}

const (
	// childEnv passes an assignment to a child process.
	childEnv = "LEASED_EFFICIENCY_CHILD"
	// warmUp is the time from when all processes have opened their limiters to the first request.
	warmUp = 2 * time.Second
)

// assignment tells a child which process of a cell it is. The child prints an empty report when it
// is ready, reads the start time, prints its report, and exits when its input ends.
type assignment struct {
	Cell, Budget string
	Endpoints    []string
	Process      int
}

type childReport struct {
	Outcomes map[int]outcome // by arrival
	Requests int64
}

func TestMain(m *testing.M) {
	text, isChild := os.LookupEnv(childEnv)
	if !isChild {
		os.Exit(m.Run())
	}
	var a assignment
	must(0, json.Unmarshal([]byte(text), &a))
	ctx, out := context.Background(), json.NewEncoder(os.Stdout)
	f := &fleet{cell: must(parseCell(a.Cell)), budget: a.Budget}
	f.connect = func(_ int, link client.Option) *client.Client {
		return must(client.New(a.Endpoints, f.clientOptions(a.Process, link)...))
	}
	f.start(ctx, a.Process, a.Process+1)
	report, all := childReport{Outcomes: map[int]outcome{}}, f.arrivals()
	must(0, out.Encode(report))
	var zero time.Time
	must(0, json.NewDecoder(os.Stdin).Decode(&zero))
	before := make(chan int64, 1)
	time.AfterFunc(time.Until(zero), func() { before <- f.requests.Load() })
	got, _ := f.play(ctx, all, zero)
	sleepUntil(zero.Add(f.run)) // requests count after the last arrival of this process too
	report.Requests = f.requests.Load() - <-before
	for i := range all {
		if all[i].process == a.Process {
			report.Outcomes[i] = got[i]
		}
	}
	must(0, out.Encode(report))
	must(io.Copy(io.Discard, os.Stdin))
	f.stop(ctx)
}

// TestEfficiencyOnProcesses runs cells once each in real time, on three nodes and one operating
// system process for each process of the cell. The machine's own latency adds to the round trip.
func TestEfficiencyOnProcesses(t *testing.T) {
	var cells []cell
	for _, line := range realCells {
		cells = append(cells, must(parseCell(line)))
	}
	cells = selectCells(t, cells)
	if i := slices.IndexFunc(cells, func(c cell) bool { return c.restart > 0 }); i >= 0 {
		t.Fatalf("%s: restart is %s, want 0 with REAL=1", cells[i].line, cells[i].restart)
	}
	var metrics []string
	cluster := testcluster.New(t, testcluster.Config{Mode: testcluster.Subprocess, Nodes: 3,
		Command: func(string) []string {
			address := testcluster.ReserveAddress(t)
			metrics = append(metrics, "http://"+address+"/metrics")
			return []string{testcluster.Binary(t), "serve", "--http-listen", address}
		}})
	var results []result
	for i, c := range cells {
		f := runReal(t, cluster, metrics, c, fmt.Sprint("b", i))
		results = append(results, result{cell: c, figures: mean([]figures{f})})
		fmt.Println(results[i])
	}
	reportMisses(t, results)
}

func runReal(
	t *testing.T, cluster *testcluster.Cluster, metrics []string, c cell, name string,
) figures {
	cluster.Put(must(c.budgets(name))...)
	children := make([]*child, c.processes+c.idle)
	for i := range children {
		children[i] = startChild(t, assignment{c.line, name, cluster.Endpoints(), i})
		defer children[i].stop(t)
	}
	for _, child := range children {
		child.read(t)
	}
	endsIn := must(cluster.Admin().GetBudget(t.Context(), name, "")).Limits[0].EndsIn
	zero, phase := time.Now().Add(warmUp), (c.per-endsIn+warmUp)%c.per
	for _, child := range children {
		must(0, json.NewEncoder(child.in).Encode(zero))
	}
	sleepUntil(zero)
	before, all := loggedCommands(metrics), c.arrivals()
	got := make([]outcome, len(all))
	var requests int64
	for _, child := range children {
		report := child.read(t)
		requests += report.Requests
		for i, o := range report.Outcomes {
			got[i] = o
		}
	}
	return c.compare(all, got, phase, requests, loggedCommands(metrics)-before)
}

// loggedCommands returns the number of commands that the nodes have proposed.
func loggedCommands(metrics []string) (sum int64) {
	for _, url := range metrics {
		response := must(http.Get(url))
		page := string(must(io.ReadAll(response.Body)))
		must(0, response.Body.Close())
		_, rest, _ := strings.Cut(page, "\nleased_entry_commands_sum ")
		value, _, _ := strings.Cut(rest, "\n")
		sum += int64(must(strconv.ParseFloat(value, 64)))
	}
	return sum
}

type child struct {
	cmd *exec.Cmd
	in  io.WriteCloser
	out *json.Decoder
}

func startChild(t *testing.T, a assignment) *child {
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), "GOMAXPROCS=1", childEnv+"="+string(must(json.Marshal(a))))
	cmd.Stderr = os.Stderr
	c := &child{cmd, must(cmd.StdinPipe()), json.NewDecoder(must(cmd.StdoutPipe()))}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	return c
}

func (c *child) read(t *testing.T) (report childReport) {
	if err := c.out.Decode(&report); err != nil {
		t.Fatalf("a process of the fleet has failed: %v", err)
	}
	return report
}

func (c *child) stop(t *testing.T) {
	_ = c.in.Close() // the process may have exited already
	if err := c.cmd.Wait(); err != nil {
		t.Error(err)
	}
}
