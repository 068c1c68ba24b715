package fsm

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/batches"
	"github.com/leased-io/leased/fsm/internal/cow"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/fsm/internal/unreplicated"
	"github.com/leased-io/leased/fsm/internal/usage"
	"github.com/leased-io/leased/internal/direct"
)

// decider decides the items of one batch. It holds no replicated state: a State keeps one only to
// reuse its buffers, so that an item allocates nothing.
type decider struct {
	s     *State
	batch *direct.Batch
	text  string         // a copy of batch.Items, of which the keys are substrings
	t     budget.Instant // the time of the decisions
	// sessions has an element for each of the batch's sessions. The limits of session i begin at
	// limits[firstLimit[i]].
	sessions   []batchSession
	firstLimit []int
	limits     []batchLimit
	// These are what is left of the batch's lists.
	reserved   []direct.Reserved
	forbidden  []int
	laterHolds []direct.Hold

	// These fields describe the current item. Draws has an element for each of its costs.
	items     direct.ItemReader
	item      int
	parts     []direct.Part
	draws     []draw
	itemHolds []direct.Hold
	answer    direct.Answer

	// These fields collect the outcome of the batch.
	answers, charges []byte
	terms            []batches.Terms
	holds            []batches.Hold
	denials          []DeniedItem

	prefetcher cow.Prefetcher
}

// batchLimit is a limit of one of a batch's sessions.
type batchLimit struct {
	ledger.Direct
	policy *policy
	terms  int // the latest index in decider.terms, or -1 before the first charge
}

// draw is one cost of an item.
type draw struct {
	ledger.Draw
	limit *batchLimit
	part  int
	// waivable and keyBlocked are set only if the item is denied: see scope.isWaivable.
	waivable, keyBlocked bool
	// repeated is true if an earlier draw of the item charges the same account.
	repeated bool
	// held is true if a hold charges it.
	held bool
}

// start prepares an empty decider for a batch that is decided at t. The caller then adds the
// batch's sessions in order, and calls decideItem or peekItem after each call of next.
func (d *decider) start(s *State, b *direct.Batch, t budget.Instant) {
	d.s, d.batch, d.t, d.reserved, d.forbidden, d.item = s, b, t, b.Reserved, b.Forbidden, -1
	d.text, d.laterHolds = string(b.Items), b.Holds
	d.items.Reset(d.text)
}

// addSession adds the batch's next session, whose budget exists.
func (d *decider) addSession(ss *session, sc *scope) {
	d.sessions = append(d.sessions, newBatchSession(ss, sc))
	d.firstLimit = append(d.firstLimit, len(d.limits))
	for i, l := range sc.states {
		d.limits = slices.Grow(d.limits, 1)[:len(d.limits)+1]
		added := &d.limits[len(d.limits)-1]
		added.policy, added.terms = sc.policies[sc.policyIndex[i]], -1
		l.StartDirect(&added.Direct, d.batch.TTL, d.t)
	}
}

// minPrefetchBytes is the size of the items below which a batch gains nothing from a prefetch.
const minPrefetchBytes = 128

// prefetch loads the accounts of the first session's keys into the CPU's cache, unless a template
// builds those keys. The caller has added the sessions, and has not called next.
func (d *decider) prefetch() {
	bs := &d.sessions[0]
	if bs.Family == nil || !bs.plainKeys || len(d.batch.Items) < minPrefetchBytes {
		return
	}
	d.prefetcher.Reset()
	for parts := d.items.Next(); parts != nil; parts = d.items.Next() {
		d.prefetcher.Add(parts[0].Key)
	}
	d.items.Reset(d.text)
	for _, l := range bs.scope.states {
		l.Prefetch(&d.prefetcher)
		d.s.usage.Prefetch(&l.Meter, &d.prefetcher)
	}
}

// release empties the buffers, so that they keep no removed limit alive.
func (d *decider) release() {
	for i := range d.limits {
		d.limits[i].Release()
		d.limits[i].policy = nil
	}
	clear(d.sessions)
	clear(d.denials)
	d.sessions, d.firstLimit, d.limits = d.sessions[:0], d.firstLimit[:0], d.limits[:0]
	d.answers, d.charges, d.terms, d.denials = d.answers[:0], d.charges[:0], d.terms[:0], d.denials[:0]
	d.batch, d.holds, d.laterHolds, d.itemHolds = nil, nil, nil, nil
}

// next moves to the next item, and reports whether there is one.
func (d *decider) next() bool {
	d.item, d.parts = d.item+1, d.items.Next()
	d.answer = direct.Answer{Balances: d.answer.Balances[:0]}
	n := 0
	for n < len(d.laterHolds) && d.laterHolds[n].Item == d.item {
		n++
	}
	d.itemHolds, d.laterHolds = d.laterHolds[:n], d.laterHolds[n:]
	return d.parts != nil
}

// decidedBatch returns the batch to store, after its last item.
func (d *decider) decidedBatch() *batches.Batch {
	return &batches.Batch{Serial: d.batch.Serial, At: d.t, Checksum: batches.Checksum(d.batch),
		Revision: d.sessions[0].scope.revision, Answers: bytes.Clone(d.answers), Holds: d.holds,
		Terms: append([]batches.Terms(nil), d.terms...), Charges: append([]byte(nil), d.charges...)}
}

// decideItem answers the current item. It charges all of its parts, or none.
func (d *decider) decideItem() {
	if len(d.forbidden) > 0 && d.forbidden[0] == d.item {
		d.forbidden = d.forbidden[1:]
		d.refuse(direct.Forbidden, "")
		return
	}
	if verdict, detail := d.collectDraws(); verdict != 0 {
		d.refuse(verdict, detail)
		return
	}
	if d.answerRepeat() {
		return
	}
	for i := range d.draws {
		if w := &d.draws[i]; w.Cost > 0 {
			w.limit.Repay(&w.Draw)
		}
	}
	enough, newAccounts := d.check()
	if !enough {
		for i := range d.draws {
			d.draws[i].limit.RecordDenial(&d.draws[i].Draw)
		}
		if d.deny(); d.answer.Verdict == direct.Denied {
			d.emitDenial()
		}
	} else if reason := d.quotaProblem(newAccounts); reason != "" {
		d.refuse(direct.Full, reason)
		return
	} else if ttl, failure := d.openHolds(); failure.Code != 0 {
		d.refuseHold(failure)
		return
	} else {
		d.grant(ttl)
	}
	d.finishAnswer()
}

// peekItem answers the current item if its verdict would be Denied, and reports whether it did. It
// does not modify the state.
func (d *decider) peekItem() bool {
	if verdict, _ := d.collectDraws(); verdict != 0 || d.repeatedHold() != nil {
		return false
	}
	for i := range d.draws {
		// Only a logged decision repays a debt, which would deny the key until then.
		if _, owes := d.draws[i].limit.Debts(d.draws[i].Key); owes {
			return false
		}
	}
	// Only a logged decision records a tenant's demand.
	if enough, _ := d.check(); enough ||
		slices.ContainsFunc(d.draws, func(w draw) bool { return w.ExceedsShare() }) {
		return false
	}
	d.deny()
	d.finishAnswer()
	return d.answer.Verdict == direct.Denied
}

// refuse answers with a verdict that has no balances.
func (d *decider) refuse(verdict direct.Verdict, detail string) {
	d.answers = direct.AppendAnswer(d.answers, &direct.Answer{Verdict: verdict, Detail: detail})
}

// collectDraws lists the costs of the item. It returns a verdict if they cannot be decided.
func (d *decider) collectDraws() (verdict direct.Verdict, detail string) {
	d.draws = d.draws[:0]
	for i := range d.parts {
		p := &d.parts[i]
		bs, limits := &d.sessions[p.Session], d.limits[d.firstLimit[p.Session]:]
		if reason := bs.resolve(p); reason != "" {
			return direct.Invalid, reason
		}
		if bs.needsLease {
			verdict = direct.NeedsLease
		}
		hold := d.holdOf(i)
		for j, cost := range p.Cost {
			d.draws = append(d.draws, draw{limit: &limits[j], part: i})
			w := &d.draws[len(d.draws)-1]
			w.Key, w.Cost, w.Need = bs.scope.keys[bs.scope.policyIndex[j]], cost, cost
			w.Amount, w.Requester = bs.amountOf(p, j), bs.requester(j)
			w.held = hold != nil && hold.Covers(&bs.scope.limits[j])
			// Only a limiter enforces a small burst, and only a hold can release slots.
			if bs.scope.states[j].Paced(w.Key) || bs.scope.limits[j].Concurrent() && cost > 0 && !w.held {
				verdict = direct.NeedsLease
			}
		}
		bs.scope.drawOnBlock(d.draws[len(d.draws)-len(p.Cost):], p.Cost)
	}
	d.applyReserved()
	if len(d.parts) > 1 {
		d.addUpDraws()
	}
	return verdict, ""
}

// applyReserved withholds what the leader keeps for waiters. It ignores an entry without a cost.
func (d *decider) applyReserved() {
	for ; len(d.reserved) > 0 && d.reserved[0].Item <= d.item; d.reserved = d.reserved[1:] {
		if r := d.reserved[0]; r.Item == d.item && r.Limit >= 0 && r.Limit < len(d.draws) {
			d.draws[r.Limit].Reserved = max(d.draws[r.Limit].Reserved, r.Amount)
		}
	}
}

// addUpDraws makes each draw need the costs of all parts in its account.
func (d *decider) addUpDraws() {
	for i := range d.draws {
		for j := range i {
			w, earlier := &d.draws[i], &d.draws[j]
			if w.limit.Limit == earlier.limit.Limit && w.Key == earlier.Key &&
				w.Cost > 0 && earlier.Cost > 0 {
				w.Need, earlier.Need, w.repeated = w.Need+earlier.Cost, earlier.Need+w.Cost, true
			}
		}
	}
}

// check reports whether every account has enough, and how many accounts a grant would add.
func (d *decider) check() (enough bool, newAccounts int) {
	enough = true
	for i := range d.draws {
		w := &d.draws[i]
		if w.Cost == 0 {
			continue
		}
		w.limit.Check(&w.Draw)
		enough = enough && !w.TooLarge && w.Need <= w.Left
		if w.NeedsAccount && !w.repeated {
			newAccounts++
		}
	}
	return enough, newAccounts
}

// quotaProblem returns why there is no room for the item's new accounts, or "".
func (d *decider) quotaProblem(newAccounts int) string {
	for i := 0; newAccounts > 0 && i < len(d.draws); i++ {
		if w := &d.draws[i]; w.NeedsAccount {
			client := d.sessions[d.parts[w.part].Session].Client
			if problem := roomProblem(w.limit.Limit, w.Key, client); problem != "" {
				return problem
			}
		}
	}
	for i := 0; newAccounts > 0 && i < len(d.parts); i++ {
		if d.s.ledger.Counts().Accounts+newAccounts <= d.s.bounds.accounts {
			break // no client is rejected yet: see account_quota.go
		}
		client := d.sessions[d.parts[i].Session].Client
		if res, rejected := d.s.checkAccountQuota(client, newAccounts); rejected {
			return res.Detail
		}
	}
	return ""
}

// deny answers with the first limit that is too small, or else with the first of those that have
// the latest retry time. It names a shadow limit only if no other limit denies the item.
func (d *decider) deny() {
	a, reason, enforced := &d.answer, ReasonTooLarge, d.markWaivable()
	a.Limit = slices.IndexFunc(d.draws,
		func(w draw) bool { return w.TooLarge && (!enforced || !w.waivable) })
	if a.Limit >= 0 {
		a.Verdict = direct.TooLarge
	} else {
		for i := range d.draws {
			w := &d.draws[i]
			if w.Need <= w.Left || enforced && w.waivable {
				continue
			}
			retry, guess, why := w.limit.Denial(&w.Draw)
			if a.Guess = a.Guess || guess; a.Verdict == 0 || retry > a.Duration {
				a.Verdict, a.Limit, a.Duration, reason = direct.Denied, i, retry, why
			}
		}
	}
	w := &d.draws[a.Limit]
	refusal := Refusal{w.limit.Serial(), reason, w.waivable}
	d.denials = append(d.denials, DeniedItem{d.item, refusal, w.Key})
}

// markWaivable sets the shadow mode fields of the draws. From version 9 on, it reports whether a
// limit that cannot be waived has too little.
func (d *decider) markWaivable() (enforced bool) {
	for i := range d.draws {
		w := &d.draws[i]
		isShadow := w.limit.policy.Mode == budget.ModeShadow
		sc := &d.sessions[d.parts[w.part].Session].scope
		if !sc.levelModes {
			w.waivable = sc.isShadow()
			continue
		}
		w.keyBlocked = (isShadow || sc.levelBlocks) && w.limit.IsKeyBlocked(w.Key)
		w.waivable = isShadow && !w.keyBlocked
		enforced = enforced || !w.waivable && (w.TooLarge || w.Need > w.Left)
	}
	return enforced
}

// freeGrantTTL is how long a grant is valid if all of its costs are 0. Any duration would be safe.
const freeGrantTTL = time.Minute

// grant charges every draw that no hold has. The grant is valid as long as all of its charges are
// (R5). ttl is that of the holds, or 0.
func (d *decider) grant(ttl time.Duration) {
	for i := range d.draws {
		w := &d.draws[i]
		if w.Cost == 0 || w.held {
			d.emitCharge(w)
			continue
		}
		l, creator := w.limit, uint64(0)
		if w.NeedsAccount = w.NeedsAccount && !w.repeated; w.NeedsAccount {
			creator = d.s.creatorToRecord(d.sessions[d.parts[w.part].Session].session, w.Key)
		}
		l.Charge(&w.Draw, creator)
		d.emitCharge(w)
		hour := d.s.meterGrant(l.policy, l.Limit, w.Key, w.Cost)
		if l.terms < 0 || d.terms[l.terms].Expires != l.Terms.Expires ||
			d.terms[l.terms].Tenant != l.Tenant {
			d.addTerms(l, hour, w.TTL)
		}
		d.charges = batches.AppendCharge(d.charges,
			batches.Charge{Item: d.item, Terms: l.terms, Amount: w.Cost, Key: w.Key})
		ttl = min(cmp.Or(ttl, w.TTL), w.TTL)
	}
	d.answer.Verdict, d.answer.Duration = direct.Granted, cmp.Or(ttl, freeGrantTTL)
	d.emitFreeParts()
}

// addTerms records how the batch charges a limit. All charges of a batch share one lease id, which
// tells a credit whether it may have cancelled them.
func (d *decider) addTerms(l *batchLimit, hour usage.Hour, ttl time.Duration) {
	if len(d.terms) == 0 {
		d.s.last.Lease++
		l.Terms.ID = d.s.last.Lease
	} else {
		l.Terms.ID = d.terms[0].ID
	}
	l.Terms.Hour, l.Terms.Deadline = hour, l.CountLease(ttl)
	l.terms, d.terms = len(d.terms), append(d.terms, batches.Terms{Lease: l.Terms, Tenant: l.Tenant})
}

// finishAnswer appends the answer with its balances. It records the accounts that a grant has left
// low, whose spare credits the leader recalls.
func (d *decider) finishAnswer() {
	d.answer.Balances = slices.Grow(d.answer.Balances, len(d.draws))[:len(d.draws)]
	for i := range d.draws {
		w := &d.draws[i]
		granted := d.answer.Verdict == direct.Granted && w.Cost > 0
		left, bound := w.limit.Balance(&w.Draw, granted, &d.answer.Balances[i])
		d.answer.Balances[i].KeyBlocked = w.keyBlocked
		if granted && unreplicated.IsLow(budget.Limit{Amount: bound}, left) {
			d.s.low = append(d.s.low, unreplicated.AccountID{Limit: w.limit.Serial(), Key: w.Key})
		}
	}
	d.answers = direct.AppendAnswer(d.answers, &d.answer)
}
