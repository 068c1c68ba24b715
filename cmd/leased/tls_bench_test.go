package main

import (
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/test/testcluster"
)

// BenchmarkLocalTLS is an admission by a client that speaks TLS with its node, and by one that
// speaks plain text. Neither asks the node for it.
func BenchmarkLocalTLS(b *testing.B) {
	for _, name := range []string{"plain", "tls"} {
		b.Run(name, func(b *testing.B) {
			c := testcluster.New(b, testcluster.Config{Mode: testcluster.Loopback, TLS: name == "tls",
				Failover: true}) // the production timeouts, at which an idle node uses little CPU
			c.Put(budget.Budget{Name: "b", Limits: []budget.Limit{
				{Metric: "requests", Amount: 1e12, Per: time.Hour}}})
			l, err := c.Client().Limiter(b.Context(), "b")
			if err == nil {
				err = l.Wait(b.Context(), 1)
			}
			if err != nil {
				b.Fatal(err)
			}
			for b.Loop() {
				l.Allow()
			}
		})
	}
}
