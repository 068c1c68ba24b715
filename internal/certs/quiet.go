package certs

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"time"
)

const (
	// sameEvery is how often the same is said of the same host.
	sameEvery = 10 * time.Minute
	// maxSaid bounds the lines in that time. What is above it is logged for debugging only.
	maxSaid = 64
)

// QuietLog says why somebody is refused without filling the log: scanners, balancers and clients
// that try again may come many times a second.
type QuietLog struct {
	log *slog.Logger

	mu   sync.Mutex
	said map[string]time.Time // by host and text
}

// NewQuietLog returns one that writes to log.
func NewQuietLog(log *slog.Logger) *QuietLog {
	return &QuietLog{log: log, said: map[string]time.Time{}}
}

// due reports whether a text about a host is to be said now, and notes it.
func (q *QuietLog) due(host, text string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	if last, ok := q.said[host+text]; ok && now.Sub(last) < sameEvery {
		return false
	}
	for key, last := range q.said {
		if now.Sub(last) >= sameEvery {
			delete(q.said, key)
		}
	}
	if len(q.said) >= maxSaid {
		return false
	}
	q.said[host+text] = now
	return true
}

// Warn says what was refused to whom on a port, which may be empty, and why. The same of the same
// host is a warning once in a while, and otherwise for debugging.
func (q *QuietLog) Warn(what, port string, with net.Addr, why error) {
	host, _, err := net.SplitHostPort(with.String())
	if err != nil {
		host = with.String()
	}
	text := what + port
	if why != nil {
		text += why.Error()
	}
	level := slog.LevelWarn
	if !q.due(host, text) {
		level = slog.LevelDebug
	}
	q.say(level, what, port, with, why)
}

func (q *QuietLog) debug(what, port string, with net.Addr, why error) {
	q.say(slog.LevelDebug, what, port, with, why)
}

func (q *QuietLog) say(level slog.Level, what, port string, with net.Addr, why error) {
	args := []any{"address", with}
	if port != "" {
		args = append(args, "port", port)
	}
	if why != nil {
		args = append(args, "reason", why)
	}
	q.log.Log(context.Background(), level, what, args...)
}
