package outage

import "time"

// This file has the timer that runs while a response is owed.

func (d *Detector) setTimerLocked(now time.Time) {
	switch {
	case d.closed:
		return
	case d.timer == nil:
		d.timer = time.AfterFunc(checkEvery, d.check)
	default:
		d.timer.Reset(checkEvery)
	}
	d.due = now.Add(checkEvery)
}

// check reports an outage that has begun.
func (d *Detector) check() {
	d.mu.Lock()
	began := d.checkLocked(time.Now())
	d.mu.Unlock()
	if began {
		d.cfg.Changed(true)
	}
}

// checkLocked takes a stall out of the silence, and then probes, or forgets a short silence that no
// caller retries. It reports whether there is an outage that was not reported yet.
func (d *Detector) checkLocked(now time.Time) (began bool) {
	stall, since := d.stallLocked(now), d.since.Load()
	if d.due = (time.Time{}); d.closed || since == notOwed {
		return false
	}
	mono := d.cfg.Now()
	since = min(since+int64(stall), max(since, mono))
	d.since.Store(since)
	down := d.untilIgnoringStall(mono, d.cfg.After) <= 0
	idle := len(d.awaited) == 0 && now.Sub(d.idleSince) >= maxIdle
	switch {
	case idle && !down && !d.reported:
		d.resetLocked(notOwed)
		return false
	case idle && !d.probing, d.abandoned:
		d.probing, d.abandoned = true, false
		d.tasks.Go(d.probe)
	}
	if time.Duration(mono-since) >= checkEvery {
		d.suspected.Store(true)
	}
	if d.setTimerLocked(now); !down || d.reported {
		return false
	}
	d.reported = true
	return true
}

// ProbeNow sends a probe without the usual delay, if there is an outage and no probe is in flight.
// It does not block.
func (d *Detector) ProbeNow() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.reported && !d.probing && !d.closed {
		d.probing = true
		d.tasks.Go(d.probe)
	}
}

func (d *Detector) probe() {
	d.cfg.Probe()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.probing, d.idleSince = false, time.Now()
}

// Close stops the timer, and waits for a probe, which the caller must have made fail.
func (d *Detector) Close() {
	d.mu.Lock()
	if d.closed, d.due = true, (time.Time{}); d.timer != nil {
		d.timer.Stop()
	}
	d.mu.Unlock()
	d.tasks.Wait()
}
