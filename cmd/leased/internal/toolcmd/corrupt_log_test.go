package toolcmd

import (
	"slices"
	"strings"

	"github.com/leased-io/leased/spec/twin"
	"github.com/leased-io/leased/trace"
)

// fileLine is a line and the file that contains it.
type fileLine struct {
	file *traceFile
	line *line
}

// replicatedLines returns the lines of a kind that at least two nodes wrote, from each node's file.
func (r *traceRun) replicatedLines(kind trace.Kind) []fileLine {
	copies := map[logPosition]int{}
	for _, f := range r.nodes() {
		for _, l := range f.lines {
			copies[l.pos]++
		}
	}
	return slices.DeleteFunc(linesOf(r.nodes(), kind), func(at fileLine) bool {
		return copies[at.line.pos] < 2
	})
}

// nextEntry returns the index of the next entry in the file, or 0 if there is none.
func (at fileLine) nextEntry() (index uint64) {
	for _, l := range at.file.lines {
		if l.pos.index > at.line.pos.index {
			return l.pos.index
		}
	}
	return 0
}

// innerEntries returns the replicated entries that are not the last in their file.
func (r *traceRun) innerEntries() []fileLine {
	return slices.DeleteFunc(r.replicatedLines(trace.KindEntry), func(at fileLine) bool {
		return at.nextEntry() == 0
	})
}

// midEpochEntries returns the inner entries that neither open an epoch nor precede one that does.
// If a leader's file omits its own epoch, the checker first reports a premature stamp.
func (r *traceRun) midEpochEntries() []fileLine {
	opens := map[uint64]bool{}
	for _, l := range r.logLines(trace.KindEpoch) {
		opens[l.pos.index] = true
	}
	return slices.DeleteFunc(r.innerEntries(), func(at fileLine) bool {
		return opens[at.line.pos.index] || opens[at.nextEntry()]
	})
}

// replicaCorruptions make one node disagree with the others.
var replicaCorruptions = []corruption{
	{"two hashes are swapped in a replica", twin.ReplicasAgree, func(r *traceRun) []func() {
		return forEach(r.innerEntries(), func(at fileLine) {
			next := at.nextEntry()
			i := slices.IndexFunc(at.file.lines, func(l *line) bool {
				return l.pos == logPosition{index: next}
			})
			a, b := &at.line.event, &at.file.lines[i].event
			a.Hash, b.Hash = b.Hash, a.Hash
		})
	}},
	{"two entries are swapped in a replica", twin.ReplicasAgree, func(r *traceRun) []func() {
		return forEach(r.midEpochEntries(), func(at fileLine) {
			next := at.nextEntry()
			at.file.insertAfterEntry(at.file.removeEntry(at.line.pos.index), next)
		})
	}},
	{"an entry is omitted in a replica", twin.ReplicasAgree, func(r *traceRun) []func() {
		return forEach(r.midEpochEntries(), func(at fileLine) { at.file.removeEntry(at.line.pos.index) })
	}},
	{"an entry is applied twice in a replica", twin.ReplicasAgree, func(r *traceRun) []func() {
		return forEach(r.innerEntries(), func(at fileLine) {
			index := at.line.pos.index
			lines := slices.DeleteFunc(slices.Clone(at.file.lines), func(l *line) bool {
				return l.pos.index != index
			})
			at.file.insertAfterEntry(lines, index)
		})
	}},
	{"a return is applied in some replicas only", twin.ReplicasAgree, func(r *traceRun) []func() {
		return forEach(r.replicatedLines(trace.KindReturn), fileLine.remove)
	}},
	{"a grant is of one credit more in a replica", twin.ReplicasAgree,
		func(r *traceRun) []func() {
			return forEach(r.replicatedLines(trace.KindGrant), func(at fileLine) { at.line.event.Amount++ })
		}},
	{"a node starts from a snapshot of another time", twin.ReplicasAgree,
		func(r *traceRun) []func() {
			return forEach(r.followerEntries(), func(at fileLine) {
				r.restart(at, func(snapshot *trace.Event) { snapshot.T++ })
			})
		}},
	{"a node starts from a snapshot of another epoch", twin.ReplicasAgree,
		func(r *traceRun) []func() {
			return forEach(r.followerEntries(), func(at fileLine) {
				r.restart(at, func(snapshot *trace.Event) { snapshot.Epoch++ })
			})
		}},
}

// followerEntries returns the inner entries that a node applied as a follower.
func (r *traceRun) followerEntries() []fileLine {
	leading := map[*line]bool{}
	for _, f := range r.nodes() {
		leads := false
		for _, l := range f.lines {
			if l.event.Kind == trace.KindLeader {
				leads = l.event.OK
			}
			leading[l] = leads
		}
	}
	return slices.DeleteFunc(r.innerEntries(), func(at fileLine) bool { return leading[at.line] })
}

// restart splits a node's file after an entry, as if the node had restarted from a snapshot there.
// edit may change the snapshot.
func (r *traceRun) restart(at fileLine, edit func(snapshot *trace.Event)) {
	f := at.file
	snapshot := trace.Event{Kind: trace.KindRestore, At: at.line.event.At,
		Index: at.line.pos.index, T: at.line.event.T}
	split := slices.IndexFunc(f.lines, func(l *line) bool { return l.pos.index > snapshot.Index })
	for _, l := range f.lines[:split] {
		if l.event.Kind == trace.KindEpoch {
			snapshot.Epoch = l.event.Epoch
		}
	}
	edit(&snapshot)
	r.files = append(r.files, &traceFile{
		name:  strings.Replace(f.name, ".jsonl", "-again.jsonl", 1),
		lines: slices.Concat([]*line{f.lines[0], {event: snapshot}}, f.lines[split:]),
	})
	end := trace.Event{Kind: trace.KindEnd, At: snapshot.At}
	f.lines = append(f.lines[:split:split], &line{event: end})
}

// isStamped reports whether an entry was stamped in an open epoch.
func isStamped(e trace.Event) bool { return e.Stamp > 0 && e.OK }

// epochs returns the epochs that were opened, in order.
func (r *traceRun) epochs() []uint64 {
	var epochs []uint64
	for _, l := range r.logLines(trace.KindEpoch) {
		epochs = append(epochs, l.event.Epoch)
	}
	return epochs
}

// usedEpochs returns the epochs that have at least one stamped entry.
func (r *traceRun) usedEpochs() []uint64 {
	used := map[uint64]bool{}
	for _, l := range r.logLines(trace.KindEntry, isStamped) {
		used[l.event.Epoch] = true
	}
	return slices.DeleteFunc(r.epochs(), func(epoch uint64) bool { return !used[epoch] })
}

// timeCorruptions violate the rules for clocks and epochs.
var timeCorruptions = []corruption{
	{"T is a nanosecond behind the stamp", twin.Monotone,
		editLogged(trace.KindEntry, func(e *trace.Event) { e.T-- }, isStamped)},
	{"T goes back to the entry before the last", twin.Monotone, func(r *traceRun) []func() {
		entries := r.logLines(trace.KindEntry, isStamped)
		return forEach(entries[2:], func(l *line) {
			i := slices.Index(entries, l)
			r.change(l, func(e *trace.Event) { e.T = entries[i-2].event.T - 1 })
		})
	}},
	{"a stamp of another epoch counts", twin.EpochOnly, func(r *traceRun) []func() {
		epochs := r.epochs()
		return forEach(r.logLines(trace.KindEntry, isStamped), func(l *line) {
			r.change(l, func(e *trace.Event) {
				e.Epoch = epochs[(slices.Index(epochs, e.Epoch)+1)%len(epochs)]
			})
		})
	}},
	{"a stamp of the open epoch does not count", twin.EpochOnly,
		editLogged(trace.KindEntry, func(e *trace.Event) { e.OK = false }, isStamped)},
	{"a leader stamps without opening its epoch", twin.EpochOnly, repeatLogged(0, trace.KindEpoch)},
	{"a term goes back", twin.EpochOnly, func(r *traceRun) []func() {
		epochs := r.epochs()
		// The last epoch can have no stamped entries, so any epoch after the first qualifies.
		late := func(e trace.Event) bool { return isStamped(e) && e.Epoch > epochs[0] }
		return forEach(r.logLines(trace.KindEntry, late), func(l *line) {
			r.change(l, func(e *trace.Event) { e.Term = epochs[0] })
		})
	}},
	{"the cluster clock jumps at an election", twin.NeverFast, func(r *traceRun) []func() {
		epochs := r.usedEpochs()
		return forEach(epochs[1:], func(epoch uint64) {
			// Equivalently, real time jumps back for the proposals of that epoch.
			for _, p := range r.proposals(epoch) {
				p.event.At -= clockJump.Nanoseconds()
				p.event.First -= clockJump.Nanoseconds()
			}
		})
	}},
	{"a leader stamps 10 percent fast", twin.NeverFast, func(r *traceRun) []func() {
		var from []*line
		for _, epoch := range r.epochs() {
			all := r.proposals(epoch)
			from = append(from, slices.DeleteFunc(slices.Clone(all), func(p *line) bool {
				return all[len(all)-1].event.At-p.event.At < minFastClockSpan.Nanoseconds()
			})...)
		}
		return forEach(from, func(p *line) {
			start := p.event.At
			for _, p := range r.proposals(p.event.Epoch) {
				if e := &p.event; e.At > start {
					e.At = start + (e.At-start)*10/11
					e.First = min(e.First, start+(e.First-start)*10/11)
				}
			}
		})
	}},
	{"a roll is omitted", twin.Roll, repeatLogged(0, trace.KindRoll)},
	{"a roll comes twice", twin.Roll, repeatLogged(2, trace.KindRoll)},
	{"a roll is into the window after", twin.Roll,
		editLogged(trace.KindRoll, func(e *trace.Event) { e.Window++ })},
	{"a limit rolls that is not in force", twin.Roll,
		editLogged(trace.KindRoll, func(e *trace.Event) { e.Limit += unusedIDOffset })},
}

// proposals returns the proposals of an epoch's leader, in order.
func (r *traceRun) proposals(epoch uint64) (list []*line) {
	for _, at := range linesOf(r.nodes(), trace.KindPropose) {
		if at.line.event.Epoch == epoch {
			list = append(list, at.line)
		}
	}
	return list
}
