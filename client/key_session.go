package client

import (
	"errors"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/internal/rpc"
	"github.com/leased-io/leased/lease"
	"github.com/leased-io/leased/transport/leasedv1"
)

// The Limiter of a key has a session only while it needs one. It opens an ordinary session when its
// holder has a request, and closes it once it holds nothing and has been idle for keySessionIdle.
// So idle keys send no keepalives, do not use up the client's session quota, and do not count as
// holders of the accounts that they share with busy keys.

// keySessionIdle is how long an idle key that holds nothing keeps its session. A key that is used
// less often pays a second round trip for each request that needs its Limiter.
const keySessionIdle = lease.IdleAfter

// rejectedKeyIdle is how long an idle key repeats a request for which its budget has no room.
const rejectedKeyIdle = time.Second

// forgetAfterLocked returns after how long without use the key is evicted.
func (l *leaseCache) forgetAfterLocked() time.Duration {
	if l.failure.err != nil && l.isFullLocked() {
		return min(rejectedKeyIdle, l.keys.options.forgetAfter)
	}
	return l.keys.options.forgetAfter
}

// keyState is the part of a Limiter that only the keys of a KeyedLimiter use.
type keyState struct {
	id    string           // in the table; it never changes
	byUse link[leaseCache] // its place in its shard's order, guarded by the shard's mu

	// Guarded by the limiter's mu.
	terms  *terms // that the holder last started from without session
	parked bool   // the key waits until the parent reports the end of an outage
	// notified says that the client has learned of a change of the key since its latest request.
	notified bool
	promoted bool // the key is busy, and opens a session before its holder has a request
}

// nextKeyCallLocked returns the call that a key sends now, or nil.
func (l *leaseCache) nextKeyCallLocked(now lease.Reading) *call {
	promoted := l.key.promoted
	l.key.promoted = false
	if l.hasSessionLocked() {
		if request, due := l.holder.Poll(now); due {
			return l.acquireCallLocked(request)
		}
		if l.idleLocked(now, keySessionIdle) {
			l.closeEmptySessionLocked(now)
		}
		return nil
	}
	if l.keys.parent.parksKeys() {
		l.parkLocked()
		return nil
	}
	l.key.parked = false
	// A key that was refused, or does not know the budget, cannot tell whether it needs credits.
	if t := l.keys.terms.Load(); knows(t.Session) && !l.wasRefusedLocked() {
		l.useTermsLocked(t)
		// The holder repeats the request in the new session.
		if _, due := l.holder.Poll(now); !due && !promoted {
			return nil
		}
	}
	l.lost = true
	return l.openCall()
}

func (l *leaseCache) hasSessionLocked() bool { return l.session != 0 && !l.lost }

func (l *leaseCache) wasRefusedLocked() bool {
	_, refused := errors.AsType[*rpc.Refusal](l.failure.err)
	return refused
}

// isOpeningLocked reports whether the limiter waits for a session.
func (l *leaseCache) isOpeningLocked() bool { return !l.closed && (l.lost || l.key.parked) }

// useTermsLocked restarts a key without session if it has lost one or the budget has changed.
func (l *leaseCache) useTermsLocked(t *terms) {
	if l.lost || l.key.terms != t {
		l.key.terms = t
		l.restartLocked(l.account.lower(t.Session))
		l.wakeWaitersLocked() // the head tells the holder what it needs
	}
}

// parkLocked pauses a key until the parent resumes it.
func (l *leaseCache) parkLocked() {
	l.key.parked = true
	l.phase, l.resume = pausing, l.client.scheduler.uptime()+maxTickInterval
}

// resumeLocked wakes a parked key, and gives a key without session the latest terms.
func (l *leaseCache) resumeLocked() {
	if l.closed || l.call != nil || l.hasSessionLocked() {
		return
	}
	waits := l.key.parked || l.holder.HasBacklog()
	if l.key.parked && l.phase == pausing {
		l.phase = resting
	}
	l.key.parked = false
	if t := l.keys.terms.Load(); !l.lost && knows(t.Session) {
		l.useTermsLocked(t)
	}
	if waits {
		l.wakeLocked()
	}
}

// reportChangeLocked tells the parent of a Changed response, unless a known change of the key
// explains it. expected says that the client knew of the change before the request.
func (l *leaseCache) reportChangeLocked(a lease.Answer, expected bool) {
	if l.keys != nil && a.Outcome == lease.Changed && !expected && !l.key.notified {
		l.keys.parent.checkRevision(a.Revision)
	}
}

// closeEmptySessionLocked closes the session of a key that holds nothing, and reports whether it
// did. It does not wait for the request, which confirms the usage of the session's leases.
func (l *leaseCache) closeEmptySessionLocked(now lease.Reading) bool {
	session, detached := l.holder.Detach(now)
	if !detached {
		return false
	}
	l.session = 0
	l.client.sessions.put(l, 0)
	l.client.batcher.Post(closeRequest(session))
	return true
}

// closeRequest returns the request that closes a session without leases.
func closeRequest(session lease.SessionID) *rpc.Request {
	return &rpc.Request{
		Method: rpc.Return, Timeout: returnTimeout,
		Message: &leasedv1.ReturnRequest{Session: uint64(session), Close: true},
		Read:    func(proto.Message) error { return nil },
	}
}

// keysChanged has the limiter learn its limits again if its key is among those whose overrides have
// changed.
func (l *leaseCache) keysChanged(keys []budget.Labels) {
	if l.account.matches(keys) {
		if l.keys == nil {
			l.direct.dropDenials()
		}
		l.notify(func(now lease.Reading) bool {
			l.forgetDirect(l.key.id)
			return l.forgetLimitsLocked(now)
		})
		l.waiters.wakeAccount(l.key.id)
	}
}

// forgetLimitsLocked tells the holder that the key's limits may have changed. It reports whether
// there may be a request to send.
func (l *leaseCache) forgetLimitsLocked(now lease.Reading) bool {
	l.denial, l.key.notified = denial{}, l.session != 0
	return l.holder.NotifyKeyChanged(now) || l.holder.HasBacklog()
}

// openSession opens a cache and a session for the key, if there is room.
func (k handle) openSession() {
	l := k.lookup()
	if l == nil {
		if l, _ = k.keys.add(strings.Clone(k.id), k.account()); l == nil {
			return
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.closed && !l.hasSessionLocked() && l.call == nil {
		l.key.promoted, l.usage.last = true, l.clock.now().Mono
		l.wakeLocked()
	}
}
