package dialect

// standardService has the default value of each option.
var standardService = service{tierStandard, tierStandard, tierStandard}

// serviceMemory is for how many responses an account's default tier or region is assumed to apply
// after a response has reported it.
const serviceMemory = 64

// accountDefaults are the tier and region that a provider gives to requests that state none.
type accountDefaults struct {
	service service // an option is empty until a response has shown it
	left    [serviceOptions]int
}

func (d *accountDefaults) learn(requested, reported service) {
	for i, name := range reported {
		switch {
		case requested[i] != "":
		case nonStandard(name) != "":
			d.service[i], d.left[i] = name, serviceMemory
		case d.left[i] > 0:
			d.left[i]--
		default:
			d.service[i] = tierStandard
		}
	}
}

// MaxPrice returns the highest price of the request r that was estimated, if it has at most so
// many input and output tokens. Unlike Request.MaxPrice, it uses the account's default tier and
// region, once a response has shown those.
func (e *Estimate) MaxPrice(r Request, input, output int64, price func(Usage) int64) int64 {
	r.billing.service = r.billing.service.or(e.defaults)
	limit := e.withTokens(input, output)
	if r.billing.medium == transcriptMedium {
		limit.Seconds = (limit.Seconds + 1) * maxAudioRatio
	}
	return r.MaxPrice(limit, price)
}

// LikelyPrice returns the price of the request r that was estimated, if its input is as expected,
// the prompt cache serves it as before, and it calls each of the provider's tools once.
func (e *Estimate) LikelyPrice(r Request, output int64, price func(Usage) int64) int64 {
	r.billing.service = r.billing.service.or(e.defaults).or(standardService)
	for tool, n := range r.billing.maxCalls {
		r.billing.maxCalls[tool] = min(n, 1)
	}
	return r.MaxPrice(e.withTokens(e.Input+e.CacheWrite, output), func(u Usage) int64 {
		u.CacheRead += e.CacheRead
		return price(u)
	})
}

func (e *Estimate) withTokens(input, output int64) Usage {
	return Usage{Requests: e.Requests, Input: input, Output: output, Seconds: e.Seconds, Tier: e.Tier}
}
