// Quickstart is the README's program. It admits 3,000 requests under the example budget of leased
// dev, records a trace, and prints how many RPCs that took.
//
//	leased dev --trace-dir traces
//	go run ./examples/quickstart
//	leased trace check traces
package main

import (
	"context"
	"fmt"
	"log"

	"github.com/leased-io/leased/client"
)

func main() {
	if err := run(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) error {
	c, err := client.New([]string{"127.0.0.1:7101"}, client.WithTraceDir("traces"))
	if err != nil {
		return err
	}
	defer func() { _ = c.Close(ctx) }() // returns unused credits
	llm, err := c.Limiter(ctx, "llm")
	if err != nil {
		return err
	}
	for range 3000 {
		if err := llm.Wait(ctx, 1); err != nil {
			return err
		}
	}
	n := llm.Status().Counters
	fmt.Println(n.Admitted, "requests admitted with", n.Calls, "RPCs")
	return nil
}
