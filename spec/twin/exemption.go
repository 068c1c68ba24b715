package twin

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/leased-io/leased/trace"
)

// A client's file can exempt admissions from the bound in three ways: shadow mode (shadow.go),
// failing open (failopen.go), and sessions of another cluster. None is valid on its word alone.

// exemptions is what a check knows about the evidence for exemptions.
type exemptions struct {
	// oldNodes: some entries are only in files of release 0.4.0 or earlier, which record no modes.
	oldNodes  bool
	successor laterSessions

	// These say which exemptions the files could not have evidence for.
	unrecordedMode, earlierMode, unrecordedOutage bool
	// earlierEvents and laterEvents count the events of other clusters' sessions, with evidence.
	earlierEvents, laterEvents int64
	// presumedEvents counts those without, in a trace of a release whose checker asked for none.
	presumedEvents int64
}

// laterSessions describes the session IDs of the clusters in Options.Successor.
type laterSessions struct {
	floors []uint64 // the last ID that each restore skipped, in ascending order
	last   uint64   // the highest ID that any of the clusters issued
	// lowestUsed is the lowest floor that has exempted an event, or 0.
	lowestUsed uint64
}

// floorOf returns the floor of the later cluster that issued a session ID, or 0 if none did. own is
// the checked cluster's last session ID, which that floor must exceed.
func (s *laterSessions) floorOf(session, own uint64) uint64 {
	i, _ := slices.BinarySearch(s.floors, session)
	if i == 0 || session > s.last || s.floors[i-1] <= own {
		return 0
	}
	return s.floors[i-1]
}

// clientEvidence is what the log has shown about one process.
type clientEvidence struct {
	grants      recentGrants
	modes       map[string]knownMode          // by budget, for keys without a session
	unexplained map[string][2]*Located        // by budget: the first and latest waiting event
	afterDenial map[string]*shadowAfterDenial // by budget
	anchor      clockAnchor                   // of the latest grant

	// A report gives one reason of each kind for a process.
	rejectedShadow, rejectedFailOpen, rejectedSession bool
	// requestedElsewhere says that it has sent a request in a session that no node's file shows.
	requestedElsewhere bool
}

// noteGrant takes a request that a log entry has granted, with the client's readings of its send
// and its acceptance.
func (m *model) noteGrant(p *process, s *session, granted *moment, sent, accepted int64) {
	m.settleShadow(p, sent)
	m.learnMode(p, s, granted.entry.Event.Index, accepted)
	if len(granted.before) > 0 {
		p.anchor = clockAnchor{granted.before, accepted}
	}
	p.grants.add(acceptedGrant{s.id, s.owner.budget, sent, accepted})
}

// skipOtherCluster takes an event of another cluster's session. The evidence for it is a take-over:
// in these nodes' files for an earlier cluster, and in Options.Successor for a later one.
func (m *model) skipOtherCluster(p *process, at *Located) {
	p.elsewhere++
	x, session := &m.exemptions, at.Event.Session
	switch floor := x.successor.floorOf(session, m.lastSession); {
	case session <= m.sessionBase():
		x.earlierEvents++
	case floor > 0:
		x.laterEvents++
		x.successor.lowestUsed = min(floor, cmp.Or(x.successor.lowestUsed, floor))
	case x.oldNodes && x.successor.last == 0 && (p.requestedElsewhere || isRequest(at.Event.Kind)):
		p.requestedElsewhere = true
		x.presumedEvents++
	case !p.rejectedSession:
		p.rejectedSession = true
		m.report.unknown("%s uses session %d, which no node's file shows. If a cluster was restored "+
			"from this one's backup, pass its nodes' files with --successor", at.place(), session)
	}
}

func isRequest(k trace.Kind) bool { return k == trace.KindSend || k == trace.KindBatchSend }

// readSuccessor finds the sessions of the clusters that were restored from this one.
func (x *exemptions) readSuccessor(files []string) error {
	for _, file := range files {
		if err := x.readSuccessorFile(file); err != nil {
			return err
		}
	}
	slices.Sort(x.successor.floors)
	if len(files) > 0 && len(x.successor.floors) == 0 {
		return fmt.Errorf("the successor's files, such as %s, show no restore from a backup: pass the "+
			"files that its nodes wrote at the time of the restore", files[0])
	}
	return nil
}

func (x *exemptions) readSuccessorFile(file string) error {
	r, err := trace.Open(file)
	if err != nil {
		return err
	}
	defer r.Close()
	for e := new(trace.Event); r.Header().Role == trace.RoleNode; {
		switch err := r.Read(e); {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case e.Kind == trace.KindTakeOver && e.Session > 0:
			x.successor.floors = append(x.successor.floors, e.Session)
		case e.Kind == trace.KindSession:
			x.successor.last = max(x.successor.last, e.Session)
		}
	}
	return nil
}

// concludeExemptions judges the shadow events that still wait, and lists the exemptions for which
// these files cannot have evidence.
func (c *checker) concludeExemptions() {
	for _, p := range c.processes {
		c.settleShadow(p, math.MaxInt64)
		c.rejectLateShadow(p)
	}
	r, x := c.report, &c.exemptions
	if floor := x.successor.lowestUsed; floor > 0 && c.lastSession > floor {
		r.unknown("this cluster and its successor have both issued session IDs above %d", floor)
	}
	if x.unrecordedMode {
		r.unchecked("whether the budgets of the shadow admissions were in shadow mode, which nodes " +
			"of release 0.4.0 and earlier do not record")
	}
	if x.earlierMode {
		r.unchecked("shadow admissions under a mode that ended before this period")
	}
	if x.unrecordedOutage {
		r.unchecked("the outages behind the fail-open admissions, which clients of release 0.4.0 and " +
			"earlier do not record")
	}
	if n := x.earlierEvents; n > 0 {
		r.unchecked("%s of the cluster that this one was restored or recovered from; check them with "+
			"its nodes' files", count(n, "client event"))
	}
	if n := x.presumedEvents; n > 0 {
		r.unchecked("%s in sessions that no node's file shows, as of a cluster that was restored from "+
			"this one's backup", count(n, "client event"))
	}
	if n := x.laterEvents; n > 0 {
		r.unchecked("%s of the cluster that was restored from this one's backup; check them with its "+
			"nodes' files", count(n, "client event"))
	}
}
