package servecmd

import (
	"context"
	"math"

	"github.com/spf13/pflag"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/node"
	"github.com/leased-io/leased/trace"
)

// traceFlags configure the recording of a process: of its node, its client, or both.
type traceFlags struct {
	dir, run string
	maxBytes int64
}

func (t *traceFlags) addFlags(flags *pflag.FlagSet) {
	t.maxBytes = trace.DefaultMaxBytes
	flags.StringVar(&t.dir, "trace-dir", "",
		"`directory` to record a trace in, for 'leased trace check'")
	flags.StringVar(&t.run, "trace-run", node.DefaultConfig().Run,
		"`name` of the cluster run in traces")
	flags.Var(byteSize{&t.maxBytes, trace.MinMaxBytes, math.MaxInt64}, "trace-max-size",
		"disk budget of --trace-dir, as a `size`")
}

func (t *traceFlags) configure(cfg *node.Config) {
	cfg.TraceDir, cfg.Run, cfg.TraceMaxBytes = t.dir, t.run, t.maxBytes
}

// newClient returns a client that records under name if --trace-dir is set.
func (t *traceFlags) newClient(
	name string, endpoints []string, options ...client.Option,
) (*client.Client, error) {
	record := client.WithTraceDir(t.dir,
		client.TraceName(name), client.TraceRun(t.run), client.TraceMaxBytes(t.maxBytes))
	c, err := client.New(endpoints, append([]client.Option{record}, options...)...)
	if err == nil {
		return c, nil
	}
	c, otherErr := cli.NewClient(endpoints, options...)
	if otherErr != nil {
		return nil, otherErr
	}
	_ = c.Close(context.Background()) // it has made no request
	return nil, cli.Errorf(cli.ExitFailed, "--trace-dir: %w", err)
}
