package display

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestShowProgress(t *testing.T) {
	for duration, lines := range map[time.Duration]int{
		9 * time.Second: 0, 11 * time.Second: 1, 31 * time.Second: 3,
	} {
		synctest.Test(t, func(t *testing.T) {
			var out strings.Builder
			stop := ShowProgress(&out, func() string { return BytesRead(3e8, 12e8) })
			<-time.After(duration)
			stop()
			if want := strings.Repeat("read 300 MB of 1,200 MB (25%)\n", lines); out.String() != want {
				t.Errorf("after %s: got %q, want %q", duration, out.String(), want)
			}
		})
	}
}
