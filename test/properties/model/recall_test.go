package model

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/client"
)

// This file has the lower bound for accounts of which limiters have leased credits ahead. A
// blocking request that fits the exact counters is admitted, or gets a retry time of at most
// recallRetry, plus refillOfOwnCredits. See docs/concepts/how-it-works.md.

// recallRetry is the longest retry time of a denial that unspent leases have caused.
const recallRetry = time.Second

// recallOperations are the operations that only generateRecalls draws.
var recallOperations = []operation{
	{"remainder", 0, "method " + ofCall, (*world).requestRemainder, ""},
	{"kill", 0, "client", (*world).kill, ""},
}

// recallParameters are the parameters of recallOperations.
var recallParameters = map[string][]string{
	"method": {"DecideCost", "DecideCost", "WaitCost", "TryReserve", "Reserve", "DurableTryReserve",
		"DurableReserve", "ServiceCheck"},
}

// TestRecalls plays scripts in which processes lease ahead, and one requests all that is left.
func TestRecalls(t *testing.T) {
	total := playSeeds(t, 12, generateRecalls)
	if total.Recalls == 0 || total.Uncertain == 0 {
		t.Error("the scripts do not exercise recalls and uncertain usage")
	}
}

// generateRecalls returns a script with limits that are large enough to lease ahead. Each round has
// traffic from several processes, sometimes an event, and a request for the remaining credits. The
// script may end with a failure, after which the usage history must mark the lost credits.
func generateRecalls(seed uint64) script {
	e := &editor{Rand: rand.New(rand.NewPCG(seed, 8))}
	oneOf := func(values string) string { return pick(e.Rand, strings.Split(values, "|")) }
	const kinds = "window|window|sliding|bucket|aligned"
	e.add("cluster nodes=%s", oneOf("1|1|1|3"))
	e.add("put budget=team kind=%s amount=%s per=1m", oneOf(kinds), oneOf("300|5000"))
	e.add("put kind=%s amount=%s per=%s %s %s", oneOf(kinds), oneOf("20|200|5000"), oneOf("10s|1m"),
		e.args("parent keys weight"), oneOf("||kind2=window metric2=tok amount2=1000 per2=2m"))
	traffic := func() {
		for range 2 + e.IntN(2) {
			method := oneOf("Allow|AllowCost|DecideCost|DecideCost|WaitCost|TryReserve|ServiceCheck")
			if method != "ServiceCheck" {
				method += " " + oneOf("||via=keyed|option=second|option=background")
			}
			e.add("%s %s repeat=%s deadline=250ms", method, e.args("client n"), oneOf("1|3|20|20"))
			e.add("%s", oneOf("||sleep time=100ms|sleep"))
		}
	}
	for range 3 {
		traffic()
		e.add("%s", oneOf("||||sleep time=3s|sleep time=11s|exit client=2|Close client=3|credit|"+
			"override amount=400|backup"))
		e.add("remainder %s option=%s", e.args("method client via deadline"), oneOf("none|failfast"))
		e.add("WaitCost option=failfast %s", e.args("client via n deadline"))
		e.add("%s", oneOf("reset|sleep time=11s|sleep time=61s"))
	}
	traffic()
	e.add("%s\nusage", oneOf("|kill|kill client=2\nkill client=3|restart|restore|failover|"+
		"partition client=2|revoke client=2|restart\nkill"))
	return e.script
}

// TestResetsRecallLeases plays scripts that reset an account of which processes hold leases.
func TestResetsRecallLeases(t *testing.T) {
	if total := playSeeds(t, 8, generateLeasedResets); total.Recalls == 0 {
		t.Error("no request took the whole amount after a reset")
	}
}

// generateLeasedResets returns a script in which one process requests the whole amount after each
// reset, and then all try to spend their leases. One of them may be killed or cut off before.
func generateLeasedResets(seed uint64) script {
	e := &editor{Rand: rand.New(rand.NewPCG(seed, 9))}
	oneOf := func(values string) string { return pick(e.Rand, strings.Split(values, "|")) }
	e.add("cluster nodes=%s", oneOf("1|1|3"))
	e.add("put kind=%s amount=%s per=1m %s", oneOf("window|sliding|bucket|aligned"),
		oneOf("200|5000"), e.args("keys"))
	method := oneOf("Allow|DecideCost|WaitCost") + oneOf(" | via=keyed")
	traffic := func() {
		for _, process := range parameters["client"] {
			e.add("%s client=%s repeat=20 deadline=250ms", method, process)
		}
	}
	for _, failure := range []string{"", oneOf("|kill client=2|partition client=2")} {
		traffic()
		e.add("%s\nreset\nremainder %s", failure, e.args("method"))
		traffic()
		e.add("reset")
	}
	e.add("usage")
	return e.script
}

// requestRemainder requests all the credits that the exact counters must have left.
func (w *world) requestRemainder(s step) {
	r, n := w.newRequest(s, 0), int64(math.MaxInt64)
	r.end = w.now()
	w.hierarchy(r.budget).each(r, func(l *limit, key string, weight int64) {
		n = min(n, w.leftAfterRecall(l, key, r)/weight)
	})
	if n > 0 && n < math.MaxInt64 {
		s = script{s}.without("n", 0, 1)[0]
		i := slices.IndexFunc(operations, func(op operation) bool { return op.name == s.get("method") })
		s.op, s.args["n"] = &operations[i], strconv.FormatInt(n, 10)
		w.note("%s", s)
		s.op.run(w, s)
	}
}

// kill ends a process like a crash, so it returns and reports nothing. A new process follows.
func (w *world) kill(s step) {
	p := w.processes[s.get("client")]
	wasIsolated := p.isolated
	w.partition(s)
	ended, cancel := context.WithCancel(w.t.Context())
	cancel()
	p.close(ended)
	w.restartClient(p)
	if p.isolated = wasIsolated; !w.down {
		w.connect()
	}
}

// Limiters send no request just to report 1/negligibleShare of a limit.
const negligibleShare = 128

// leftAfterRecall returns the credits that a request must be able to get once the other limiters
// have returned theirs. A sliding window or a token bucket counts an admission from the end of its
// lease until the limiter confirms it, and a reservation until it is settled. Limiters confirm a
// negligible amount only with their next request.
func (w *world) leftAfterRecall(l *limit, key string, r *request) int64 {
	left := func(confirmedWithin time.Duration) int64 {
		return l.left(key, w.ordinaryShare(l, key), r.end, func(c charge) time.Duration {
			if l.Align != "" {
				return l.lag() + w.calendarDelay(r.end)
			}
			lag := l.lag() + r.end.delay - c.request.end.delay
			if c.request.is(reserves | durable) {
				return lag + l.longestTimedLease()
			}
			return lag + min(l.longestTimedLease(), confirmedWithin)
		})
	}
	confirmed, unconfirmed := left(l.horizon()/leasesPerPeriod), left(l.longestTimedLease())
	negligible := int64(l.setting(key).burst) / negligibleShare
	return max(unconfirmed, confirmed-negligible) - w.strandedSpares(l, key, r)
}

// judgeRecall checks a request to which the exact lower bound may not apply, because limiters have
// leased ahead.
func (w *world) judgeRecall(r *request) {
	if !r.is(decides|waits|reserves|durable|served) || r.is(joined|lowers|inline|metered|takesSlot) ||
		errors.Is(r.err, client.ErrTooManyKeys) || errors.Is(r.err, client.ErrClosed) ||
		!w.knowsUsage(r, func(a *account) time.Time { return a.unrecallableUntil }) {
		return
	}
	fits, leased := true, false
	w.hierarchy(r.budget).each(r, func(l *limit, key string, weight int64) {
		left := w.leftAfterRecall(l, key, r) // after an admission, without its cost
		fits = fits && (r.err == nil || left >= r.n*weight)
		leased = leased || r.err == nil && left < weight && r.start.Before(l.accounts[key].inexactUntil)
	})
	if leased {
		w.Recalls++
	}
	if !fits || r.err == nil {
		return
	}
	// A caller that waits for longer than the retry time must be admitted. A shorter wait may end
	// while a request is in flight, without a retry time.
	denied, ok := errors.AsType[*client.DeniedError](r.err)
	shortWait := r.is(waits) && r.step.duration("deadline") <= recallRetry+prompt
	if ok && denied.RetryAfter > recallRetry+prompt || r.is(waits) && !shortWait ||
		!ok && (!shortWait || !errors.Is(r.err, context.DeadlineExceeded)) {
		w.violate("recall", r, "the request fits after a recall, but got: %v", r.err)
	}
}

// mayLoseCredits reports whether a request may leave credits charged that the exact counters do not
// have, and that no recall can free: a refund can come too late for its lease.
func (r *request) mayLoseCredits() bool {
	return r.is(joined|lowers|metered|replaces) ||
		r.step.op.name == "Do" && r.step.number("used") < r.n
}

// noteRefund suspends the lower bounds after a settlement.
func (w *world) noteRefund(r *request) {
	for _, l := range w.activeLimits() {
		for _, a := range l.accounts {
			if slices.Contains(a.requests, r) {
				a.disturb(w.now().earliest().Add(l.recovery()))
			}
		}
	}
}
