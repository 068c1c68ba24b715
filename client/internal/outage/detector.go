// Package outage tells an outage of the cluster from an interruption and from overload.
//
// A Detector sees every attempt that a client puts on the wire, and measures the silence: how long
// the cluster has owed a response without giving any. Its users compare that with a threshold.
//
// # Invariants
//
//   - Any response ends the silence, whatever was asked, and also a refusal for lack of capacity.
//   - Time in local queues is not silence, and neither is time in which this process did not run.
//   - A silence does not go stale. If no caller retries, a short one is forgotten, and during an
//     outage the Detector sends one probe at a time. It also probes in place of abandoned attempts.
//
// Package rpc reports the attempts, and each client.Client has one Detector.
package outage

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// checkEvery is the period of the timer that runs while a response is owed.
	checkEvery = 100 * time.Millisecond
	// maxLate is how late that timer may fire before the process counts as stalled.
	maxLate = 100 * time.Millisecond
	// maxIdle is the time without attempts after which no caller is retrying. It exceeds the longest
	// pause between the attempts of a call.
	maxIdle = 550 * time.Millisecond

	// notOwed is the start of the silence while there is none.
	notOwed = math.MaxInt64
)

// Config configures a Detector. Only Now is called with its lock held.
type Config struct {
	// Now reads the client's monotonic clock.
	Now func() int64
	// After is the silence from which the Detector probes, and reports an outage to Changed.
	After time.Duration
	// Probe makes one attempt, which is reported like any other. It may block.
	Probe func()
	// Changed is called when an outage has begun or ended.
	Changed func(down bool)
}

// Detector measures the cluster's silence. It is safe for concurrent use.
type Detector struct {
	cfg   Config
	tasks sync.WaitGroup // the probe

	// These are written under mu.
	since     atomic.Int64 // the start of the silence, or notOwed
	suspected atomic.Bool
	latency   atomic.Int64 // of the latest response
	responses atomic.Uint64

	mu              sync.Mutex
	closed, probing bool
	reported        bool      // Changed knows of the outage
	failed          bool      // an attempt has failed during the silence
	abandoned       bool      // a probe is due in place of an abandoned attempt
	awaited         []Attempt // in flight and newer than the latest answered one, in order
	begun, answered uint64    // the numbers of the latest attempt, and of the latest answered one
	idleSince       time.Time // the end of the latest attempt
	lastErr         error
	timer           *time.Timer
	due             time.Time // of timer; zero while it is not set
	// waiters has at most one channel for each open limiter.
	waiters map[chan<- struct{}]struct{}
}

// New returns a Detector that has seen no attempt. It must be closed.
func New(cfg Config) *Detector {
	d := &Detector{cfg: cfg, waiters: map[chan<- struct{}]struct{}{}}
	d.since.Store(notOwed)
	return d
}

// Attempt is an attempt in flight. Exactly one of Responded, Failed and Abandoned ends it.
type Attempt struct {
	number uint64
	began  time.Time
	mono   int64 // began, by Config.Now
}

// Begin notes that an attempt is sent now.
func (d *Detector) Begin() Attempt {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.begun++
	a := Attempt{number: d.begun, began: time.Now(), mono: d.cfg.Now()}
	d.awaited = append(d.awaited, a)
	if d.since.Load() == notOwed {
		d.since.Store(a.mono)
	}
	if d.due.IsZero() {
		d.setTimerLocked(a.began)
	}
	return a
}

// Responded ends an attempt that the cluster has responded to. noRoom is nil, or the error with
// which it was refused for lack of capacity.
func (d *Detector) Responded(a Attempt, noRoom error) {
	d.mu.Lock()
	// An older attempt that is still in flight says nothing about the cluster.
	older := d.endLocked(a)
	d.awaited = slices.Delete(d.awaited, 0, older)
	d.answered = max(d.answered, a.number)
	d.latency.Store(int64(d.idleSince.Sub(a.began)))
	d.responses.Add(1)
	since := int64(notOwed)
	if len(d.awaited) > 0 {
		since = d.cfg.Now()
	}
	recovered := d.reported
	d.resetLocked(since)
	d.lastErr = noRoom
	d.mu.Unlock()
	if recovered {
		d.cfg.Changed(false)
	}
}

// Failed ends an attempt that reached no leader, or that timed out.
func (d *Detector) Failed(a Attempt, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.endLocked(a); a.number < d.answered {
		return
	}
	if d.since.Load() == notOwed {
		d.since.Store(d.cfg.Now())
	}
	d.lastErr, d.failed = err, true
	d.suspected.Store(true)
}

// Abandoned ends an attempt that does not show whether a leader responds, as when its caller gave
// up. If there is doubt, a probe takes its place, because later callers may give up as early.
func (d *Detector) Abandoned(a Attempt) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.endLocked(a); a.number < d.answered {
		return
	}
	// The client cannot observe this attempt's response, so the silence restarts at the oldest
	// attempt in flight, or else now. The silence keeps its start if an attempt has failed, or if the
	// outage threshold is at most one check away.
	switch now := d.cfg.Now(); {
	case len(d.awaited) == 0 && !d.suspected.Load():
		d.resetLocked(notOwed)
		return
	case d.failed || d.untilIgnoringStall(now, d.cfg.After) <= checkEvery:
	case len(d.awaited) > 0:
		d.since.Store(max(d.since.Load(), d.awaited[0].mono))
	default:
		d.since.Store(now)
	}
	d.abandoned = !d.probing
}

// endLocked removes an attempt from awaited, and returns the number of older ones there.
func (d *Detector) endLocked(a Attempt) (older int) {
	d.idleSince = time.Now()
	i, found := slices.BinarySearchFunc(d.awaited, a, func(a, b Attempt) int {
		return cmp.Compare(a.number, b.number)
	})
	if found {
		d.awaited = slices.Delete(d.awaited, i, i+1)
	}
	return i
}

// resetLocked ends the silence. The next one starts at since.
func (d *Detector) resetLocked(since int64) {
	d.since.Store(since)
	d.suspected.Store(false)
	d.reported, d.failed, d.abandoned = false, false, false
	for waiter := range d.waiters {
		select {
		case waiter <- struct{}{}:
		default:
		}
		delete(d.waiters, waiter)
	}
}

// Suspected reports whether an attempt has failed or is slow. It is false in normal operation, and
// takes no lock and reads no clock.
func (d *Detector) Suspected() bool { return d.suspected.Load() }

// Owed reports whether the cluster owes a response.
func (d *Detector) Owed() bool { return d.since.Load() != notOwed }

// Since returns the start of the silence, or now if there is none.
func (d *Detector) Since(now int64) int64 { return min(now, d.since.Load()) }

// Responses counts the cluster's responses.
func (d *Detector) Responses() uint64 { return d.responses.Load() }

// Until returns the least time until the silence has lasted for threshold. If it has, the result is
// zero or less. The threshold is at least one and a half times the latency of the latest response,
// so that a slow cluster is not down between its responses.
func (d *Detector) Until(now int64, threshold time.Duration) time.Duration {
	if wait := d.untilIgnoringStall(now, threshold); wait > 0 {
		return wait
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.untilIgnoringStall(now, threshold) + d.stallLocked(time.Now())
}

func (d *Detector) untilIgnoringStall(now int64, threshold time.Duration) time.Duration {
	threshold = max(threshold, time.Duration(d.latency.Load())*3/2)
	if since := d.since.Load(); since != notOwed {
		return threshold - time.Duration(now-since)
	}
	return max(threshold, 1)
}

// stallLocked returns for how long this process has not run since the timer was set. Responses may
// be waiting in its sockets.
func (d *Detector) stallLocked(now time.Time) time.Duration {
	if d.due.IsZero() {
		return 0
	}
	return max(0, now.Sub(d.due)-maxLate)
}

// LastError returns the error of the latest attempt, or nil if it was decided.
func (d *Detector) LastError() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.lastErr
}

// Notify sends to c once, without blocking, when the silence ends.
func (d *Detector) Notify(c chan<- struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.waiters[c] = struct{}{}
}

// StopNotify undoes Notify.
func (d *Detector) StopNotify(c chan<- struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.waiters, c)
}
