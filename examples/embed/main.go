// Embed shows a limiter inside a program: it spends a budget as fast as it is admitted, and prints
// how much that is each second, and how few RPCs its decisions have needed. Start several: together
// they stay within the budget. The arguments are API addresses; the default is that of leased dev.
//
//	leased dev --trace-dir traces
//	go run ./examples/embed -duration 3s -trace-dir traces
//	leased trace check traces
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/trace"
)

var (
	budget    = flag.String("budget", "llm", "name of the budget")
	key       = flag.String("key", "", "account key in a keyed budget")
	traceDir  = flag.String("trace-dir", "", "record a trace in this `directory`, in rotated files")
	traceFile = flag.String("trace", "", "record a trace in this one `file`, NAME.jsonl")
	duration  = flag.Duration("duration", 0, "stop after this time (default: at Ctrl-C)")
)

func main() {
	flag.Parse()
	if *duration < 0 {
		fmt.Fprintf(os.Stderr, "embed: -duration is %s: it must not be negative\n", *duration)
		os.Exit(2)
	}
	if *traceDir != "" && *traceFile != "" {
		fmt.Fprintln(os.Stderr, "embed: -trace-dir and -trace are both set: use only one")
		os.Exit(2)
	}
	endpoints := flag.Args()
	if len(endpoints) == 0 {
		endpoints = []string{"127.0.0.1:7101"}
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, endpoints); err != nil {
		fmt.Fprintln(os.Stderr, "embed:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, endpoints []string) (err error) {
	options := []client.Option{client.WithTraceDir(*traceDir)} // "" records nothing
	if *traceFile != "" {
		header := trace.Event{Run: "default", Role: trace.RoleFleet,
			Recorder: filepath.Base(*traceFile)}
		w, err := trace.Create(*traceFile, header, trace.SystemClock())
		if err != nil {
			return err
		}
		defer w.Close()
		options = append(options, client.WithTrace(w))
	}
	c, err := client.New(endpoints, options...)
	if err != nil {
		return err
	}
	defer func() { // also after an interrupt, what the limiter holds goes back to the fleet
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 3*time.Second)
		defer cancel()
		err = errors.Join(err, c.Close(ctx))
	}()
	l, err := c.Limiter(ctx, *budget, client.WithKey(*key))
	if err != nil {
		return err
	}
	if *duration > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, *duration)
		defer cancel()
	}
	return spend(ctx, l)
}

// spend uses the limiter until ctx ends. It prints a line each second, and the totals at the end.
func spend(ctx context.Context, l *client.Limiter) error {
	one := client.Cost{} // of each metric
	for _, limit := range l.Status().Limits {
		one[limit.Metric] = 1
	}
	for {
		admitted, err := second(ctx, l, one)
		var denied *client.DeniedError
		switch {
		case ctx.Err() != nil:
			fmt.Printf("total: %s\n", totals(l))
			return nil
		case !errors.Is(err, context.DeadlineExceeded):
			return err
		case errors.As(err, &denied):
			fmt.Printf("%d admitted, more in %s (so far %s)\n", admitted,
				denied.RetryAfter.Round(time.Millisecond), totals(l))
		default:
			fmt.Printf("%d admitted (so far %s)\n", admitted, totals(l))
		}
	}
}

// totals compares the limiter's decisions with its requests to the cluster.
func totals(l *client.Limiter) string {
	n := l.Status().Counters
	return fmt.Sprintf("%d decisions with %d RPCs", n.Admitted+n.Denied, n.Calls)
}

// second spends one cost after the other for a second. It returns how many, and the error that
// ended it.
func second(ctx context.Context, l *client.Limiter, one client.Cost) (admitted int, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for {
		if err := l.WaitCost(ctx, one); err != nil {
			return admitted, err
		}
		admitted++ // here the work would be done
	}
}
