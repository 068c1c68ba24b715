package main

import (
	"fmt"
	"io"

	"github.com/leased-io/leased/test/provider"
)

// nanodollars are the provider's prices per token. Other models are free. The provider does its own
// arithmetic, so that the ledger is an independent check of the gateway's.
var nanodollars = map[string]struct{ input, cacheRead, cacheWrite, output int64 }{
	"gpt-4o":            {2500, 1250, 2500, 10_000},
	"gpt-4o-mini":       {150, 75, 150, 600},
	"claude-sonnet-4-5": {3000, 300, 3750, 15_000},
}

// writeLedger writes one line for each request: the model, the input, cache read, cache write and
// output tokens, and the price in microdollars, rounded up.
func writeLedger(w io.Writer, entries []provider.LedgerEntry) {
	for _, e := range entries {
		p := nanodollars[e.Model]
		nano := e.Input*p.input + e.CacheRead*p.cacheRead + e.CacheWrite*p.cacheWrite +
			e.Output*p.output
		fmt.Fprintf(w, "%s,%d,%d,%d,%d,%d\n",
			e.Model, e.Input, e.CacheRead, e.CacheWrite, e.Output, (nano+999)/1000)
	}
}
