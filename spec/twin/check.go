package twin

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/leased-io/leased/trace"
)

// Options of a check. The zero value is strict: it suits recordings in virtual time.
type Options struct {
	// Slack is how far apart the two readings may lie that a recorder takes of one instant,
	// one for the product and one for the trace, if a scheduler comes between. It loosens
	// the comparisons across recorders, NeverFast and NoCarryOver, and nothing else.
	// DefaultSlack suits real machines.
	Slack time.Duration
	// Horizon is how long, in cluster time, what ended is still known: a lease that nobody
	// took, after its window; a session, after its end. Zero means DefaultHorizon.
	Horizon time.Duration
	// From and To select a period by the recorders' wall clocks. The check covers it from the
	// last checkpoint before From until a minute after To. A zero time means no bound.
	From, To time.Time
	// Successor has the node files of the cluster that was restored from this one's backup. They
	// are the evidence for the sessions that clients opened there, and are not checked themselves.
	Successor []string
	// OnWindow, if set, is called once for each window of an account that was granted from,
	// when nothing more can happen to it. Not called once an invariant is violated.
	OnWindow func(WindowTally)
	// Observe, if set, is called for every event that has passed its checks, in the one order
	// that the check found for all files: of a log entry once for all nodes, of a fleet's event
	// not before what it rests on. header is that of the file it stands in. Both pointers are
	// good for the call only. After a violation it is not called any more.
	Observe func(at *Located, header *trace.Event)
	// Progress, if set, is called many times a second with the bytes that were read of all files, and
	// with their total size. read may exceed total if a file grows during the check.
	Progress func(read, total int64)
}

const (
	// DefaultSlack is longer than a busy machine keeps a runnable goroutine waiting, as a rule.
	DefaultSlack = 20 * time.Millisecond
	// DefaultHorizon is longer than an answer takes.
	DefaultHorizon = time.Minute
)

// Bounds of the report's texts.
const (
	maxReasons = 10
	maxNotes   = 20
)

// Check reads the trace files of one run and checks them against the Invariants. It stops at
// the first violation. The order of files matters only for which violation is first.
//
// The error is about the input, not a verdict: a file that cannot be read, is no trace, or is
// of another run. It names file and line. There is no report then.
func Check(files []string, opts Options) (*Report, error) {
	if len(files) == 0 {
		return nil, errors.New("twin: no files to check")
	}
	opts.From, opts.To = clampTime(opts.From), clampTime(opts.To)
	streams, err := groupStreams(files)
	if err != nil {
		return nil, err
	}
	selected, err := selectPeriod(streams, opts.From, opts.To)
	if err != nil {
		return nil, err
	}
	if !opts.To.IsZero() && !slices.ContainsFunc(selected.streams, fileStream.isOfNode) {
		r := &Report{Verdict: Unknown, Coverage: new(counts).coverage()}
		r.unknown("no node's file begins before %s", formatWall(opts.To.UnixNano()))
		return r, nil
	}
	sources := make([]source, 0, len(files))
	var readers []*ahead
	defer func() {
		for _, a := range readers {
			a.close()
		}
		for _, s := range sources {
			_ = s.Close() // only read from
		}
	}()
	feeds := make([]feed, 0, len(files))
	for _, s := range selected.streams {
		r, err := trace.OpenStream(s.paths())
		if err != nil {
			return nil, explainDeleted(err)
		}
		a := readAhead(r)
		sources = append(sources, openStream{r, s[0]})
		readers, feeds = append(readers, a), append(feeds, a)
	}
	report, err := check(sources, feeds, selected, opts)
	return report, explainDeleted(err)
}

// errHole stops a check where the log cannot be followed any further. The reason is noted.
var errHole = errors.New("twin: the log has a hole")

func check(sources []source, feeds []feed, selected selection, opts Options) (*Report, error) {
	if opts.Horizon == 0 {
		opts.Horizon = DefaultHorizon
	}
	c := newChecker(opts)
	c.period.selection = selected
	if err := c.exemptions.readSuccessor(opts.Successor); err != nil {
		return nil, err
	}
	for i, s := range sources {
		if err := c.admit(s, feeds[i]); err != nil {
			return nil, err
		}
	}
	for _, s := range selected.streams {
		c.report.Files += len(s) - 1
	}
	err := c.run()
	if v, ok := errors.AsType[*Violation](err); ok {
		if c.period.aborted = c.excuseByGap(v); !c.period.aborted {
			c.report.Violation = v
		}
	} else if err != nil && !errors.Is(err, errHole) {
		return nil, err
	}
	return c.conclude(), nil
}

// checker reads the files of a check in one order: the log's events in the log's, and a process's
// when what they rest on is in the log. Each event is a step of the model.
type checker struct {
	model
	kinds     map[trace.Kind]int64 // how many events were read of each
	replicas  []*replica
	processes []*process
	// The processes that wait for the grant or replay of a lease, or for a session to open.
	awaitLease   map[uint64][]*process
	awaitSession map[uint64][]*process
	awaitEntry   []*process // these wait for the next entry
	woken        []*process

	sinceProgress int // events since the last call of Options.Progress

	period   period
	digests  recent
	members  membersTold
	state    Located   // the last KindState
	restored []Located // snapshots not yet compared with the log
}

func newChecker(opts Options) *checker {
	return &checker{
		model:        newModel(opts, &Report{}),
		period:       period{selection: wholeLog},
		kinds:        make(map[trace.Kind]int64),
		awaitLease:   make(map[uint64][]*process),
		awaitSession: make(map[uint64][]*process),
	}
}

// run reads everything. Its error is a *Violation, errHole, or one of the input.
func (c *checker) run() error {
	if err := c.followLog(); err != nil {
		return c.firstDoubt(err)
	}
	if err := c.judgeWaiting(); err != nil {
		return err
	}
	if err := c.judgeEnd(); err != nil {
		return err
	}
	return c.clockWentBack()
}

// judgeEnd checks what is left when the model has taken its last entry.
func (c *checker) judgeEnd() error {
	for _, s := range c.ended {
		if v := c.everyLevel(s); v != nil {
			return v
		}
	}
	c.judgeAllBeliefs()
	if v := c.judgeRest(); v != nil {
		return v
	}
	return nil
}

// clockWentBack returns the violation of a recorder's clock that went back, if one did. It is
// judged last: what is wrong with events in a wrong order mostly has a better name.
func (c *checker) clockWentBack() error {
	inputs := make([]*input, 0, len(c.replicas)+len(c.processes))
	for _, r := range c.replicas {
		inputs = append(inputs, &r.input)
	}
	for _, p := range c.processes {
		inputs = append(inputs, &p.input)
	}
	for _, in := range inputs {
		if in.back != nil {
			return c.shown(refuse("Tick", "Clock", "the clock of %s goes back to %d", in.header.Recorder,
				in.back.Event.At), in.back)
		}
	}
	return nil
}

// conclude settles the verdict.
func (c *checker) conclude() *Report {
	r := c.report
	r.ClusterTime, r.LastIndex, r.Coverage = c.T, c.index, c.counts.coverage()
	for _, k := range kindsInOrder {
		if n := c.kinds[k]; n > 0 {
			r.Events += n
			r.Kinds = append(r.Kinds, KindCount{k, n})
		}
	}
	c.listOutside()
	r.Assumed = r.assumptions()
	c.reportPeriod()
	lagged := c.reportLaggingClocks()
	if r.Violation != nil {
		r.Verdict, r.Reasons = Invalid, nil
		return r
	}
	c.forgetAll()
	c.listUnchecked()
	c.concludeExemptions()
	switch {
	case r.Entries == 0:
		r.unknown("no log entry was recorded: nothing was checked")
	case r.Credits == 0 && r.Admissions > 0:
		r.unknown("no admission remains, because all were refunded or may have been: the log was " +
			"checked, the bound was not")
	case r.Credits == 0:
		r.unknown("no admission was recorded: the log was checked, the bound was not")
	}
	c.reportUnverified()
	r.RealTimeChecked = r.Credits > 0 && r.Incomparable == 0 && !lagged
	if r.Unrecorded > 0 {
		r.note("processes that are still running or have crashed held %s that may have been spent "+
			"unrecorded; their windows stay within the bound even so", count(r.Unrecorded, "credit"))
	}
	if r.Untraced > 0 {
		r.note("%d credits were granted to sessions that no client trace mentions", r.Untraced)
	}
	if r.Unhashed > 0 {
		r.note("the state was too large to be hashed %d times: what its replicas hold was compared by "+
			"their events and the digests of their results alone", r.Unhashed)
	}
	r.Verdict = Valid
	if len(r.Reasons) > 0 {
		r.Verdict = Unknown
		return r
	}
	r.Proved = c.proved()
	return r
}

// observe tells the caller of an event that was checked.
func (c *checker) observe(at *Located, in *input) {
	if c.opts.Observe != nil {
		c.opts.Observe(at, &in.header)
	}
}

// unknown says why the verdict cannot be Valid.
func (r *Report) unknown(format string, args ...any) {
	if len(r.Reasons) < maxReasons {
		r.Reasons = append(r.Reasons, fmt.Sprintf(format, args...))
	}
}

// unchecked says what the verdict does not cover.
func (r *Report) unchecked(format string, args ...any) {
	if s := fmt.Sprintf(format, args...); len(r.Unchecked) < maxNotes &&
		!slices.Contains(r.Unchecked, s) {
		r.Unchecked = append(r.Unchecked, s)
	}
}

func (r *Report) note(format string, args ...any) {
	if len(r.Notes) < maxNotes {
		r.Notes = append(r.Notes, fmt.Sprintf(format, args...))
	}
}

// kindsInOrder is the order of the schema.
var kindsInOrder = [...]trace.Kind{
	trace.KindGap, trace.KindLeader, trace.KindPropose, trace.KindDowntime, trace.KindRestore,
	trace.KindMembers, trace.KindMode, trace.KindCluster,
	trace.KindCheckpoint, trace.KindAccount, trace.KindLease, trace.KindCheckpointEnd,
	trace.KindEntry, trace.KindEpoch, trace.KindState, trace.KindLimit, trace.KindBudget,
	trace.KindRoll,
	trace.KindSession, trace.KindSessionEnd, trace.KindGrant, trace.KindReplay,
	trace.KindDeny, trace.KindReturn, trace.KindSpent, trace.KindSettle, trace.KindTakeOver,
	trace.KindLeap, trace.KindSlow, trace.KindZone,
	trace.KindCredit, trace.KindPlan, trace.KindKey, trace.KindCarry, trace.KindResume,
	trace.KindRound,
	trace.KindSend, trace.KindDenied, trace.KindAccept, trace.KindDrop, trace.KindAdmit,
	trace.KindGiveUp, trace.KindRelease, trace.KindExpire, trace.KindRefund, trace.KindOwe,
	trace.KindRepay, trace.KindFailOpen, trace.KindShadow,
	trace.KindBatch, trace.KindUnused, trace.KindConfirm, trace.KindBatchReplay, trace.KindDecision,
	trace.KindCharge, trace.KindReject,
	trace.KindBatchSend, trace.KindBatchAdmit, trace.KindBatchGiveUp,
	trace.KindParts, trace.KindPartsAccept, trace.KindPartsRelease, trace.KindPartsAdmit,
	trace.KindPartsRefund, trace.KindPartsCooldown,
}
