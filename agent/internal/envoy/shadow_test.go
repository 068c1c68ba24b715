package envoy

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/leased-io/leased/client/admin/summary"
)

// A rule with shadow_mode had an enforced budget, so it was shown as throttled and had no report.
func TestShadowRuleHasAReport(t *testing.T) {
	const file = `domain: d
descriptors:
  - {key: trial, shadow_mode: %t, rate_limit: {unit: day, requests_per_unit: 5}}
  - {key: site, rate_limit: {unit: day, requests_per_unit: 9}}`
	for _, refund := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, Settings{RefundOthers: refund})
			w.load(fmt.Sprintf(file, true))
			w.play(`
				trial=x site=s > OK 4 8
				trial=x,hits=2 > OK 2
				trial=x,hits=3 site=s > OK 0 7
				trial=x,hits=0 > OK 0
				trial=x site=s > OK 0 6
				trial=x > OK 0
				trial=x,hits=2 > OK 0
				trial=y,hits=7 > OK 0`)
			if got := testutil.ToFloat64(w.metrics.shadow.WithLabelValues("d", "trial", "")); got != 7 {
				t.Errorf("refund %t: got %g shadow hits, want 7", refund, got)
			}
			time.Sleep(2 * time.Second) //nolint:forbidigo // in a synctest bubble
			report, err := summary.Read(t.Context(), w.cluster.Client().Admin(),
				summary.Query{Budget: w.config.Load().Budgets()[0].Name, Progress: func() {}})
			if err != nil {
				t.Fatal(err)
			}
			if b := report.Budgets[0]; b.Requests != 7 || b.Denied != 5 || b.Limits[0].Denied != 5 ||
				b.Limits[0].Smallest.Amount != 10 {
				t.Errorf("refund %t: got %+v, want 5 of 7 denied and a demand of 10", refund, b)
			}
			w.load(fmt.Sprintf(file, false))
			time.Sleep(time.Second) //nolint:forbidigo // in a synctest bubble
			w.play("trial=x trial=y > !OK !0 !0")
		})
	}
}

// With SHADOW_MODE, an agent had no report, and used up the limits that other agents enforce.
func TestShadowModeCountsInItsOwnBudgets(t *testing.T) {
	for refund, left := range map[bool]int{false: 7, true: 8} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, Settings{ShadowMode: true, RefundOthers: refund})
			w.play(fmt.Sprintf(`
				user=a site=s > OK 1 9
				user=a site=s > OK 0 8
				user=a site=s > OK !0 %d`, left))
			pause(2 * time.Second)
			report, err := summary.Read(t.Context(), w.cluster.Client().Admin(),
				summary.Query{Budget: w.config.Load().Budgets()[0].Name, Progress: func() {}})
			if err != nil || report.Budgets[0].Requests != 3 || report.Budgets[0].Denied != 1 {
				t.Errorf("refund %t: got %+v, %v, want 1 of 3 denied", refund, report, err)
			}
			enforcing := &world{New(w.service, Settings{}, w.log), t, w.cluster}
			enforcing.load(rules)
			enforcing.play("user=a,hits=2 > OK 0\n user=a > !OK !0")

			w.cluster.Stop()
			_, err = w.ShouldRateLimit(t.Context(), requestOf("site=t other=x,limit=1"))
			if w.Close(t.Context()); err != nil {
				t.Errorf("refund %t: got %v in an outage", refund, err)
			}
		})
	}
}

// With SHADOW_MODE, the limit in a descriptor had no report, and used up the enforced count.
func TestShadowModeCountsTheLimitOfADescriptorSeparately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, Settings{ShadowMode: true})
		w.play(`
			other=x,limit=3,hits=2 > OK 1
			other=x,limit=3 > OK 0
			other=x,limit=3 > OK !0`)
		pause(2 * time.Second)
		report, err := summary.Read(t.Context(), w.cluster.Client().Admin(),
			summary.Query{Budget: "envoy/d/override:shadow/window-per-hour:inline",
				Progress: func() {}})
		if err != nil || report.Budgets[0].Requests != 3 || report.Budgets[0].Denied != 1 {
			t.Errorf("got %+v, %v, want 1 of 3 denied", report, err)
		}
		enforcing := &world{New(w.service, Settings{}, w.log), t, w.cluster}
		enforcing.load(rules)
		enforcing.play("other=x,limit=3 > OK 2")
	})
}
