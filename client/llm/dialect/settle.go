package dialect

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
	if e.makes == Text {
		u.Output = max(u.Output, tokensOf(r.TextBytes, e.bytesPer))
		switch {
		case r.Failed:
		case e.goesOn:
			u.Output = max(u.Output, e.Output)
		case r.Status == 0 && r.TextBytes == 0, !r.Complete && (p.BillsAbandoned || !e.streams):
			// The provider may have generated more than has arrived.
			u.Output = max(u.Output, e.likelyOutput())
		}
	}
	return u
}

// likelyOutput returns the typical output, or the reserved output if that is less or the estimate
// was not made by an Estimator.
func (e *Estimate) likelyOutput() int64 {
	if e.Typical == 0 && e.Samples == 0 {
		return e.Output
	}
	return min(e.Typical, e.Output)
}
