package provider

import "slices"

// LedgerEntry is the usage that the provider bills for one request. The token categories do not
// overlap.
type LedgerEntry struct {
	Model                                string
	Input, CacheRead, CacheWrite, Output int64
}

// Ledger returns the billed HTTP requests that have ended, in that order. Errors are not billed.
func (s *Server) Ledger() []LedgerEntry {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.ledger)
}

// bill adds a delivered response to the ledger, and returns its tokens.
func (s *Server) bill(req Request, d *delivery) (tokens int64) {
	a := *d.answer
	if a.Status >= 300 || a.Body != "" {
		return 0
	}
	if d.left && !s.config.BillsAbandoned {
		a.Output = a.Output * int64(d.sent) / int64(max(d.events, 1))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ledger = append(s.ledger, LedgerEntry{req.Model, a.Input, a.CacheRead, a.CacheWrite, a.Output})
	return a.tokens()
}
