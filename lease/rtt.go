package lease

import "time"

const (
	// rttWeight smooths the round-trip time: the latest sample counts for one rttWeight-th.
	rttWeight = 4
	// maxRTT bounds how much one slow response counts.
	maxRTT = 5 * time.Second
)

// RTT estimates the round-trip time to the coordinator. The zero value means unknown.
type RTT struct {
	Smoothed time.Duration
	// Deviation is the largest recent excess of a sample over Smoothed. It decays with each sample.
	Deviation time.Duration
}

// Record adds a sample.
func (r *RTT) Record(d time.Duration) {
	d = min(max(0, d), maxRTT)
	if r.Smoothed == 0 {
		r.Smoothed = d
		return
	}
	r.Deviation = max(d-r.Smoothed, r.Deviation-r.Deviation/rttWeight)
	r.Smoothed += (d - r.Smoothed) / rttWeight
}

// Timeout returns a duration that few round trips exceed, like TCP's retransmission timeout. It is
// longer than the latest sample, so a lease that expired in transit is followed by a longer one.
func (r RTT) Timeout() time.Duration { return r.Smoothed + r.Smoothed/16 + 2*r.Deviation }

// RTT returns the holder's estimate of the round-trip time.
func (h *Holder) RTT() RTT { return h.request.rtt }

// SetRTT replaces the estimate, so that a new holder can start from that of its process.
func (h *Holder) SetRTT(r RTT) {
	h.request.rtt = RTT{min(max(0, r.Smoothed), maxRTT), min(max(0, r.Deviation), maxRTT)}
}
