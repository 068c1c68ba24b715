// Command load is a fleet of one process that a test keeps busy while nodes are upgraded. It uses
// only what the first release exports, so that it can be built with the client of any release.
// It runs until its standard input ends, and then prints what became of its calls.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/trace"
)

const (
	// callers is how many goroutines share each limiter.
	callers = 2
	// pause is between two calls of one of them.
	pause = 20 * time.Millisecond
	// rareKeys is how many keys take turns: each is used about every two seconds.
	rareKeys = 100
	// patience is far longer than an upgrade keeps a call waiting.
	patience = 30 * time.Second
)

// report is what became of the calls.
type report struct {
	Done int    `json:"done"`
	Lost int    `json:"lost"`
	Why  string `json:"why,omitempty"` // the first one was lost

	mu sync.Mutex
}

func (r *report) add(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil {
		r.Done++
		return
	}
	if r.Lost++; r.Why == "" {
		r.Why = err.Error()
	}
}

func main() {
	endpoints := flag.String("endpoints", "", "API addresses, separated by commas")
	budgets := flag.String("budgets", "", "names, separated by commas")
	keyed := flag.String("keyed", "", "names of keyed budgets, separated by commas")
	traceFile := flag.String("trace", "", "the file to record in")
	flag.Parse()
	if err := run(*endpoints, *budgets, *keyed, *traceFile); err != nil {
		fmt.Fprintln(os.Stderr, "load:", err)
		os.Exit(1)
	}
}

func run(endpoints, budgets, keyed, traceFile string) error {
	name := strings.TrimSuffix(filepath.Base(traceFile), filepath.Ext(traceFile))
	header := trace.Event{Run: "default", Role: trace.RoleFleet, Recorder: name}
	w, err := trace.Create(traceFile, header, trace.SystemClock())
	if err != nil {
		return err
	}
	c, err := client.New(strings.Split(endpoints, ","), client.WithTrace(w))
	if err != nil {
		return err
	}
	stop := make(chan struct{})
	var calling sync.WaitGroup
	var r report
	var limiters []*client.Limiter
	for _, budget := range strings.Split(budgets, ",") {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		l, err := c.Limiter(ctx, budget)
		cancel()
		if err != nil {
			return err
		}
		limiters = append(limiters, l)
		for range callers {
			calling.Go(func() {
				repeat(stop, func(ctx context.Context) { r.add(l.Wait(ctx, 1)) })
			})
		}
		calling.Go(func() {
			repeat(stop, func(ctx context.Context) {
				_, err := c.Admin().GetBudget(ctx, budget, "")
				r.add(err)
			})
		})
	}
	for _, budget := range strings.Split(keyed, ",") {
		call, err := openKeyed(c, budget)
		if err != nil {
			return err
		}
		for range callers {
			calling.Go(func() { repeat(stop, func(ctx context.Context) { r.add(call(ctx)) }) })
		}
	}
	fmt.Println("running")
	_, _ = io.Copy(io.Discard, os.Stdin)
	close(stop)
	calling.Wait()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for _, l := range limiters {
		r.add(l.Close(ctx))
	}
	if err := c.Close(ctx); err != nil {
		return err
	}
	if err := w.Close(); err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(&r)
}

// openKeyed returns a call that alternates between one busy key and many that are rarely used.
func openKeyed(c *client.Client, budget string) (func(context.Context) error, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	k, err := c.Keyed(ctx, budget)
	var calls atomic.Int64
	return func(ctx context.Context) error {
		key := "busy"
		if n := calls.Add(1); n%2 == 0 {
			key = fmt.Sprint("rare-", n/2%rareKeys)
		}
		return k.For(key).Wait(ctx, 1)
	}, err
}

// repeat makes one call after the other until stop is closed.
func repeat(stop <-chan struct{}, call func(context.Context)) {
	tick := time.NewTicker(pause)
	defer tick.Stop()
	for {
		select {
		case <-stop:
			return
		case <-tick.C:
		}
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		call(ctx)
		cancel()
	}
}
