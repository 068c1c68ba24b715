package model

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/leased-io/leased/test/tier"

	"github.com/leased-io/leased/client"
)

// This file checks recalls after the failures that suspend the model's lower bounds.

// leaseAhead is traffic after which the processes 2 and 3 hold unspent credits.
const leaseAhead = "Decide client=2 repeat=20\nAllow client=3 repeat=20\n"

// playLongLimits plays a script for each kind of limit, and then calls check. The limit has 5,000
// credits, and does not refill during the script.
func playLongLimits(t *testing.T, text string, check func(*world)) {
	tier.Long(t)
	for _, kind := range []string{"window", "sliding", "bucket"} {
		s := must(parse(fmt.Sprintf("put kind=%s amount=5000 per=8760h\n%s", kind, text)))
		s = append(s, step{op: &operation{name: "check", run: func(w *world, _ step) { check(w) }}})
		if r := play(t, s); r.Property != "" {
			t.Errorf("%s\n%s", r.Message, r.Transcript)
		}
	}
}

// ask makes one call of process 1, and returns its retry time, which is 0 after an admission.
func (w *world) ask(call string, n int64) (retry time.Duration) {
	s := must(parse(fmt.Sprintf("%s n=%d", call, n)))[0]
	s.op.run(w, s)
	r := w.requests[len(w.requests)-1]
	denied, ok := errors.AsType[*client.DeniedError](r.err)
	if took := r.end.Sub(r.start); took > 3*prompt && r.is(decides) || r.err != nil && !ok {
		w.violate("recall", r, "the call took %s, and returned %v", took, r.err)
	}
	if ok {
		return max(1, denied.RetryAfter)
	}
	return 0
}

// unspent returns how many credits the limiters of a process hold, which must be some.
func (w *world) unspent(process string) (n int64) {
	for _, h := range w.processes[process].limiters {
		n += int64(h.only.Status().Limits[0].Live)
	}
	if n == 0 {
		w.violate("recall", nil, "process %s holds no credits", process)
	}
	return n
}

// unleased returns how many credits the cluster has left.
func (w *world) unleased() int64 { return int64(w.getBudget(w.policies["api"], "").Limits[0].Left) }

// The limiters live through the restore, and then lease from the new cluster.
func TestRecallAfterARestore(t *testing.T) {
	const leaseAgain = "Allow client=2 repeat=20\nAllow client=3 repeat=20\n"
	for _, call := range []string{"Decide", "Wait"} {
		playLongLimits(t, leaseAhead+"restore\n"+leaseAgain, func(w *world) {
			n := w.unleased() + w.unspent("2") + w.unspent("3")
			if retry := w.ask(call, n); retry != 0 {
				w.violate("recall", nil, "the last %d credits were denied for %s", n, retry)
			}
			if retry := w.ask("Decide", 1); retry < time.Hour {
				w.violate("recall", nil, "one more credit has the retry time %s", retry)
			}
		})
	}
}

// A revoked holder cannot return its credits. They soon count as spent, and the credits of the
// other holders can still be recalled.
func TestRecallOfARevokedHolder(t *testing.T) {
	const mostShortRetries = 7 // the leader awaits a holder for 5 s
	for _, what := range []string{"token", "permission"} {
		for _, call := range []string{"Decide", "Wait option=failfast deadline=12s"} {
			playLongLimits(t, leaseAhead+"revoke client=2 what="+what, func(w *world) {
				reachable, lost := w.unleased()+w.unspent("3"), w.unspent("2")
				for attempt := range 3 * mostShortRetries {
					start := w.clock.now()
					retry := w.ask(call, reachable+lost)
					if retry == 0 || attempt >= mostShortRetries &&
						(retry < time.Hour || w.clock.now().Sub(start) > prompt) {
						w.violate("recall", nil, "attempt %d has the retry time %s", attempt, retry)
					}
					w.sleep(recallRetry)
				}
				if retry := w.ask(call, reachable); retry != 0 {
					w.violate("recall", nil, "%d reachable credits were denied for %s", reachable, retry)
				}
			})
		}
	}
}
