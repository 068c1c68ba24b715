package httpbody

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

// TestPeekKeepsBodyAndError uses a reader that fails only once, so the error must be remembered.
func TestPeekKeepsBodyAndError(t *testing.T) {
	for limit, wantStart := range map[int64]string{2: "bo", 100: "body"} {
		body, wantErr := io.NopCloser(strings.NewReader("body")), error(nil)
		if limit == 100 {
			body, wantErr = io.NopCloser(iotest.TimeoutReader(body)), iotest.ErrTimeout
		}
		start := Peek(&body, limit)
		all, err := io.ReadAll(body)
		if string(start) != wantStart || string(all) != "body" || !errors.Is(err, wantErr) {
			t.Errorf("limit %d: got %q, then %q and %v", limit, start, all, err)
		}
	}
}
