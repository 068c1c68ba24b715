package provider

import "time"

// Utilization returns the share of a limit of perMinute requests that was used from each of the
// first perMinute accepted requests to the one that came two limits later. Unlike a count over a
// fixed time, it reflects how late each window's burst is. It is 0 if too few were accepted.
func (s *Server) Utilization(perMinute int) float64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := min(perMinute, len(s.charges)-2*perMinute)
	if n <= 0 {
		return 0
	}
	var total time.Duration
	for i, c := range s.charges[:n] {
		total += s.charges[i+2*perMinute].at.Sub(c.at)
	}
	return float64(2*n) / total.Minutes()
}
