// Package spend tests dollar budgets end to end, in virtual time. Teams call three gateways across
// a month boundary while callers, providers, gateways and the cluster fail. They send text of up to
// a token per byte, documents, cached conversations, threads, batch jobs, uncapped requests, tool
// loops, fallbacks and unknown fields. Some teams share a parent budget, and a quarter of the seeds
// use hard mode. ingredients_test.go lists all that a run must contain.
//
// The oracle is the fake provider's bill, which shares no pricing or token counting code with the
// gateways:
//
//   - The bill for reported usage exceeds a budget by at most one request, and in hard mode by
//     none. That request was unable to reserve its maximum. The only exception is what a tool loop
//     costs beyond a context window, max_output, and the excess of earlier loops.
//   - Spend that is not marked as estimated equals the bill. Missing usage costs the input, and the
//     elapsed time at an observed output rate.
//   - A request gets a lower cap or a long Retry-After only if the money is short.
//   - The bill for steady demand reaches 90 % of the budget, less what a killed gateway has made
//     unavailable: its reservations for an hour, and afterwards its estimates. Seeds with one node
//     let that hour pass.
//   - The median reservation for input of reported size is at most 1.5 times its uncached price.
//     For files and threads, that holds on another gateway too.
//
// A seed fixes the options, the faults and the teams. It does not fix goroutine scheduling or
// election timeouts, so a failure may need several runs to recur:
//
//	LEASED_TEST_SEED=7 go test ./test/properties/spend -run TestSimulation -spend.seeds 1 -count 20
//
// make spend runs 1,000 seeds.
package spend
