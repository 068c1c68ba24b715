package metering

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"math"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/internal/websocket"
)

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
		len(m.accounts) == 0 {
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

// capFrames returns the frames of a WebSocket event with the added cap.
func (m *meter) capFrames(frames []byte) []byte {
	if m.addedCap.edit.IsZero() {
		return frames
	}
	edited := m.addedCap.edit.Apply(bytes.NewReader(websocket.Text(frames)))
	text, _ := io.ReadAll(edited) // it is in memory
	return websocket.Replace(frames, text)
}
