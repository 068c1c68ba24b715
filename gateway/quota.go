package gateway

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/llm/dialect"
)

// providerPrefix begins the new names of the provider's headers that the gateway has replaced.
const providerPrefix = "X-Provider-"

// writeQuotas sets the rate limit headers of a response. For each metric they report the tightest
// of the quotas, unless the provider's own headers report less.
func writeQuotas(header http.Header, f dialect.Format, quotas []client.Quota) {
	now := time.Now()
	provider := dialect.ReadLimits(now, header)
	for _, l := range tightestLimits(quotas) {
		if l.Name == money.Metric { // not as rate limit headers, whose readers expect integers
			header.Set(headerPrefix+"Limit-Dollars", money.Decimal(l.Amount))
			header.Set(headerPrefix+"Remaining-Dollars", money.Decimal(l.Remaining))
		}
		same := func(o dialect.Limit) bool { return o.Name == l.Name && o.Told() }
		if i := slices.IndexFunc(provider, same); i >= 0 && provider[i].Remaining <= l.Remaining {
			continue
		}
		own := make(http.Header)
		f.WriteLimits(own, now, l)
		for name, values := range own {
			if replaced := header.Values(name); len(replaced) > 0 {
				header[providerPrefix+strings.TrimPrefix(name, "X-")] = replaced
			}
			header[name] = values
		}
	}
}

// tightestLimits returns, for requests, money and each token metric, the quota with the least
// remaining. Among equal ones it returns the one that resets last.
func tightestLimits(quotas []client.Quota) (limits []dialect.Limit) {
	for _, q := range quotas {
		if q.Metric != dialect.Requests && q.Metric != dialect.Microdollars &&
			!strings.HasSuffix(q.Metric, dialect.Tokens) {
			continue
		}
		l := dialect.Limit{Name: strings.ReplaceAll(q.Metric, "_", "-"), Amount: int64(q.Limit),
			Remaining: int64(q.Remaining), Reset: q.Reset}
		switch i := slices.IndexFunc(limits, func(o dialect.Limit) bool { return o.Name == l.Name }); {
		case i < 0:
			limits = append(limits, l)
		case l.Remaining < limits[i].Remaining,
			l.Remaining == limits[i].Remaining && l.Reset > limits[i].Reset:
			limits[i] = l
		}
	}
	return limits
}
