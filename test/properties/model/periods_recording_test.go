package model

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/trace"
)

// This file records the rotated traces for periods_test.go, and lets a test edit them.

// requestsPerSecond is how many requests a steady script admits in each second: one on a lease, and
// one by a direct decision.
const requestsPerSecond = 2

// steadyBudgets are the budgets of steadyRequests. Neither limit is reached.
const steadyBudgets = "put kind=sliding amount=100 per=1m\n" +
	"put budget=team keys=plain amount=1000 per=1h\n"

// steadyRequests returns the steps for some seconds of requests by the first process.
func steadyRequests(seconds int) string {
	var text strings.Builder
	for i := range seconds {
		fmt.Fprintf(&text, "Wait want=admitted\nWait budget=team via=keyed key=%s want=admitted\n"+
			"sleep\n", parameters["key"][i%len(parameters["key"])])
	}
	return text.String()
}

// traceFile is the lines of a trace file, with its header and end.
type traceFile []trace.Event

// rotatedTrace is the files of the nodes and of one client, each recorder's oldest first.
type rotatedTrace struct {
	node, client []traceFile
	admitted     []time.Time // when each request was admitted, as the model saw it
}

// recordRotated plays a script in which only the first process makes requests.
func recordRotated(t *testing.T, text string) (rt rotatedTrace) {
	noteAdmissions := operation{name: "note admissions", run: func(w *world, _ step) {
		for _, r := range w.admitted {
			rt.admitted = append(rt.admitted, r.end.Time)
		}
	}}
	rec := &recording{dir: t.TempDir(), clientBytes: 400_000}
	r := simulate(t, append(must(parse(text)), step{op: &noteAdmissions}), rec)
	rec.verify(t, &r)
	if r.Property != "" {
		t.Fatalf("the script violates the property %q: %s", r.Property, r.Message)
	}
	rt.node, rt.client = readTraceFiles(rec.nodeFiles(1)), readTraceFiles(rec.files("client0"))
	return rt
}

func readTraceFiles(paths []string) (files []traceFile) {
	for _, path := range paths {
		var f traceFile
		for line := range strings.Lines(string(must(os.ReadFile(path)))) {
			var e trace.Event
			f = append(f, *must(&e, json.Unmarshal([]byte(line), &e)))
		}
		files = append(files, f)
	}
	return files
}

// after returns the time some seconds after the first admission.
func (rt rotatedTrace) after(seconds int) time.Time {
	return rt.admitted[0].Add(time.Duration(seconds) * time.Second)
}

// clone returns a copy that a test may edit.
func (rt rotatedTrace) clone() rotatedTrace {
	deep := func(files []traceFile) (copies []traceFile) {
		for _, f := range files {
			copies = append(copies, slices.Clone(f))
		}
		return copies
	}
	return rotatedTrace{deep(rt.node), deep(rt.client), rt.admitted}
}

// onSeparateHosts returns a copy in which the client has its own clock.
func (rt rotatedTrace) onSeparateHosts() rotatedTrace {
	rt = rt.clone()
	for _, f := range rt.client {
		f[0].Clock = "another host"
	}
	return rt
}

// check writes the files, and runs the trace checker on them.
func (rt rotatedTrace) check(t *testing.T, opts twin.Options) (*twin.Report, error) {
	dir := t.TempDir()
	var paths []string
	for i, f := range slices.Concat(rt.node, rt.client) {
		var data []byte
		for j := range f {
			data = append(append(data, must(json.Marshal(&f[j]))...), '\n')
		}
		paths = append(paths, filepath.Join(dir, fmt.Sprint(i, ".jsonl")))
		if err := os.WriteFile(paths[i], data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return twin.Check(paths, opts)
}

// want checks the trace, and fails unless the verdict is the given one.
func (rt rotatedTrace) want(t *testing.T, verdict twin.Verdict, opts twin.Options) *twin.Report {
	t.Helper()
	r, err := rt.check(t, opts)
	if err != nil {
		t.Fatal(err)
	}
	if r.Verdict != verdict {
		t.Fatalf("want %s, got:\n%s", verdict, strings.Join(r.Summary(), "\n"))
	}
	return r
}

// advice matches the period that a reason for the verdict UNKNOWN suggests.
var advice = regexp.MustCompile(`select a period with --(from|to) (\S+Z)`)

// advisedPeriod fails unless the files have admissions that cannot be checked. It returns the
// period without them, as the report suggests it to the user.
func (rt rotatedTrace) advisedPeriod(t *testing.T) (opts twin.Options) {
	t.Helper()
	reasons := strings.Join(rt.want(t, twin.Unknown, twin.Options{}).Reasons, "\n")
	m := advice.FindStringSubmatch(reasons)
	if m == nil {
		t.Fatalf("no period is suggested in: %s", reasons)
	}
	date := must(time.Parse(time.RFC3339, m[2]))
	if m[1] == "from" {
		return twin.Options{From: date}
	}
	return twin.Options{To: date}
}

// wantCounted fails unless the report counts the requests that were admitted in its own period,
// give or take those of 5 s.
func (rt rotatedTrace) wantCounted(t *testing.T, r *twin.Report) {
	t.Helper()
	const tolerance = 5 * requestsPerSecond
	var want int64
	for _, at := range rt.admitted {
		if !at.Before(r.From) && !at.After(r.To) {
			want++
		}
	}
	if want == 0 || r.Requests < want-tolerance || r.Requests > want+tolerance {
		t.Errorf("got %d requests from %v to %v, want %d", r.Requests, r.From, r.To, want)
	}
}

// find returns the first event of a kind, or nil.
func (f traceFile) find(kind trace.Kind) *trace.Event {
	if i := f.index(kind); i >= 0 {
		return &f[i]
	}
	return nil
}

// index returns the position of the first event of a kind, or -1.
func (f traceFile) index(kind trace.Kind) int {
	return slices.IndexFunc(f, func(e trace.Event) bool { return e.Kind == kind })
}

// began returns the date of the file's header.
func (f traceFile) began() time.Time { return time.Unix(0, f[0].Wall) }
