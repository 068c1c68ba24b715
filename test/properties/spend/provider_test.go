package spend

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leased-io/leased/test/provider"
)

const (
	// callHeader has the index of a call in the history.
	callHeader = "X-Simulation-Call"
	// A stream has textEvents events with streamText.
	textEvents, streamText = 5, "lorem "
)

// serveProvider serves one attempt of a call with the fake provider, and adds it to the bill.
func (p *platform) serveProvider(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodGet || strings.HasSuffix(r.URL.Path, "/batches") {
		p.serveJob(w, r)
		return
	}
	index, err := strconv.Atoi(r.Header.Get(callHeader))
	if err != nil {
		p.t.Errorf("the provider got an unexpected request for %s", r.URL)
		return
	}
	c, attempt := p.nextAttempt(index)
	ch := &charge{call: c, host: r.Host, interval: interval{from: time.Now()}}
	if attempt <= c.overloads {
		if !sleep(r.Context(), c.duration/100) { // the gateway cannot know that this attempt is free
			ch.to = time.Now()
			p.addCharge(*ch)
		}
		http.Error(w, `{"error":{"message":"overloaded"}}`, http.StatusServiceUnavailable)
		return
	}
	p.countIf(attempt > 1, failover)
	defer func() { // a reset is a panic
		ch.to = time.Now()
		if elapsed := ch.to.Sub(ch.from); ch.aborted && c.stream && elapsed < ch.generation {
			unwritten := float64(ch.generation-elapsed) / float64(ch.generation)
			ch.cost -= int64(float64(ch.outputCost)*unwritten + 0.5)
		}
		p.addCharge(*ch)
	}()
	answer := func(req provider.Request) provider.Answer { return p.answer(ch, req) }
	provider.New(provider.Config{Answer: answer}).ServeHTTP(w, r)
}

// answer returns the response to a request, and sets the charge for all of it. A stream that is
// cancelled stops generating, and is billed for its output until then.
func (p *platform) answer(ch *charge, req provider.Request) provider.Answer {
	c := ch.call
	ch.sentCap, ch.reported = req.OutputCap(), c.fault != noUsage && c.fault != connectionReset
	if c.open.kind == misplacedCap {
		ch.sentCap = responsesCap(req)
	}
	output := min(c.output, cmp.Or(ch.sentCap, c.output))
	ch.generation = max(time.Duration(float64(c.duration)*float64(output)/float64(c.output)),
		time.Millisecond)
	a := provider.Answer{ID: c.providerID(), Text: slices.Repeat([]string{streamText}, textEvents),
		Input: c.input - c.cached + c.open.input, CacheRead: c.cached, Output: output + c.open.output,
		NoUsage: c.fault == noUsage}
	if c.conversation != 0 {
		a.Input, a.CacheRead = 1, p.useCache(c, req)
		a.CacheWrite = c.input - a.CacheRead - a.Input
	}
	ch.inputTokens, ch.outputTokens = c.input+c.open.input, a.Output
	c.total.Store(ch.inputTokens + ch.outputTokens)
	ch.outputCost = a.Output * c.api.output
	ch.cost = a.Input*c.api.input + a.CacheRead*c.api.cacheRead + a.CacheWrite*c.api.cacheWrite +
		ch.outputCost
	ch.addOpenWork(&a)
	if c.team == measured {
		p.measureReservation(c, ch.sentCap)
	}
	if c.fault == connectionReset {
		a.Ending = provider.Reset
	}
	a.Before = func(ctx context.Context, event int) {
		if d := ch.delayBefore(event); d > 0 && !sleep(ctx, d) {
			// Usage that follows the finish reason could be had, unless the gateway was killed.
			ch.reported = ch.reported && c.fault == leaveAtFinish && !c.process.httpLink.is(linkDown)
			ch.aborted = true
		}
	}
	return a
}

// addOpenWork adds searches or a fallback to the charge, and reports them as Anthropic does.
func (c *charge) addOpenWork(a *provider.Answer) {
	type object = map[string]any
	if c.open.input > 0 {
		a.StartInput = c.input
	}
	if n := c.open.searches; n > 0 {
		a.ExtraUsage = object{"server_tool_use": object{"web_search_requests": n}}
		c.cost += n * searchFee
	}
	if n := c.open.fallbackOutput; n > 0 {
		iteration := func(kind string, by *api, output int64) object {
			return object{"type": kind, "model": by.model, "input_tokens": a.Input, "output_tokens": output}
		}
		a.ExtraUsage = object{"iterations": []object{
			iteration("message", c.api, a.Output), iteration("fallback_message", fallbackModel, n),
		}}
		a.Output = n // the totals are those of the last model
		c.inputTokens, c.outputTokens = c.inputTokens+a.Input, c.outputTokens+n
		c.outputCost += n * fallbackModel.output
		c.cost += a.Input*fallbackModel.input + n*fallbackModel.output
	}
}

// responsesCap returns the cap in the field of the Responses API, or 0 if the request has none.
func responsesCap(req provider.Request) int64 {
	var body struct {
		Cap int64 `json:"max_output_tokens"`
	}
	_ = json.Unmarshal(req.Body, &body) // the fake provider has parsed it already
	return body.Cap
}

// providerID returns the provider's ID of the call's response.
func (c *call) providerID() string {
	if c.api.provider == "anthropic" {
		return fmt.Sprintf("msg_%024d", c.index)
	}
	return fmt.Sprintf("resp_%024d", c.index)
}

// cacheKey selects a conversation in the prompt cache. Deployments do not share a cache.
type cacheKey struct {
	host         string
	conversation uint64
}

// useCache returns the tokens that a turn reads from the prompt cache, and caches the turn. As at
// Anthropic, messages are cached only for the same thinking budget, so a gateway that edits it
// raises the cost of this turn or the next. No entry expires within a seed.
func (p *platform) useCache(c *call, req provider.Request) (read int64) {
	if !bytes.Contains(req.Body, fmt.Appendf(nil, `"budget_tokens":%d}`, c.thinking)) {
		p.t.Errorf("a gateway changed the thinking budget %d of a cached conversation: %.80s",
			c.thinking, req.Body)
	}
	key := cacheKey{req.Host, c.conversation}
	p.mu.Lock()
	turns := p.cache[key]
	p.cache[key] = append(turns, c)
	p.mu.Unlock()
	for _, turn := range turns {
		if turn.thinking == c.thinking {
			read = max(read, min(turn.input, c.cached))
		}
	}
	p.countIf(read > 0, cacheHit)
	p.countIf(c.cached > 0 && len(turns) == 0, cacheMiss)
	p.countIf(c.cached > 0 && len(turns) > 0 && read == 0, cacheDropped)
	return read
}

// delayBefore returns the provider's pause before an event, or before the header for -1. There is
// none after the final usage, so a gateway has received either all of a response or no final usage.
func (c *charge) delayBefore(event int) time.Duration {
	switch {
	case !c.stream, c.hiddenReasoning && event == c.api.firstText:
		return c.generation
	case !c.hiddenReasoning && 0 <= event && event < textEvents:
		return c.generation / textEvents
	case event == textEvents+1: // in a chat stream, between the finish reason and the usage
		return 20 * time.Millisecond
	}
	return 0
}
