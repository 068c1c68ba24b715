package envoy

import (
	"fmt"
	"strings"
	"time"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admission"
)

type unit = rlsv3.RateLimitResponse_RateLimit_Unit

const (
	unitNames = "second, minute, hour, day, week, month or year"
	day       = 24 * time.Hour
)

var units = map[unit]struct {
	length time.Duration
	align  budget.Align // empty: the windows do not follow the calendar
}{
	rlsv3.RateLimitResponse_RateLimit_SECOND: {time.Second, ""},
	rlsv3.RateLimitResponse_RateLimit_MINUTE: {time.Minute, budget.AlignMinute},
	rlsv3.RateLimitResponse_RateLimit_HOUR:   {time.Hour, budget.AlignHour},
	rlsv3.RateLimitResponse_RateLimit_DAY:    {day, budget.AlignDay},
	rlsv3.RateLimitResponse_RateLimit_WEEK:   {7 * day, budget.AlignWeek},
	rlsv3.RateLimitResponse_RateLimit_MONTH:  {30 * day, budget.AlignMonth},
	rlsv3.RateLimitResponse_RateLimit_YEAR:   {365 * day, ""},
}

func parseUnit(text string) (unit, bool) {
	u := unit(rlsv3.RateLimitResponse_RateLimit_Unit_value[strings.ToUpper(text)])
	_, known := units[u]
	return u, known
}

// rate is a limit in Envoy's terms, and the same as a fixed window.
type rate struct {
	amount     uint32
	unit       unit
	multiplier uint32 // at least 1
	limit      budget.Limit
}

func newRate(amount uint32, u unit, multiplier uint32) (rate, error) {
	of, known := units[u]
	if !known {
		return rate{}, fmt.Errorf("unit: is %s, must be %s", u, unitNames)
	}
	r := rate{amount: amount, unit: u, multiplier: max(1, multiplier)}
	if most := int64(budget.MaxPer / of.length); int64(r.multiplier) > most {
		return rate{}, fmt.Errorf("unit_multiplier: is %d, must be at most %d", multiplier, most)
	}
	r.limit = budget.Limit{Metric: admission.InlineMetric, Amount: budget.Credits(amount)}.ZeroBlocks()
	if r.multiplier == 1 && of.align != "" {
		r.limit.Align = of.align
	} else {
		r.limit.Per = of.length * time.Duration(r.multiplier)
	}
	return r, nil
}

// period returns a text such as "minute" or "5-minute".
func (r rate) period() string {
	name := strings.ToLower(r.unit.String())
	if r.multiplier > 1 {
		return fmt.Sprintf("%d-%s", r.multiplier, name)
	}
	return name
}

// untilReset returns the whole seconds until the window ends. reported is the cluster's figure,
// which is 0 for an account that is unused or blocked.
func (r rate) untilReset(reported time.Duration) time.Duration {
	longest := units[r.unit].length * time.Duration(r.multiplier)
	if r.limit.Align == budget.AlignMonth {
		longest += day
	}
	if reported <= 0 && r.limit.Align == "" {
		reported = longest
	} else if now := time.Now(); reported <= 0 {
		reported = r.windowEnd(now).Sub(now)
	}
	return min((reported + time.Second - 1).Truncate(time.Second), longest)
}

// windowEnd returns when the window of now ends. Only the cluster knows that of an unaligned one,
// so the result is then about one period away. It is rounded, so that hits share a few values.
func (r rate) windowEnd(now time.Time) time.Time {
	period := units[r.unit].length * time.Duration(r.multiplier)
	switch now = now.UTC(); r.limit.Align {
	case "":
		return now.Add(period).Truncate(period / 4)
	case budget.AlignMonth:
		return time.Date(now.Year(), now.Month()+1, 1, 0, 0, 0, 0, time.UTC)
	default: // the zero time is a Monday
		return now.Truncate(period).Add(period)
	}
}
