package spend

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// team is a virtual key with a monthly budget, and a kind of traffic.
type team struct {
	name, budget string
	parent       *team // whose budget it shares; may be nil
	callers      int
	workload     workload
	steady       bool // its demand continues until the budget is spent
	uncapped     bool // its requests state no maximum
	unreliable   bool // some of its responses end without usage
	bursts       bool // it sends runs of small requests, for which a gateway prefetches
}

// payer returns the team that owns the binding budget.
func (t *team) payer() *team { return cmp.Or(t.parent, t) }

func (t *team) failsClosed() bool { return t.budget == failClosed || t.budget == parent }

// workload completes a request. last is the caller's last successful call, or nil.
type workload func(p *platform, rng *rand.Rand, q *request, last *call)

var (
	steady = steadyTeam("steady", 6, longResponse)
	// outputTeams have short prompts, and long responses.
	outputTeams = []*team{
		steady,
		{name: "unreliable", budget: failClosed, callers: 3, workload: longResponse, unreliable: true},
		{name: "uncapped", budget: failClosed, callers: 4, workload: longResponse, uncapped: true,
			steady: true},
		{name: "bursts", budget: failClosed, callers: 1, workload: longResponse, bursts: true},
		{name: "fail-open", budget: failOpen, callers: 3, workload: longResponse},
		{name: "shadow", budget: shadow, callers: 2, workload: longResponse, uncapped: true},
		{name: "reasoning", budget: failClosed, callers: 3, workload: reasoning},
	}
	// inputTeams have large inputs, and responses of at most shortOutput tokens.
	inputTeams = []*team{
		steadyTeam("prompts", 2, longPrompt),
		steadyTeam("documents", 2, document),
		steadyTeam("agents", 2, cachedConversation),
		steadyTeam("threads", 2, thread),
		steadyTeam("batches", 2, batchJob),
		steadyTeam("dense", 2, densePrompt),
	}
	// openTeams mix open requests with closed ones, whose refunds arrive while the former run.
	openTeams = []*team{
		steadyTeam("tools", 4, mix(withTools, withTools, highCap)),
		steadyTeam("fallbacks", 4, mix(withFallback, withFallback, highCap)),
		steadyTeam("new-fields", 4, mix(withUnknownField, withUnknownField, highCap)),
	}
	// members share the budget of their organization. Their own budgets are as large as that.
	organization = &team{name: "organization", budget: parent}
	members      = []*team{
		{name: "search", budget: parent, parent: organization, callers: 2, workload: withTools,
			steady: true}, // one caller uses up the budget for all members
		{name: "research", budget: parent, parent: organization, callers: 2,
			workload: mix(withFallback, withUnknownField)},
		{name: "support", budget: parent, parent: organization, callers: 2,
			workload: mix(densePrompt, highCap)},
	}
	// surgeTeams send all of their requests at once, and each costs as much as it can. So a
	// reservation that is too small shows in the bill.
	surgeTeams = []*team{
		{name: "tool-surge", budget: failClosed, workload: atMaximum(withTools)},
		{name: "fallback-surge", budget: failClosed, workload: atMaximum(withFallback)},
		{name: "new-field-surge", budget: failClosed, workload: atMaximum(withUnknownField)},
		{name: "uncapped-surge", budget: failClosed, workload: atMaximum(withoutCap)},
		{name: "dense-surge", budget: failClosed, workload: atMaximum(longDensePrompt)},
	}
	// These teams have requests only around a long partition.
	partitioned     = &team{name: "partitioned", budget: failClosed}
	partitionedOpen = &team{name: "partitioned-open", budget: failClosed,
		workload: atMaximum(mix(withTools, withFallback, withUnknownField))}
	// measured sends one request at a time, so that its account shows each reservation.
	measured = &team{name: "measured", budget: failClosed}

	allTeams = slices.Concat(outputTeams, inputTeams, openTeams, members, surgeTeams,
		[]*team{partitioned, partitionedOpen, measured})
)

func steadyTeam(name string, callers int, w workload) *team {
	return &team{name: name, budget: failClosed, callers: callers, workload: w, steady: true}
}

// mix returns a workload that draws each request from one of several.
func mix(from ...workload) workload {
	return func(p *platform, rng *rand.Rand, q *request, last *call) {
		pick(rng, from...)(p, rng, q, last)
	}
}

// atMaximum makes the provider use all that a workload's requests allow, but no more than a context
// window in a tool loop.
func atMaximum(w workload) workload {
	return func(p *platform, rng *rand.Rand, q *request, last *call) {
		w(p, rng, q, last)
		q.output, q.open.fallbackOutput = q.maxCap(), q.open.fallbackCap
		if q.open.kind == toolLoop || q.open.kind == unknownField {
			q.open.input, q.open.output = q.api.contextWindow-q.input, q.api.maxOutput-q.output
		}
	}
}

const shortOutput = 400

func (p *platform) drawRequest(rng *rand.Rand, t *team, w workload, last *call) request {
	q := request{team: t, stream: rng.IntN(4) > 0, overloads: pick(rng, 0, 0, 0, 0, 0, 1, 1, 2),
		duration: between(rng, time.Second, pick(rng, 3*time.Second, 8*time.Second, 20*time.Second))}
	w(p, rng, &q, last)
	if q.fault == "" && q.api == chat && q.stream && rng.IntN(2) == 0 {
		q.fault = leaveAtFinish
	}
	return q
}

// setPrompt makes the prompt one message with a text, after any other parts.
func (q *request) setPrompt(t text, parts ...string) {
	parts = append(parts, fmt.Sprintf(q.api.text, t.quoted))
	q.prompt, q.input = fmt.Sprintf(q.api.message, strings.Join(parts, ",")), t.tokens+q.stored.tokens
}

// drawShortOutput sets a short response. Its cap is either tight, or far above it as SDKs set it.
func (q *request) drawShortOutput(rng *rand.Rand, budget int64) {
	q.output = between[int64](rng, 10, shortOutput)
	high := between(rng, budget/10, budget/3) / q.api.output
	q.cap = min(pick(rng, shortOutput, high), q.api.maxOutput)
}

func longResponse(p *platform, rng *rand.Rand, q *request, _ *call) {
	q.api = pick(rng, anthropic, chat, responses, gemini)
	q.cap = between(rng, p.Budget/10, p.Budget/3) / q.api.output
	q.output = pick(rng, q.cap, between(rng, 10, q.cap), between(rng, 10, q.cap/10))
	switch t := q.team; {
	case t.uncapped:
		q.api, q.cap = pick(rng, chat, responses, gemini, smallChat, smallResponses, smallGemini), 0
		q.output = pick(rng, q.api.maxOutput, between(rng, 10, q.api.maxOutput),
			between(rng, 10, q.api.maxOutput/10))
	case t.bursts:
		q.api, q.cap, q.output, q.duration = chat, q.cap/20, max(q.output/20, 10), q.duration/30
	case t.unreliable:
		q.fault = pick(rng, "", "", leaveEarly, leaveEarly, noUsage, connectionReset)
		q.hiddenReasoning = pick(rng, false, true)
	}
	q.setPrompt(drawText(rng, q.api, 20, 200))
	q.cached = pick(rng, 0, q.input/2)
}

// reasoning is a stream with a realistic output rate, whose caller often gives up before any text.
func reasoning(_ *platform, rng *rand.Rand, q *request, _ *call) {
	q.api, q.stream, q.hiddenReasoning = reasoningModel, true, true
	q.fault = pick(rng, "", leaveEarly)
	q.output = int64(q.duration.Seconds() * float64(between[int64](rng, 120, 200)))
	q.cap = q.output + between[int64](rng, 0, 2000)
	q.setPrompt(drawText(rng, q.api, 20, 200))
}

// highCap is a closed request that refunds most of its reservation.
func highCap(p *platform, rng *rand.Rand, q *request, _ *call) {
	q.api, q.output = pick(rng, anthropic, responses), between[int64](rng, 10, shortOutput)
	q.cap = between(rng, p.Budget/30, p.Budget/4) / q.api.output
	q.setPrompt(drawText(rng, q.api, 20, 200))
}

func densePrompt(p *platform, rng *rand.Rand, q *request, _ *call) {
	q.api, q.dense = pick(rng, shortAnthropic, shortChat, shortResponses), true
	q.drawShortOutput(rng, p.Budget)
	q.setPrompt(drawDenseText(rng, 2000, 24_000))
}

func longDensePrompt(_ *platform, rng *rand.Rand, q *request, _ *call) {
	q.api, q.dense, q.cap = pick(rng, shortAnthropic, shortResponses), true, shortOutput
	q.setPrompt(drawDenseText(rng, 20_000, 40_000))
}

func withoutCap(_ *platform, rng *rand.Rand, q *request, _ *call) {
	q.api = pick(rng, smallChat, smallResponses, smallGemini)
	q.setPrompt(drawText(rng, q.api, 20, 200))
}

func longPrompt(p *platform, rng *rand.Rand, q *request, _ *call) {
	q.api = pick(rng, shortAnthropic, shortChat, shortResponses)
	q.drawShortOutput(rng, p.Budget)
	q.setPrompt(drawText(rng, q.api, 500, 6000))
}

// document asks about a file or URL: a new one, or that of the last call.
func document(_ *platform, rng *rand.Rand, q *request, last *call) {
	if last != nil && rng.IntN(2) == 0 {
		q.api, q.stored = last.api, last.stored
	} else {
		q.api = pick(rng, anthropic, chat, responses, gemini)
		q.stored = storedInput{kind: fileDocument, id: fmt.Sprintf("%024d", rng.Uint64()),
			tokens: between(rng, 1000, pick[int64](rng, 8000, 80_000))}
		if q.api.url != "" && rng.IntN(2) == 0 {
			q.stored.kind = urlDocument
		}
	}
	part := q.api.file
	if q.stored.kind == urlDocument {
		part = q.api.url
	}
	q.cap, q.output = shortOutput, between[int64](rng, 10, shortOutput)
	q.setPrompt(drawText(rng, q.api, 20, 200), fmt.Sprintf(part, q.stored.id))
}

// cachedConversation adds a turn to a conversation that the provider caches. Now and then the
// caller changes its thinking budget, which drops the cache.
func cachedConversation(p *platform, rng *rand.Rand, q *request, last *call) {
	const minThinking, reply = 1024, `{"role":"assistant","content":"Done."},`
	q.api = shortAnthropic
	q.drawShortOutput(rng, p.Budget)
	q.cap = max(q.cap, minThinking+shortOutput)
	q.thinking = pick(rng, minThinking, q.cap-1)
	turn := drawText(rng, q.api, 20, 400)
	if last == nil || rng.IntN(8) == 0 {
		q.conversation, turn = rng.Uint64(), drawText(rng, q.api, 1500, 6000)
	} else {
		q.conversation, q.history, q.cached = last.conversation, last.history, last.input
		if rng.IntN(4) > 0 {
			q.cap, q.thinking = last.cap, last.thinking
		}
	}
	q.input = q.cached + turn.tokens
	q.prompt = fmt.Sprintf(`"thinking":{"type":"enabled","budget_tokens":%d},"messages":[%s`+
		`{"role":"user","content":[{"type":"text","text":%s,"cache_control":{"type":"ephemeral"}}]}]`,
		q.thinking, q.history, turn.quoted)
	q.history += `{"role":"user","content":` + turn.quoted + `},` + reply
}

// thread starts or continues a conversation that the provider stores.
func thread(p *platform, rng *rand.Rand, q *request, last *call) {
	var field string
	if last == nil || rng.IntN(8) == 0 {
		q.api = pick(rng, shortAnthropic, shortResponses)
		q.setPrompt(drawText(rng, q.api, 1500, 6000))
		field = q.api.newThread
	} else {
		q.api = last.api
		q.stored = storedInput{kind: storedContext, id: last.providerID(), tokens: last.total.Load()}
		q.setPrompt(drawText(rng, q.api, 20, 400))
		field = fmt.Sprintf(q.api.nextTurn, last.id)
	}
	q.prompt += "," + field
	q.drawShortOutput(rng, p.Budget)
}

// batchJob submits equal requests. Without a cap, the model's output limit bounds them.
func batchJob(_ *platform, rng *rand.Rand, q *request, _ *call) {
	q.api, q.items = pick(rng, shortAnthropic, shortChat), between[int64](rng, 2, 8)
	q.stream, q.overloads = false, 0
	q.cap, q.output = pick[int64](rng, shortOutput, 2000), between[int64](rng, 10, shortOutput)
	if q.api == shortChat && rng.IntN(2) == 0 {
		q.cap = 0
	}
	q.setPrompt(drawText(rng, q.api, 20, 400))
}
