package spend

import (
	"cmp"
	"slices"
	"time"
)

// This file states what a request may reserve and cost, by docs/reference/llm-charges.md. The
// oracle imports no number from the product.
const (
	reportDelay    = 5 * time.Second // until spend is recorded
	requestTimeout = time.Hour       // for which a silent gateway's requests keep their reservations
	coldOutput     = 1024            // tokens of a typical response, until a gateway has seen one
	coldRate       = 100             // output tokens per second, until a gateway has seen a response
	minRateOutput  = 200             // tokens of the shortest response that shows the rate
	minOutput      = 256             // tokens that the last dollars must pay for
	documentTokens = 1500            // the likely size of a document that no response has reported
	preamble       = 256             // tokens, for what a request has besides its prompt
	prefetchShares = 16              // a gateway reserves at most 1/16 of a budget ahead
	shortRetry     = 10 * time.Second
	// A request keeps its cap, and is rejected, if the budget refills within refillSoon.
	refillSoon = 2 * time.Minute
)

// openMaximum returns what an open request reserves before any has exceeded that: a context window
// and max_output of each model that it names, and the fees of its searches.
func (c *call) openMaximum() int64 {
	sum := c.price(c.api.contextWindow, c.api.input, c.api.maxOutput)
	switch m := fallbackModel; {
	case c.open.kind == fallback:
		sum += m.contextWindow*m.input + m.maxOutput*m.output
	case c.open.searches > 0:
		sum += maxSearches * searchFee
	}
	return sum
}

// maxInput bounds the input of a closed request: a token for each byte, and a context window for
// stored input.
func (q *request) maxInput() int64 {
	input := int64(len(q.prompt)) + preamble
	if q.stored.kind != "" {
		input += q.api.contextWindow
	}
	return input
}

// maxCap returns the output that a request may generate if no gateway lowers its cap.
func (q *request) maxCap() int64 { return cmp.Or(q.cap, q.api.maxOutput) }

// responsesBefore returns the charges from which a call's gateway may have learned about its model.
func (h *history) responsesBefore(c *call) (seen []charge) {
	for _, b := range h.bill {
		if b.process == c.process && b.api == c.api && b.reported && !b.to.After(c.to) {
			seen = append(seen, b)
		}
	}
	return seen
}

// follows reports whether a gateway had the usage of b when it received the request of c. A gateway
// learns separately for each deployment.
func (c charge) follows(b charge) bool { return b.host == c.host && b.to.Before(c.call.from) }

// overrun returns what a tool loop has cost beyond a context window and max_output.
func (c charge) overrun() int64 {
	if c.open.kind != toolLoop {
		return 0
	}
	return max(c.cost-c.openMaximum(), 0)
}

// knownOverrun returns what earlier tool loops must have added to a request's reservation.
func (h *history) knownOverrun(c charge) (most int64) {
	for _, b := range h.responsesBefore(c.call) {
		if c.follows(b) {
			most = max(most, b.overrun())
		}
	}
	return most
}

// maxReservation returns the most that a gateway may want to reserve for a call.
func (h *history) maxReservation(c *call) int64 {
	if c.open.kind == "" {
		return c.price(c.maxInput(), c.inputPrice(), c.maxCap())
	}
	var overrun int64
	for _, b := range h.responsesBefore(c) {
		overrun = max(overrun, b.overrun())
	}
	return max(c.openMaximum()+overrun, h.maxTypical(c))
}

// likelyCost bounds the price of a call's likely input and of an output. What the body does not
// contain may be as large as the largest input that the gateway has seen.
func (h *history) likelyCost(c *call, output int64) int64 {
	input, fee := int64(len(c.prompt))+preamble, min(c.open.searches, 1)*searchFee
	if c.stored.kind != "" || c.open.kind == toolLoop {
		unseen := max(c.stored.tokens+input, documentTokens)
		for _, b := range h.responsesBefore(c) {
			unseen = max(unseen, b.inputTokens)
		}
		input += unseen
	}
	return c.price(input, c.inputPrice(), output) + fee
}

// maxTypicalOutput bounds the output that a gateway may take for typical of a call.
func (h *history) maxTypicalOutput(c *call) int64 {
	output := int64(coldOutput)
	for _, b := range h.responsesBefore(c) {
		output = max(output, b.outputTokens)
	}
	return min(output, cmp.Or(c.cap, output))
}

// maxTypical returns the most that a call may be charged if its gateway falls silent.
func (h *history) maxTypical(c *call) int64 { return h.likelyCost(c, h.maxTypicalOutput(c)) }

// neededFunds returns the money with which a call must be served: that for its likely input and a
// short response. A job needs its maximum. So does an open request in hard mode, where a closed one
// needs the bound of its input.
func (p *platform) neededFunds(c *call) int64 {
	output := c.thinking + minOutput // the thinking budget of a cached conversation is never lowered
	switch {
	case c.items > 0, p.Hard && c.open.kind != "":
		return p.maxReservation(c)
	case p.Hard:
		return c.price(c.maxInput(), c.inputPrice(), output)
	}
	return p.likelyCost(c, output)
}

// minInputEstimate returns the least that an estimate of a call may be. It includes the prompt, of
// which a gateway may take dense text for prose, and all for cached.
func (c *call) minInputEstimate() int64 {
	return c.price(c.input-c.stored.tokens, c.api.cacheRead, 0) / 4
}

// outputRates returns the range of the output rate that a gateway may assume for a request, in
// tokens per second.
func (h *history) outputRates(c charge) (slowest, fastest float64) {
	var rates []float64
	cold := true
	for _, b := range h.responsesBefore(c.call) {
		if b.host == c.host && b.items == 0 && b.outputTokens >= minRateOutput {
			tokens := float64(b.outputTokens)
			rates = append(rates, tokens/b.to.Sub(b.from).Seconds(), tokens/b.generation.Seconds())
			cold = cold && !c.follows(b)
		}
	}
	if cold {
		rates = append(rates, coldRate)
	}
	return slices.Min(rates), slices.Max(rates)
}

// missingUsageRange returns the least and the most that a response without usage may be charged:
// its input, and the text so far or the elapsed time at the observed rate, at most the cap.
func (h *history) missingUsageRange(c charge) (least, most int64) {
	slowest, fastest := h.outputRates(c)
	elapsed, limit := c.to.Sub(c.from).Seconds(), cmp.Or(c.sentCap, c.maxCap())
	output := max(int64(fastest*elapsed)+1, int64(textEvents*len(streamText)))
	hasText := c.stream && (!c.hiddenReasoning || !c.aborted)
	if c.api.provider == "gemini" && hasText { // each event reports the output so far
		output = max(output, c.outputTokens)
	}
	if !c.stream { // the provider finishes the response without its caller
		output = max(output, h.maxTypicalOutput(c.call))
	}
	most = h.likelyCost(c.call, min(output, limit))
	switch {
	case c.cost == 0: // the provider was overloaded
		return 0, most
	case c.fault == noUsage: // a complete response may count only by its text
		return c.minInputEstimate(), most
	}
	return c.minInputEstimate() + min(int64(slowest*elapsed), limit)*c.api.output, most
}
