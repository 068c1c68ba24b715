package twin

import (
	"regexp"

	"github.com/leased-io/leased/trace"
)

// feature is something that the product does beyond System.v, the proved model of fixed windows.
type feature struct {
	name    string // in the report
	theorem int    // that covers it; 0: none
	// manual is its item in the list "What is not proved" of docs/internals/verification.md, which
	// a test compares with this one. It is empty if a theorem covers the feature.
	manual string
	// count returns how often a run used the feature. It is nil if no trace can show that.
	count func(*checker) int64
}

// features is the one list of what is proved and what is not, for the report and the manual.
var features = []feature{
	{"changed limits", 6, "", stepsOf(changes, changesBucket, changesKey, lapses)},
	{"replaced limits", 6, "", stepsOf(putsEmpty, putsCharged)},
	{"restored clusters", 7, "", stepsOf(takesOver)},
	{"credits", 8, "", func(c *checker) int64 {
		return c.kinds[trace.KindCredit] - c.used.bucketCredits
	}},
	{"direct decisions", 9, "", func(c *checker) int64 { return c.report.DirectGrants }},
	{"parts", 10, "", func(c *checker) int64 { return c.report.PartsGranted }},

	{"durable reservations", 0, "Durable reservations and `Replace`, with their debts and ids",
		func(c *checker) int64 { return c.used.reservations }},
	{"dollar holds", 0, "Dollar holds of the spend ledger, and their overspend",
		func(c *checker) int64 { return c.used.holds }},
	{"use beyond what was reserved", 0, "Usage beyond a reservation, and the repayment of that debt",
		stepsOf(owes)},
	{"admissions without a lease", 0, "Fail-open and shadow admissions, which are outside the bound",
		stepsOf(failOpens)},
	{"parent budgets", 0, "Parent budgets", func(c *checker) int64 { return c.used.parents }},
	{"paced token buckets", 0, "Pacing: the small burst that each process enforces on a token bucket",
		func(c *checker) int64 { return c.used.paced }},
	{"first-hit windows", 0, "Windows that start at a key's first hit",
		func(c *checker) int64 { return c.used.firstHit }},
	{"credited token buckets", 0, "Resets and credits of a token bucket",
		func(c *checker) int64 { return c.used.bucketCredits }},
	{"token buckets with per-key rates", 0,
		"The history of refill rates that a token bucket keeps for plans and keys",
		func(c *checker) int64 { return c.used.keyRates }},
	{"resized token buckets", 0, "The tokens that a larger burst adds to a token bucket",
		func(c *checker) int64 { return c.used.resized }},
	{"rounded charges", 0, "The rounding that bounds the size of an account",
		func(c *checker) int64 { return c.kinds[trace.KindRound] }},
	{"messages of regional budgets", 0, "The messages that carry parts, and [other details]" +
		"(../../spec/proof-details.md#parts-of-regional-budgets) of regional budgets",
		func(c *checker) int64 { return c.kinds[trace.KindParts] }},
	{"restored snapshots", 0, "Snapshots, backup files and log storage", stepsOf(restores)},
	{"changes of members", 0,
		"Membership changes, and recovery from the data directory of one member",
		func(c *checker) int64 { return c.members.voterChanges(c.report.Checkpoint) }},
	{"limits resumed from a backup", 0,
		"Resuming a restored cluster early, with `leased cluster resume`",
		func(c *checker) int64 { return c.resumed }},
	{manual: "The eviction of idle accounts"},
	{manual: "The queue through which a node receives Raft heartbeats"},
	{manual: "Liveness: no theorem says that any request is granted"},
}

func stepsOf(steps ...step) func(*checker) int64 {
	return func(c *checker) (n int64) {
		for _, s := range steps {
			n += c.counts.steps[s]
		}
		return n
	}
}

// featureUse counts the uses of the features that have no step of their own in the model.
type featureUse struct {
	reservations, holds       int64 // sessions
	parents                   int64 // times that a budget got a parent
	bucketCredits, resized    int64 // events; accounts
	paced, firstHit, keyRates int64 // limits that granted something
}

// limitFeatures says for which features a limit has been counted.
type limitFeatures struct{ named, paced, keyRates bool }

// firstHitBudget matches the names of the budgets that hold the markers of first-hit windows
// before cluster version 9.
var firstHitBudget = regexp.MustCompile(`/start-[0-9a-z.]+/sliding-.*:inline$`)

// noteLimitFeatures counts the features of a limit that has granted something.
func (m *model) noteLimitFeatures(l *limit) {
	once := func(counted *bool, n *int64, has bool) {
		if has && !*counted {
			*counted = true
			*n++
		}
	}
	if !l.features.named {
		l.features.named = true
		if l.name == KindFirstHit || firstHitBudget.MatchString(l.budget) {
			m.used.firstHit++
		}
	}
	once(&l.features.paced, &m.used.paced, m.mayBePaced(l, l.amount, l.burst))
	once(&l.features.keyRates, &m.used.keyRates, l.hasKeyRates())
}

// noteSessionFeatures counts a session that stands for a durable reservation or a dollar hold.
func (m *model) noteSessionFeatures(s *session) {
	switch {
	case s.until == 0:
	case m.isHold(s):
		m.used.holds++
	default:
		m.used.reservations++
	}
}
