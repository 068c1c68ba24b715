package llm_test

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/internal/fake"
	"github.com/leased-io/leased/client/llm"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/test/provider"
	"github.com/leased-io/leased/transport/leasedv1"
)

// A lease of a calendar window lasts a minute, and a limiter's reservation 15. Refunds were lost
// after the first, and overruns after the second.
func TestLongRequestsAreSettled(t *testing.T) {
	inSpendWorld(t, 1.1e6, func(_ *testing.T, w *spendWorld) {
		p := w.spender()
		inParallel(101, func(i int) {
			o := order{Cap: 9000, Output: 10, Takes: 16 * time.Minute}
			if i == 0 {
				o.Cap, o.Output = 0, 100_000
			}
			pass(time.Duration(i) * time.Second)
			p.order(o, 200)
		})
		w.wantCharged()
	})
}

func TestRequestsWaitForRefunds(t *testing.T) {
	inSpendWorld(t, 100_000, func(t *testing.T, w *spendWorld) {
		fleet := []*process{w.spender(), w.spender(), w.spender()}
		var notices atomic.Int64
		inParallel(30, func(i int) {
			header := fleet[i%3].order(order{Cap: 30_000, Output: 10, Takes: 5 * time.Second}, 200)
			if lowered := header.Get(llm.OutputCapHeader); lowered != "" {
				t.Errorf("the cap was lowered to %s", lowered)
			}
			if strings.Contains(header.Get(llm.NoticeHeader), "optimistic") {
				notices.Add(1)
			}
		})
		if notices.Load() != 27 {
			t.Errorf("%d responses have a notice, and 27 requests have waited", notices.Load())
		}
		w.wantCharged()
	})
}

func TestRetryAfterIsLongOnlyIfTheMoneyIsSpent(t *testing.T) {
	inSpendWorld(t, 10_000, func(t *testing.T, w *spendWorld) {
		a, b := w.spender(), w.spender()
		go a.order(order{Cap: 10_000, Output: 10_000, Takes: 90 * time.Second}, 200)
		pass(time.Second)
		_, header, text := b.try(order{Cap: 500})
		if after, _ := strconv.Atoi(header.Get("Retry-After")); after < 1 || after > 10 ||
			header.Get("X-Should-Retry") == "false" || !strings.Contains(text, "reserved $0.01") ||
			!strings.Contains(text, "optimistic") {
			t.Errorf("while the money is reserved: got %v %s", header, text)
		}
		began := time.Now()
		header = b.order(order{Cap: 500}, 429)
		if after, _ := strconv.Atoi(header.Get("Retry-After")); after < 86_400 ||
			time.Since(began) > 30*time.Second {
			t.Errorf("once it is spent: got %v after %s", header, time.Since(began))
		}
	})
}

func TestTheLastDollarIsUsable(t *testing.T) {
	for _, limit := range []int64{4000, 128_000} {
		inSpendWorld(t, 10_000, func(t *testing.T, w *spendWorld) {
			fleet := []*process{w.spender(), w.spender()}
			var shortened atomic.Bool
			inParallel(8, func(i int) {
				_, header, _ := fleet[i%2].try(order{Cap: limit, Output: 3000, Takes: time.Second})
				if header.Get(llm.OutputCapHeader) == "1000" {
					shortened.Store(true)
				}
			})
			if w.wantCharged(); w.billed.Load() != 10_000 || !shortened.Load() {
				t.Errorf("cap %d: %d are billed; a cap of 1000: %t", limit, w.billed.Load(), shortened.Load())
			}
		})
	}
}

// Requests without a cap reserved 32,768 tokens, and together cost twice the budget.
func TestTheBillExceedsTheBudgetByAtMostOneRequest(t *testing.T) {
	const amount, longest = 700_000, 120_000
	inSpendWorld(t, amount, func(t *testing.T, w *spendWorld) {
		fleet := []*process{w.spender(), w.spender(), w.spender()}
		inParallel(60, func(i int) {
			o := order{Output: longest, Takes: time.Duration(1+i%7) * time.Second}
			if i%4 == 0 { // its refund comes while others run
				o.Cap, o.Output = 50_000, 10
			}
			fleet[i%3].try(o)
		})
		if w.wantRecorded(); w.billed.Load() <= amount || w.billed.Load() > amount+longest {
			t.Errorf("%d are billed", w.billed.Load())
		}
	})
}

func TestAnOverrunRaisesTheNextReservation(t *testing.T) {
	const amount, loop = 3_000_000, 500_000
	inSpendWorld(t, amount, func(t *testing.T, w *spendWorld) {
		p := w.spender()
		p.order(order{Output: loop}, 200)
		inParallel(30, func(int) { p.try(order{Output: loop, Takes: time.Second}) })
		if w.wantRecorded(); w.billed.Load() != amount {
			t.Errorf("%d are billed", w.billed.Load())
		}
	})
}

// In hard mode, an overrun that the budget could not reserve rejected requests until a restart.
func TestAnOverrunExpires(t *testing.T) {
	inSpendWorld(t, 1e6, func(t *testing.T, w *spendWorld) {
		p := w.spender()
		p.order(order{Output: 700_000}, 200)
		p.transport.Overshoot = llm.OvershootHard
		p.order(order{Cap: 1000}, 429)
		pass(time.Hour + time.Second)
		p.order(order{Cap: 1000}, 200)
	})
}

func TestARequestEndsBeforeItsMoneyCanBeRefunded(t *testing.T) {
	inSpendWorld(t, 1e6, func(t *testing.T, w *spendWorld) {
		began := time.Now()
		body := fmt.Sprintf(`{"model":"m","max_tokens":900,"seed":900,"metadata":%d}`, 2*time.Hour)
		if err := w.spender().fails(t.Context(), chat, body); time.Since(began) != time.Hour {
			t.Errorf("got %v after %s", err, time.Since(began))
		}
		w.wantCharged()
	})
}

func TestSmallRequestsDoNotStarveALargeOne(t *testing.T) {
	inSpendWorld(t, 100_000, func(_ *testing.T, w *spendWorld) {
		small, large := w.spender(), w.spender()
		var done atomic.Bool
		inParallel(13, func(i int) {
			if pass(time.Duration(i) * 100 * time.Millisecond); i == 12 {
				large.order(order{Cap: 80_000, Output: 1}, 200)
				done.Store(true)
			}
			for !done.Load() {
				small.order(order{Cap: 9000, Output: 1, Takes: time.Second}, 200)
			}
		})
	})
}

func TestAWaitingRequestDoesNotBlockMoneyThatItCannotUse(t *testing.T) {
	inSpendWorld(t, 100_000, func(t *testing.T, w *spendWorld) {
		p := w.spender()
		inParallel(3, func(i int) {
			pass(time.Duration(i) * time.Second)
			if began := time.Now(); i < 2 {
				p.order(order{Cap: 60_000, Takes: 30 * time.Second}, 200)
			} else if p.order(order{Cap: 1000}, 200); time.Since(began) > 0 {
				t.Errorf("the small request has waited for %s", time.Since(began))
			}
		})
	})
}

func TestLostResponsesChargeNothingTwice(t *testing.T) {
	inSpendWorld(t, 1e7, func(_ *testing.T, w *spendWorld) {
		p := w.spender()
		var reports atomic.Int64
		w.fleet.Intercept(func(_ context.Context, req any, decide func() (any, error)) (any, error) {
			resp, err := decide()
			if _, is := req.(*leasedv1.ReportSpendRequest); is && reports.Add(1)%2 == 1 {
				return nil, fake.Lost()
			}
			return resp, err
		})
		inParallel(4, func(i int) {
			for range 20 {
				p.order(order{Cap: int64(i * 500), Output: 40_000, Takes: 70 * time.Millisecond}, 200)
			}
		})
		w.wantCharged()
	})
}

func TestABusyAccountReservesLocally(t *testing.T) {
	inSpendWorld(t, 1e9, func(t *testing.T, w *spendWorld) {
		p := w.spender()
		w.fleet.Intercept(func(_ context.Context, _ any, decide func() (any, error)) (any, error) {
			pass(time.Millisecond)
			return decide()
		})
		waited := 0
		for range 500 {
			began := time.Now()
			if p.order(order{Cap: 1000, Output: 300}, 200); time.Since(began) > 0 {
				waited++
			}
			pass(20 * time.Millisecond)
		}
		if waited > 5 {
			t.Errorf("%d of 500 requests have waited for the cluster", waited)
		}
		blocked := monthly(1)
		blocked.Blocked = true
		w.put(budget.Rules{}, blocked)
		pass(100 * time.Millisecond)
		p.order(order{Cap: 1000}, 429)
		w.wantRecorded()
	})
}

func TestShadowTrafficIsRecordedUnchanged(t *testing.T) {
	inSpendWorld(t, 1000, func(t *testing.T, w *spendWorld) {
		w.put(budget.Rules{Mode: budget.ModeShadow}, monthly(1000))
		p := w.spender()
		for _, n := range []int64{600, 600, 5000} {
			p.order(order{Cap: n, Output: n}, 200)
		}
		if w.wantRecorded(); w.billed.Load() != 6200 || p.limiter.Status().Counters.Shadowed != 2 {
			t.Errorf("%d are billed; got %+v", w.billed.Load(), p.limiter.Status().Counters)
		}
	})
}

func TestOutagePoliciesApplyToMoney(t *testing.T) {
	for _, tt := range []struct {
		rules         budget.Rules
		before, admit int64
	}{
		{budget.Rules{}, 0, 0},
		{budget.Rules{Degraded: budget.DegradedOpen}, 0, 20},
		{budget.Rules{Degraded: budget.DegradedOpen}, 10_000, 0},
		// The share of 1,000 gets refunds.
		{budget.Rules{Degraded: budget.DegradedShare, Share: 10}, 0, 6},
	} {
		inSpendWorld(t, 10_000, func(t *testing.T, w *spendWorld) {
			w.put(tt.rules, monthly(10_000))
			p := w.spender()
			p.order(order{Cap: 10_000, Output: tt.before}, 200)
			p.try(order{Cap: 500})
			pass(5 * time.Second)
			w.fleet.Node("a:1").Kill()
			for range 20 {
				p.try(order{Cap: 500, Output: 100, Takes: 10 * time.Second})
			}
			w.fleet.Node("a:1").Start()
			if w.wantCharged(); w.billed.Load() != tt.before+100*tt.admit {
				t.Errorf("%+v: %d are billed", tt, w.billed.Load())
			}
		})
	}
}

func TestMoneyIsReservedAgainInANewPeriod(t *testing.T) {
	inSpendWorld(t, 1, func(t *testing.T, w *spendWorld) {
		w.put(budget.Rules{}, budget.Limit{Metric: "microdollars", Amount: 1000, Per: 20 * time.Second},
			budget.Limit{Metric: "requests", Amount: 1, Per: 30 * time.Second})
		p := w.spender()
		p.order(order{Cap: 1}, 200)
		p.order(order{Cap: 700, Output: 700}, 200) // it waits for the second limit
		pass(time.Second)
		if got := w.fleet.Used("llm", "", 0); got != 700 {
			t.Errorf("the second window is charged %d, want 700", got)
		}
	})
}

// A caller that timed out was charged a typical response, and its retries overspent the budget.
func TestAbandonedRequestsCostTheirUsage(t *testing.T) {
	inSpendWorld(t, 1e6, func(t *testing.T, w *spendWorld) {
		p := w.spender()
		abandon := func(takes time.Duration) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			body := fmt.Sprintf(`{"model":"m","max_tokens":9000,"seed":8000,"metadata":%d}`, takes)
			began := time.Now()
			if err := p.fails(ctx, chat, body); time.Since(began) != time.Second {
				t.Errorf("got %v after %s", err, time.Since(began))
			}
		}
		abandon(time.Minute)
		pass(time.Minute)
		w.wantCharged()
		abandon(time.Hour) // it is cancelled, and costs its cap for the time that it has run
		pass(10 * time.Minute)
		w.billed.Add(1000)
		w.wantCharged()
		c := w.client() // closing it cancels the request too
		p.transport.Limiter, _ = c.Limiter(t.Context(), "llm")
		abandon(time.Hour)
		if err := c.Close(t.Context()); err != nil {
			t.Error(err)
		}
		w.wantCharged()
	})
}

func TestSpendOutlivesItsBudget(t *testing.T) {
	inSpendWorld(t, 1e6, func(_ *testing.T, w *spendWorld) {
		time.AfterFunc(time.Second, func() { w.fleet.Delete("llm") })
		w.spender().order(order{Cap: 500, Output: 300, Takes: 2 * time.Second}, 200)
		w.wantRecorded()
	})
}

func TestRequestsThatLeftInAnOutageGetNoHold(t *testing.T) {
	inSpendWorld(t, 1e6, func(t *testing.T, w *spendWorld) {
		p := w.spender()
		w.fleet.Node("a:1").Kill()
		p.order(order{Cap: 500}, 503)
		w.fleet.Intercept(func(_ context.Context, _ any, decide func() (any, error)) (any, error) {
			resp, err := decide()
			if used := w.fleet.Used("llm", "", 0); used != 0 {
				t.Errorf("%d microdollars are held", used)
			}
			return resp, err
		})
		w.fleet.Node("a:1").Start()
		w.wantCharged()
	})
}

// A request without a hold was charged to the period in which it began to wait for another budget.
func TestShadowSpendBelongsToThePeriodOfItsStart(t *testing.T) {
	inSpendWorld(t, 1, func(_ *testing.T, w *spendWorld) {
		w.put(budget.Rules{Mode: budget.ModeShadow},
			budget.Limit{Metric: "microdollars", Amount: 100, Align: budget.AlignMinute})
		p := w.spender()
		p.transport.Limiter = slowLimiter{p.limiter}
		p.order(order{Cap: 700, Output: 70}, 200)
		w.wantCharged()
	})
}

// slowLimiter admits a request in the next minute.
type slowLimiter struct{ *client.Limiter }

func (l slowLimiter) Reserve(ctx context.Context, cost client.Cost) (*client.Reservation, error) {
	defer pass(70 * time.Second)
	return l.Limiter.Reserve(ctx, cost)
}

// A process reserved a context window for a thread that another one had served.
func TestProcessesShareTheSizesOfThreads(t *testing.T) {
	inSpendWorld(t, 1e7, func(t *testing.T, w *spendWorld) {
		w.base = provider.Pipe(t, provider.New(provider.Config{
			Answer: always(provider.Answer{ID: "resp_1", Input: 5000, Output: 10,
				Before: func(context.Context, int) { pass(time.Second) }})}))
		first, second := w.spender(), w.spender()
		first.transport.Prices, second.transport.Prices = inputPrice{}, inputPrice{}
		first.call("/v1/responses", `{"model":"m","input":"Why?"}`)
		used := make(chan int64, 1)
		time.AfterFunc(500*time.Millisecond, func() { used <- int64(w.fleet.Used("llm", "", 0)) })
		second.call("/v1/responses", `{"model":"m","previous_response_id":"resp_1"}`)
		if held := <-used - 5000; held < 5010 || held > 5200 {
			t.Errorf("%d input tokens are reserved, want about 5010", held)
		}
		pass(5 * time.Second)
	})
}

// inputPrice charges a microdollar for each input token.
type inputPrice struct{}

func (inputPrice) Microdollars(_ string, u dialect.Usage) (int64, error) {
	return u.InputTokens(), nil
}

// foreignLimiter has only the methods of llm.Limiter.
type foreignLimiter struct{ llm.Limiter }

func TestMoneyNeedsALimiterOfTheClient(t *testing.T) {
	inSpendWorld(t, 1e6, func(t *testing.T, w *spendWorld) {
		p := w.spender()
		p.transport.Limiter = foreignLimiter{p.limiter}
		if err := p.transport.Check(p.transport.Limiter); err == nil {
			t.Error("Check accepts the limiter")
		}
		if status, _, text := p.try(order{Cap: 5}); status != 400 || !strings.Contains(text, "embed") {
			t.Errorf("got %d %s", status, text)
		}
	})
}

// An open request took all of a small budget, and cheap requests waited for it.
func TestAnOpenRequestLeavesMoneyForCheapOnes(t *testing.T) {
	inSpendWorld(t, 100_000, func(t *testing.T, w *spendWorld) {
		p, began := w.spender(), time.Now()
		inParallel(2, func(int) {
			go func() {
				pass(time.Second)
				if p.order(order{Cap: 500}, 200); time.Since(began) != time.Second {
					t.Errorf("the cheap request has ended after %s", time.Since(began))
				}
			}()
			p.call(chat, fmt.Sprintf(`{"max_tokens":900,"novel":1,"metadata":%d}`, 10*time.Second))
		})
		if took := time.Since(began); took < 20*time.Second {
			t.Errorf("two under-reserved requests have run at once, in %s", took)
		}
	})
}

// A request above a limit of seconds was truncated to what the last one had left.
func TestALimitThatRefillsSoonLowersNoCap(t *testing.T) {
	inSpendWorld(t, 1, func(t *testing.T, w *spendWorld) {
		w.put(budget.Rules{}, budget.Limit{Metric: "microdollars", Amount: 5000, Per: 10 * time.Second})
		p := w.spender()
		for range 2 {
			if header := p.order(order{Cap: 9000, Output: 4000}, 200); header[llm.OutputCapHeader] != nil {
				t.Errorf("got %v", header)
			}
		}
	})
}
