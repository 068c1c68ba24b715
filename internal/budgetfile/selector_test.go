package budgetfile_test

import (
	"testing"

	"github.com/leased-io/leased/internal/budgetfile"
)

func TestParseSelector(t *testing.T) {
	for name, want := range map[string]string{
		"m": "m", "m/": "m", "m/0s": "m", "m/720h": "m/30d", "m/Month": "m/month", "m/min": "m/1m",
		" m / 2 hours / sliding":     "m/2h/sliding",
		"m/bucket/1w":                "m/7d/bucket",
		"m/1d/24h":                   "m/1d",
		"m/day/window@Etc/GMT+1":     "m/day@Etc/GMT+1/window",
		"m/day@America/Indiana/Knox": "m/day@America/Indiana/Knox",
		"m per month":                "m/month", "m per 30d": "m/30d", "m per second": "m/1s",
		"m per 1m (sliding)": "m/1m/sliding", "m per 1m, sliding": "m/1m/sliding",
		"m per day (Asia/Tokyo)": "m/day@Asia/Tokyo", "m per day zone UTC": "m/day@UTC",
		"m per day (UTC, window)": "m/day@UTC/window", "m per 1m bucket": "m/1m/bucket",
		"m at a time": "m/slots", "m in any 5m": "m/5m/sliding", "m in a burst": "m/bucket",
		"m in a burst (refills at 1,000 per 2h)": "m/2h/bucket",
		// "key set" and "key import" of 0.4.0 accept these.
		"m/1h/1d": "m/1d", "m/month/1h": "m/1h", "m/window/bucket": "m/bucket", "m/bucket/": "m",
		"\ufeffm/1h\u200b": "m/1h",
	} {
		s, err := budgetfile.ParseSelector(name)
		s.Prose = false // String does not format it
		if again, _ := budgetfile.ParseSelector(want); err != nil || s.String() != want || again != s {
			t.Errorf("%q: got %s, %v, want %s", name, s, err, want)
		}
	}
	for _, name := range []string{"", "/1m", "m/year", "m/5", "m/1M", "m/window/year",
		"m/monthly/window", "m/day@", "m/day@/window", "m per year", "m per day ()"} {
		if s, err := budgetfile.ParseSelector(name); err == nil {
			t.Errorf("%q: got %s, want an error", name, s)
		}
	}
}
