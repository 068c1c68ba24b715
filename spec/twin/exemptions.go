package twin

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/leased-io/leased/trace"
)

// A client's file can claim in three ways that the bound does not apply to an admission: it failed
// open, the budget was in shadow mode, or the session is of another cluster. A claim without
// evidence makes the verdict Unknown.

// exemptions are the admissions without a lease in the clients' files.
type exemptions struct {
	failedOpen, shadowed admissionCounts
	policies             map[string]bool // of the fail-open admissions, in words
	// shadowClaims has the latest shadow event of each process and budget.
	shadowClaims []shadowClaim
}

// evidence is what a process's own file shows about its claims.
type evidence struct {
	exchanges []exchange // the latest ones
	heard     int64      // the reading at the latest send that got a response
	session   uint64     // of the latest send
	claims    map[string]int
	rejected  bool // one fail-open claim is enough for the report
}

// exchange is a request that the cluster has answered.
type exchange struct {
	session        uint64
	sent, received int64
}

type shadowClaim struct {
	budget string
	first  int64 // the date of the first such event, or 0
	heard  int64
	// session is that of the client's latest request.
	session uint64
	where   position
}

const (
	// maxExchanges bounds evidence.exchanges. A client records an admission soon after it.
	maxExchanges = 1 << 12
	// modeDelay is how long a client that gets responses may take to learn that shadow mode has
	// ended.
	modeDelay = int64(time.Minute)
	// maxNames bounds the limits, budgets and policies that are told apart in the report.
	maxNames = 1024
)

func newExemptions() exemptions {
	return exemptions{failedOpen: admissionCounts{}, shadowed: admissionCounts{},
		policies: map[string]bool{}}
}

func (p *evidence) noteExchange(session uint64, sent, received int64) {
	if n := len(p.exchanges); n > 0 && p.exchanges[n-1].sent == sent {
		return
	} else if n == maxExchanges {
		p.exchanges = slices.Delete(p.exchanges, 0, n/2)
	}
	p.exchanges, p.heard = append(p.exchanges, exchange{session, sent, received}), sent
}

// failOpen requires a policy, and an outage that satisfies it. The outage may be on the client's
// side alone, so only the client's own responses can refute it. Format 1 states no policy.
func (c *clientReader) failOpen(e *trace.Event) {
	if !c.in.inPeriod(c.where, e.First) {
		return
	}
	c.failedOpen.add(e)
	c.report.FailOpen += e.N
	c.features[withoutLease]++
	if c.file().header.Version == 1 {
		return
	}
	// The client measured the outage on a clock that may drift from the recorder's.
	margin := c.c.slack + c.in.rho.stretch(e.Elapsed+rounding) - e.Elapsed
	began, policy := e.First-e.Elapsed+margin, "after "+formatElapsed(time.Duration(e.After))
	if e.OK {
		began, policy = -never, "while starting"
	}
	answered := slices.ContainsFunc(c.exchanges, func(x exchange) bool {
		return x.session == e.Session && x.sent > began && x.received < e.First-c.c.slack
	})
	problem := ""
	switch {
	case e.Policy != trace.PolicyOpen && e.Policy != trace.PolicyShare &&
		e.Policy != trace.PolicyCaller:
		problem = "states no policy that allows them"
	case !e.OK && (e.Elapsed == 0 || e.Elapsed+margin < e.After):
		problem = fmt.Sprintf("the outage of %v is shorter than the %v that the policy requires",
			time.Duration(e.Elapsed), time.Duration(e.After))
	case answered:
		problem = "the cluster was responding to this limiter"
	case len(c.policies) < maxNames:
		c.policies[e.Policy+" "+policy] = true
	}
	if problem != "" && !c.rejected {
		c.rejected = true
		c.unknown("%s claims fail-open admissions on budget %q, but %s",
			c.in.place(c.where), e.Budget, problem)
	}
}

func (c *clientReader) shadow(e *trace.Event) {
	if !c.in.inPeriod(c.where, e.First) {
		return
	}
	c.shadowed.add(e)
	c.report.Shadow += e.N
	c.features[withoutLease]++
	if c.claims == nil {
		c.claims = map[string]int{}
	}
	i, known := c.claims[e.Budget]
	if !known {
		i, c.shadowClaims = len(c.shadowClaims), append(c.shadowClaims,
			shadowClaim{budget: e.Budget, first: c.file().date(e.First)})
		c.claims[e.Budget] = i
	}
	c.shadowClaims[i].heard, c.shadowClaims[i].where = min(c.heard, e.First), c.where
	c.shadowClaims[i].session = c.session
}

// checkShadowClaims requires that a node recorded the budget in shadow mode, from before the first
// claim until at most modeDelay before the client last heard from the cluster. Nodes of releases up
// to 0.4.0 record no modes.
func (c *checker) checkShadowClaims(log *logReader, clients *clientReader) {
	for _, claim := range clients.shadowClaims {
		f := c.fileAt(claim.where)
		// A client that outlives a restore follows the modes of the cluster that it heard from.
		// A response with only denials leaves no event, but its session tells the cluster too.
		other, heard := &c.otherClusters, f.date(claim.heard)
		if other.earlier > 0 && heard < log.firstDate ||
			other.later.first > 0 && (heard > log.lastDate || claim.session >= other.later.first) {
			continue
		}
		until, recorded := log.shadowUntil[claim.budget]
		if f.header.Wall == 0 || log.sharedModes { // a child's mode also applied to its parents
			for _, end := range log.shadowUntil {
				until, recorded = max(until, end), true
			}
		}
		begun := claim.first == 0 || other.earlier > 0 ||
			claim.first >= log.shadowSince[claim.budget]-maxSkew
		ended := f.clock.reached(claim.heard) > min(until, never-modeDelay)+modeDelay
		if log.undated || recorded && begun && !ended {
			continue
		}
		c.unknown("%s claims shadow admissions on budget %q, but the nodes' files do not "+
			"show it in shadow mode at that time", c.place(claim.where), claim.budget)
	}
}

// otherClusters has the session ids of the clusters before and after this one. A restore skips ids.
type otherClusters struct {
	earlier uint64 // the last id of the cluster that this one was restored from
	loaded  bool   // this one has loaded that cluster's snapshot
	later   idRange
	// firstOpened is the lowest id of a limiter's session in the successor's files, and openedIn
	// the header of the earliest file that has it.
	firstOpened uint64
	openedIn    trace.Event
}

// precedesLoad reports whether a session is older than the load, and so may be of either cluster.
func (o *otherClusters) precedesLoad(session uint64) bool {
	return o.loaded && session <= o.earlier
}

// ambiguousFrom returns the date from which a client's file may have ids that the successor issued
// before it loaded the backup, or never. This cluster has issued the same ids.
func (o *otherClusters) ambiguousFrom(client *file) int64 {
	switch h := &o.openedIn; {
	case h.Wall == 0 || o.firstOpened >= o.later.first:
		return never
	case h.Clock == client.header.Clock:
		return client.date(h.At)
	default:
		return h.Wall - maxSkew
	}
}

func (o *otherClusters) readSuccessor(paths []string) error {
	for _, path := range paths {
		header, err := trace.ReadHeader(path)
		if err != nil {
			return err
		}
		err = scan(path, func(e *trace.Event, _ int) bool {
			o.noteSuccessor(&header, e)
			return true
		})
		if err != nil {
			return err
		}
	}
	if len(paths) > 0 && o.later.first == 0 {
		return fmt.Errorf("the successor's files, such as %s, show no restore from a backup: "+
			"pass the files that its nodes wrote at the time of the restore", paths[0])
	}
	return nil
}

func (o *otherClusters) noteSuccessor(header, e *trace.Event) {
	switch {
	case e.Kind == trace.KindTakeOver && e.Session > 0:
		o.later.first = min(e.Session+1, cmp.Or(o.later.first, e.Session+1))
	case e.Kind == trace.KindSession:
		o.later.last = max(o.later.last, e.Session)
		first := o.firstOpened == 0 || e.Session < o.firstOpened ||
			e.Session == o.firstOpened && header.Wall < o.openedIn.Wall
		if first && e.Until == 0 && e.Limit == 0 {
			o.firstOpened, o.openedIn = e.Session, *header
		}
	}
}

// admissionCounts counts admissions without a lease, by limit.
type admissionCounts map[Account]int64

func (x admissionCounts) add(e *trace.Event) {
	limit := Account{Budget: e.Budget, Metric: e.Metric, Per: e.Per}
	if _, known := x[limit]; !known && len(x) >= maxNames {
		limit = Account{}
	}
	x[limit] += max(1, e.Count)
}

// describe returns the admissions of each budget, the most first.
func (x admissionCounts) describe() string {
	byBudget := map[string]int64{}
	for limit, n := range x {
		if limit.Metric != "" { // each of a budget's limits counts the same requests
			byBudget[limit.Budget] = max(byBudget[limit.Budget], n)
		}
	}
	for limit, n := range x {
		if limit.Metric == "" { // the client did not know the budget's limits yet
			byBudget[limit.Budget] += n
		}
	}
	names := slices.SortedFunc(maps.Keys(byBudget), func(a, b string) int {
		return cmp.Or(cmp.Compare(byBudget[b], byBudget[a]), cmp.Compare(a, b))
	})
	for i, name := range names {
		names[i] = count(byBudget[name], "admission") + " on " + cmp.Or(name, "other budgets")
	}
	return examples(names)
}

// describeOutside describes the admissions without a lease.
func (c *clientReader) describeOutside() (sentences []string) {
	if len(c.failedOpen) > 0 {
		text := c.failedOpen.describe() + " failed open, without a lease"
		if len(c.policies) > 0 {
			text += " (policy: " + examples(slices.Sorted(maps.Keys(c.policies))) + ")"
		}
		sentences = append(sentences, text)
	}
	if len(c.shadowed) > 0 {
		sentences = append(sentences, c.shadowed.describe()+
			" in shadow mode, which enforcement would have denied")
	}
	return sentences
}
