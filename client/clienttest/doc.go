// Package clienttest helps to test programs that use leased. It runs a stand-in for the cluster
// inside the test process, which needs no server, port or disk, and whose clock the test controls:
//
//	coordinator := clienttest.NewCoordinator(budget.Budget{Name: "api", Limits: []budget.Limit{
//		{Metric: "requests", Amount: 100, Per: time.Minute},
//	}})
//	defer coordinator.Close()
//	api, err := coordinator.Client().Limiter(ctx, "api")
//	...
//	coordinator.Exhaust("api")       // use up the remaining credits
//	coordinator.Advance(time.Minute) // start a new window
//	coordinator.Stop()               // simulate an outage
//
// Load starts from budget files instead, with their plans and keys:
//
//	coordinator, err := clienttest.Load("budgets.yaml")
//
// Limiters behave as in production, because the client, the protocol, the API server and the state
// machine are the production code. Only Raft and the network are left out.
//
// Put, Apply, Exhaust, Advance and Start return when the next call of every limiter sees their
// effect. As in production, Allow is Pending for a key that is new or has been idle.
//
// Time passes normally, and Advance adds to it. In a testing/synctest bubble the coordinator uses
// the bubble's clock, so a program that sleeps until it can retry needs no Advance.
package clienttest
