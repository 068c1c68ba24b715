package gateway_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/admissiontest"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/test/provider"
)

func TestConformance(t *testing.T) {
	admissiontest.Suite{Start: startFrontend, Leases: true}.Run(t)
}

// startFrontend starts a gateway that takes the suite's labels from request headers.
func startFrontend(t *testing.T, c admission.Config) admissiontest.Frontend {
	config := gateway.DefaultConfig()
	config.Client, config.Upstream = c.Client, &url.URL{Scheme: "http", Host: "provider"}
	config.Base, config.MaxWait = provider.Pipe(t, provider.New(provider.Config{})), time.Hour
	of("openai")(&config)
	each("org=header:X-Org,team=header:X-Team")(&config)
	var err error
	if config.Keyed, err = c.Client.Keyed(t.Context(), admissiontest.Budget); err != nil {
		t.Fatal(err)
	}
	g, err := gateway.New(config)
	if err != nil {
		t.Fatal(err)
	}
	send := func(ctx context.Context, r admissiontest.Request) admission.Decision {
		request := httptest.NewRequestWithContext(ctx, http.MethodPost, chat,
			strings.NewReader(`{"model":"m"}`))
		request.Header.Set("X-Org", r.Labels["org"])
		request.Header.Set("X-Team", r.Labels["team"])
		request.Header.Set(gateway.WaitHeader, r.MaxWait.String())
		response := httptest.NewRecorder()
		g.ServeHTTP(response, request)
		return decodeDecision(response)
	}
	return admissiontest.Frontend{Check: send, Wait: send}
}

func decodeDecision(response *httptest.ResponseRecorder) admission.Decision {
	number := func(name string) int {
		n, _ := strconv.Atoi(response.Header().Get(name))
		return n
	}
	outcomes := map[int]admission.Outcome{
		200: admission.Allowed, 429: admission.Denied, 503: admission.Unavailable,
	}
	d := admission.Decision{Outcome: outcomes[response.Code], Err: errors.New(response.Body.String()),
		RetryAfter: time.Duration(number("Retry-After")) * time.Second}
	d.Limit = budget.Credits(number("X-Ratelimit-Limit-Requests"))
	d.Remaining = budget.Credits(number("X-Ratelimit-Remaining-Requests"))
	d.Reset, _ = time.ParseDuration(response.Header().Get("X-Ratelimit-Reset-Requests"))
	return d
}
