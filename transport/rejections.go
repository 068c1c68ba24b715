package transport

import (
	"sync"
	"time"
)

const (
	// rejectionWindow is how long a rejection counts. An agent with an unknown token retries every
	// two seconds.
	rejectionWindow = 15 * time.Second
	// minRejections keeps one mistyped command from counting as a misconfigured client.
	minRejections = 3
)

// rejections counts the requests that access control has rejected in a row, each within
// rejectionWindow of the one before.
type rejections struct {
	mu     sync.Mutex
	count  int
	latest error
	at     time.Time
}

func (r *rejections) add(err error, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.Sub(r.at) > rejectionWindow {
		r.count = 0
	}
	r.count, r.latest, r.at = r.count+1, err, now
}

// repeated returns the latest rejection if it is recent and one of several, and otherwise nil.
func (r *rejections) repeated(now time.Time) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.count < minRejections || now.Sub(r.at) > rejectionWindow {
		return nil
	}
	return r.latest
}

// RepeatedRejection returns the latest error of access control while it keeps rejecting requests,
// and otherwise nil.
func (s *Server) RepeatedRejection() error { return s.coordinator.rejections.repeated(time.Now()) }
