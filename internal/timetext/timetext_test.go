package timetext

import (
	"testing"
	"time"
)

func TestFormat(t *testing.T) {
	for input, want := range map[string]string{
		"0": "0s", "1.4ms": "1ms", "20.3104s": "20.31s", "59.9996s": "1m", "90.4s": "1m 30s",
		"59m59.5s": "1h", "1h": "1h", "3h12m4s": "3h 12m", "23h59m30s": "1d", "47h45m": "2d",
		"134h8m38.174s": "5d 14h", "-2s": "-2s", "-90m": "-1h 30m",
		"-9223372036854775808ns": "-106751d 23h",
	} {
		d, err := time.ParseDuration(input)
		if got := Format(d); err != nil || got != want {
			t.Errorf("%s: got %q, %v, want %q", input, got, err, want)
		}
	}
}
