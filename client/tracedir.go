package client

import (
	"cmp"
	"crypto/rand"
	"os"
	"path/filepath"
	"strings"

	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/trace"
)

// TraceOption configures WithTraceDir.
type TraceOption func(*traceDir)

type traceDir struct {
	path, run, name string
	maxBytes        int64
}

// WithTraceDir records a trace of the client's limiters in dir, for "leased trace check". New
// creates the directory, and Close finishes the trace. An empty dir records nothing.
//
// The files rotate within a disk budget, TraceMaxBytes, of 1 GiB by default. If several processes
// share the directory, the smallest budget applies to all their files: with the default, a client
// prunes a node's directory to 1 GiB.
//
// A full disk never delays a decision: the client drops events, warns through WithLogger, and
// resumes when there is room. The option cannot be combined with WithTrace.
func WithTraceDir(dir string, opts ...TraceOption) Option {
	return func(o *options) {
		o.traceDir = traceDir{path: dir}
		for _, set := range opts {
			set(&o.traceDir)
		}
	}
}

// TraceRun names the cluster's run, as the nodes' --trace-run does. The default is "default".
func TraceRun(name string) TraceOption { return func(d *traceDir) { d.run = name } }

// TraceName sets the prefix of the client's name in reports and file names. A random suffix makes
// the name unique. The default is the name of the program.
func TraceName(name string) TraceOption { return func(d *traceDir) { d.name = name } }

// TraceMaxBytes sets the disk budget of the directory, which must be at least trace.MinMaxBytes.
// The default, also for 0, is trace.DefaultMaxBytes. Processes that share the directory should set
// the same budget, because the smallest applies.
func TraceMaxBytes(n int64) TraceOption { return func(d *traceDir) { d.maxBytes = n } }

// openTraceDir creates the writer of WithTraceDir and makes it the trace of o. It returns nil
// without that option.
func (o *options) openTraceDir() (*trace.Writer, error) {
	d := o.traceDir
	if d.path == "" {
		return nil, nil
	}
	if d.name == "" && len(os.Args) > 0 {
		d.name = strings.TrimSuffix(filepath.Base(os.Args[0]), ".exe")
	}
	name := cmp.Or(d.name, "client") + "-" + strings.ToLower(rand.Text()[:12])
	clock := trace.SystemClock()
	if o.clock != nil { // its readings are not comparable with those of any other recorder
		if o.traceTime == nil {
			o.traceTime = func(mono int64) int64 { return mono }
		}
		read, at := o.clock, o.traceTime
		clock = trace.Clock{Name: "client:" + name, Now: func() int64 { return at(read().Mono) }}
	}
	header := trace.Event{Run: cmp.Or(d.run, "default"), Recorder: name, Role: trace.RoleFleet,
		DriftPPM: o.driftPPM}
	w, err := trace.CreateDir(d.path, header, clock,
		trace.WithMaxBytes(d.maxBytes), trace.WithLogger(o.logger))
	if err != nil {
		return nil, rpc.Invalidf("%w", err)
	}
	o.trace = w
	return w, nil
}
