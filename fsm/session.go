package fsm

import (
	"fmt"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/calendar"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/fsm/internal/usage"
	"github.com/leased-io/leased/internal/shadow"
	"github.com/leased-io/leased/lease"
)

// session is one incarnation of a holder. Its exported fields are in snapshots.
type session struct {
	ID     lease.SessionID `cbor:"1,keyasint"`
	Budget string          `cbor:"2,keyasint"`
	// Key is the label "key" if the session has no other label, and "" otherwise.
	Key string `cbor:"3,keyasint,omitempty"`
	// Seq is the number of the last request that was decided for good, and Decided the decision: see
	// the package comment. Seq is 0 before the first.
	Seq     uint64   `cbor:"4,keyasint,omitempty"`
	Decided decision `cbor:"5,keyasint"`
	// Touched is when the last command of the session took effect. Commands that were refused as
	// malformed, as stale or for their epoch do not count.
	Touched budget.Instant `cbor:"6,keyasint"`
	// Asked has the limits that the session asked, at most budget.MaxLimits, each with the window in
	// which it did so last.
	Asked []limitRecord `cbor:"7,keyasint,omitempty"`
	// Leases has what the session may still return, oldest first: at most MaxSessionLeases.
	Leases []ledger.Lease `cbor:"8,keyasint,omitempty"`
	// Labels are what the keys of accounts are made of. They are nil if Key says all.
	Labels budget.Labels `cbor:"9,keyasint,omitempty"`
	// Priority counts where tenants share an account.
	Priority budget.Priority `cbor:"11,keyasint,omitempty"`
	// Client is that of OpenSession.
	Client uint64 `cbor:"12,keyasint,omitempty"`
	// Owner is that of OpenSession.
	Owner string `cbor:"13,keyasint,omitempty"`
	// Parent and Serial are those of the request that opened a child session, and 0 otherwise. A child
	// may outlive its parent.
	Parent lease.SessionID `cbor:"14,keyasint,omitempty"`
	Serial uint64          `cbor:"15,keyasint,omitempty"`
	// Family is set if this is a parent session.
	Family *family `cbor:"16,keyasint,omitempty"`
	// Source is that of OpenSession, shared through sessionLRU.sources. A child session has none.
	Source *Source `cbor:"17,keyasint,omitempty"`
	// Amount is that of OpenSession.
	Amount budget.Credits `cbor:"18,keyasint,omitempty"`
	// Completed says that the state machine has added a placeholder label. Such a session ends when
	// the label is no longer optional. A placeholder that the client has sent is an ordinary value.
	Completed bool `cbor:"19,keyasint,omitempty"`

	// reserves is true if the session stands for a reservation: see reservation.session.
	reserves  bool
	listIndex int32 // in sessionLRU.list; it shares a word with Completed and reserves
	// pruned is the ledger's Endings at the time when every lease in Leases could be returned. It is 0
	// if some lease may have ended since then.
	pruned uint64

	// The fields below belong to sessionLRU. Of these, a snapshot that is being written reads
	// touchedSeq alone.

	older, newer *session
	touchedSeq   uint64 // is larger the later the session was touched
}

// limitRecord tracks a session's use of one limit. It records the window in which the session was
// last counted as a holder, or -1 if it has only held parts.
type limitRecord struct {
	Limit  uint64        `cbor:"1,keyasint"` // the serial number
	Window budget.Window `cbor:"2,keyasint"`
	// Charged is what the session was granted in that window and has not returned: see recordCharge.
	Charged budget.Credits `cbor:"3,keyasint,omitempty"`
	// Metered is the session's net usage of the limit in the usage history, and Hour that of its last
	// grant.
	Metered budget.Credits `cbor:"4,keyasint,omitempty"`
	Hour    usage.Hour     `cbor:"5,keyasint,omitempty"`
	// Parts says that the session has held parts of the limit.
	Parts bool `cbor:"6,keyasint,omitempty"`
	// Deadline is until when calendar leaps wait for the session's leases, or 0: see countLease.
	Deadline calendar.Deadline `cbor:"7,keyasint,omitempty"`
	// HeldBelow is the last lease.Ask.HeldBelow, adjusted for later grants and returns, or 0.
	HeldBelow budget.Credits `cbor:"8,keyasint,omitempty"`
	// Carried is set if a reset has left credits of the session's leases charged: see reset.go.
	Carried *carriedCredits `cbor:"9,keyasint,omitempty"`
	// row is where the session's account was in the limit's table: see ledger.Limit.Hint.
	row int32
}

// expires returns when the session ends if no other command of it comes.
func (ss *session) expires() budget.Instant { return ss.Touched.Add(SessionTTL) }

// newSession returns the session that c asks for, without a number, and what it draws on. The code
// of refused is 0 unless the budget does not take it.
func (s *State) newSession(c *OpenSession) (ss *session, at scope, refused Result) {
	ss = &session{Budget: c.Budget, Priority: c.Priority, Client: c.Client, Owner: c.Owner,
		Source: c.Source, Amount: c.Amount, Touched: s.t}
	ss.setKey(c.Key, c.Labels)
	at, refused = s.resolve(ss)
	if refused.Code == CodeKeyNotAllowed && ss.completeLabels(s.budgets[ss.Budget]) {
		at, refused = s.resolve(ss)
	}
	return ss, at, refused
}

// setKey sets Key and Labels in their canonical form.
func (ss *session) setKey(key string, labels budget.Labels) {
	ss.Key, ss.Labels = key, labels
	if key, only := labels.Key(); only {
		ss.Key, ss.Labels = key, nil
	}
}

// resolve returns what a new session draws on. The code of refused is 0 unless the budget does not
// take the session.
func (s *State) resolve(ss *session) (at scope, refused Result) {
	p := s.budgets[ss.Budget]
	at, err := ss.scope(p)
	switch {
	case p == nil:
		refused = Result{Code: CodeUnknownBudget}
	case !ss.fits(p):
		refused = Result{Code: CodeKeyNotAllowed, Detail: ss.keyProblem(p)}
	case err != nil:
		refused = Result{Code: CodeKeyNotAllowed, Detail: err.Error()}
	case ss.Amount != 0 && !p.takesAmounts():
		refused = Result{Code: CodeInvalid, Detail: fmt.Sprintf(
			"amount: is %d, must be 0 for a budget without a fixed or sliding window", ss.Amount)}
	}
	return at, refused
}

// openSession starts a session.
func (s *State) openSession(c *OpenSession) Result {
	if c.Parent {
		return s.openParent(c)
	}
	ss, at, refused := s.newSession(c)
	if refused.Code == 0 {
		refused = s.refuseSession(c.Client)
	}
	if refused.Code != 0 {
		return refused
	}
	s.last.Session++
	ss.ID = s.last.Session
	s.addSession(ss)
	s.emitSession(ss, &at, 0)
	res := s.limitsResult(CodeDone, &at)
	res.Session = ss.ID
	return res
}

// addSession adds a session to all tables, as the most recently touched one.
func (s *State) addSession(ss *session) {
	s.sessions[ss.ID] = ss
	s.lru.add(ss)
	s.countSession(ss, 1)
	if ss.Parent != 0 {
		s.indexChild(ss)
	}
}

// session returns the session with an id and what it draws on, or nil if there is no such session.
// If its budget is gone, the scope has no hierarchy. A session whose labels no longer fit its
// budget, or one above it, ends here: its holder has to open another one, and learns then what is
// wrong.
func (s *State) session(id lease.SessionID) (*session, scope) {
	ss := s.liveSession(id)
	if ss == nil {
		return nil, scope{}
	}
	at, fits := s.scopeOf(ss)
	if !fits {
		s.endSession(ss, false)
		return nil, scope{}
	}
	return ss, at
}

// liveSession returns the session with an id, or nil if there is none or it has expired.
func (s *State) liveSession(id lease.SessionID) *session {
	if ss := s.sessions[id]; ss != nil && ss.expires() > s.t {
		return ss
	}
	return nil
}

// scopeOf returns what a session draws on, and whether it still fits its budget. The scope of a
// parent session has no keys.
func (s *State) scopeOf(ss *session) (at scope, fits bool) {
	p := s.budgets[ss.Budget]
	switch {
	case p == nil:
		return scope{}, true
	case ss.Family != nil:
		return scope{hierarchy: p.hierarchy}, p.Keyed && p.Template == ss.Family.Template
	}
	at, err := ss.scope(p)
	return at, err == nil && (ss.fits(p) || p.Keyed && s.holdsSlots(ss)) &&
		(!ss.Completed || shadow.CompleteSorted(p.hierarchy.levels, ss.labels()) != nil)
}

// touch puts off the end of a session, and returns the session for writing.
func (s *State) touch(ss *session) *session {
	ss = s.writable(ss)
	ss.Touched = s.t
	s.lru.touch(ss)
	return ss
}

// writable returns a session for writing: a snapshot may still be reading the old one. Whatever
// changes a session calls this or touch first.
func (s *State) writable(ss *session) *session {
	if own := s.lru.writable(ss); own != ss {
		ss, s.sessions[ss.ID] = own, own
	}
	return ss
}

// maxExpired bounds the expired sessions that one entry ends, which takes some milliseconds. It is
// as many as an entry can open. So those that are left over never fill the table, and until they
// end they are answered like unknown ones.
const maxExpired = MaxCommands

// expireSessions ends the sessions that have expired. If there are very many, it leaves the rest to
// the next entries.
func (s *State) expireSessions() {
	left := s.bounds.expired
	s.expiryBacklog = false
	for ss := s.lru.oldest; ss != nil && ss.expires() <= s.t; ss = s.lru.oldest {
		if left == 0 {
			s.expiryBacklog = true
			return
		}
		left--
		s.endSession(ss, false)
	}
}

// closeSession ends a writable session whose holder spends nothing any more.
func (s *State) closeSession(ss *session) {
	s.ledger.ReleaseParts(ss.Budget, ss.ID, nil)
	if s.version.has(featureRetiredLimits) {
		s.settleAll(ss)
	}
	switch {
	case ss.Family != nil:
		s.endChildren(ss)
	case ss.Parent != 0, s.version.has(featureClosedHolders) && (ss.Key != "" || len(ss.Labels) > 0):
		s.uncountHolder(ss)
	}
	s.endSession(ss, true)
}

// uncountHolder reverses countHolder for the session of a key that is closed, or was never started.
// A key may open a session for every request, so its accounts would otherwise count requests as
// holders, and each holder's share would shrink to nothing.
func (s *State) uncountHolder(ss *session) {
	for _, m := range ss.Asked {
		if l := s.ledger.Limit(m.Limit); l != nil && !l.Retired() && l.Window() == m.Window {
			l.SetRowHint(m.row)
			l.UncountHolder(s.accountKey(ss, l), ss)
		}
	}
}

// endSession forgets a session. What its leases still hold counts as spent.
func (s *State) endSession(ss *session, closed bool) {
	if !closed { // no confirmation can follow
		s.markUncertain(&s.usage, ss, s.ledger.Limit)
	}
	for _, h := range ss.Leases {
		s.ledger.WriteOff(h)
	}
	delete(s.sessions, ss.ID)
	s.lru.remove(ss)
	s.countSession(ss, -1)
	if ss.Parent != 0 {
		s.unindexChild(ss)
	}
	s.emitSessionEnd(ss, closed)
	s.endBatches(ss.ID, closed)
}

// fits reports whether the session's labels are those that a budget makes its keys of.
func (ss *session) fits(p *policy) bool {
	if p.Template == "" && ss.Labels == nil && !p.hierarchy.sharedBy("key") {
		return p.Keyed == (ss.Key != "")
	}
	return p.template.Fits(p.hierarchy.withoutSharingLabels(ss.labels())) == nil
}

// keyProblem says why the session's labels do not fit a budget.
func (ss *session) keyProblem(p *policy) string {
	switch {
	case p.Template != "" || len(ss.Labels) > 0:
		return p.template.Fits(p.hierarchy.withoutSharingLabels(ss.labels())).Error()
	case p.Keyed:
		return "key: is empty, and the budget has keys"
	}
	return unexpectedKey(ss.Key)
}

// unexpectedKey returns the Detail for a key that is sent to a budget without keys.
func unexpectedKey(key string) string {
	return "key: is " + budget.Quote(key) + ", and the budget has no keys"
}

// keyIn returns the key of the session's accounts in a budget of its hierarchy.
func (ss *session) keyIn(p *policy) (string, error) {
	return ss.keyBy(p.Keyed, p.Template != "", &p.template)
}

// keyBy returns the session's key under a template. Custom is false for the default template.
func (ss *session) keyBy(keyed, custom bool, t *budget.Template) (string, error) {
	switch {
	case !keyed:
		return "", nil
	case !custom && ss.Labels == nil: // the usual case
		return ss.Key, nil
	}
	return t.Key(ss.labels())
}

// labels returns the session's labels, with the one that is kept in Key.
func (ss *session) labels() budget.Labels {
	if ss.Key != "" {
		return budget.Labels{{Name: "key", Value: ss.Key}}
	}
	return ss.Labels
}
