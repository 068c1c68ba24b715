package gateway_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/gateway"
)

// abandon starts a gateway with the dollar budget "spend" and the deployments a and b. It sends a
// request to which a responds after a delay, and leaves after one second.
func (s *site) abandon(t *testing.T, delay time.Duration, h http.HandlerFunc) {
	t.Helper()
	s.deploy("a", "openai")
	s.deploy("b", "openai")
	s.cfg.AccessLog = slog.New(slog.NewTextHandler(s, nil))
	s.cfg.Prices = priceTable(t, microdollarPerToken)
	s.cfg.Limits = []gateway.Limit{{Budget: s.put("spend", "", hourly("microdollars", 1e6))}}
	s.handle("a", func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-time.After(delay):
			h(w, r)
		case <-r.Context().Done():
		}
	})
	s.start()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if resp, err := s.send(ctx, chat, `{"model":"m","max_tokens":50000}`); err == nil {
		_ = resp.Body.Close()
		t.Fatalf("got status %d, want a timeout", resp.StatusCode)
	}
	pass(time.Millisecond)
	s.handle("a", nil)
}

// wantAbandoned checks that the request has ended without a failover, and is in the access log.
func (s *site) wantAbandoned() {
	s.t.Helper()
	open := s.Status().Open
	s.mu.Lock()
	defer s.mu.Unlock()
	if log := s.log.String(); open != 0 || len(s.received) != 1 ||
		strings.Count(log, " status=499") != 1 {
		s.t.Errorf("got %d open requests and %d attempts, want 0 and 1 with status 499: %s",
			open, len(s.received), log)
	}
}

const (
	longUsage   = `{"usage":{"prompt_tokens":10,"completion_tokens":40000}}`
	longCost    = 40010
	typicalCost = 1024
)

func TestCallerLeavesBeforeTheHeaders(t *testing.T) {
	for name, tt := range map[string]struct {
		delay   time.Duration
		handler http.HandlerFunc
		next    string // the deployment of the next request, which costs 15
		want    budget.Credits
	}{
		"served":      {time.Minute, respond(200, longUsage), "a", longCost},
		"failed":      {time.Minute, respond(503, "{}"), "b", 0},
		"no response": {time.Hour, respond(200, longUsage), "a", 50_000},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(t *testing.T, s *site) {
				s.abandon(t, tt.delay, tt.handler)
				pass(min(tt.delay, 10*time.Minute))
				s.wantAbandoned()
				s.expect(200, tt.next, chat, ask("m"))
				if got := s.used("spend", "")[0] - 15; got != tt.want {
					t.Errorf("got %d microdollars, want %d", got, tt.want)
				}
			})
		})
	}
}

// A request that the stop timeout aborted outlived Close, and cost its whole reservation.
func TestShutdownSettlesAbandonedRequests(t *testing.T) {
	for name, tt := range map[string]struct {
		delay, untilClose time.Duration
		want              budget.Credits
	}{
		"served":       {4 * time.Second, 6 * time.Second, longCost},
		"no response":  {time.Hour, 6 * time.Second, typicalCost},
		"stop timeout": {time.Hour, 0, typicalCost},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(t *testing.T, s *site) {
				s.abandon(t, tt.delay, respond(200, longUsage))
				s.Stop()
				if pass(tt.untilClose); tt.untilClose > 0 {
					s.wantAbandoned()
				}
				if err := errors.Join(s.Close(t.Context()), s.client.Close(t.Context())); err != nil {
					t.Fatal(err)
				}
				s.client = s.fleet.Client()
				if got := s.used("spend", "")[0]; got != tt.want {
					t.Errorf("got %d microdollars, want %d", got, tt.want)
				}
				pass(time.Millisecond)
				s.wantAbandoned()
			})
		})
	}
}
