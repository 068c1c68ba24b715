package explore

import (
	"fmt"
	"math/bits"
)

// clockModel is ClusterClock for one configuration.
type clockModel struct {
	p clockParams
	r clockRules
}

// lMax is the fastest clock.
func (m *clockModel) lMax() int { return m.p.Rate[len(m.p.Rate)-1] }

// quorums are the majorities of the servers, as sets of bits.
var quorums = func() []uint {
	var list []uint
	for q := range uint(1) << clockServers {
		if 2*bits.OnesCount(q) > clockServers {
			list = append(list, q)
		}
	}
	return list
}()

func in(q uint, i int) bool { return q>>i&1 == 1 }

// The actions of ClusterClock.
const (
	cTick = iota
	cElect
	cReady
	cRead
	cAppend
	cCommit
	cRestart
	cCopy
	cStore
	cReboot
)

func nameClock(a Action) string {
	names := [...]string{"Tick", "Elect", "Ready", "Read", "Append_", "Commit", "Restart", "Copy",
		"Store", "Reboot"}
	switch k := a.kind(); k {
	case cTick:
		return names[k]
	case cCopy:
		l, f := a.whom()/clockServers, a.whom()%clockServers
		return fmt.Sprintf("%s(s%d, s%d)", names[k], l+1, f+1)
	default:
		return fmt.Sprintf("%s(s%d)", names[k], a.whom()+1)
	}
}

type clockEmit = func(Action, clockState)

// next emits every successor of s.
func (m *clockModel) next(s clockState, emit clockEmit) {
	m.tick(&s, emit)
	for i := range s.Srv {
		m.elect(&s, i, emit)
		m.ready(&s, i, emit)
		m.read(&s, i, emit)
		m.append(&s, i, emit)
		m.commit(&s, i, emit)
		m.store(&s, i, emit)
		m.restart(&s, i, emit)
		for f := range s.Srv {
			m.copyLog(&s, i, f, emit)
		}
	}
}

// tick is one tick of real time: every clock advances by some rate of its own.
func (m *clockModel) tick(s *clockState, emit clockEmit) {
	if int(s.Now) >= m.p.MaxNow {
		return
	}
	combinations := 1
	for range clockServers {
		combinations *= len(m.p.Rate)
	}
	for i := range combinations {
		to := *s
		to.Now++
		digits := i
		for j := range to.Srv {
			v, rate := &to.Srv[j], int8(m.p.Rate[digits%len(m.p.Rate)])
			v.Age += rate
			if v.Ready {
				v.Clock += rate
			}
			if v.Disk.Boot {
				v.Disk.Age += rate
			}
			digits /= len(m.p.Rate)
		}
		emit(act(cTick, 0), to)
	}
}

// elect: i wins the votes of some quorum, and appends its barrier.
func (m *clockModel) elect(s *clockState, i int, emit clockEmit) {
	if int(s.Srv[i].Log.Len) >= m.p.MaxLen {
		return
	}
	for _, q := range quorums {
		t, ok := m.votes(s, i, q)
		if !ok {
			continue
		}
		to := *s
		for j := range to.Srv {
			if in(q, j) {
				to.Srv[j].Term = t
				to.Srv[j].stop()
			}
		}
		v := &to.Srv[i]
		v.Lead = true
		v.Log.push(clockEntry{Term: t, Epoch: t, Bar: true})
		emit(act(cElect, i), to)
	}
}

// votes returns the term in which quorum q may elect i: one in which no server outside of q
// has voted yet.
func (m *clockModel) votes(s *clockState, i int, q uint) (term int8, ok bool) {
	if !in(q, i) {
		return 0, false
	}
	for j := range s.Srv {
		if in(q, j) {
			term = max(term, s.Srv[j].Term+1)
			if !s.Srv[i].Log.upToDate(&s.Srv[j].Log) {
				return 0, false
			}
		}
	}
	for j := range s.Srv {
		if s.Srv[j].Term == term && !in(q, j) {
			return 0, false
		}
	}
	return term, int(term) <= m.p.MaxTerm
}

// ready: leader i's barrier is committed, and it sets its clock.
func (m *clockModel) ready(s *clockState, i int, emit clockEmit) {
	v := &s.Srv[i]
	if !v.Lead || v.Ready || s.Done.last().Term != v.Term {
		return
	}
	for _, c := range m.onReady(s, v) {
		to := *s
		to.Srv[i].Ready, to.Srv[i].Clock = true, c
		emit(act(cReady, i), to)
	}
}

// read: a request has arrived; the leader reads its clock for the stamp ...
func (m *clockModel) read(s *clockState, i int, emit clockEmit) {
	v := &s.Srv[i]
	if !v.Lead || !v.Ready || v.Hand != (hand{}) {
		return
	}
	to := *s
	to.Srv[i].Hand = hand{Epoch: v.Term, Stamp: v.Clock, Read: s.Now}
	emit(act(cRead, i), to)
}

// append: ... and appends the command, maybe much later, if it is a leader then.
func (m *clockModel) append(s *clockState, i int, emit clockEmit) {
	v := &s.Srv[i]
	if !v.Lead || v.Hand == (hand{}) || int(v.Log.Len) >= m.p.MaxLen {
		return
	}
	to := *s
	to.Srv[i].Log.push(clockEntry{
		Term: v.Term, Epoch: v.Hand.Epoch, Stamp: v.Hand.Stamp, Read: v.Hand.Read, Append: s.Now,
	})
	to.Srv[i].Hand, to.Srv[i].Age = hand{}, m.r.OnReceive(v)
	emit(act(cAppend, i), to)
}

// copyLog: leader l's log replaces f's.
func (m *clockModel) copyLog(s *clockState, l, f int, emit clockEmit) {
	from, v := &s.Srv[l], &s.Srv[f]
	if !from.Lead || f == l || v.Term > from.Term || v.Log == from.Log {
		return
	}
	to := *s
	w := &to.Srv[f]
	w.Log, w.Term = from.Log, from.Term
	w.stop()
	for i, e := range from.Log.Entries[:from.Log.Len] {
		if head := from.Log.head(int8(i + 1)); !e.Bar && !head.prefixOf(&v.Log) {
			w.Age = m.r.OnReceive(v)
		}
	}
	emit(act(cCopy, l*clockServers+f), to)
}

// commit: a quorum has acknowledged an entry of leader i's own term, and all before it, in that
// term. Each quorum counts as a step of its own, as it does in TLC.
func (m *clockModel) commit(s *clockState, i int, emit clockEmit) {
	v := &s.Srv[i]
	if !v.Lead {
		return
	}
	for n := s.Done.Len + 1; n <= v.Log.Len; n++ {
		if v.Log.Entries[n-1].Term != v.Term {
			continue
		}
		head := v.Log.head(n)
		var have uint
		for j := range s.Srv {
			if s.Srv[j].Term == v.Term && head.prefixOf(&s.Srv[j].Log) {
				have |= 1 << j
			}
		}
		for _, q := range quorums {
			if q&^have == 0 {
				to := *s
				to.Done = head
				emit(act(cCommit, i), to)
			}
		}
	}
}

// store: server i writes its reading. A crash may come between an entry and this step.
func (m *clockModel) store(s *clockState, i int, emit clockEmit) {
	v, others := &s.Srv[i], 0
	for j := range s.Srv {
		if j != i && s.Srv[j].Disk != (storedReading{}) {
			others++
		}
	}
	reading := storedReading{Age: v.Age, Index: v.Log.Len, Term: v.Log.last().Term, Boot: true}
	if v.Log.Len > 0 && others < m.p.MaxStored && v.Disk != reading {
		to := *s
		to.Srv[i].Disk = reading
		emit(act(cStore, i), to)
	}
}

// restart emits the restart of server i, and its reboot, which gives the clock a new origin.
func (m *clockModel) restart(s *clockState, i int, emit clockEmit) {
	disk := s.Srv[i].Disk
	if to := m.start(s, i, disk); to != *s {
		emit(act(cRestart, i), to)
	}
	if disk.Boot {
		disk.Boot, disk.Age = false, int8(m.p.Jump)
		emit(act(cReboot, i), m.start(s, i, disk))
	}
}

// start returns the state in which a new process of server i has found its log and disk.
func (m *clockModel) start(s *clockState, i int, disk storedReading) clockState {
	to := *s
	v := &to.Srv[i]
	v.stop()
	v.Disk, v.Hand, v.Age = disk, hand{}, 0
	if m.r.SameBoot(v) && m.r.SameLog(v) {
		v.Age = disk.Age
	}
	return to
}
