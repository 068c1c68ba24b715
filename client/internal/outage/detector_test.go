package outage

import (
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

var errRefused = errors.New("connection refused")

// rig is a Detector whose probes fail until up is set.
type rig struct {
	*Detector
	born    time.Time
	up      atomic.Bool
	probes  atomic.Int64
	changes chan bool
}

func inBubble(t *testing.T, test func(*testing.T, *rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{born: time.Now(), changes: make(chan bool, 8)}
		r.Detector = New(Config{Now: r.now, After: time.Second, Probe: r.probe,
			Changed: func(down bool) { r.changes <- down }})
		defer r.Close()
		test(t, r)
	})
}

func (r *rig) now() int64 { return int64(time.Since(r.born)) }

func (r *rig) probe() {
	if r.probes.Add(1); r.up.Load() {
		r.Responded(r.Begin(), nil)
	} else {
		r.Failed(r.Begin(), errRefused)
	}
}

func (r *rig) wantDown(t *testing.T, want bool) {
	t.Helper()
	if got := r.Until(r.now(), time.Second) <= 0; got != want {
		t.Fatalf("at %s: got an outage: %t, want %t", time.Since(r.born), got, want)
	}
}

func pass(d time.Duration) {
	time.Sleep(d) //nolint:forbidigo // in a bubble
	synctest.Wait()
}

func TestAnOutageIsReportedOnceAndProbed(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		a := r.Begin()
		pass(time.Second - 1)
		r.wantDown(t, false)
		pass(1)
		r.wantDown(t, true)
		r.Abandoned(a)
		ended := make(chan struct{}, 1)
		r.Notify(ended)
		pass(10 * time.Second)
		if n := r.probes.Load(); n < 10 || n > 20 || len(ended) > 0 {
			t.Errorf("got %d probes and %d notifications, want 10..20 and none", n, len(ended))
		}
		r.up.Store(true)
		pass(time.Second)
		r.wantDown(t, false)
		if got := []bool{<-r.changes, <-r.changes}; !slices.Equal(got, []bool{true, false}) ||
			len(r.changes) > 0 || len(ended) != 1 || r.Suspected() {
			t.Errorf("got the changes %v and %d notifications", got, len(ended))
		}
	})
}

func TestWhatIsNoOutage(t *testing.T) {
	for name, play := range map[string]func(*rig){
		"a failure that no caller retries": func(r *rig) { r.Failed(r.Begin(), errRefused) },
		"a caller that gives up":           func(r *rig) { r.Abandoned(r.Begin()) },
		"a caller that gives up while an overtaken attempt hangs": func(r *rig) {
			r.Begin()
			r.Responded(r.Begin(), nil)
			r.Abandoned(r.Begin())
		},
		"one attempt that hangs": func(r *rig) {
			hung := r.Begin()
			r.Responded(r.Begin(), nil)
			pass(2 * time.Second)
			r.Failed(hung, errRefused)
			r.Responded(r.Begin(), errRefused)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, r *rig) {
				play(r)
				pass(time.Minute)
				if r.wantDown(t, false); len(r.changes) > 0 || r.probes.Load() > 0 {
					t.Error("the detector has reported or probed an outage")
				}
			})
		})
	}
}

func TestASlowClusterIsNotDownBetweenItsResponses(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		a := r.Begin()
		pass(1500 * time.Millisecond)
		r.Responded(a, nil)
		r.Begin()
		pass(1900 * time.Millisecond)
		r.wantDown(t, false)
		pass(time.Second)
		r.wantDown(t, true)
	})
}

// A process that does not run cannot read its responses.
func TestAStalledProcessSeesNoOutage(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.Begin()
		r.timer.Stop()
		pass(5 * time.Second)
		r.wantDown(t, false)
		r.check()
		r.wantDown(t, false)
		pass(time.Second)
		r.wantDown(t, true)
	})
}

// The silence counted from an abandoned attempt for as long as any other was in flight.
func TestTheSilenceCountsFromTheOldestAttemptThatStillWaits(t *testing.T) {
	for abandoned, rest := range []time.Duration{900 * time.Millisecond, 400 * time.Millisecond} {
		inBubble(t, func(t *testing.T, r *rig) {
			r.cfg.Probe = func() { r.Begin() }
			first := r.Begin()
			pass(500 * time.Millisecond)
			attempts := []Attempt{first, r.Begin()}
			pass(100 * time.Millisecond)
			r.Abandoned(attempts[abandoned])
			pass(rest - 1)
			r.wantDown(t, false)
			pass(1)
			r.wantDown(t, true)
		})
	}
}
