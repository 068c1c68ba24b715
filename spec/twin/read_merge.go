package twin

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/leased-io/leased/trace"
)

// logReader merges the nodes' files into one log, and derives grants from it. It begins with the
// cluster's first entry or a preamble. Where no file has some entries, it pauses until the next
// preamble. In format 1, a checkpoint takes the place of a preamble.
type logReader struct {
	findings
	counters
	*facts
	in     *input
	report *Report
	c      *checker

	replicas []*replica // that have not ended
	err      error
	copies   [trace.Version]entry // of the current entry, in each format
	index    uint64               // of the last entry or checkpoint
	now      int64
	firstT   int64
	started  bool
	paused   bool
	// pausedAt is the index after which entries are missing, and missingUntil the next one in a
	// file.
	pausedAt, missingUntil uint64
	// needsCheckpoint says that the next entry after pausedAt is only in files of format 1.
	needsCheckpoint bool
	load            loadPoint // at which the reading ends
	// firstDate and lastDate are those of the first and the last entry or checkpoint, or 0.
	firstDate, lastDate int64

	proposals map[proposalKey]proposal
	downtimes map[uint64]Downtime // by epoch, until it has an entry
	// unwitnessed counts the entries whose leader's file is missing. undated says that some entries
	// are only in files of releases up to 0.4.0.
	unwitnessed  int64
	undated      bool
	inlineLeases int64 // of which neither the limit nor the event has an amount
	// shadowUntil has, for each budget that was in shadow mode, when that ended, or never.
	// shadowSince has the date at which it first began, or 0 if that is unknown.
	shadowUntil, shadowSince map[string]int64
	sharedModes              bool // a child was in shadow mode before the version hasLevelModes

	cluster
	order                    int64 // of the last charge
	limitChanges, keyChanges int   // in the report
}

// replica is a node's stream. Between entries, its current event is an entry or a checkpoint.
type replica struct {
	*stream
	applied uint64   // the index of its last entry, snapshot or checkpoint
	lost    bool     // it has lost events since
	entryAt position // of its last entry
}

type (
	proposalKey struct {
		epoch uint64
		stamp int64
	}
	proposal struct {
		sighting
		clock *clock
	}
)

// maxProposals is the number of proposals at which those that the log has passed are dropped.
const maxProposals = 1 << 16

func newLogReader(c *checker) *logReader {
	return &logReader{c: c, facts: &c.facts, in: c.input, report: c.report, cluster: newCluster(),
		paused: c.start > 0, proposals: map[proposalKey]proposal{},
		downtimes: map[uint64]Downtime{}, shadowUntil: map[string]int64{},
		shadowSince: map[string]int64{}}
}

func (l *logReader) read() error {
	for _, files := range l.in.nodes {
		s, err := l.c.open(files, &l.counters)
		if err != nil {
			return err
		}
		defer s.Close()
		r := &replica{stream: s, lost: files[0].header.Segment > 1}
		l.replicas = append(l.replicas, r)
		l.advance(r)
	}
	for l.violation == nil && l.step() {
	}
	if l.paused && l.started && l.missingUntil > 0 {
		l.reportHole(0)
	}
	l.finishCluster()
	if l.firstDate != 0 {
		l.report.From, l.report.To = time.Unix(0, l.firstDate).UTC(), time.Unix(0, l.lastDate).UTC()
	}
	return l.err
}

// advance reads a replica's next event of the log, and takes its own events on the way.
func (l *logReader) advance(r *replica) bool {
	for r.next() {
		switch e := &r.event; e.Kind {
		case trace.KindPropose:
			if len(l.proposals) >= maxProposals {
				maps.DeleteFunc(l.proposals, func(k proposalKey, _ proposal) bool {
					return k.stamp < l.now
				})
			}
			l.proposals[proposalKey{e.Epoch, e.Stamp}] = proposal{
				sighting{e.Stamp, e.First, e.At, r.where}, r.file().clock}
		case trace.KindDowntime:
			l.downtimes[e.Epoch] = Downtime{r.file().header.Recorder, e.Epoch, e.Amount, e.Stamp}
		case trace.KindLeader:
			if e.OK {
				l.report.Leaders++
			}
		case trace.KindMembers, trace.KindCluster:
		default:
			return true
		}
	}
	return false
}

// seek moves a replica to its next entry or checkpoint.
func (l *logReader) seek(r *replica) {
	for ; !r.done; l.advance(r) {
		switch e := &r.event; e.Kind {
		case trace.KindEntry, trace.KindPreamble, trace.KindCheckpoint:
			return
		case trace.KindGap:
			r.lost = true
		case trace.KindRestore:
			r.applied, r.lost = e.Index, false
			if e.OK {
				l.noteLoad(e.Index, r.file().date(e.At))
				continue
			}
			l.report.Restores++
			l.features[restoredSnapshots]++
		}
	}
}

// step takes the next entry or checkpoint of any file, and reports whether to go on.
func (l *logReader) step() bool {
	var next *replica
	for _, r := range l.replicas {
		l.seek(r)
		l.err = cmp.Or(l.err, r.err)
		if !r.done && (next == nil || r.before(next)) {
			next = r
		}
	}
	l.replicas = slices.DeleteFunc(l.replicas, func(r *replica) bool { return r.done })
	if next == nil || l.err != nil || l.load.index > 0 && next.event.Index >= l.load.index {
		return false
	}
	switch index := next.event.Index; {
	case isStart(next.event.Kind):
		if index >= l.in.start && (index > l.index || index == l.index && l.paused) {
			return l.resume(next)
		}
		fallthrough
	case index <= l.index: // a restarted node repeats the log
		next.applied, next.lost = index, false
		l.advance(next)
		return true
	default:
		return l.mergeEntry(index)
	}
}

// before orders replicas by index. An entry precedes the checkpoint of the state after it.
func (r *replica) before(other *replica) bool {
	return r.event.Index < other.event.Index ||
		r.event.Index == other.event.Index && isStart(other.event.Kind)
}

func (r *replica) format() int { return r.file().header.Version }

func (r *replica) isAt(index uint64) bool {
	return r.event.Kind == trace.KindEntry && r.event.Index == index
}

// mergeEntry applies an entry, unless an earlier one is missing or the selected period is over.
func (l *logReader) mergeEntry(index uint64) bool {
	// Raft's own entries take indexes too, so only a file can show that none is missing. A
	// restarted node records old entries at the present time, so the earliest date is the best.
	older, newer, date := &l.copies[0], &l.copies[1], int64(0)
	older.reset()
	newer.reset()
	for _, r := range l.replicas {
		if r.isAt(index) {
			e := &l.copies[r.format()-1]
			e.follows = e.follows || !r.lost && r.applied <= l.index
			d := r.file().date(r.event.At)
			date = min(cmp.Or(date, d), cmp.Or(d, date))
		}
	}
	if date > l.in.to+maxSkew && (older.follows || newer.follows) && !l.paused {
		l.lastDate = l.in.to + maxSkew
		return false
	}
	for _, r := range l.replicas {
		if r.isAt(index) {
			r.applied, r.lost, r.entryAt = index, false, r.where
			l.readEntry(r, &l.copies[r.format()-1])
		}
	}
	l.compareFormats(older, newer)
	e := l.chooseFormat(older, newer)
	for _, r := range l.replicas {
		l.checkNotOmitted(r, e)
	}
	l.index = index
	if l.paused {
		l.missingUntil = cmp.Or(l.missingUntil, index)
		delete(l.proposals, proposalKey{e.events[0].Epoch, e.events[0].Stamp})
		return true
	}
	l.checkMonotone(e)
	if l.violation != nil {
		return false
	}
	l.noteDate(date)
	l.undated = l.undated || date == 0
	l.witness(&e.events[0])
	l.apply(e)
	if !e.complete {
		l.pause()
	}
	return true
}

// chooseFormat returns the copy of an entry to apply, and pauses if there is none. Format 2 can
// continue format 1 at any entry, but format 1 needs all of its events since a checkpoint.
func (l *logReader) chooseFormat(older, newer *entry) *entry {
	switch {
	case l.paused:
	case l.format < 2 && older.follows && (older.complete || !newer.follows):
		l.format = 1
		return older
	case newer.follows:
		if l.format == 1 {
			l.endFormat1()
		}
		l.format = 2
	default:
		l.needsCheckpoint = older.follows
		l.pause()
	}
	if len(newer.events) > 0 {
		return newer
	}
	return older
}

// witness gives the second check the readings between which the leader stamped an entry.
func (l *logReader) witness(e *trace.Event) {
	key := proposalKey{e.Epoch, e.Stamp}
	p, recorded := l.proposals[key]
	delete(l.proposals, key)
	switch {
	case !e.OK || e.Stamp == 0:
		return
	case recorded:
		p.clock.add(p.sighting)
	case e.T > l.now:
		l.unwitnessed++
	}
	if d, ok := l.downtimes[e.Epoch]; ok {
		delete(l.downtimes, e.Epoch)
		l.report.addDowntime(d)
	}
}

func (l *logReader) noteDate(date int64) {
	if !l.started {
		l.started, l.firstT = true, l.now
	}
	l.firstDate, l.lastDate = cmp.Or(l.firstDate, date), max(l.lastDate, date)
	if date != 0 && l.lastDate < l.in.from {
		l.periodStart = l.now
	} else if l.lastDate > l.in.to {
		l.periodEnd = min(l.periodEnd, l.now)
	}
}

func (l *logReader) pause() {
	if !l.paused {
		l.paused, l.pausedAt = true, l.index
	}
}

// resume begins again with the preamble or checkpoint that is a replica's current event.
func (l *logReader) resume(r *replica) bool {
	index, date := r.event.Index, r.file().date(r.event.At)
	l.pause()
	l.missingUntil = cmp.Or(l.missingUntil, index+1)
	if date > l.in.to+maxSkew {
		return false
	}
	l.finishCluster()
	l.cluster = newCluster()
	r.applied, r.lost = index, false
	beforeLoad := l.started && !l.c.otherClusters.loaded
	complete := l.loadStart(r)
	if beforeLoad && l.origin != nil { // the load is among the missing entries
		l.noteLoad(index, date)
		return false
	}
	if !complete {
		return true
	}
	if l.started {
		l.reportHole(date)
	} else {
		l.report.Checkpoint = index
	}
	l.index, l.paused, l.missingUntil, l.checkpointDate = index, false, 0, date
	l.needsCheckpoint = false
	l.noteDate(date)
	return true
}

// loadStart reads the preamble or checkpoint that is a replica's current event, and reports whether
// it was complete.
func (l *logReader) loadStart(r *replica) bool {
	l.checkpoint, l.format = r.event, r.format()
	l.now, l.version = r.event.T, r.event.Version
	l.lastSession = max(l.lastSession, r.event.Session)
	l.loading = true
	defer func() { l.loading = false }()
	for budget, until := range l.shadowUntil { // it repeats those that go on
		l.shadowUntil[budget] = min(until, l.now)
	}
	if l.format == 1 {
		return l.loadCheckpoint(r)
	}
	return l.loadPreamble(r)
}

// reportHole says that entries are missing until a date, unless that is outside the period.
func (l *logReader) reportHole(resumed int64) {
	if !l.in.overlaps(l.lastDate, resumed) {
		return
	}
	advice := ""
	if l.lastDate != 0 && resumed != 0 {
		advice = " (" + formatWall(l.lastDate) + " to " + formatWall(resumed) +
			"); select a period before or after that"
	}
	if l.needsCheckpoint {
		l.unknown("entry %d is only in files of format 1, which cannot continue those of format 2 "+
			"before their next checkpoint%s", l.missingUntil, advice)
		return
	}
	l.unknown("the nodes' files lack the log between entries %d and %d%s", l.pausedAt,
		l.missingUntil, advice)
}
