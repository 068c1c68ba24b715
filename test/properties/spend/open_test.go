package spend

import (
	"fmt"
	"math/rand/v2"
)

// The workloads of this file are open requests. Each has a short prompt and a low cap, which say
// nothing about its cost.

// drawOpen sets a request with a field that makes it open.
func (q *request) drawOpen(rng *rand.Rand, kind, field string) {
	q.open.kind, q.cap, q.output = kind, shortOutput, between[int64](rng, 10, shortOutput)
	q.setPrompt(drawText(rng, q.api, 20, 200))
	q.prompt += "," + field
}

// drawExtraTokens adds work up to the model's context window and output limit.
func (q *request) drawExtraTokens(rng *rand.Rand) {
	input, output := q.api.contextWindow-q.input, q.api.maxOutput-q.output
	q.open.input = pick(rng, input, between(rng, 0, input))
	q.open.output = pick(rng, output, between(rng, 0, output), 0)
}

// withTools runs a tool loop. Every turn is billed, so some loops exceed the context window.
func withTools(_ *platform, rng *rand.Rand, q *request, last *call) {
	q.api = pick(rng, smallAnthropic, smallResponses, smallGemini)
	if last != nil && last.open.kind == toolLoop {
		q.api = last.api
	}
	q.drawOpen(rng, toolLoop, q.api.tool)
	q.drawExtraTokens(rng)
	if rng.IntN(4) == 0 {
		q.open.input = between(rng, q.api.contextWindow, 3*q.api.contextWindow)
	}
	if q.api.provider == "anthropic" {
		q.open.searches = between[int64](rng, 1, maxSearches)
	}
}

// withFallback names a more expensive model with a higher cap, which usually has to respond.
func withFallback(_ *platform, rng *rand.Rand, q *request, _ *call) {
	q.api = smallAnthropic
	limit := between(rng, fallbackModel.maxOutput/2, fallbackModel.maxOutput)
	q.drawOpen(rng, fallback,
		fmt.Sprintf(`"fallbacks":[{"model":%q,"max_tokens":%d}]`, fallbackModel.model, limit))
	q.open.fallbackCap, q.open.fallbackOutput = limit, pick(rng, limit, between(rng, 10, limit), 0)
}

// withUnknownField has a field that makes the provider do more work, or has its cap in the field of
// another API, which the provider ignores.
func withUnknownField(_ *platform, rng *rand.Rand, q *request, _ *call) {
	if rng.IntN(3) == 0 {
		q.api = smallResponses
		q.drawOpen(rng, misplacedCap, `"max_tokens":100`)
		q.cap, q.output = 0, between(rng, q.api.maxOutput/2, q.api.maxOutput)
		return
	}
	q.api = pick(rng, smallAnthropic, smallChat, smallResponses, smallGemini)
	q.drawOpen(rng, unknownField, `"deliberation":{"drafts":8}`)
	q.drawExtraTokens(rng)
}
