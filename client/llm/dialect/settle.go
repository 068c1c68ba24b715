package dialect

import (
	"cmp"
	"time"
)

// Settle returns the usage that counts against the provider's rate limits: Billed, or at least the
// estimate if the provider does not refund it (see Charge.Keeps).
func (p *Provider) Settle(e Estimate, r Result) Usage {
	u := p.Billed(e, r)
	u.Input += e.freeInput(&r)
	if p.Charge.Keeps {
		u = u.atLeast(e.Usage)
	}
	return u
}

// Billed returns the best known usage that the provider bills for a request. It is always at least
// one request, which rejected requests also cost. A request is not free because its caller
// disconnected before the usage was reported.
func (p *Provider) Billed(e Estimate, r Result) Usage {
	if e.Counts > 0 {
		return e.Usage
	}
	u := p.used(e, r)
	u.Requests = max(e.Requests, 1)
	e.billing.itemize(&u, &r)
	u.Input -= min(e.freeInput(&r), u.Input)
	return u
}

// Estimated reports whether any part of Billed is an estimate and not the provider's report. An
// error response that costs nothing is exact.
func (p *Provider) Estimated(e Estimate, r Result) bool { return e.Counts == 0 && !r.exact() }

// exact reports whether Usage, which may be zero, is all that the provider bills.
func (r *Result) exact() bool {
	switch {
	case r.Status >= 300:
		return true
	case !r.Reported && r.TextBytes == 0: // an error, an HTML page or an empty body is free
		return r.Failed || r.Ended && !r.Complete
	case r.Failed && r.TextBytes == 0 && r.Usage.InputTokens() > 0:
		return true
	}
	return r.Reported && r.Complete && !r.Pending && (!r.Failed || r.outputCurrent)
}

const (
	// assumedRate is the output rate of a family, in tokens per second, until one has been observed.
	assumedRate = 100
	// startTime is how long a provider takes to start on a request. One that fails sooner has not.
	startTime = 500 * time.Millisecond
)

// used completes the reported usage of a result. Reasoning is hidden, so output that was not
// reported is what has arrived or what the elapsed time allows, whichever is more.
func (p *Provider) used(e Estimate, r Result) Usage {
	switch {
	case r.exact():
		return r.Usage
	case !r.Reported && r.audio:
		return Usage{Input: e.Input} // speech is billed by its input text
	case !r.Reported && e.makes == Media:
		return Usage{Seconds: e.Seconds}
	}
	u := r.Usage
	if u.InputTokens() == 0 {
		u.Input, u.CacheRead, u.CacheWrite = e.Input, e.CacheRead, e.CacheWrite
	}
	if e.makes != Text {
		return u
	}
	if !r.Complete { // a server that never reports usage has its complete responses counted by text
		e.rate = cmp.Or(e.rate, assumedRate)
	}
	output := int64(min(e.rate*r.Elapsed.Seconds(), most))
	switch { // the provider finishes these responses without their caller
	case e.goesOn && r.Failed: // its time includes the provider's queue
		output = 0
	case e.goesOn:
		output = e.Output
	case !r.Complete && r.Elapsed >= startTime && (!e.streams || p.BillsAbandoned):
		output = max(output, e.Typical)
	}
	output = max(output, tokensOf(r.TextBytes, e.bytesPer))
	u.Output = max(u.Output, min(output, cmp.Or(e.MaxOutput, output)))
	if e.fallsBack && u.Delegated.Model == "" && r.Model != "" {
		u.Delegated.add(r.Model, u)
	}
	return u
}
