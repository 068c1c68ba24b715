package demo

import (
	"math"
	"math/rand/v2"
	"time"
)

// Request is one call to the language model.
type Request struct {
	// At is when it arrives: time since the workload's start, before any speed-up.
	At time.Duration
	// In and Out are the tokens of prompt and answer. Their sum is at least 1.
	In, Out int64
}

// Tokens is what the request costs of a token limit.
func (r Request) Tokens() int64 { return r.In + r.Out }

// Rate is the mean of a workload, before any speed-up, and its largest request.
type Rate struct {
	RequestsPerSec float64
	TokensPerSec   float64
	LargestTokens  int64
}

// Workload is an endless stream of requests, in the order of their arrival.
type Workload interface {
	Next() Request
	Rate() Rate
}

// drawn is the built-in workload: draws from the measured curves. The gaps have a heavy tail, so
// they are drawn in strata: or one seed's demand would be twice another's.
type drawn struct {
	rng  *rand.Rand
	gaps strata
	now  time.Duration
}

var _ Workload = (*drawn)(nil)

// Drawn returns the built-in workload. Equal generators give equal requests.
func Drawn(rng *rand.Rand) Workload { return &drawn{rng: rng, gaps: strata{rng: rng}} }

// Next draws a request.
func (d *drawn) Next() Request {
	d.now += time.Duration(gapMicros.value(d.gaps.next()) * float64(time.Microsecond))
	return Request{
		At:  d.now,
		In:  int64(contextTokens.value(d.rng.Float64())),
		Out: int64(generatedTokens.value(d.rng.Float64())),
	}
}

// strata draws from [0, 1): of each stratumCount draws one from each of as many equal parts, in
// random order.
type strata struct {
	rng   *rand.Rand
	order []int // the parts that are still to be drawn from
}

const stratumCount = 500

func (s *strata) next() float64 {
	if len(s.order) == 0 {
		s.order = s.rng.Perm(stratumCount)
	}
	part := s.order[0]
	s.order = s.order[1:]
	return (float64(part) + s.rng.Float64()) / stratumCount
}

// Rate is the mean of the curves, which is what the draws tend to.
func (d *drawn) Rate() Rate {
	perSec := 1e6 / gapMicros.mean()
	return Rate{
		RequestsPerSec: perSec,
		TokensPerSec:   perSec * (contextTokens.mean() + generatedTokens.mean()),
		LargestTokens:  int64(contextTokens.max() + generatedTokens.max()),
	}
}

// maxScale is the default workload's rate as a multiple of Drawn's, which is too low for a fleet
// of 200.
const maxScale = 16

// poisson has the request sizes of another workload, and Poisson arrivals.
type poisson struct {
	sizes Workload
	rate  Rate
	rng   *rand.Rand
	now   time.Duration
}

// defaultWorkload has the request sizes of Drawn, at as many times its rate as one machine can
// send at the speed-up. Drawn's own arrivals are so bursty that a load of 80 % would alternate
// between idle and overloaded windows.
func defaultWorkload(rng *rand.Rand, speedup float64) Workload {
	sizes := Drawn(rng)
	rate := sizes.Rate()
	scale := max(1, min(math.Floor(maxPerSec/(rate.RequestsPerSec*speedup)), maxScale))
	rate.RequestsPerSec *= scale
	rate.TokensPerSec *= scale
	return &poisson{sizes: sizes, rate: rate, rng: rng}
}

// Next draws a request.
func (p *poisson) Next() Request {
	p.now += time.Duration(p.rng.ExpFloat64() / p.rate.RequestsPerSec * float64(time.Second))
	request := p.sizes.Next()
	request.At = p.now
	return request
}

// Rate is the mean of the draws.
func (p *poisson) Rate() Rate { return p.rate }

// replay is a recorded workload. It starts over when it ends, one mean gap after its last
// request.
type replay struct {
	requests []Request // at least 2, from At 0 on
	length   time.Duration
	rate     Rate
	next     int
	laps     int
}

var _ Workload = (*replay)(nil)

// newReplay returns the workload that repeats requests: at least two, in order, the first at
// 0, the last later.
func newReplay(requests []Request) *replay {
	n := len(requests)
	last := requests[n-1].At
	length := last + last/time.Duration(n-1)
	tokens, largest := int64(0), int64(0)
	for _, r := range requests {
		tokens += r.Tokens()
		largest = max(largest, r.Tokens())
	}
	return &replay{
		requests: requests,
		length:   length,
		rate: Rate{
			RequestsPerSec: float64(n) / length.Seconds(),
			TokensPerSec:   float64(tokens) / length.Seconds(),
			LargestTokens:  largest,
		},
	}
}

// Next returns the next recorded request.
func (p *replay) Next() Request {
	if p.next == len(p.requests) {
		p.next, p.laps = 0, p.laps+1
	}
	r := p.requests[p.next]
	p.next++
	r.At += time.Duration(p.laps) * p.length
	return r
}

// Rate is the recording's own mean.
func (p *replay) Rate() Rate { return p.rate }
