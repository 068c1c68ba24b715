// Package sizing chooses how many credits a holder asks for, so that it calls the coordinator
// seldom and strands few credits. No safety depends on it: the bound on admissions holds for every
// size.
//
// The main type is Sizer (sizer.go). It divides time into slots, for which it sums up demand, and
// into rounds, in each of which one arm chooses the sizes (choice.go). An arm is one way to choose:
// a fixed size, or a multiple of the economic order quantity.
//
// The package is pure: it has no clock, I/O or goroutine, and no source of randomness, since a draw
// is a function of the seed and of the number of rounds. The memory of a Sizer is fixed when it is
// made. It computes with floating-point numbers, since none of them is replicated.
//
// # The cost
//
// A call to the coordinator costs 1. A credit that is held unspent for a whole window of its limit
// costs h, and for a part of a window that part of h. If its lease ends with the credit unspent, it
// costs h once more, since it was of use to nobody. h is Config.Stranding divided by the limit's
// bound. So Stranding is what it costs to hold the whole limit unspent for a window, in calls.
//
// With an evenly spread demand of d credits a window, orders of q credits cost d/q + h*q/2 a
// window. That is least at q = sqrt(2*d/h), the economic order quantity of Harris (How Many Parts
// to Make at Once, 1913). For the rest of a window it is a whole number of equal orders
// (economicOrder in ledger.go).
//
// # The learner
//
// Demand is not spread evenly, and predictions (predictor.go) are often wrong. So a ledger computes
// what each arm would have cost (ledger.go), for which the holder's own demand is enough. A learner
// (learner.go) draws the arm of each round by exponential weights. That is Hedge (Freund and
// Schapire, A Decision-Theoretic Generalization of On-Line Learning, 1997) with the learning rate
// of AdaHedge (de Rooij, van Erven, Grunwald and Koolen, Follow the Leader If You Can, Hedge If You
// Must, JMLR 2014) and with hints (Rakhlin and Sridharan, Online Learning with Predictable
// Sequences, COLT 2013). With PolicyAided the hint is a forecast of the next round's costs, the
// economic order quantity is among the sizes, and no size is larger than what a burst could still
// spend in the window.
//
// The comment of learner proves what that guarantees, whatever the demand is. When the load shifts,
// the best fixed size becomes a bad one. So some learners start anew now and then, beside the one
// that never does, and another learner weighs them (learners.go).
//
// The Go API of this package may change in any release.
package sizing
