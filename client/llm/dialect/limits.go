package dialect

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Limit is a rate limit as reported in response headers.
type Limit struct {
	Name             string // such as requests, tokens or input-tokens
	Amount           int64  // 0 if not reported
	Remaining        int64
	Reset            time.Duration // time until the limit resets; 0 if not reported
	hasAmount, hasIn bool
}

// Exhausted reports whether nothing is left and the reset time is known. Some servers report -1 or
// 0 for limits that they do not have.
func (l Limit) Exhausted() bool {
	return l.hasIn && l.Remaining == 0 && l.Reset > 0 && (!l.hasAmount || l.Amount > 0)
}

// Told reports whether the remaining amount is known.
func (l Limit) Told() bool { return l.hasIn }

// maxLimits bounds how many limits of one answer are read.
const maxLimits = 16

// ReadLimits parses providers' rate limit headers, such as x-ratelimit-remaining-tokens and
// anthropic-ratelimit-tokens-remaining. Invalid values are skipped. now is used to interpret
// timestamps if the response has no Date header.
func ReadLimits(now time.Time, header http.Header) []Limit {
	now = dated(now, header)
	var limits []Limit
	names := make([]string, 0, len(header))
	for name := range header {
		if strings.Contains(strings.ToLower(name), "ratelimit") {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	for _, name := range names {
		limit, field := limitName(name)
		if field == "" {
			continue
		}
		i := slices.IndexFunc(limits, func(l Limit) bool { return l.Name == limit })
		if i < 0 {
			if len(limits) == maxLimits {
				break
			}
			i = len(limits)
			limits = append(limits, Limit{Name: limit})
		}
		limits[i].set(field, now, strings.TrimSpace(header.Get(name)))
	}
	return limits
}

// limitName splits the name of a header into that of the limit, and what is told of it.
func limitName(header string) (limit, field string) {
	var rest []string
	for word := range strings.SplitSeq(strings.ToLower(header), "-") {
		switch word {
		case "limit", "remaining", "reset":
			field = word
		case "x", "ratelimit", "anthropic":
		default:
			rest = append(rest, word)
		}
	}
	return strings.Join(rest, "-"), field
}

func (l *Limit) set(field string, now time.Time, text string) {
	if field == "reset" {
		l.Reset = wait(now, text)
		return
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 0 {
		return
	}
	if field == "limit" {
		l.Amount, l.hasAmount = n, true
	} else {
		l.Remaining, l.hasIn = n, true
	}
}

// WriteLimits adds rate limit headers in the format f. Call it before the response is written.
func (f Format) WriteLimits(header http.Header, now time.Time, limits ...Limit) {
	for _, l := range limits {
		amount, remaining := strconv.FormatInt(l.Amount, 10), strconv.FormatInt(l.Remaining, 10)
		name := strings.ReplaceAll(l.Name, "_", "-")
		if f == Anthropic {
			name = "Anthropic-Ratelimit-" + name
			header.Set(name+"-Limit", amount)
			header.Set(name+"-Remaining", remaining)
			header.Set(name+"-Reset", now.Add(l.Reset).UTC().Format(time.RFC3339))
			continue
		}
		header.Set("X-Ratelimit-Limit-"+name, amount)
		header.Set("X-Ratelimit-Remaining-"+name, remaining)
		header.Set("X-Ratelimit-Reset-"+name, l.Reset.Round(time.Millisecond).String())
	}
}

// wait returns how long text says to wait: a duration, a number of seconds, a date, or a time in
// seconds or milliseconds since 1970. 0: it does not say, or the time has passed.
func wait(now time.Time, text string) time.Duration {
	const (
		yearSeconds = 366 * 24 * 3600 // what is longer is no duration but a time
		yearMillis  = 1e11
	)
	if d, err := time.ParseDuration(text); err == nil {
		return max(d, 0)
	}
	if n, err := strconv.ParseFloat(text, 64); err == nil {
		switch {
		case !(n > 0) || n > 1e14:
			return 0
		case n > yearMillis:
			return max(time.UnixMilli(int64(n)).Sub(now), 0)
		case n > yearSeconds:
			return max(time.Unix(int64(n), 0).Sub(now), 0)
		}
		return time.Duration(n * float64(time.Second))
	}
	for _, form := range [...]string{time.RFC3339, http.TimeFormat, time.RFC850, time.ANSIC} {
		if at, err := time.Parse(form, text); err == nil {
			return max(at.Sub(now), 0)
		}
	}
	return 0
}

// dated returns the time at which the server answered, by its own clock if it tells that.
func dated(now time.Time, header http.Header) time.Time {
	if at, err := http.ParseTime(header.Get("Date")); err == nil {
		return at
	}
	return now
}
