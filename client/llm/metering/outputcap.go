package metering

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"math"
	"sort"

	"github.com/leased-io/leased/budget/money"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/internal/websocket"
)

// OutputCapHeader is set on a response whose output cap was lowered to what a budget has left.
const OutputCapHeader = "X-Leased-Output-Cap"

// minAddedCap is the smallest cap that all APIs accept.
const minAddedCap = 16

// addedCap is the output cap that OvershootHard adds to a request, or that replaces one which a
// budget has too little money for. The zero value changes nothing.
type addedCap struct {
	tokens  int64 // of all choices together
	edit    dialect.Edit
	lowered bool // for lack of money
}

// uncappableError means that a request cannot get the cap that it needs.
type uncappableError struct{ error }

// addCap chooses a cap that fits every account, if the mode requires one. A second call can only
// lower it, so that the reservations that were made still cover it.
func (m *meter) addCap() error {
	if m.call.Overshoot != OvershootHard || m.request.MaxOutput > 0 || !m.request.Cappable() ||
		len(m.accounts) == 0 || m.call.Route.Class == dialect.Queued {
		return nil
	}
	total := cmp.Or(m.addedCap.tokens, math.MaxInt32)
	for _, a := range m.accounts {
		// Half of what the input leaves, so that the request does not need an unused limit. The input
		// is only an estimate, so it cannot reduce the cap to nothing.
		capacity := m.outputWithin(a, dialect.Usage{}, sizeOf)
		half := m.outputWithin(a, m.estimate.Usage, sizeOf) / 2
		total = min(total, max(half, capacity/8, minAddedCap), capacity)
	}
	charge := &m.call.Provider.Charge
	edit, tokens, err := m.request.CapOutput(cmp.Or(charge.Output, longOutput), total)
	if err != nil {
		return uncappableError{fmt.Errorf("overshoot mode hard requires an output cap, such as "+
			"max_tokens, and cannot add one to this request: %w", err)}
	}
	m.addedCap = addedCap{tokens: tokens, edit: edit}
	if m.estimate.Output = min(m.estimate.Typical, tokens); charge.CapAhead {
		m.estimate.Output = tokens // the provider counts the added cap like the caller's
	}
	return nil
}

// outputCap returns the cap that the request is sent with, or 0 if it has none.
func (m *meter) outputCap() int64 {
	if !m.request.Cappable() || m.standby {
		return 0
	}
	return cmp.Or(m.addedCap.tokens, m.request.MaxOutput)
}

// lowerableCap returns the output that a lack of money may lower: the request's cap, or else the
// model's limit. It is 0 if neither is known, because a cap above that limit would be an error.
func (m *meter) lowerableCap() int64 {
	if !m.request.Cappable() || m.standby || m.call.Overshoot == OvershootOptimistic {
		return 0
	}
	return cmp.Or(m.outputCap(), m.limits(m.model()).Output*m.request.Choices())
}

// minCap returns what the result of lowerableCap may be lowered to.
func (m *meter) minCap(limit int64) int64 {
	if limit > 0 && m.request.MaxOutput > 0 {
		return m.request.MinCap()
	}
	return min(limit, minUsefulOutput*m.request.Choices())
}

// lowerCap gives an under-reserved request the output cap that its money pays for. If that is not
// possible, it runs unchanged, except in hard mode.
func (m *meter) lowerCap() error {
	funds, hard := int64(0), m.call.Overshoot == OvershootHard
	for _, a := range m.accounts {
		if a.funds != nil && a.funds.Amount() < a.money.Amount && (hard || !a.funds.RefillsSoon()) {
			funds = min(cmp.Or(funds, a.funds.Amount()), a.funds.Amount())
		}
	}
	if funds == 0 {
		return nil
	}
	limit := m.lowerableCap()
	affordable := func(price func(output int64) int64) int64 {
		return int64(sort.Search(int(min(limit, math.MaxInt32)),
			func(n int) bool { return price(int64(n)+1) > funds }))
	}
	// The cap allows for the most input, unless that costs more than half of the output.
	total := affordable(func(n int64) int64 { return m.maxPrice(n) + m.estimate.Overrun })
	if likely := affordable(m.likelyPrice); !hard && total < likely/2 {
		total = likely
	}
	total = max(total, m.minCap(limit))
	if total >= limit {
		return nil
	}
	edit, tokens, err := m.request.LowerCap(total)
	if m.request.MaxOutput == 0 {
		edit, tokens, err = m.request.CapOutput(total, total)
	}
	if err == nil {
		m.addedCap = addedCap{tokens: tokens, edit: edit, lowered: true}
		m.estimate.Typical = min(m.estimate.Typical, tokens)
		m.estimate.Output = min(m.estimate.Output, tokens)
	} else if hard {
		return uncappableError{fmt.Errorf("the request can cost more than the %s that its budget has "+
			"left, and its output cap cannot be lowered: %w", money.Format(funds), err)}
	}
	return nil
}

// capFrames returns the frames of a WebSocket event with the added cap.
func (m *meter) capFrames(frames []byte) []byte {
	if m.addedCap.edit.IsZero() {
		return frames
	}
	edited := m.addedCap.edit.Apply(bytes.NewReader(websocket.Text(frames)))
	text, _ := io.ReadAll(edited) // it is in memory
	return websocket.Replace(frames, text)
}
