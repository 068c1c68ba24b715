package unreplicated

import (
	"maps"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/lease"
)

// This file keeps unspent leases from causing long denials. Holders report what they have leased
// ahead. If that would let a denied request in, or much sooner, the leader recalls it, and shortens
// the retry time until the holders have responded.

const (
	// RecallRetry is the longest retry time of a denial during a recall. A recall must save more than
	// that, unless the need is at least a largeShares-th of the limit: new leases would deny that
	// again at each retry.
	RecallRetry = time.Second
	largeShares = 8
	// recallWait is for how long clients await a recall instead of reporting the denial.
	recallWait = 100 * time.Millisecond
	// recallTimeout is after how long the credits of a holder that does not respond count as spent.
	recallTimeout = 5 * time.Second
)

// Holding is what a session may have left unspent of one limit, after a response.
type Holding struct {
	Session  lease.SessionID
	Revision uint64
	Limit    int
	// Standby is the part of Amount that the session keeps for its next non-blocking callers.
	Amount, Standby budget.Credits
	// Granted is the amount that the response has granted.
	Granted budget.Credits
}

// Shortfall is a denied need of an account.
type Shortfall struct {
	Session    lease.SessionID
	Account    AccountID
	Need       budget.Credits // includes what Class.Withheld describes
	RetryAfter time.Duration
	// Standby is lease.Ask.Standby. Prefetch says that no caller needs the credits yet.
	Standby, Prefetch bool
	// answered says that the denial was already sent, so followers will not relay a recall for it.
	answered bool
}

// Grant is what a session was granted of an account, and the need that it had stated.
type Grant struct {
	Session      lease.SessionID
	Account      AccountID
	Amount, Need budget.Credits
}

// Recall names a limit of a session, by its index.
type Recall struct {
	Session lease.SessionID
	Limit   int
}

// RecallState says what unspent leases mean for a denial.
type RecallState struct {
	// Unspent says that other sessions may have unspent credits, so a smaller need may fit.
	Unspent bool
	// Pending says that those were recalled, and Fresh that this was less than recallWait ago.
	Pending, Fresh bool
	// Remote says that this call has recalled a holder that has no stream to this node. A follower
	// notifies it when the denial is in the log.
	Remote bool
}

// Leads reports whether this node has an open epoch. It takes no lock.
func (w *Waitlist) Leads() bool {
	_, epoch := w.clock()
	return epoch != 0
}

// HasHoldings reports whether any session may have unspent credits. It takes no lock.
func (w *Waitlist) HasHoldings() bool { return !w.holdings.empty() }

// HasHoldingsOf reports whether any session may have unspent credits of one of the accounts.
func (w *Waitlist) HasHoldingsOf(accounts []AccountID) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, account := range accounts {
		if len(w.holdings.byAccount[account]) > 0 {
			return true
		}
	}
	return false
}

// RecordHoldings replaces the earlier reports of some sessions. The listener is nil if their client
// has no stream to this node.
func (w *Waitlist) RecordHoldings(l *Listener, holdings []Holding) {
	if len(holdings) == 0 {
		return
	}
	tx := w.begin()
	defer tx.end()
	var accounts []Account
	late := map[AccountID][]lease.SessionID{} // the holders with late reports
	for i, h := range holdings {
		if i == 0 || h.Session != holdings[i-1].Session {
			accounts = tx.view.Accounts(h.Session, h.Revision)
		}
		if h.Limit >= len(accounts) || accounts[h.Limit].Limit.Concurrent() { // see slotHolders
			continue
		}
		a := &accounts[h.Limit]
		r := registration{session: h.Session, listener: l, limit: h.Limit, amount: h.Amount,
			standby: h.Standby, until: tx.now.Add(a.Limit.MaxTTL())}
		switch old := w.holdings.byAccount[a.ID][h.Session]; {
		case h.Amount > 0:
			w.holdings.add(tx.view, a.ID, r)
			if h.Amount > max(old.amount, h.Granted) && w.leading && l != nil {
				r.until = tx.now.Add(recallWait)
				w.lateReports.add(tx.view, a.ID, r)
				late[a.ID] = append(late[a.ID], h.Session)
			}
		case old.recalled: // it stays for the denials that its return has overtaken
			old.amount, old.standby, old.until = 0, h.Standby, tx.now.Add(recallWait)
			w.holdings.add(tx.view, a.ID, old)
		case h.Standby > 0: // it will prefetch, and only known holders have their grants counted
			w.holdings.add(tx.view, a.ID, r)
		case old.returnsSpare: // the holder may lease its spare credits again at once
			old.until = min(old.until, tx.now.Add(recallWait))
			w.holdings.add(tx.view, a.ID, old)
		default: // its next request may prefetch at once, for example after a return of another limit
			r.until = tx.now.Add(recallWait)
			w.holdings.add(tx.view, a.ID, r)
		}
	}
	for account, holders := range late {
		tx.recheckDenials(account, holders)
	}
}

// requestHoldings has this node's clients report their holdings to a new leader.
func (tx *Tx) requestHoldings() {
	for _, holders := range tx.list.holdings.byAccount {
		for id, r := range holders {
			if r.listener != nil && !r.listener.closed && r.amount > 0 && tx.view.Now() < r.until {
				tx.again(r.listener, id)
			}
		}
	}
}

// expectPrefetch makes a session a known holder when its prefetch's denial ends. It asks again at
// once, and may get credits that were recalled for another request.
func (tx *Tx) expectPrefetch(account AccountID, denial registration) {
	r := tx.list.holdings.byAccount[account][denial.session]
	switch {
	case tx.now >= r.until:
		r = registration{session: denial.session, listener: denial.listener, limit: denial.limit}
	case r.amount > 0 || r.recalled: // a longer life would prolong an old report or a recall
		return
	}
	r.until = max(r.until, tx.now.Add(RecallRetry))
	tx.list.holdings.add(tx.view, account, r)
}

// QueueGrants takes the grants of a log entry while the caller holds the state's write lock, so no
// Tx sees that entry without them. The caller releases the lock, and calls CountGrants before it
// applies another entry.
func (w *Waitlist) QueueGrants(grants []Grant) { w.grants = grants }

// CountGrants counts the queued grants, unless a Tx has done so.
func (w *Waitlist) CountGrants() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.countGrantsLocked()
}

// countGrantsLocked raises the holdings of known holders by the queued grants. A denial may follow
// those before their responses are recorded. A need counts as spent, unless it may be that of a
// non-blocking caller, who has left. If it was a blocking one's, that costs one recall.
func (w *Waitlist) countGrantsLocked() {
	grants := w.grants
	w.grants = nil
	for _, g := range grants {
		if r, known := w.holdings.byAccount[g.Account][g.Session]; known {
			spent := min(max(0, g.Need-r.standby), g.Amount)
			r.amount = min(r.amount+g.Amount-spent, budget.MaxAmount)
			w.holdings.byAccount[g.Account][g.Session] = r
		}
	}
}

// RecallFor recalls the unspent credits that would end some denials early, and returns the state of
// each. Find returns the denials, and must not keep the view.
//
// A follower knows only its own clients, so it recalls their credits whether or not those suffice.
func (w *Waitlist) RecallFor(find func(View) []Shortfall) (states []RecallState) {
	tx := w.begin()
	defer tx.end()
	for _, s := range find(tx.view) {
		states = append(states, tx.recallFor(s))
	}
	return states
}

func (tx *Tx) recallFor(s Shortfall) (state RecallState) {
	limit, exists := tx.view.Limit(s.Account)
	worth := RecallRetry
	if s.Need*largeShares >= limit.Capacity() {
		worth = 0
	}
	if !exists || limit.Blocked || s.RetryAfter <= worth {
		return state
	}
	unspent, responded := tx.unspentFor(s, &state)
	if s.Prefetch || unspent == 0 && !responded {
		return state
	}
	with, without := tx.now, tx.view.ReadyAt(s.Account, s.Need, tx.now)
	if s.Need > unspent {
		with = tx.view.ReadyAt(s.Account, s.Need-unspent, tx.now)
	}
	holders := tx.list.holdings.byAccount[s.Account]
	switch {
	case without <= tx.now: // credits were returned since the denial, or it has another cause
		if state.Pending, state.Fresh = responded, responded; !anyReturnsSpare(holders, s) {
			return state
		}
	case tx.list.leading && without <= with.Add(worth):
		return state
	}
	for _, id := range slices.Sorted(maps.Keys(holders)) {
		r := holders[id]
		if id == s.Session || r.offers(s) == 0 {
			continue
		}
		if !r.recalled {
			r.recalled, r.at, r.until = true, tx.now, tx.now.Add(recallTimeout)
			holders[id] = r
			if state.Remote = state.Remote || r.listener == nil; r.listener != nil {
				notice := tx.noticeTo(r.listener)
				notice.Recalled = append(notice.Recalled, Recall{id, r.limit})
			}
		}
		state.Pending, state.Fresh = true, state.Fresh || tx.now.Sub(r.at) < recallWait
	}
	return state
}

func anyReturnsSpare(holders map[lease.SessionID]registration, s Shortfall) bool {
	for id, r := range holders {
		if r.returnsSpare && id != s.Session {
			return true
		}
	}
	return false
}

// unspentFor returns how many credits the other holders of an account may return, and whether one
// has just responded to a recall. It sets state.Unspent, and removes outdated reports.
func (tx *Tx) unspentFor(s Shortfall, state *RecallState) (unspent budget.Credits, responded bool) {
	for id, r := range tx.list.holdings.byAccount[s.Account] {
		switch {
		case tx.now >= r.until || r.isClosed() || !sessionExists(tx.view, s.Account, r):
			tx.list.holdings.remove(s.Account, id)
		case id != s.Session:
			unspent = min(unspent+r.offers(s), budget.MaxAmount)
			responded = responded || r.recalled && r.amount == 0
			state.Unspent = state.Unspent || r.amount > 0
		}
	}
	return unspent, responded
}

// offers returns how many of a holder's credits a shortfall may count on. Non-blocking callers do
// not take each other's standby credits, which would pass from process to process unused. A
// recheck cannot reach a holder that has no stream to this node.
func (r *registration) offers(s Shortfall) budget.Credits {
	if s.answered && r.listener == nil {
		return 0
	}
	if s.Standby {
		return max(0, r.amount-r.standby)
	}
	return r.amount
}

func holdsCredits(view View, account AccountID, r registration) bool {
	return view.Now() < r.until && sessionExists(view, account, r)
}
