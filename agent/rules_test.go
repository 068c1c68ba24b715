package agent

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
)

// useRules uses Envoy rules in turn, and checks that no request costs more than one command. An
// agent once kept 1,024 limiters open, and so closed and opened a session for every request.
func useRules(t *testing.T, rules int) {
	inBubble(t, func(t *testing.T, f *fixture) {
		text := []string{"domain: d\ndescriptors:"}
		for i := range rules {
			text = append(text,
				fmt.Sprintf("- {key: k%d, rate_limit: {unit: day, requests_per_unit: 2}}", i))
		}
		f.config.EnvoyDir = write(t, filepath.Join(t.TempDir(), "d.yaml"), strings.Join(text, "\n"))
		f.start()
		// round sends one request for each rule, with descriptors for this many rules.
		round := func(value string, descriptors int, want rlsv3.RateLimitResponse_Code) float64 {
			before := f.cluster.Commands()
			for i := range rules {
				request := &rlsv3.RateLimitRequest{Domain: "d"}
				for j := range descriptors {
					d := envoyRequest(fmt.Sprint(value, j)).GetDescriptors()[0]
					d.Entries[0].Key = fmt.Sprint("k", (i+j)%rules)
					request.Descriptors = append(request.Descriptors, d)
				}
				if r, err := f.agent.envoy.ShouldRateLimit(t.Context(), request); r.GetOverallCode() != want {
					t.Fatalf("%v: got %v, %v", request, r, err)
				}
			}
			sleep(5 * time.Second) // for the commands that follow in the background
			return float64(f.cluster.Commands()-before) / float64(rules)
		}
		const ok, over = rlsv3.RateLimitResponse_OK, rlsv3.RateLimitResponse_OVER_LIMIT
		round("first use", 1, ok) // it also opens each rule's session
		for _, c := range []struct {
			name, value string
			descriptors int
			want        rlsv3.RateLimitResponse_Code
		}{
			{"new keys", "a", 1, ok}, {"repeated keys", "a", 1, ok}, {"over the limit", "a", 1, over},
			{"three descriptors", "b", 3, ok}, {"three again", "b", 3, ok}, {"three over", "b", 3, over},
			{"one of three over", "a", 3, over},
		} {
			got := round(c.value, c.descriptors, c.want)
			if t.Logf("%s: %.3f commands per request", c.name, got); got > 1.01 {
				t.Errorf("%s: a request costs more than one command", c.name)
			}
		}
	})
}

func TestARequestCostsOneCommand(t *testing.T) { useRules(t, 10) }
