package model

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/leased-io/leased/client"
)

// This file checks client.FailFast. See "Fail a wait early" in docs/integrations/go.md.

// withFailFast gives the option to the limiters without one, in a third of the scripts. It has its
// own random stream, so the other choices of a seed do not depend on it.
func withFailFast(s script, seed uint64) script {
	if rand.New(rand.NewPCG(seed, 7)).IntN(3) > 0 {
		return s
	}
	for _, next := range s {
		if slices.Contains(strings.Fields(next.op.params), "option") && next.get("option") == "none" {
			next.args["option"] = "failfast"
		}
	}
	return s
}

func (r *request) failsFast() bool {
	return r.is(waits) && !r.is(durable|served) && r.step.get("option") == "failfast"
}

// judgeEarlyFailure checks that a wait misses its deadline early only with FailFast, and only for a
// retry time after the deadline. judgeRetryTime checks that time.
func (w *world) judgeEarlyFailure(r *request) {
	denied, ok := errors.AsType[*client.DeniedError](r.err)
	left := r.step.duration("deadline") - r.end.Sub(r.start)
	if !ok || !r.is(waits) || r.is(joined) || left <= prompt ||
		!errors.Is(r.err, context.DeadlineExceeded) {
		return
	}
	if !r.failsFast() || denied.RetryAfter < left-prompt {
		w.violate("fail-fast", r, "the wait failed %s before its deadline: %v", left, r.err)
	}
}

// judgeLateFailure checks that a wait with FailFast has not blocked for credits that the exact
// counters could not have by its deadline.
func (w *world) judgeLateFailure(r *request) {
	denied, ok := errors.AsType[*client.DeniedError](r.err)
	if !ok || !r.failsFast() || denied.RetryAfter == 0 || r.end.Sub(r.start) <= prompt {
		return
	}
	deadline := instant{r.start.Add(r.step.duration("deadline")), r.end.delay}
	w.hierarchy(r.budget).each(r, func(l *limit, key string, weight int64) {
		if !l.isShadow() && !l.overridden && len(l.accounts[key].credits) == 0 &&
			l.mostLeft(key, deadline) < r.n*weight {
			w.violate("fail-fast", r, "the wait could not meet its deadline, but failed after %s: %v",
				r.end.Sub(r.start), r.err)
		}
	})
}
