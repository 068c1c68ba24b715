// Package twin is the lease protocol a second time, written from the specification and not
// from the product: it reads recorded traces and checks that they could have been a run of the
// protocol. It imports the trace format and nothing else of ours.
//
// The checker reads the files of a run in one order. The nodes' files hold the replicated log: it
// merges them into one, by index, and every replica must agree with every other. The fleet's files
// hold what the limiters did; each is read as far as the log allows: an accepted lease waits for
// its grant, whatever the clocks of the two files are.
//
// Each event then goes to the model, which is the specification as a machine. It must be a step
// that the model allows from the state that the events before it have led to. The rules are the
// steps with their guards, and name the invariant that each guard keeps. A few invariants are
// about several events, such as all admissions in any second; the model judges these once it knows
// all of them. What the kinds of limits do differently stands behind the interface kind.
//
// A direct decision is a lease of exactly its size for each of its limits, which is admitted whole
// or not at all. Most guards and all bounds are therefore those of leases.
//
// Parts of regional budgets have guards of their own, and are charged to the same accounts.
//
// Memory holds what is alive (limits, sessions, leases, open windows), one entry per node file and
// one event per fleet file, however long the trace is. What ended is remembered for
// Options.Horizon of cluster time more, except in a long trace: see fold.go and coalesce.go. The
// leases that a process says it took, but never says are over, are kept until its file ends.
//
// Three steps of the specification are silent, since nothing records them: time passes; a holder
// stops using a lease without a word; and an answer, a denial among them, is lost. What a file
// cannot tell is taken to be as it should be: what happened in a gap, after the last line of a
// process that died, and in processes whose files are not there.
//
// The files may come from separate hosts. bound.go has the comparisons of admissions with a limit.
// placement.go puts the admissions of all hosts on one time axis, and drift.go relates that axis to
// real time. Files that share a clock are also compared directly.
package twin
