package raftio

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

const (
	// warnEvery is how often the same message of raft is a warning at first. While it goes on, as when
	// a member is gone for weeks, the pause doubles each time, up to warnSeldom.
	warnEvery, warnSeldom = 10 * time.Second, time.Hour
	// warnAnew is for how long a message must stay away to count as new.
	warnAnew = time.Minute
	// maxWarnings bounds the messages that are remembered: a few dozen constants, for each member.
	maxWarnings = 1024
	// installedSnapshot is raft's message when a follower has restored the leader's snapshot. It is
	// logged as Info, because it is rare and can take long.
	installedSnapshot = "Installed remote snapshot"
)

// logger passes raft's messages to slog. Raft warns of every vote and calls every missed heartbeat
// an error. Its errors usually heal, so they become warnings, and repeated ones become debug
// messages like all others.
type logger struct {
	hclog.Logger // discards; for the methods that raft does not use
	log          *slog.Logger
	warned       *Warnings
}

var _ hclog.Logger = logger{}

// NewLogger returns a logger for raft and its stores.
func NewLogger(log *slog.Logger) hclog.Logger {
	return logger{
		Logger: hclog.NewNullLogger(),
		log:    log.With("component", "raft"),
		warned: NewWarnings(),
	}
}

// Warnings has the last warning of each message, and of each member that it is about.
type Warnings struct {
	mu   sync.Mutex
	said map[string]warning
}

// NewWarnings returns Warnings of no message yet.
func NewWarnings() *Warnings { return &Warnings{said: map[string]warning{}} }

// warning is when a message was a warning last, when it came last, and how long it is none.
type warning struct {
	last, came time.Time
	pause      time.Duration
}

// Due reports whether a message is to be a warning now, and records it.
func (w *Warnings) Due(msg string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.said) >= maxWarnings {
		clear(w.said)
	}
	now, is := time.Now(), w.said[msg]
	due := now.Sub(is.last) >= is.pause
	switch {
	case now.Sub(is.came) >= warnAnew:
		due, is.pause = true, warnEvery
	case due:
		is.pause = min(2*is.pause, warnSeldom)
	}
	if due {
		is.last = now
	}
	is.came = now
	w.said[msg] = is
	return due
}

// Log passes one message on.
func (l logger) Log(level hclog.Level, msg string, args ...any) {
	to := slog.LevelDebug
	if level == hclog.Error && !slices.ContainsFunc(args, isBenign) && l.warned.Due(about(msg, args)) {
		to = slog.LevelWarn
	} else if msg == installedSnapshot {
		to = slog.LevelInfo
	}
	if !l.log.Enabled(context.Background(), to) {
		return
	}
	for i, arg := range args {
		if f, ok := arg.(hclog.Format); ok && len(f) > 0 {
			args[i] = fmt.Sprintf(fmt.Sprint(f[0]), f[1:]...)
		}
	}
	l.log.Log(context.Background(), to, msg, args...)
}

// about returns a message with the member that it is about.
func about(msg string, args []any) string {
	for i := 1; i < len(args); i += 2 {
		if args[i-1] == "peer" || args[i-1] == "target" {
			return msg + fmt.Sprint(args[i])
		}
	}
	return msg
}

// isBenign reports whether an argument says only that a connection has ended, as many do whenever a
// server stops, or that there is nothing to snapshot yet.
func isBenign(arg any) bool {
	err, ok := arg.(error)
	return ok && (errors.Is(err, net.ErrClosed) || errors.Is(err, syscall.ECONNRESET) ||
		errors.Is(err, raft.ErrNothingNewToSnapshot))
}

// Trace to Error are Log with the level in their name.
func (l logger) Trace(msg string, args ...any) { l.Log(hclog.Trace, msg, args...) }

// Debug logs details.
func (l logger) Debug(msg string, args ...any) { l.Log(hclog.Debug, msg, args...) }

// Info logs what raft finds interesting.
func (l logger) Info(msg string, args ...any) { l.Log(hclog.Info, msg, args...) }

// Warn logs what may heal.
func (l logger) Warn(msg string, args ...any) { l.Log(hclog.Warn, msg, args...) }

// Error logs what failed.
func (l logger) Error(msg string, args ...any) { l.Log(hclog.Error, msg, args...) }

// With returns a logger that adds args to each message.
func (l logger) With(args ...any) hclog.Logger {
	return logger{Logger: l.Logger, log: l.log.With(args...), warned: l.warned}
}

// Named returns l, whose messages name raft already.
func (l logger) Named(string) hclog.Logger { return l }

// ResetNamed returns l, whose messages name raft already.
func (l logger) ResetNamed(string) hclog.Logger { return l }
