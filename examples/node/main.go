// Node runs a single-node cluster inside a program, and limits requests with it. The budget and its
// usage are stored in the directory leased-data, so they survive a restart.
//
//	go run ./examples/node
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"os"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/node"
)

func main() {
	if err := run(context.Background(), "leased-data", os.Stdout); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, dataDir string, out io.Writer) (err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()

	cfg := node.DefaultConfig()
	cfg.DataDir = dataDir
	cfg.ListenAPI = "127.0.0.1:0"     // any free port
	cfg.BootstrapExpect = 1           // this node is the whole cluster
	cfg.Isolation = &node.Isolation{} // so it needs no Raft port
	cfg.Logger = slog.New(slog.NewTextHandler(os.Stderr,
		&slog.HandlerOptions{Level: slog.LevelWarn}))
	n, err := node.Start(ctx, cfg)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, n.Stop(ctx)) }()

	c, err := client.New([]string{n.APIAddr()})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close(ctx)) }() // before the node stops

	// PutBudget waits until the node is ready, and keeps the usage of an existing budget.
	_, err = c.Admin().PutBudget(ctx, budget.Budget{Name: "reports", Limits: []budget.Limit{
		{Metric: "requests", Amount: 3, Per: 24 * time.Hour, FirstHit: true}}})
	if err != nil {
		return err
	}
	reports, err := c.Limiter(ctx, "reports")
	if err != nil {
		return err
	}
	for range 2 {
		decision, err := reports.Decide(ctx, 1)
		if err != nil {
			return err
		}
		fmt.Fprintln(out, decision.Verdict)
	}
	return nil
}
