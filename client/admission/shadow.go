package admission

import (
	"cmp"
	"context"
	"errors"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission/authz"
	"github.com/leased-io/leased/client/admission/errs"
	"github.com/leased-io/leased/client/admission/overload"
)

// This file applies shadow mode to rejections that precede a limiter's decision.

// errNoAccount stands for the error of a request whose key is missing or invalid.
var errNoAccount = errs.Errorf(client.ErrInvalid, "the request selects no account")

// AdmitsWithoutKey reports whether shadow mode admits a request that has no valid key for a budget.
// It is false if the caller is not authenticated, or the mode is unknown. It may block until the
// budget's limiter is open.
func (s *Service) AdmitsWithoutKey(ctx context.Context, caller authz.Caller, name string) bool {
	return s.decideWithoutKey(ctx, caller, name).Outcome == Allowed
}

func (s *Service) decideWithoutKey(ctx context.Context, caller authz.Caller, name string) Decision {
	entry, err := s.openBudget(ctx, caller, name)
	if err != nil {
		return rejection(err)
	}
	defer entry.release()
	return s.finalFor(entry.limiterFor(Request{}), rejection(errNoAccount))
}

// CompleteLabels adds placeholders for the missing labels of a request, if only shadow levels below
// an enforced budget need them. It reports whether it has set r.Labels to a new map, and blocks as
// AdmitsWithoutKey does.
func (s *Service) CompleteLabels(ctx context.Context, r *Request) bool {
	entry, err := s.openBudget(ctx, r.Caller, r.Budget)
	if err != nil {
		return false
	}
	defer entry.release()
	completed := completeLabels(entry.limiterFor(Request{}), r.Labels)
	if completed != nil {
		r.Labels = completed
	}
	return completed != nil
}

// CompleteAll calls CompleteLabels, and reports whether r then has every configured label. The
// check includes a fair sharing label, which gets no placeholder.
func CompleteAll[V any](ctx context.Context, s *Service, r *Request, configured map[string]V) bool {
	ok := s.CompleteLabels(ctx, r)
	for name := range configured {
		ok = ok && r.Labels[name] != ""
	}
	return ok
}

// openBudget returns a limiter that knows the definition of a budget, for an authenticated caller.
// The caller must release it.
func (s *Service) openBudget(
	ctx context.Context, caller authz.Caller, name string,
) (*cacheEntry, error) {
	_, err := s.authorizer.Authenticate(ctx, caller)
	cache := s.limiters
	if s.servesOffline(err) {
		cache = s.offline
	} else if err != nil {
		return nil, err
	}
	if _, err := validateAccount(name, nil); err != nil {
		return nil, err
	}
	id := limiterID{budget: name, keyed: true}
	if entry := cache.find(id); entry != nil {
		return entry, nil
	}
	entry, err := cache.open(ctx, id, nil)
	if errors.Is(err, client.ErrInvalid) { // the budget has no keys
		return cache.open(ctx, limiterID{budget: name, idle: true}, nil)
	}
	return entry, err
}

// admitIfShadow replaces the rejection of a request that no limiter has decided, if its budget is
// in shadow mode: for a missing or invalid key, or for overload. An admission gets the handle h.
func (s *Service) admitIfShadow(ctx context.Context, r Request, d Decision, h Handle) Decision {
	switch {
	case d.Outcome == Overloaded:
		_, entry, err := s.prepareOnce(overload.NonBlocking(ctx), r)
		if err != nil {
			return d
		}
		defer entry.release()
		l := entry.limiterFor(r)
		if !s.finalFor(l, d).Shadowed {
			return d
		}
		if reason := l.Status().Reason; errors.Is(reason, client.ErrBlocked) {
			d = rejection(reason)
		}
		return s.finalFor(l, d).withHandle(h, r)
	case d.Outcome == Invalid && !errors.Is(d.Err, client.ErrCost):
		if admitted := s.decideWithoutKey(ctx, r.Caller, r.Budget); admitted.Shadowed &&
			s.lacksKey(ctx, r) {
			return admitted.withHandle(h, r)
		}
	}
	return d
}

// lacksKey reports whether the labels of an authorized request select no account of its budget.
func (s *Service) lacksKey(ctx context.Context, r Request) bool {
	bare := Request{Caller: r.Caller, Budget: r.Budget, Labels: r.Labels}
	_, entry, err := s.prepareOnce(ctx, bare)
	if err == nil {
		defer entry.release()
		var d client.Decision
		if d, err = entry.limiterFor(bare).Decide(ctx, 0); d.Would == client.Invalid {
			return true // shadow mode waives only an invalid key
		}
		err = decisionOf(d, err).Err
	}
	outcome, _ := Classify(err)
	return outcome == Invalid && !errors.Is(err, client.ErrCost)
}

// finish is admitIfShadow for the result of an operation.
func (s *Service) finish(ctx context.Context, op Operation, r Request, d Decision) Decision {
	switch {
	case d.Outcome == Allowed, r.Limit != nil: // Budget is only the namespace of an inline limit
	case op == OpCheck, op == OpWait, op == OpPeek:
		return s.admitIfShadow(ctx, r, d, "")
	case op == OpReserve, op == OpAcquire:
		if !r.Hold {
			r.TTL = cmp.Or(r.TTL, DefaultSlotTTL)
		}
		return s.admitIfShadow(ctx, r, d, shadowHandle)
	}
	return d
}

// decide returns the deciding result, and sets each. If shadow mode admits requests that have kept
// the others from being decided, it decides again without them. The caller must call release.
func (j *joint) decide(ctx context.Context, requests []Request) Decision {
	d := j.decideTogether(ctx, requests)
	if d.Outcome != Invalid && d.Outcome != Overloaded {
		return d
	}
	each := j.each
	var rest []Request
	var places []int
	for i, before := range each {
		each[i] = j.service.finish(ctx, OpCheck, requests[i], before)
		if each[i].Outcome != Allowed || before.Outcome == Allowed {
			rest, places = append(rest, requests[i]), append(places, i)
		}
	}
	if len(rest) == len(each) {
		return d
	}
	j.release()
	*j, d = joint{service: j.service, enters: j.enters}, each[0]
	if len(rest) > 0 {
		d = j.decideTogether(ctx, rest)
	}
	for k, i := range places {
		each[i] = j.each[k]
	}
	j.each, d.Shadowed = each, d.Outcome == Allowed
	return d
}
