package spend

import (
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// A stream that outlasted its 15-minute reservation was once charged that, instead of its usage.
func TestLongStreamIsSettled(t *testing.T) {
	for _, tt := range []struct {
		name        string
		duration    time.Duration
		monthLeft   time.Duration
		tokenLimits bool
	}{
		{"17 minutes", 17 * time.Minute, 24 * time.Hour, false},
		{"with a rate limit, into the next month", 17 * time.Minute, time.Minute, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				sleep(t.Context(), time.Until(february)-tt.monthLeft)
				p := newPlatform(t, options{Nodes: 1, Budget: 500_000_000, TokenLimits: tt.tokenLimits})
				p.gateways[1].Load().kill() // idle gateways would only take CPU time
				p.gateways[2].Load().kill()
				c := p.send(0, request{team: steady, api: anthropic, stream: true, input: 2000,
					prompt: words(2000), output: 100_000, cap: 128_000, duration: tt.duration})
				if c.status != http.StatusOK || !strings.Contains(c.lastLine, "message_stop") {
					t.Fatalf("got status %d and %s, want a complete stream", c.status, c.lastLine)
				}
				p.pause(reportDelay)
				s, err := p.readUsage()
				p.must(err)
				want := usage{used: 2_510_000}
				if len(s.usage) != 1 || s.usage[accountAt(steady, c.from)] != want {
					t.Errorf("got %+v, want %+v in January", s.usage, want)
				}
				p.checkCluster()
			})
		})
	}
}

// words returns a prompt of n tokens for Anthropic's API.
func words(n int) string {
	return `"messages":[{"role":"user","content":"` + strings.Repeat("the ", n) + `"}]`
}

// capped returns a request of the steady team that may cost most cents, and does cost used cents.
func capped(most, used int64, duration time.Duration) request {
	tokensPerCent := 10_000 / anthropic.output
	return request{team: steady, api: anthropic, input: 10, prompt: words(10),
		cap: most * tokensPerCent, output: used * tokensPerCent, duration: duration}
}

func (p *platform) expect(q request, status int) {
	p.t.Helper()
	if c := p.send(0, q); c.status != status {
		p.t.Errorf("at %v: got status %d, want %d: %s", c.interval, c.status, status, c.lastLine)
	}
}

// The calendar lags after a time without a leader. Requests in February's first seconds were once
// charged only to January, so February's bill could be twice the budget.
func TestBudgetHoldsWhileTheCalendarLags(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sleep(t.Context(), time.Until(february)-20*time.Second)
		p := newPlatform(t, options{Nodes: 1, Budget: 1_000_000})
		p.expect(capped(1, 1, time.Second), http.StatusOK)
		heal := p.beginOutage(quorumLoss, nil)
		p.pause(time.Until(february))
		heal()
		p.pause(2 * time.Second)
		p.expect(capped(30, 30, time.Second), http.StatusOK)
		var inFlight sync.WaitGroup
		inFlight.Go(func() { p.expect(capped(60, 10, time.Minute), http.StatusOK) })
		p.pause(30 * time.Second)
		p.expect(capped(50, 50, time.Second), http.StatusTooManyRequests)
		inFlight.Wait()
		p.pause(time.Second)
		p.expect(capped(90, 90, time.Second), http.StatusOK) // with a lower cap
		p.addFinalSample()
		p.checkSpend(steady)
		p.checkCluster()
	})
}

// In an outage, a gateway once applied the denial of a large request to a smaller one that would
// have fitted after a refund, and so told it to wait for the next month.
func TestOutageDoesNotTurnHoldsIntoSpend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sleep(t.Context(), time.Until(february)-time.Minute)
		p := newPlatform(t, options{Nodes: 1, Budget: 1_000_000})
		p.expect(capped(40, 40, time.Second), http.StatusOK)
		var inFlight sync.WaitGroup
		inFlight.Go(func() { p.expect(capped(50, 1, 5*time.Second), http.StatusOK) })
		p.pause(time.Second)
		p.expect(capped(70, 1, time.Second), http.StatusTooManyRequests)
		p.cluster.DisconnectClients()
		inFlight.Wait()
		p.expect(capped(30, 1, time.Second), http.StatusServiceUnavailable)
		p.expect(capped(70, 1, time.Second), http.StatusTooManyRequests)
	})
}

// A request once waited for refunds although its limit had been lowered below what was spent.
func TestLoweredBudgetRejectsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPlatform(t, options{Nodes: 1, Budget: 1_000_000, MaxWait: time.Second})
		p.expect(capped(40, 40, time.Second), http.StatusOK)
		var inFlight sync.WaitGroup
		defer inFlight.Wait()
		inFlight.Go(func() { p.expect(capped(50, 1, 20*time.Second), http.StatusOK) })
		for _, p.Budget = range []int64{600_000, 300_000} {
			p.pause(time.Second)
			p.putBudgets()
			c, spent := p.send(1, capped(10, 1, time.Second)), p.Budget < 400_000
			if !c.rejected || c.retryAfter > shortRetry != spent {
				t.Errorf("budget %d: got Retry-After %s: %s", p.Budget, c.retryAfter, c.lastLine)
			}
		}
	})
}

// The cluster cannot tell a crash from a partition, so it keeps a silent gateway's reservations.
func TestKilledGatewayKeepsItsReservationsForAnHour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sleep(t.Context(), time.Until(february))
		p := newPlatform(t, options{Nodes: 1, Budget: 3_000_000})
		var inFlight sync.WaitGroup
		for range 3 {
			inFlight.Go(func() { p.send(0, capped(90, 1, time.Minute)) })
		}
		p.pause(time.Second)
		p.restartGatewaysAfter(requestTimeout - time.Minute)
		inFlight.Wait()
		demand := &caller{platform: p, rng: rand.New(rand.NewPCG(1, 0)), team: steady}
		demand.spendRemainder()
		if last := p.calls[len(p.calls)-1]; last.retryAfter > shortRetry {
			t.Errorf("got Retry-After %s, want a short one: %s", last.retryAfter, last.lastLine)
		}
		if bill := p.billedTo(accountAt(steady, february)); bill < 270_000 || bill > 330_000 {
			t.Errorf("got a bill of %d within the hour, want about the 300000 that were unreserved", bill)
		}
		p.addFinalSample()
		p.checkSpend(steady)
		p.pause(80 * time.Second)
		demand.spendRemainder()
		if !p.isUsedUp(steady) {
			t.Errorf("got a bill of %d after the hour", p.billedTo(accountAt(steady, february)))
		}
		p.checkCluster()
	})
}

// openRequest returns a request whose provider adds input and output to a short prompt.
func openRequest(t *team, kind, field string, input, output int64) request {
	return request{team: t, api: smallResponses, input: 10, cap: 16, output: 16,
		prompt: `"input":"Research this.",` + field, duration: 10 * time.Second,
		open: openWork{kind: kind, input: input, output: output}}
}

// Requests do not wait for a silent gateway's refund. If its request is under-reserved, a
// second one must not take what is left, or both would exceed the budget.
func TestParentBudgetHasOneUnderReservedRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sleep(t.Context(), time.Until(february))
		p := newPlatform(t, options{Nodes: 1, Budget: 200_000})
		expensive := func(t *team) request {
			return openRequest(t, unknownField, `"deliberation":true`, 39_000, 7900)
		}
		refunding := capped(8, 1, time.Second)
		refunding.team = members[2]
		var inFlight sync.WaitGroup
		inFlight.Go(func() { p.send(1, refunding) })
		p.pause(time.Second / 2)
		inFlight.Go(func() { p.expect(expensive(members[0]), http.StatusOK) })
		p.pause(time.Second / 4)
		heal := p.beginOutage(partition, p.gateways[0].Load())
		p.pause(6 * time.Second)
		if c := p.send(1, expensive(members[1])); !c.rejected || c.retryAfter > shortRetry {
			t.Errorf("got status %d and Retry-After %s, want a short one", c.status, c.retryAfter)
		}
		heal()
		inFlight.Wait()
		p.addFinalSample()
		p.checkSpend(organization)
	})
}

// After a tool loop beyond the context window, equally long loops are no exception any more.
func TestLongToolLoopRaisesLaterReservations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sleep(t.Context(), time.Until(february))
		p := newPlatform(t, options{Nodes: 1, Budget: 3_000_000})
		loop := func(input int64) request {
			return openRequest(steady, toolLoop, smallResponses.tool, input, 0)
		}
		const long = 150_000
		p.expect(loop(100), http.StatusOK)
		p.expect(loop(long), http.StatusOK)
		p.pause(reportDelay + time.Second)
		var inFlight sync.WaitGroup
		for range 16 {
			inFlight.Go(func() { p.send(0, loop(long)) })
		}
		inFlight.Wait()
		p.addFinalSample()
		p.checkSpend(steady)
	})
}
