package httpapi

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/admissiontest"
	"github.com/leased-io/leased/client/clienttest"
)

func policyCluster(t *testing.T) *clienttest.Coordinator {
	cluster := clienttest.NewCoordinator(
		budget.Budget{Name: "org", Limits: []budget.Limit{
			{Metric: "tokens", Amount: 50, Per: time.Hour}}},
		budget.Budget{Name: "api", Parent: "org", Keyed: true, Limits: []budget.Limit{
			{Metric: "requests", Amount: 2, Per: time.Minute},
			{Metric: "requests", Amount: 3, Per: time.Hour},
			{Metric: "tokens", Amount: 10, Per: time.Hour}}})
	t.Cleanup(cluster.Close)
	return cluster
}

// The policy "api" once stood for both limits of requests, and tokens were sent as a unit.
func TestAPolicyNamesOneLimit(t *testing.T) {
	const (
		minute = `"api:requests/1m/window";q=2;w=60`
		hour   = `"api:requests/1h/window";q=3;w=3600`
		tokens = `"api:tokens";q=10;leased-metric="tokens";w=3600`
	)
	for _, c := range []struct{ path, format string }{
		{"check", `{%s}`}, {"reserve", `{%s}`}, {"reserve", `{%s, "local": true}`},
		{"check-all", `{"checks": [{%s}]}`},
	} {
		synctest.Test(t, func(t *testing.T) {
			mux := newMux(t, admission.DefaultConfig(policyCluster(t).Client()))
			send := func(path, format, cost string, status int, policy string) {
				t.Helper()
				body := fmt.Sprintf(format, `"budget": "api", "key": "ann", "cost": `+cost)
				w := admissiontest.Serve(mux, post(t.Context(), path, body))
				name, _, _ := strings.Cut(policy, ";")
				if w.Code != status || w.Header().Get("RateLimit-Policy") != policy ||
					!strings.HasPrefix(w.Header().Get("RateLimit"), name+";") ||
					status != http.StatusOK && !strings.Contains(w.Body.String(), "["+name+"]") {
					t.Errorf("%s %s: got %d %v %s, want %s", path, body, w.Code, w.Header(), w.Body, policy)
				}
			}
			send(c.path, c.format, `{"tokens": 1}`, 200, tokens)
			send(c.path, c.format, `{"requests": 3}`, 429, minute) // too large
			send(c.path, c.format, `{"requests": 2}`, 200, minute)
			send(c.path, c.format, `{"requests": 1}`, 429, minute)
			time.Sleep(62 * time.Second) //nolint:forbidigo // in a synctest bubble
			send(c.path, c.format, `{"requests": 1}`, 200, hour)
			send(c.path, c.format, `{"requests": 1}`, 429, hour)
			send("peek", `{%s}`, `{"requests": 1}`, 429, hour)
		})
	}
}

// The denial of a durable reservation has only its own limit, and is repeated in an outage.
func TestARepeatedDenialKeepsItsPolicy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := policyCluster(t)
		mux := newMux(t, admission.DefaultConfig(cluster.Client()))
		send := func(path, key string) string {
			body := fmt.Sprintf(`{"budget": "api", "key": %q, "cost": {"requests": 2}}`, key)
			w := admissiontest.Serve(mux, post(t.Context(), path, body))
			return fmt.Sprint(w.Code, " ", w.Header().Get("RateLimit-Policy"))
		}
		send("check", "bob") // the agent learns the budget
		send("reserve", "ann")
		send("reserve", "ann")
		cluster.Stop()
		const want = `429 "api:requests/1h/window";q=3;w=3600`
		if got := send("check", "ann"); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

// The libraries could not tell an amount of 0 from the block of a key, and kept it in shadow mode.
func TestADenialSaysWhetherShadowModeLiftsItsBlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := clienttest.NewCoordinator(budget.Budget{Name: "api", Keyed: true,
			Limits: []budget.Limit{{Metric: "requests", Blocked: true, Amount: 5, Per: time.Hour}}})
		t.Cleanup(cluster.Close)
		c := cluster.Client()
		_, err := c.Admin().SetKeys(t.Context(), "api",
			[]budget.KeySettings{{Key: "eve", Blocked: true}}, admin.SetKeysOptions{Fields: budget.KeyAll})
		if err != nil {
			t.Fatal(err)
		}
		mux := newMux(t, admission.DefaultConfig(c))
		for _, path := range []string{"check", "peek", "reserve"} {
			for key, want := range map[string]bool{"ann": true, "eve": false} {
				w := admissiontest.Serve(mux, post(t.Context(), path, `{"budget":"api","key":"`+key+`"}`))
				got := strings.Contains(w.Body.String(), `"zero_amount":true`)
				if w.Code != http.StatusTooManyRequests || got != want {
					t.Errorf("%s of %s: got %d %s, want zero_amount %t", path, key, w.Code, w.Body, want)
				}
			}
		}
	})
}

func TestADenialSaysThatItsIDIsStillReserved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := clienttest.NewCoordinator(budget.Budget{Name: "api", Limits: []budget.Limit{
			{Metric: "requests", Kind: budget.KindSliding, Amount: 100, Per: time.Minute}}})
		t.Cleanup(cluster.Close)
		mux := newMux(t, admission.DefaultConfig(cluster.Client()))
		reserve := func(id string) string {
			r := post(t.Context(), "reserve", `{"budget":"api","cost":60,"id":"`+id+`"}`)
			return admissiontest.Serve(mux, r).Body.String()
		}
		reserve("late")
		time.Sleep(30 * time.Second) //nolint:forbidigo // in a synctest bubble
		for id, want := range map[string]bool{"late": true, "new": false} {
			if got := reserve(id); strings.Contains(got, `"still_reserved":true`) != want {
				t.Errorf("id %s: got %s, want still_reserved %t", id, got, want)
			}
		}
	})
}
