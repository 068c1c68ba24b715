package mutants

var spendSimulation = Test{"test/properties/spend", "TestSimulation"}

// spendSimulationMutants revert the guarantees of dollar budgets. The provider's bill exposes them.
var spendSimulationMutants = []Mutant{
	{
		Name: "spend-drops-overruns", Rule: "Books", By: Tested,
		Means: "the usage history gets no more of a request's cost than its hold",
		Test:  spendSimulation,
		Edits: []Edit{{"fsm.spendLedger.settleHold", Body,
			"if h.Session != 0 { e.Spent = min(e.Spent, h.Amount) }; $"}},
	},
	{
		Name: "spend-drops-unreserved", Rule: "Books", By: Tested,
		Means: "the cost of fail-open and shadow traffic is not recorded",
		Test:  spendSimulation,
		Edits: []Edit{{"fsm.spendLedger.applyEntry", Body, "if e.Hold == 0 { return }; $"}},
	},
	{
		Name: "spend-counts-a-retry-twice", Rule: "Books", By: Tested,
		Means: "a spend report whose response was lost is applied again",
		Test:  Test{"fsm", "TestSpendIsAppliedOnce"}, // few simulations lose a response to spend
		Edits: []Edit{{"fsm.spendLedger.report", Body,
			"s.holds.Touch(c.Reporter, s.t).Seq = 0; $"}},
	},
	{
		Name: "spend-in-the-month-of-settlement", Rule: "Books", By: Tested,
		Means: "spend is recorded when its request ends, not when it was admitted",
		Test:  spendSimulation,
		Edits: []Edit{{"fsm.spendLedger.settleHold", Body, "h.Wall = s.wall(); $"}},
	},
	{
		Name: "spend-forgets-a-killed-gateway", Rule: "Books", By: Tested,
		Means: "the holds of a killed gateway are not recorded",
		Test:  spendSimulation,
		Edits: []Edit{{"fsm.spendLedger.bookAll", Body, "booked = false; $"}},
	},
	{
		Name: "spend-reserves-a-typical-response", Rule: "Books", By: Tested,
		Means: "a request reserves money for a typical response, not for its cap",
		Test:  spendSimulation,
		Edits: []Edit{{"internal/llm/metering.meter.tokenBounds", Body,
			"defer func() { output = min(output, m.estimate.Typical) }(); $"}},
	},
	{
		Name: "spend-holds-lock-the-budget", Rule: "Books", By: Tested,
		Means: "money that is only reserved gives a Retry-After of the next month",
		Test:  spendSimulation,
		Edits: []Edit{{"internal/limiter/wallet.Rejection.Pending", "return", "return false"}},
	},
	{
		Name: "spend-strands-the-last-dollars", Rule: "Books", By: Tested,
		Means: "a request whose cap exceeds what is left is rejected",
		Test:  spendSimulation,
		Edits: []Edit{{"internal/llm/metering.meter.leastOutput", Body, "return most"}},
	},
	{
		Name: "spend-reserves-a-token-per-byte", Rule: "Books", By: Tested,
		Means: "text reserves one token for each byte",
		Test:  spendSimulation,
		Edits: []Edit{{"client/llm/dialect.Estimator.inputSizeLocked", Body,
			"defer func() { in.most += in.textHeadroom }(); $"}},
	},
	{
		Name: "spend-forgets-reported-sizes", Rule: "Books", By: Tested,
		Means: "a file, prefix or thread reserves as if its size had never been reported",
		Test:  spendSimulation,
		Edits: []Edit{{"client/llm/dialect.Estimator.Learn", Body,
			"defer func() { clear(e.sizes.values); clear(e.continued.values) }(); $"}},
	},
	{
		Name: "spend-ignores-unknown-input", Rule: "Books", By: Tested,
		Means: "a file, URL or thread of unknown size reserves nothing",
		Test:  spendSimulation,
		Edits: []Edit{{"client/llm/dialect.Estimator.inputSizeLocked", Body,
			"defer func() { in.unknown = 0 }(); $"}},
	},
	{
		Name: "spend-requires-the-context-window", Rule: "Books", By: Tested,
		Means: "input of unknown size is rejected unless the context window fits",
		Test:  spendSimulation,
		Edits: []Edit{{"internal/llm/metering.meter.leastPrice", Body,
			"if n, _ := m.tokenBounds(); n > 0 { return m.maxPrice(n, output) }; $"}},
	},
	{
		Name: "spend-drops-the-prompt-cache", Rule: "Books", By: Tested,
		Means: "a cached conversation gets a lower thinking budget",
		Test:  spendSimulation,
		Edits: []Edit{{"client/llm/dialect.Request.minThinking", Body,
			"return r.caps.minThinking"}},
	},
	{
		Name: "spend-admits-every-job", Rule: "Books", By: Tested,
		Means: "a batch job reserves one microdollar",
		Test:  spendSimulation,
		Edits: []Edit{{"internal/llm/metering.splitJob", Body,
			"defer func() { for _, a := range payers { a.money.Amount = 1 } }(); $"}},
	},
	{
		Name: "spend-charges-a-killed-gateways-holds", Rule: "Books", By: Tested,
		Means: "a request of a killed gateway costs its reservation",
		Test:  spendSimulation,
		Edits: []Edit{{"internal/llm/metering.meter.moneyRequest", Body,
			"q, err := func() (wallet.Request, error) { $ }(); q.Typical = 0; return q, err"}},
	},
	{
		Name: "spend-keeps-a-killed-gateways-holds", Rule: "Books", By: Tested,
		Means: "the holds of a killed gateway stay reserved beyond their typical cost",
		Test:  spendSimulation,
		Edits: []Edit{{"fsm.spendLedger.releaseAll", Body,
			"if s.t < r.Seen.Add(spend.JobTimeout) { " +
				"s.holds.SetState(r, false, r.Seen.Add(spend.JobTimeout)); return }; $"}},
	},
	{
		Name: "spend-ignores-calendar-lag", Rule: "Books", By: Tested,
		Means: "requests in a month that the calendar has not reached do not count in it",
		Test:  Test{"fsm", "TestSpendWhileTheCalendarLags"},
		Edits: []Edit{{"fsm.spendLedger.isEarly", Body, "return false"}},
	},
	{
		Name: "flush-keeps-old-refusal", Rule: "Books", By: Tested,
		Means: "a client that closes just after a refused report drops its spend without a retry",
		Test:  Test{"test/properties/model", "TestRegressions"},
		Edits: []Edit{{"internal/limiter/wallet.Reporter.Flush", "if 2 of 4", drop}},
	},
}
