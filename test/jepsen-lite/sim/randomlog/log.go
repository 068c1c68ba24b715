package randomlog

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/trace"
)

// log is random commands to one State, which records what it applies.
type log struct {
	r        *rand.Rand
	s        *fsm.State
	again    *fsm.State // replays it all
	record   *trace.Writer
	index    uint64
	b        budget.Budget
	rev      uint64
	users    []*user
	jobs     []fsm.Reserve // the latest reservations
	number   uint64        // of them
	errands  bool
	changes  int // in a row, at most
	slots    bool
	calendar bool
	extends  bool
	credits  bool
	plans    bool
	firstHit bool
	wait     func() int64
	broken   error
	now      int64 // real time, which runs like cluster time
	// partsStep, if set, may take a step with parts in place of the usual ones.
	partsStep func() bool

	parent lease.SessionID // 0: none is open
	opens  []lease.Request // the latest opening requests, to be sent again
	serial uint64
}

// user is a session and what it was granted.
type user struct {
	id     lease.SessionID
	key    string
	seq    uint64
	lives  []uint64 // of the limits, as it was told; nil: it has ended its leases of them
	grants []lease.Grant
}

const (
	// steps is the length of a log. Most steps are one command.
	steps = 300
	// maxGrants is how many of a session's leases are remembered to be returned, in time or late.
	maxGrants = 8
	// maxUsers is how many sessions are in use.
	maxUsers = 6
)

// play applies the commands of a log to a new state, whose events go to record.
func (l *log) play(seed uint64) error {
	l.s.Apply(1, 1, fsm.Entry{Open: true})
	l.again.Apply(1, 1, fsm.Entry{Open: true})
	if n := l.r.IntN(6); n < 4 || l.extends { // old rules are upgraded on the way, or never
		l.upgrade()
		if n == 0 || n == 1 && !l.extends { // a restore can close long windows for the whole log
			id := strings.Repeat("ab", fsm.BackupIDLen/2)
			l.do(0, fsm.Command{TakeOver: &fsm.TakeOver{Backup: id,
				Removed: []fsm.Removed{{Out: time.Second}}}})
		}
	}
	if l.calendar {
		l.setCalendar()
	}
	l.replace()
	for i := range steps {
		if l.partsStep == nil || !l.partsStep() {
			l.step()
		}
		if i%(1+steps/8) == int(seed%16) {
			l.record.Rotate(l.s.Preamble)
			if err := l.record.Flush(); err != nil {
				return err
			}
		}
	}
	if l.broken == nil && l.s.Hash() != l.again.Hash() {
		l.broken = errors.New("a replay comes to another state")
	}
	return nil
}

// do applies one command after a wait. A second replica, which is never restored from a snapshot,
// reads it as the log has it, and must come to the same.
func (l *log) do(wait int64, c fsm.Command) fsm.Result {
	if !l.s.Version().CanServe() && needsUpgrade(c) {
		l.do(wait, fsm.Command{}) // which is invalid, so only the time passes
		return fsm.Result{Code: fsm.CodeVersion}
	}
	l.index++
	l.now += wait
	e := fsm.Entry{Epoch: 1, Stamp: l.s.T() + budget.Instant(wait), Commands: []fsm.Command{c}}
	res := l.s.Apply(l.index, 1, e)[0]
	err := fsm.Check(l.s)
	if err == nil {
		err = l.replay(e)
	}
	if err != nil && l.broken == nil {
		l.broken = fmt.Errorf("entry %d: %w", l.index, err)
	}
	return res
}

// needsUpgrade reports whether no leader could have logged c at version 1, where some logs begin.
func needsUpgrade(c fsm.Command) bool {
	return c.Credit != nil || c.SetKeys != nil || c.Reserve != nil || c.Settle != nil ||
		c.SetLimit != nil && c.SetLimit.Block || c.PutBudget != nil && c.PutBudget.Budget.Paced()
}

func (l *log) replay(e fsm.Entry) error {
	data, err := fsm.EncodeEntry(e)
	if err != nil {
		return err
	}
	if e, err = fsm.DecodeEntry(data); err != nil {
		return err
	}
	l.again.Apply(l.index, 1, e)
	if l.again.Digest() != l.s.Digest() {
		return fmt.Errorf("a replay answers otherwise: %+v", e)
	}
	return nil
}

// pause draws a time: none, or a part of a window, or several.
func (l *log) pause() int64 {
	span := int64(l.b.Limits[l.r.IntN(len(l.b.Limits))].Span())
	scales := []int64{1, 2, span/7 + 1, span + 1, 3*span + 1, 40*span + 1}
	return l.r.Int64N(scales[min(l.r.IntN(8), len(scales)-1)])
}

func (l *log) step() {
	if l.calendar && l.r.IntN(6) == 0 {
		l.correct()
		return
	}
	if l.credits && l.r.IntN(8) == 0 {
		l.credit()
		return
	}
	if l.plans && l.r.IntN(10) == 0 {
		l.setKey()
		return
	}
	if l.errands && l.r.IntN(4) == 0 {
		l.errand()
		return
	}
	if l.b.Keyed && l.s.Version() == fsm.LatestVersion && l.r.IntN(10) == 0 {
		l.openChild()
		return
	}
	switch n := l.r.IntN(46); {
	case n < 22:
		l.ask()
	case n < 30:
		l.giveBack()
	case n < 35:
		for range 1 + l.r.IntN(l.changes) {
			l.change()
		}
	case n < 36:
		l.replace()
	case n < 37:
		l.do(l.wait(), fsm.Command{DeleteBudget: &fsm.DeleteBudget{Name: "b"}})
		l.put(l.b)
	case n < 38:
		l.restart()
	case n < 40:
		l.open()
	case n < 43:
		l.set()
	case n < 44:
		l.conflicts()
	case n < 45:
		if !l.errands { // which are about credits, and not about what a bucket was long ago
			l.flurry()
		}
	case l.r.IntN(8) == 0:
		l.upgrade()
	}
}

// upgrade puts the latest rules in force, if they are not.
func (l *log) upgrade() {
	l.do(0, fsm.Command{Upgrade: &fsm.Upgrade{Version: fsm.LatestVersion,
		Cluster: strings.Repeat("ab", fsm.ClusterIDLen/2)}})
}

// keys are those of accounts. The state remembers which client has made those of the last one.
var keys = [...]string{"k0", "k1", "k136"}

// client returns one of two clients, or 0, which names none.
func (l *log) client() uint64 {
	if !l.s.Version().CanServe() {
		return 0
	}
	return l.index % 3
}

// open adds a session, in the place of another one if there are many.
func (l *log) open() {
	key := ""
	if l.b.Keyed {
		key = keys[l.r.IntN(len(keys))]
	}
	res := l.do(l.wait(), fsm.Command{OpenSession: &fsm.OpenSession{Budget: "b", Key: key,
		Client: l.client()}})
	if res.Code != fsm.CodeDone {
		return
	}
	if len(l.users) == maxUsers {
		l.users = slices.Delete(l.users, 0, 1)
	}
	l.users = append(l.users, &user{id: res.Session, key: key, lives: res.Lives})
}

// ask acquires of some limits, or retries.
func (l *log) ask() {
	if len(l.users) == 0 {
		l.open()
		return
	}
	u := l.users[l.r.IntN(len(l.users))]
	if l.r.IntN(8) > 0 {
		u.seq++
	}
	l.acquire(u, l.asks(u))
}

// asks draws the asks of a request.
func (l *log) asks(u *user) (asks []lease.Ask) {
	for i, limit := range l.b.Limits {
		if l.r.IntN(3) > 0 {
			need := budget.Credits(l.r.Int64N(int64(limit.Bound()) + 1))
			if l.r.IntN(2) == 0 {
				need = budget.Credits(l.r.IntN(2))
			}
			a := lease.Ask{Limit: i, Need: need, Want: max(1, need) + budget.Credits(l.r.IntN(50))}
			if limit.Kind == budget.KindSlots && len(u.grants) > 0 && l.r.IntN(3) > 0 {
				l.keep(u, &a)
			}
			l.timed(&a, limit)
			asks = append(asks, a)
		}
	}
	return asks
}

// keep makes an ask a heartbeat: of a lease that is there, or is over, or is of another limit.
func (l *log) keep(u *user, a *lease.Ask) {
	g := u.grants[l.r.IntN(len(u.grants))]
	a.Lease, a.Keep = g.Lease, max(1, g.Amount-budget.Credits(l.r.IntN(3)-1))
	a.Keep = min(budget.MaxSlotHolders, a.Keep)
	if l.r.IntN(2) == 0 {
		a.Need, a.Want = 0, 0
	}
}

// acquire sends one request, and forgets a session that is not known any more.
func (l *log) acquire(u *user, asks []lease.Ask) {
	r := &lease.Request{Session: u.id, Seq: max(1, u.seq), Revision: l.rev, Asks: asks}
	if l.r.IntN(4) == 0 { // of limits that may have been replaced since
		r.Ended, u.lives = u.lives, nil
	}
	wait := l.wait()
	if r.Spent = l.reports(u); len(r.Spent) > 0 {
		wait = min(wait, l.wait())
	}
	res := l.do(wait, fsm.Command{Acquire: r})
	if len(res.Lives) > 0 {
		u.lives = res.Lives
	}
	if res.Code == fsm.CodeChanged { // somebody has set a limit, or that is over
		l.rev = res.Revision
	}
	if res.Code == fsm.CodeUnknownSession {
		l.users = slices.DeleteFunc(l.users, func(v *user) bool { return u == v })
	}
	u.grants = append(u.grants, res.Grants...)
	u.grants = u.grants[max(0, len(u.grants)-maxGrants):]
}

// giveBack returns a part of a lease: the first time, again, in its window or late.
func (l *log) giveBack() {
	if len(l.users) == 0 {
		return
	}
	u := l.users[l.r.IntN(len(l.users))]
	if len(u.grants) == 0 {
		return
	}
	g := u.grants[l.r.IntN(len(u.grants))]
	back := lease.Return{Lease: g.Lease, Window: g.Window,
		Amount: 1 + budget.Credits(l.r.Int64N(int64(g.Amount)))}
	if g.Timed && l.r.IntN(2) == 0 {
		back.Keep = budget.Credits(l.r.Int64N(int64(g.Amount-back.Amount) + 1))
	}
	l.do(min(l.wait(), l.wait()), fsm.Command{Return: &fsm.Return{Session: u.id,
		Close: l.r.IntN(20) == 0, Returns: []lease.Return{back}}})
}

// restart replaces the state by what its snapshot restores.
func (l *log) restart() {
	var data bytes.Buffer
	if err := l.s.Snapshot(&data); err != nil {
		panic(err) // a buffer takes everything
	}
	s, err := fsm.Restore(&data, l.record.Record)
	if err != nil {
		panic(fmt.Sprintf("randomlog: a snapshot cannot be restored: %v", err))
	}
	l.s = s
}
