package spend

import (
	"slices"
	"testing"
	"time"

	"github.com/leased-io/leased/client/admin"
)

// maxMedianRatio bounds the median reservation for input of reported size, relative to its uncached
// price.
const maxMedianRatio = 1.5

// The kinds of input whose reservations are measured.
const (
	knownPrefix  = "a prefix of reported size"
	localStored  = "a file or thread of reported size"
	sharedStored = "a file or thread whose size another gateway has learned"
)

// sendMeasured uses a conversation twice through one gateway. It then uses a file or thread twice
// through that gateway, and once through another.
func (c *caller) sendMeasured() {
	c.slot = c.rng.IntN(len(c.gateways))
	reuse := func(w workload, slots ...int) {
		c.last = nil
		for _, slot := range slots {
			q := c.drawQuick(w)
			for q.stored.kind == urlDocument || c.last != nil && q.reportedTokens(c.last) == 0 {
				q = c.drawQuick(w)
			}
			q.overloads, c.slot = 0, slot%len(c.gateways)
			c.call(q)
			c.pause(1100 * time.Millisecond) // until it is settled, and so that nothing is prefetched
		}
	}
	reuse(cachedConversation, c.slot, c.slot)
	reuse(pick[workload](c.rng, document, thread), c.slot, c.slot, c.slot+1)
}

// reportedTokens returns the input of a request whose size the response to an earlier call has
// reported.
func (q *request) reportedTokens(earlier *call) int64 {
	switch {
	case q.conversation != 0 && q.conversation == earlier.conversation:
		return q.cached
	case q.stored.id == earlier.providerID(), q.stored.kind != "" && q.stored == earlier.stored:
		return q.stored.tokens
	}
	return 0
}

// measureReservation records what the account holds for the input of a call that has just reached
// the provider with an output cap. That must cover all of the input, without a cache hit.
func (p *platform) measureReservation(c *call, outputCap int64) {
	page, err := p.admin.Accounts(p.t.Context(), failClosed,
		admin.AccountQuery{KeyFilter: admin.KeyFilter{Key: measured.name}})
	if err != nil || len(page.Accounts) != 1 {
		p.t.Errorf("got accounts %+v and error %v, want the measured team's", page.Accounts, err)
		return
	}
	limit := page.Accounts[0].Limits[0]
	held := int64(limit.Leased) - outputCap*c.api.output
	if least := c.input * c.inputPrice(); held < least && limit.Left > 0 {
		p.t.Errorf("%d is reserved for input that can cost %d: %.200s", held, least, c.prompt)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, b := range slices.Backward(p.bill) {
		tokens := c.reportedTokens(b.call)
		if b.team != measured || tokens == 0 {
			continue
		}
		kind, newText := localStored, len(c.prompt)
		if c.conversation != 0 {
			kind, newText = knownPrefix, newText-len(b.history)
		} else if b.process != c.process {
			kind = sharedStored
		}
		held -= int64(newText) * c.inputPrice() // a token for each byte
		p.ratios[kind] = append(p.ratios[kind], float64(held)/float64(tokens*c.api.input))
		return
	}
}

// checkReservations logs the ratios of a run, and checks their medians if the run is complete.
func checkReservations(t *testing.T, byKind map[string][]float64, complete bool) {
	t.Helper()
	for _, kind := range []string{knownPrefix, localStored, sharedStored} {
		ratios := slices.Sorted(slices.Values(byKind[kind]))
		if len(ratios) == 0 {
			if complete {
				t.Errorf("no reservation of %s was measured", kind)
			}
			continue
		}
		median := ratios[len(ratios)/2]
		t.Logf("%7d reservations of %s: median %.2f times the uncached price, range %.2f..%.2f",
			len(ratios), kind, median, ratios[0], ratios[len(ratios)-1])
		if complete && median > maxMedianRatio {
			t.Errorf("the median reservation of %s is %.2f times its uncached price, want at most %v",
				kind, median, maxMedianRatio)
		}
	}
}
