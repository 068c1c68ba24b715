package unreplicated

import (
	"maps"
	"slices"

	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/lease"
)

// holders has the sessions of this node's clients that hold slots or spare credits, and have not
// been asked to return them since their last response.
type holders struct {
	byAccount map[AccountID]map[lease.SessionID]holder // none is empty
	count     int                                      // at most maxHolders
	// untilSweep counts down the registrations until outdated holders are removed.
	untilSweep int
}

type holder struct {
	listener *Listener
	spare    bool // it holds spare credits, not slots
}

const (
	// maxHolders bounds the holders. Further ones return what they hold when it expires or idles.
	maxHolders = MaxWaiting
	// minSweep is the least number of registrations between two sweeps.
	minSweep = 1024
)

// IsLow reports whether an account has so little left that spare credits are recalled.
func IsLow(l budget.Limit, left budget.Credits) bool { return 4*left < l.Bound() }

// HasSpares reports whether any client of this node holds spare credits.
func (w *Waitlist) HasSpares() bool { return w.spares.Load() > 0 }

// Recall notifies the holders of spare credits of accounts that have run low.
func (w *Waitlist) Recall(accounts []AccountID) {
	if len(accounts) == 0 {
		return
	}
	tx := w.begin()
	defer tx.end()
	for _, account := range accounts {
		tx.recall(account, 0)
	}
}

// recall notifies the holders of an account, except for the session that needs the credits.
func (tx *Tx) recall(account AccountID, except lease.SessionID) {
	all := tx.list.holders.byAccount[account]
	if len(all) == 0 {
		return
	}
	for _, id := range slices.Sorted(maps.Keys(all)) {
		if id == except {
			continue
		}
		if h := all[id]; tx.stillHolds(id, account, h) {
			tx.want(h.listener, id)
		}
		tx.forgetHolder(account, id)
	}
}

func (tx *Tx) want(l *Listener, id lease.SessionID) {
	notice := tx.noticeTo(l)
	notice.Wanted = append(notice.Wanted, id)
}

func (tx *Tx) stillHolds(id lease.SessionID, account AccountID, h holder) bool {
	slots, exists := tx.view.Slots(id)
	return exists && !h.listener.closed && (h.spare || slices.Contains(slots, account))
}

// registerHolder records what a session holds after a response, or recalls it at once if others
// already need it.
func (tx *Tx) registerHolder(l *Listener, reply *Reply) {
	id, wanted := reply.Session, false
	slots, _ := tx.view.Slots(id)
	for _, account := range slots {
		q := tx.list.queues[account]
		if q != nil && (len(q.entries) > 1 || q.entries[0].waiter.session != id) {
			wanted = true
		} else {
			tx.addHolder(account, id, holder{listener: l})
		}
	}
	if reply.Spare != 0 {
		for i, a := range tx.view.Accounts(id, reply.Revision) {
			switch {
			case reply.Spare&(1<<i) == 0:
			case IsLow(a.Limit, tx.view.Left(a.ID, tx.now)):
				wanted = true
			default:
				tx.addHolder(a.ID, id, holder{listener: l, spare: true})
			}
		}
	}
	if wanted {
		tx.want(l, id)
	}
}

func (tx *Tx) addHolder(account AccountID, id lease.SessionID, h holder) {
	all := &tx.list.holders
	if all.byAccount[account][id] == h {
		return
	}
	tx.forgetHolder(account, id)
	if all.untilSweep--; all.untilSweep < 0 {
		tx.sweepHolders()
	}
	if all.count >= maxHolders {
		return
	}
	if all.byAccount[account] == nil {
		all.byAccount[account] = map[lease.SessionID]holder{}
	}
	all.byAccount[account][id] = h
	all.count++
	if h.spare {
		tx.list.spares.Add(1)
	}
}

func (tx *Tx) forgetHolder(account AccountID, id lease.SessionID) {
	all := &tx.list.holders
	h, ok := all.byAccount[account][id]
	if !ok {
		return
	}
	if delete(all.byAccount[account], id); len(all.byAccount[account]) == 0 {
		delete(all.byAccount, account)
	}
	all.count--
	if h.spare {
		tx.list.spares.Add(-1)
	}
}

// sweepHolders removes the holders that have ended or hold nothing. Its cost per registration is
// constant.
func (tx *Tx) sweepHolders() {
	all := &tx.list.holders
	for account, sessions := range all.byAccount {
		for id, h := range sessions {
			if !tx.stillHolds(id, account, h) {
				tx.forgetHolder(account, id)
			}
		}
	}
	all.untilSweep = max(minSweep, all.count)
}
