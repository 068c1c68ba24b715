package servecmd

import (
	"context"
	"errors"
	"math"

	"github.com/dustin/go-humanize"
	"github.com/spf13/pflag"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/node"
	"github.com/leased-io/leased/trace"
)

// traceFlags configure the recording of a process: of its node, its client, or both.
type traceFlags struct {
	dir, run string
	maxSize  traceSize
}

func (t *traceFlags) addFlags(flags *pflag.FlagSet) {
	t.maxSize = traceSize{bytes: trace.DefaultMaxBytes, text: "1GiB"}
	flags.StringVar(&t.dir, "trace-dir", "",
		"`directory` to record a trace in, for 'leased trace check'")
	flags.StringVar(&t.run, "trace-run", node.DefaultConfig().Run,
		"`name` of the cluster run in traces")
	flags.Var(&t.maxSize, "trace-max-size", "disk budget of --trace-dir, as a `size`")
}

func (t *traceFlags) configure(cfg *node.Config) {
	cfg.TraceDir, cfg.Run, cfg.TraceMaxBytes = t.dir, t.run, t.maxSize.bytes
}

// newClient returns a client that records under name if --trace-dir is set.
func (t *traceFlags) newClient(
	name string, endpoints []string, options ...client.Option,
) (*client.Client, error) {
	record := client.WithTraceDir(t.dir,
		client.TraceName(name), client.TraceRun(t.run), client.TraceMaxBytes(t.maxSize.bytes))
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

// traceSize is the value of --trace-max-size.
type traceSize struct {
	bytes int64
	text  string
}

var _ pflag.Value = (*traceSize)(nil)

// Set implements pflag.Value.
func (s *traceSize) Set(text string) error {
	n, err := humanize.ParseBytes(text)
	if err != nil || n < trace.MinMaxBytes || n > math.MaxInt64 {
		return errors.New("want a size of at least 64KiB, such as 500MB or 2GiB")
	}
	*s = traceSize{bytes: int64(n), text: text}
	return nil
}

// String implements pflag.Value.
func (s *traceSize) String() string { return s.text }

// Type implements pflag.Value.
func (*traceSize) Type() string { return "size" }
