// Package admin is the administration client for leased. It manages budgets, reports cluster status
// and membership, and creates and restores backups.
//
//	ops, err := admin.New([]string{"10.0.0.1:7101", "10.0.0.2:7101"})
//	...
//	defer ops.Close()
//	_, err = ops.PutBudget(ctx, budget.Budget{Name: "llm", Limits: []budget.Limit{
//		{Metric: "requests", Amount: 500, Per: time.Minute},
//	}})
//
// A program that also has limiters does not need a second client: client.Client.Admin returns one
// that shares its connections.
//
// Calls block until they complete or their context is done. A call that fails with ErrUnavailable
// may still have taken effect.
package admin
