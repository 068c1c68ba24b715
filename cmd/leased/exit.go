package main

import (
	"errors"
	"fmt"
	"strings"
	"syscall"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/daemon"
)

// exitCode is what the process ends with. A script may rely on the numbers.
type exitCode int

// The exit codes. exitTable says when each is used.
const (
	exitOK          exitCode = 0
	exitViolation   exitCode = 1
	exitUsage       exitCode = 2
	exitUnknown     exitCode = 3
	exitUnavailable exitCode = 4
	exitNotFound    exitCode = 5
	exitFailed      exitCode = 6
	exitRefused     exitCode = 7
	exitConflict    exitCode = 8
	exitDenied      exitCode = 9
	exitSettled     exitCode = 10
	exitNotAllowed  exitCode = 11
	exitDrift       exitCode = 12
	exitInterrupted exitCode = 130
	exitUnread      exitCode = 141 // as of a program that SIGPIPE ends
)

// exitTable documents every exit code: "leased help exit-codes" prints it.
var exitTable = []struct {
	code    exitCode
	meaning string
}{
	{exitOK, "success; a checked trace is valid"},
	{exitViolation, "a trace violates the specification, or doctor found a problem"},
	{exitUsage, "invalid usage or input: flags, a file, or a restore into a cluster that is not new"},
	{exitUnknown, "a trace check is inconclusive because events are missing"},
	{exitUnavailable,
		"unavailable (no reachable node, leader or capacity): the outcome is unknown, retry"},
	{exitNotFound, "budget, reservation or virtual key not found"},
	{exitFailed, "a node, demo or bench failed, a file could not be written, " +
		"or an apply is incomplete"},
	{exitRefused, "rejected by a capacity limit, an older cluster, or because a node's removal " +
		"would lose quorum"},
	{exitConflict,
		"a budget's revision is not the expected one, or a name is in use: nothing was changed"},
	{exitDenied, "rate limited: the budget has too few credits left, and nothing was reserved"},
	{exitSettled,
		"a reservation was already settled differently, or has expired: nothing was changed"},
	{exitNotAllowed, "permission denied for this client's certificate or token: nothing was changed"},
	{exitDrift, "budget diff or access diff found that the cluster differs from the files"},
	{exitInterrupted, "a second interrupt terminated the process immediately"},
	{exitUnread, "broken pipe: the program reading the output, such as head, exited early"},
}

// exitHelp is the text of "leased help exit-codes".
func exitHelp() string {
	var b strings.Builder
	b.WriteString("Every command exits with one of these codes:\n\n")
	for _, row := range exitTable {
		fmt.Fprintf(&b, "  %3d  %s\n", row.code, row.meaning)
	}
	return strings.TrimRight(b.String(), "\n")
}

// coded is an error that knows its exit code.
type coded struct {
	code exitCode
	err  error
}

func (c *coded) Error() string { return c.err.Error() }
func (c *coded) Unwrap() error { return c.err }

// failf returns an error with an exit code. The message says what to do about it.
func failf(code exitCode, format string, args ...any) error {
	return &coded{code: code, err: fmt.Errorf(format, args...)}
}

// codeOf returns the exit code of an error that a command ended with.
func codeOf(err error) exitCode {
	if err == nil {
		return exitOK
	}
	if c, ok := errors.AsType[*coded](err); ok {
		return c.code
	}
	if _, ok := errors.AsType[*daemon.Error](err); ok {
		return exitFailed
	}
	switch {
	case errors.Is(err, client.ErrNotAllowed):
		return exitNotAllowed
	case errors.Is(err, client.ErrDenied):
		return exitDenied
	case errors.Is(err, client.ErrSettled), errors.Is(err, client.ErrExpired):
		return exitSettled
	case errors.Is(err, client.ErrUnknownBudget), errors.Is(err, client.ErrUnknownReservation):
		return exitNotFound
	case errors.Is(err, client.ErrInvalid), errors.Is(err, client.ErrMisfit),
		errors.Is(err, client.ErrTooLarge):
		return exitUsage
	case errors.Is(err, client.ErrQuorum), errors.Is(err, admin.ErrFull),
		errors.Is(err, admin.ErrUnsupported):
		return exitRefused
	case errors.Is(err, client.ErrConflict) && !errors.Is(err, client.ErrUnavailable):
		return exitConflict
	case errors.Is(err, client.ErrUnavailable):
		return exitUnavailable
	case errors.Is(err, syscall.EPIPE):
		return exitUnread
	}
	return exitFailed
}

// reason returns what err says after the text of match, for commands that say the rest in their own
// words.
func reason(err, match error) string {
	text, words := err.Error(), strings.TrimPrefix(match.Error(), "leased: ")
	if _, after, found := strings.Cut(text, words+": "); found {
		return after
	}
	return text
}
