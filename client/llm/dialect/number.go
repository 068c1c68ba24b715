package dialect

import (
	"strconv"

	"github.com/leased-io/leased/internal/jsonscan"
)

// most bounds every amount that is read, so that sums and products of a few do not overflow. No
// call comes near it.
const most = 1 << 40

func clamp(n int64) int64 { return min(max(n, 0), most) }

// number returns a value that counts something, as 0..most: numbers, and numbers as strings. What
// is none is 0.
func number(v jsonscan.Value) int64 {
	if n, err := strconv.ParseInt(string(v.Text), 10, 64); err == nil {
		return clamp(n)
	}
	f, err := strconv.ParseFloat(string(v.Text), 64)
	if err != nil || !(f > 0) { // also if it is not a number
		return 0
	}
	return int64(min(f, most))
}

// roundedUp is like number, but rounds a fraction up.
func roundedUp(v jsonscan.Value) int64 {
	n := number(v)
	if f, err := strconv.ParseFloat(string(v.Text), 64); err == nil && f > float64(n) {
		return clamp(n + 1)
	}
	return n
}

// keep returns a string to be remembered, or nothing if it is too long or none.
func keep(v jsonscan.Value) string {
	if v.Kind != '"' || v.Size > maxID {
		return ""
	}
	return string(v.Text)
}
