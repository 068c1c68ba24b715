package model

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/test/jepsen-lite/sim/hosts"
	"github.com/leased-io/leased/trace"
)

// usualRotateEvery gives most scripts a few files, from which suffixes begin.
const usualRotateEvery = 41

// traceOptions say how the trace of a script is recorded and checked.
type traceOptions struct {
	// suffixes is the number of random suffixes that are checked in addition to the whole trace.
	suffixes int
	// rotateEvery is the number of log entries in a node's file. 0 means usualRotateEvery.
	rotateEvery int
	// clientBytes, unless it is 0, is the disk budget within which each client rotates its files.
	clientBytes int64
	// inspect, unless it is nil, gets the files of each cluster's nodes and of all clients.
	inspect func(files []string)
}

// recording is the traces of a script.
type recording struct {
	traceOptions
	dir      string
	clock    trace.Clock
	clusters int // the first one, and one for each restore
	writers  []*trace.Writer
	// disabled is set for scripts with disasters. The checker cannot follow clients into a rebuilt
	// cluster, which issues the same session IDs again.
	disabled bool
}

// start starts the recording's clock, within the bubble.
func (r *recording) start(clock *trueClock) {
	r.clock = trace.Clock{Name: "virtual", Now: clock.traceTime}
}

// newCluster returns the parent of the trace directories of a new cluster's nodes.
func (r *recording) newCluster() string {
	r.clusters++
	return filepath.Join(r.dir, fmt.Sprint("cluster", r.clusters))
}

// newClient returns the trace of a new client.
func (r *recording) newClient() *trace.Writer {
	name := fmt.Sprint("client", len(r.writers))
	header := trace.Event{Run: "default", Recorder: name, Role: trace.RoleFleet}
	path := filepath.Join(r.dir, name)
	var w *trace.Writer
	if r.clientBytes > 0 {
		w = must(trace.CreateDir(path, header, r.clock, trace.WithMaxBytes(r.clientBytes)))
	} else {
		w = must(trace.Create(path+".jsonl", header, r.clock))
	}
	r.writers = append(r.writers, w)
	return w
}

// close closes the clients' traces, after the clients.
func (r *recording) close(t *testing.T) {
	for _, w := range r.writers {
		if err := w.Close(); err != nil {
			t.Error(err)
		}
	}
}

// files returns the trace files that a pattern matches, or that are in directories that it matches.
func (r *recording) files(pattern string) (files []string) {
	for _, path := range must(filepath.Glob(filepath.Join(r.dir, pattern))) {
		if must(os.Stat(path)).IsDir() {
			files = append(files, must(trace.Files(path))...)
		} else {
			files = append(files, path)
		}
	}
	return files
}

// nodeFiles returns the files of a cluster's nodes. The first cluster has the number 1.
func (r *recording) nodeFiles(cluster int) []string {
	return r.files(fmt.Sprintf("cluster%d/*", cluster))
}

// verify runs the trace checker on each cluster's history, and adds its findings to the result. If
// the checker objects, go test -artifacts keeps the files.
func (r *recording) verify(t *testing.T, outcome *result) {
	if r.disabled {
		return
	}
	for cluster := 1; cluster <= r.clusters && outcome.Property == ""; cluster++ {
		if err := r.verifyCluster(cluster, outcome); err != nil {
			outcome.Property, outcome.Message = "trace", err.Error()
			kept := must(os.MkdirTemp(t.ArtifactDir(), "trace"))
			if err := os.CopyFS(kept, os.DirFS(r.dir)); err != nil {
				t.Error(err)
			}
		}
	}
}

func (r *recording) verifyCluster(cluster int, outcome *result) error {
	files := slices.Concat(r.nodeFiles(cluster), r.files("client*"))
	if r.inspect != nil {
		r.inspect(files)
	}
	var opts twin.Options
	for later := cluster + 1; later <= r.clusters; later++ {
		opts.Successor = append(opts.Successor, r.nodeFiles(later)...)
	}
	report, err := twin.Check(files, opts)
	if err != nil {
		return err
	}
	outcome.add(counts{Credits: report.Credits, FromParts: report.PartsCredits,
		Direct: report.DirectGrants, Epochs: report.Epochs})
	// A trace without admissions is unknown.
	if report.Verdict == twin.Invalid || slices.ContainsFunc(report.Reasons, func(reason string) bool {
		return !strings.HasPrefix(reason, "no admission") && !strings.HasPrefix(reason, "no log entry")
	}) {
		var text strings.Builder
		err := report.WriteText(&text)
		return errors.Join(errors.New(text.String()), err)
	}
	// A suffix is selected by the dates of the files, which are in virtual time and miss a skip.
	if report.Verdict != twin.Valid || outcome.Skipped {
		return nil
	}
	for i := range uint64(r.suffixes) {
		if err := hosts.VerifySuffix(files, uint64(report.Events)+i, opts); err != nil {
			return err
		}
	}
	return nil
}

// countEvents returns the number of events of one kind in trace files.
func countEvents(files []string, kind trace.Kind) (n int) {
	for _, name := range files {
		reader := must(trace.Open(name))
		for e := new(trace.Event); reader.Read(e) == nil; {
			if e.Kind == kind {
				n++
			}
		}
		_ = reader.Close() // it was only read
	}
	return n
}
