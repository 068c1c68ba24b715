// Embed shows a limiter inside a program: it spends a budget as fast as it is admitted, and prints
// how much that is each second. Start several: together they stay within the budget.
//
//	go run ./examples/embed -budget llm 127.0.0.1:7101 127.0.0.1:7201 127.0.0.1:7301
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

func main() {
	budget := flag.String("budget", "llm", "name of the budget")
	key := flag.String("key", "", "account key in a keyed budget")
	record := flag.String("trace", "", "record a trace of the limiter in this file, NAME.jsonl")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, flag.Args(), *budget, *key, *record); err != nil {
		fmt.Fprintln(os.Stderr, "embed:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, endpoints []string, budget, key, record string) (err error) {
	var options []client.Option
	if record != "" { // 'leased trace check' judges it together with the traces of the nodes
		header := trace.Event{Run: "default", Role: trace.RoleFleet, Recorder: filepath.Base(record)}
		w, err := trace.Create(record, header, trace.SystemClock())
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
	l, err := c.Limiter(ctx, budget, client.WithKey(key))
	if err != nil {
		return err
	}
	one := client.Cost{} // of each metric
	for _, limit := range l.Status().Limits {
		one[limit.Metric] = 1
	}
	for {
		admitted, err := second(ctx, l, one)
		var denied *client.DeniedError
		switch {
		case ctx.Err() != nil:
			return nil
		case !errors.Is(err, context.DeadlineExceeded):
			return err
		case errors.As(err, &denied):
			fmt.Printf("%d admitted, more in %s\n", admitted, denied.RetryAfter.Round(time.Millisecond))
		default:
			fmt.Printf("%d admitted\n", admitted)
		}
	}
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
