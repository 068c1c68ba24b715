package twin

import (
	"cmp"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/leased-io/leased/trace"
)

// Options of a check. The zero value is strict, and suits recordings in virtual time.
type Options struct {
	// Slack is how far apart the product's and the recorder's readings of one instant may be. It
	// loosens only comparisons between recorders. DefaultSlack suits real machines.
	Slack time.Duration
	// From and To select a period by the recorders' wall clocks. The check follows the log from
	// before the grants of the period's leases until a minute after To. A zero time means no bound.
	From, To time.Time
	// Successor has the node files of the cluster that was restored from this one's backup. They
	// are the evidence for the sessions that clients opened there, and are not checked themselves.
	Successor []string
	// Progress, if set, is called many times a second, one call at a time, with the bytes that were
	// read of all files and their total size. read may exceed total if a file grows.
	Progress func(read, total int64)
	// Observe, if set, is called with the events that are read and their files' headers: first
	// those of the nodes, interleaved by log index, and then each client's. It gets each replica's
	// KindEntry and a closed recorder's KindEnd, but an entry's other events may be reported only
	// once. Both pointers are valid only during the call. After a KindRestore with OK, the nodes'
	// events may start again.
	Observe func(header, e *trace.Event)
	// Chart, if set, makes the report include Charts: of the accounts that the report names, of
	// those for which Chart returns true, and of the busiest others.
	Chart func(budget, key string) bool
}

// DefaultSlack is longer than a busy machine usually keeps a runnable goroutine waiting.
const DefaultSlack = 20 * time.Millisecond

// checker has the facts and the results of one check.
type checker struct {
	facts
	findings
	*input
	opts   Options
	report *Report
	slack  int64
	totals totals

	next          loadPoint // if set, the check has no result, and must start again there
	otherClusters otherClusters
	lastSighting  sighting
	named         []*account // by the report
}

// Check checks the trace files of one run. A long trace needs temporary files of up to a quarter of
// its uncompressed size, in os.TempDir.
//
// The error is about the input, and names the file and line: it cannot be read, is no trace, or is
// of another run or cluster. There is no report then.
func Check(files []string, opts Options) (*Report, error) {
	c, err := checkFrom(loadPoint{}, files, opts)
	if err == nil && c.next.index > 0 { // a cluster loads at most one backup
		c, err = checkFrom(c.next, files, opts)
	}
	if err != nil {
		return nil, explainDeleted(err)
	}
	return c.report, nil
}

// checkFrom checks the files from a load on, or from their start if that is the zero value.
func checkFrom(start loadPoint, files []string, opts Options) (*checker, error) {
	in, err := selectInput(files, opts, start.index)
	if err != nil {
		return nil, err
	}
	c := &checker{input: in, opts: opts, report: in.newReport(), slack: int64(opts.Slack)}
	if start.index > 0 && in.overlaps(start.date, start.date) {
		c.report.omit("what this cluster granted before it loaded a backup, up to entry %d",
			start.index)
	}
	c.traced, c.periodEnd = sessionSet{}, never
	c.totals.requests = map[requestLane]int64{}
	if err := c.otherClusters.readSuccessor(opts.Successor); err != nil {
		return nil, err
	}
	err = errors.Join(c.run(), c.grants.Close(), c.updates.Close(), c.uses.Close(),
		c.holdings.Close(), c.spans.Close(), c.heartbeats.Close(), c.draws.Close())
	return c, err
}

func (c *checker) run() error {
	// The two readers write to separate facts, findings and fields of the report.
	log, clients := newLogReader(c), newClientReader(c)
	var logErr error
	var reading sync.WaitGroup
	reading.Go(func() { logErr = log.read() }) // with check 1
	if c.opts.Observe != nil {
		reading.Wait()
	}
	var clientErr error
	if c.opts.Observe == nil || !c.startsAgain(log) {
		clientErr = clients.read()
	}
	reading.Wait()
	if c.startsAgain(log) {
		c.next = log.load
		return logErr
	}
	if err := cmp.Or(logErr, clientErr); err != nil {
		return err
	}
	c.merge(&log.findings)
	c.merge(&clients.findings)

	c.indexClocks()
	c.checkCover() // which adds the clients' sightings
	c.checkClocks()
	c.checkSlots()
	c.checkLevels()
	c.checkBound(nil)

	c.indexClocks()
	c.checkShadowClaims(log, clients)
	return c.conclude(log, clients)
}

// startsAgain reports whether the log has a load before the end of the period, and no violation
// before that.
func (c *checker) startsAgain(log *logReader) bool {
	return log.load.index > 0 && log.load.date <= c.to && log.violation == nil
}

func (c *checker) indexClocks() {
	for _, clk := range c.clocks {
		clk.indexByReading()
	}
}

// addSighting skips repeats, which all admissions on one response are.
func (c *checker) addSighting(clk *clock, s sighting) {
	if last := c.lastSighting; s.at != last.at || s.before != last.before || s.after != last.after {
		c.lastSighting = s
		clk.add(s)
	}
}

// conclude completes the report, and settles the verdict.
func (c *checker) conclude(log *logReader, clients *clientReader) error {
	r := c.report
	c.reportPeriod()
	c.reportMissing(clients)
	if log.inlineLeases > 0 {
		c.unknown("%s granted on inline limits, whose amounts the nodes record only from cluster "+
			"version 10 on", countWere(log.inlineLeases, "lease"))
	}
	c.reportUnchecked(log, clients)
	c.reportTotals()
	r.Events = log.events + clients.events
	r.Gaps, r.Lost = log.gaps+clients.gaps, log.lost+clients.lost
	r.Outside = clients.describeOutside()
	if c.features[overruns] > 0 {
		r.Outside = append(r.Outside,
			"some requests used more than they had reserved; the excess became a debt or was capped")
	}
	if c.opts.Chart != nil {
		r.Charts = c.charts(log.firstT, log.now)
	}
	switch {
	case c.violation != nil:
		r.Verdict, r.Violation = Invalid, &c.violation.Violation
		return c.locate(c.violation)
	case r.Entries == 0:
		c.unknown("no log entry was recorded: nothing was checked")
	case r.Credits == 0 && r.Admissions > 0:
		c.unknown("no admission remains, because all were refunded or may have been: the log was " +
			"checked, the bound was not")
	case r.Credits == 0 && len(c.reasons) == 0:
		c.unknown("no admission was recorded: the log was checked, the bound was not")
	}
	r.Verdict, r.Reasons = Unknown, slices.Clip(c.reasons)
	if len(r.Reasons) == 0 {
		r.Verdict, r.Proved = Valid, c.proved()
	}
	return nil
}
