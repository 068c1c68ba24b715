// Package spend tests dollar budgets end to end, in virtual time. Teams call three gateways across
// a month boundary while callers, providers, gateways and the cluster fail. They send text,
// documents, cached conversations, threads and batch jobs. The oracle is the fake provider's bill,
// which shares no pricing or token counting code with the gateways:
//
//   - Spend that is not marked as estimated equals the bill.
//   - The bill for capped requests fits the budget. It may exceed it by one request's stored input
//     of unknown size, by what the requests of a killed gateway cost beyond their estimates, and
//     by what the requests in a long partition cost beyond the least estimate of their input.
//   - The bill for steady demand reaches 95 % of the budget, also after kills. For the team
//     "steady", whose responses are long, the estimates of a kill count toward that. For cached
//     conversations, so does a cache miss that such an estimate assumes. For all teams, so does
//     the estimate for a reservation that a killed gateway never received.
//   - The median reservation of input is at most 1.5 times its uncached price.
//
// A seed fixes the options, the faults and four of the teams. It does not fix goroutine
// scheduling or election timeouts, so a failure may need several runs to recur:
//
//	LEASED_TEST_SEED=7 go test ./test/properties/spend -run TestSimulation -spend.seeds 1 -count 20
//
// make spend runs 1,000 seeds.
package spend
