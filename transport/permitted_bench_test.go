package transport

import (
	"testing"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/lease"
)

// BenchmarkPermitted is what rights cost a batch of 512 requests, beside its decision.
func BenchmarkPermitted(b *testing.B) {
	node := shared(b)
	opened, err := node.Propose(b.Context(), fsm.Command{OpenSession: &fsm.OpenSession{Budget: "a",
		Owner: "a"}})
	if err != nil {
		b.Fatal(err)
	}
	cmds := make([]fsm.Command, MaxBatch)
	for i := range cmds {
		cmds[i].Acquire = &lease.Request{Session: opened.Session, Seq: 1}
	}
	p := permitted{Coordinator: node, cluster: node}
	ctx := withProven(b.Context(), access.Caller{Token: access.HashToken("a"), HasToken: true})
	b.ReportAllocs()
	for b.Loop() {
		if refused, _ := p.judge(ctx, cmds); refused[0] != (finding{}) {
			b.Fatal(refused[0])
		}
	}
}
