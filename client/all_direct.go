package client

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/pipeline"
	"github.com/leased-io/leased/client/internal/recent"
	"github.com/leased-io/leased/client/internal/tentative"
	"github.com/leased-io/leased/internal/blocks"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
)

// This file decides on parts of AdmitAll in one direct decision, which the pipeline of the first
// part carries.

const (
	// maxJointTerms bounds the combinations of budgets that a limiter keeps terms for. Requests share
	// a batch only while their combination is kept.
	maxJointTerms = 1024
	// denialExtension is how much longer a denial is repeated while one request asks for it again.
	denialExtension = 250 * time.Millisecond
)

// jointState is what the calls of AdmitAll share on a KeyedLimiter or a standalone Limiter.
type jointState struct {
	reserved tentative.Table

	mu sync.Mutex
	// terms has the terms of the batches that the limiter carries, by those of their budgets.
	terms map[[MaxParts]*pipeline.Terms]*pipeline.Terms
}

// route selects the undecided parts that are decided directly, and decides on those that need no
// request.
func (j *joint) route(ctx context.Context) {
	var client *Client // of all direct parts
	for i := range j.parts {
		p := &j.parts[i]
		switch {
		case p.isDecided():
			continue
		case p.owner == nil:
			p.result.Decision = closedDecision
			continue
		}
		if p.path = nil; j.outdated < maxOutdated && (client == nil || client == p.owner.client) {
			p.path = p.directPath(ctx)
		}
		switch {
		case p.path != nil:
			client = p.owner.client
			p.decideWithoutRequest()
		case p.Limiter == nil && !p.isInShadowMode() && p.Key.of.sheds(ctx, p.Request, &p.caller):
			p.Key.of.countRefusal(Unavailable)
			p.result.Decision = p.owner.overloaded(p.owner.client.detector.LastError())
		}
	}
}

// directPath returns the path for the part, or nil if a Limiter must decide on it.
func (p *part) directPath(ctx context.Context) (path *directPath) {
	switch k := p.Key; {
	case p.needsLimiter || p.placeholder != nil || !p.Request.mayGoDirect():
	case p.Limiter != nil:
		if p.Limiter.goesDirect.Load() {
			path = p.Limiter.strictPath()
		}
	case k.of.parent.takesBatches() && k.needsNoLimiter(k.lookup()):
		if k.hasAmount && k.lookup() == nil {
			k.releaseOtherAmounts(ctx)
		}
		path = k.of.awaitDirectPath(ctx, &p.caller)
	}
	if path == nil || path.needsLease.Load() {
		return nil
	}
	return path
}

// decideWithoutRequest resolves the cost of a direct part. It decides on the part if that is
// invalid or wholly waived, or was denied recently. It leaves a free cost to the part's Limiter.
func (p *part) decideWithoutRequest() {
	path, now := p.path, p.owner.clock.now()
	p.cost = make(lease.Cost, len(path.exhausted))
	if invalid := path.terms.layout.resolve(p.cost, p.Request, held{}); invalid != nil {
		p.result.Decision = path.invalid(invalid)
		return
	}
	if p.would.Verdict != 0 && !path.terms.layout.DropShadow(p.cost) {
		p.would = Decision{} // the modes have changed
	}
	if isFree(p.cost) && p.would.Verdict == 0 {
		p.path, p.needsLimiter = nil, true
	} else if isFree(p.cost) {
		p.result.Decision = path.allowedFree(p.key(), now)
	} else if denial, found := path.cachedDenial(p.key(), p.cost, now); found {
		p.result.Decision = path.denied(denial)
		if p.waive() {
			p.decideWithoutRequest()
		}
	}
}

// directParts appends the direct parts that are not decided to dst.
func (j *joint) directParts(dst []*part) []*part {
	for i := range j.parts {
		if p := &j.parts[i]; !p.isDecided() && p.path != nil {
			dst = append(dst, p)
		}
	}
	return dst
}

// extendDenials makes this request the only one that reserves other parts to find out whether a
// denial still applies.
func (j *joint) extendDenials() {
	for _, p := range j.directParts(make([]*part, 0, MaxParts)) {
		p.path.recent.Extend(p.key(), p.owner.clock.now().Mono, denialExtension)
	}
}

// ask has the cluster decide on the direct parts. It reports whether the attempt must go on,
// because nothing was charged and no part has rejected the request.
func (j *joint) ask(ctx context.Context) (again bool, err error) {
	parts := j.directParts(make([]*part, 0, MaxParts))
	if len(parts) == 0 {
		return false, nil
	}
	sessions, item := make([]*part, 0, MaxParts), make([]direct.Part, 0, MaxParts)
	var amounts [MaxParts][budget.MaxLimits]budget.Credits
	for i, p := range parts {
		session := slices.IndexFunc(sessions, func(q *part) bool { return q.path == p.path })
		if session < 0 {
			session, sessions = len(sessions), append(sessions, p)
		}
		item = append(item, p.path.part(p.key(), p.cost, &amounts[i]))
		item[i].Session = session
		p.epoch, p.denialsEpoch = p.path.recent.Epoch(), p.owner.client.denials.Epoch()
	}
	carrier, c := parts[0].path, &parts[0].caller
	waited := c.waited
	carrier.beginDirectWait(ctx, c, carrier.clock.now())
	waiting := pipeline.Caller{Span: c.span, Waited: waited,
		Deadline: carrier.decisionDeadline(ctx, c)}
	res, err := carrier.pipeline.Decide(ctx, carrier.joint.termsOf(sessions), waiting, item...)
	switch {
	case err != nil:
		return j.failed(ctx, parts, err)
	case res.Verdict == direct.Full && !slices.ContainsFunc(parts, (*part).hasShadowLimits):
		for _, p := range parts {
			p.result.Decision = p.path.noRoom(res.Answer)
		}
		return false, nil
	case res.Verdict > direct.TooLarge:
		return true, findRefusals(ctx, parts)
	}
	j.answered(parts, res)
	return res.Verdict != direct.Granted && !j.isRejected(), nil
}

// hasShadowLimits reports whether any limit of a direct part is in shadow mode.
func (p *part) hasShadowLimits() bool { return p.isShadowed() || p.path.terms.layout.Mixed() }

// failed returns the results of ask after an error of the pipeline.
func (j *joint) failed(ctx context.Context, parts []*part, cause error) (again bool, err error) {
	_, step, err := parts[0].path.failed(ctx, &parts[0].caller, cause)
	if err != nil && applyKnownDenial(parts, err) {
		return false, nil
	}
	enforced := slices.ContainsFunc(parts, func(p *part) bool { return !p.isShadowed() })
	switch {
	case err != nil && enforced:
		_, err = parts[0].owner.canceled(err)
		return false, err
	case step == stepRetry:
		j.outdated++
		return true, nil
	}
	for _, p := range parts {
		if p.needsLimiter = true; err != nil {
			p.result.Decision = Decision{Verdict: Pending, Decider: p.owner.by}
		}
	}
	return err == nil, nil
}

// applyKnownDenial rejects the first part with a denial that applies after err, if there is one.
func applyKnownDenial(parts []*part, err error) bool {
	for _, p := range parts {
		d, denied := p.path.denialAfterError(p.key(), p.cost, err)
		if denied && (p.isShadowed() || !p.Request.Wait.waitsForCredits()) {
			p.result.Decision = d
			return true
		}
	}
	return false
}

// findRefusals follows an answer that refuses a decision, and does not say because of which part.
// It asks about each part alone and without a cost. If none is refused, Limiters decide on all.
func findRefusals(ctx context.Context, parts []*part) error {
	found := false
	for _, p := range parts {
		free := make(lease.Cost, len(p.cost))
		d, step, err := p.path.ask(ctx, p.key(), free, WaitForDecision, &p.caller, p.owner.clock.now())
		switch {
		case err != nil:
			_, err = p.owner.canceled(err)
			return err
		case step > stepPromote:
			p.needsLimiter, found = true, true
		case d.Verdict != Allowed:
			p.result.Decision, found = d, true
		}
	}
	for _, p := range parts {
		p.needsLimiter = p.needsLimiter || !found
	}
	return nil
}

// answered decides on the parts of an answer with balances. If only parts in shadow mode lack
// credits, the others stay undecided.
func (j *joint) answered(parts []*part, res pipeline.Result) {
	first, onlyTogether := 0, false
	for _, p := range parts {
		balances := res.Balances[first:][:len(p.cost)]
		own := direct.Answer{Verdict: direct.Granted, Balances: balances}
		seen := recent.Observation{Sent: res.Sent.Mono, At: res.At.Mono, Order: res.Order,
			Epoch: p.epoch, Refunding: res.Refunding, Answer: &direct.Answer{Balances: balances}}
		named := res.Limit >= first && res.Limit < first+len(p.cost)
		if res.Verdict != direct.Granted {
			own = p.path.answerFrom(balances, p.cost)
		}
		switch passesAlone := own.Verdict == direct.Granted; {
		case res.Verdict == direct.Granted:
			seen.Answer = &own
		case named:
			own = *res.Answer
			own.Limit, own.Balances = own.Limit-first, balances
			if onlyTogether = passesAlone; !passesAlone {
				seen.Answer = &own
			}
		case !passesAlone: // the cluster has not timed this denial, and sends no notice of its end
			if res.Verdict == direct.Denied && !res.Guess {
				own.Duration = min(own.Duration, res.Duration)
			}
			seen.Answer, seen.Refunding = &own, true
		}
		if p.path.recent.Record(p.key(), p.cost, seen) && p.Limiter == nil {
			p.Key.promote(p.path)
		}
		p.result.Decision = p.path.answered(&own, p.cost)
		p.path.rememberAnswer(p.key(), p.cost, seen.Answer, p.result.Decision, seen.At, p.denialsEpoch)
		first += len(p.cost)
	}
	if res.Verdict != direct.Granted {
		for _, p := range parts {
			p.waive()
		}
		j.dropShadowed(parts, onlyTogether)
	}
}

// dropShadowed follows a direct decision that was not granted. If parts in shadow mode are the
// reason, it has the others asked again without them. onlyTogether says that the account which
// lacks credits has enough for each part alone.
func (j *joint) dropShadowed(parts []*part, onlyTogether bool) {
	shadowed := slices.IndexFunc(parts, (*part).isShadowed)
	rejecting := slices.IndexFunc(parts, (*part).rejects)
	if onlyTogether && shadowed >= 0 && rejecting >= 0 {
		parts[shadowed].result.Decision = parts[rejecting].result.Decision
		*parts[rejecting].result = Result{}
	}
	if j.isRejected() {
		return
	}
	for _, p := range parts {
		if p.result.Verdict == Allowed {
			*p.result = Result{}
		}
	}
}

// termsOf returns the terms of a batch for parts with different paths. The first one is s's own.
func (s *jointState) termsOf(parts []*part) *pipeline.Terms {
	if len(parts) == 1 {
		return parts[0].path.batchTerms
	}
	var key [MaxParts]*pipeline.Terms
	for i, p := range parts {
		key[i] = p.path.batchTerms
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if t := s.terms[key]; t != nil {
		return t
	}
	if s.terms == nil || len(s.terms) >= maxJointTerms {
		s.terms = map[[MaxParts]*pipeline.Terms]*pipeline.Terms{}
	}
	owners := make(sessionOwners, len(parts))
	for i, p := range parts {
		owners[i] = sessionOwner{directOwner: p.Key.of, session: p.path.session, terms: p.path.terms}
		if p.Limiter != nil {
			owners[i].directOwner = p.Limiter
		}
	}
	s.terms[key] = pipeline.JoinTerms(owners.responded, slices.Clone(key[:len(parts)])...)
	return s.terms[key]
}

// sessionOwners passes on what becomes of a batch to the limiter of each of its sessions. It
// retains no path, whose table of recent keys is large.
type sessionOwners []sessionOwner

type sessionOwner struct {
	directOwner
	session lease.SessionID
	terms   *terms
}

// responded tells the limiter that an outcome is about, or all if the batch was decided.
func (all sessionOwners) responded(session int, outcome lease.Outcome) {
	for i, o := range all {
		if i == session || outcome == lease.Granted {
			o.directResponded(o.session, o.terms, outcome)
		}
	}
}

// answerFrom returns the answer that the balances of a key suggest for a cost. The retry time of a
// sliding window is unknown.
func (p *directPath) answerFrom(balances []direct.Balance, cost lease.Cost) direct.Answer {
	a := direct.Answer{Verdict: direct.Granted, Balances: balances}
	limits := make([]budget.Limit, len(balances))
	for i := range balances {
		limits[i] = recent.Apply(p.terms.layout.Limits()[i], &balances[i])
	}
	cost = slices.Clone(cost)
	p.terms.layout.DrawOnBlock(cost, limits, p.terms.Rules.Mode == budget.ModeShadow)
	if i := blocks.KeyBlock(limits, cost); i >= 0 {
		return direct.Answer{Verdict: direct.Denied, Limit: i, Duration: balances[i].Reset,
			Guess: balances[i].Reset == 0, Balances: balances}
	}
	for i, n := range cost {
		b := &balances[i]
		if n == 0 || n <= b.Left && !b.Blocked {
			continue
		}
		if n > limits[i].Bound() && !b.Blocked {
			return direct.Answer{Verdict: direct.TooLarge, Limit: i, Balances: balances}
		}
		if retry := retryTime(limits[i], n-b.Left, b.Reset); a.Verdict == direct.Granted ||
			retry > a.Duration {
			a.Verdict, a.Limit, a.Duration, a.Guess = direct.Denied, i, retry, retry == 0
		}
	}
	return a
}

// retryTime estimates the time until a limit has more credits, or returns 0 if that is unknown.
// reset is the time until the whole limit is available.
func retryTime(limit budget.Limit, missing budget.Credits, reset time.Duration) time.Duration {
	switch {
	case limit.Blocked:
	case limit.Refills():
		return limit.RefillTime(missing)
	case limit.Kind == budget.KindSliding, limit.Concurrent():
		return 0
	}
	return max(0, reset)
}
