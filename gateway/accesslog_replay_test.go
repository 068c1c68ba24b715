package gateway_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/internal/trafficlog"
	"github.com/leased-io/leased/test/provider"
)

// TestAccessLogCanBeReplayed reads the log as `leased replay` does. It has a stream of one second,
// and another whose usage follows in a separate line because the caller left.
func TestAccessLogCanBeReplayed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		log := make(accessLog, 10)
		d := newPipedWorld(t, always(provider.Answer{Input: 100, CacheRead: 20, Output: 50,
			Before: func(_ context.Context, event int) {
				if event == 1 {
					time.Sleep(time.Second) //nolint:forbidigo // in a synctest bubble
				}
			}})).door(log.enable, of("bedrock"))
		const path, body = "/model/m/converse-stream", `{"messages":[]}`
		start := time.Now()
		d.call(path, body)
		resp, err := d.send(t.Context(), path, body)
		must(err)
		must(resp.Body.Close())

		text := <-log + <-log + <-log
		r, err := trafficlog.Open([]string{"-"}, strings.NewReader(text),
			trafficlog.Options{Strict: true})
		must(err)
		must(r.Select(trafficlog.Field{Name: "status"}, trafficlog.Field{Name: "tokens", Number: true},
			trafficlog.Field{Name: "dollars", Number: true}))
		for _, want := range []string{"0s [200 170 0.00034] false", "1s [200 0 0] false",
			"2s [ 170 0.00034] true"} {
			rec, err := r.Next()
			must(err)
			at := rec.Time.Sub(start).Round(time.Second)
			if got := fmt.Sprintf("%s %s %t", at, rec.Values, rec.UsageOnly); got != want {
				t.Errorf("got %s, want %s from\n%s", got, want, text)
			}
		}
	})
}
