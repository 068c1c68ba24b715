package cli

import (
	"errors"
	"fmt"
	"syscall"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/node/daemon"
)

// ExitCode is the exit status of the process. Scripts may rely on the numbers.
type ExitCode int

// The exit codes. ExitCodes documents each of them.
const (
	ExitOK          ExitCode = 0
	ExitViolation   ExitCode = 1
	ExitUsage       ExitCode = 2
	ExitUnknown     ExitCode = 3
	ExitUnavailable ExitCode = 4
	ExitNotFound    ExitCode = 5
	ExitFailed      ExitCode = 6
	ExitRefused     ExitCode = 7
	ExitConflict    ExitCode = 8
	ExitDenied      ExitCode = 9
	ExitSettled     ExitCode = 10
	ExitNotAllowed  ExitCode = 11
	ExitDrift       ExitCode = 12
	ExitInterrupted ExitCode = 130
	ExitBrokenPipe  ExitCode = 141 // the status of a process that SIGPIPE terminates
)

// ExitCodes documents every exit code: "leased help exit-codes" prints it.
var ExitCodes = []struct {
	Code    ExitCode
	Meaning string
}{
	{ExitOK, "success; a checked trace is valid"},
	{ExitViolation, "a trace violates the specification, or doctor found a problem"},
	{ExitUsage, "invalid usage or input: flags, a file, or a restore into a cluster that is not new"},
	{ExitUnknown, "a trace check is inconclusive because events are missing"},
	{ExitUnavailable,
		"unavailable (no reachable node, leader or capacity): the outcome is unknown, retry"},
	{ExitNotFound, "budget, reservation or virtual key not found"},
	{ExitFailed, "a node, demo or bench failed, a file could not be written, " +
		"or an apply is incomplete"},
	{ExitRefused, "rejected by a capacity limit, an older cluster, or because a node's removal " +
		"would lose quorum"},
	{ExitConflict,
		"a budget's revision is not the expected one, or a name is in use: nothing was changed"},
	{ExitDenied, "rate limited: the budget has too few credits left, and nothing was reserved"},
	{ExitSettled,
		"a reservation was already settled differently, or has expired: nothing was changed"},
	{ExitNotAllowed, "permission denied for this client's certificate or token: nothing was changed"},
	{ExitDrift, "budget diff or access diff found that the cluster differs from the files"},
	{ExitInterrupted, "a second interrupt terminated the process immediately"},
	{ExitBrokenPipe, "broken pipe: the program reading the output, such as head, exited early"},
}

// exitError is an error with an exit code.
type exitError struct {
	code ExitCode
	err  error
}

func (e *exitError) Error() string { return e.err.Error() }
func (e *exitError) Unwrap() error { return e.err }

// Errorf returns an error with an exit code. The message should tell the user what to do.
func Errorf(code ExitCode, format string, args ...any) error {
	return &exitError{code: code, err: fmt.Errorf(format, args...)}
}

// UsageErrorf returns an error with the exit code ExitUsage.
func UsageErrorf(format string, args ...any) error { return Errorf(ExitUsage, format, args...) }

// ExitCodeOf returns the exit code for the error of a command.
func ExitCodeOf(err error) ExitCode {
	if err == nil {
		return ExitOK
	}
	if e, ok := errors.AsType[*exitError](err); ok {
		return e.code
	}
	if _, ok := errors.AsType[*daemon.Error](err); ok {
		return ExitFailed
	}
	switch {
	case errors.Is(err, client.ErrNotAllowed):
		return ExitNotAllowed
	case errors.Is(err, client.ErrDenied):
		return ExitDenied
	case errors.Is(err, client.ErrSettled), errors.Is(err, client.ErrExpired):
		return ExitSettled
	case errors.Is(err, client.ErrUnknownBudget), errors.Is(err, client.ErrUnknownReservation):
		return ExitNotFound
	case errors.Is(err, client.ErrInvalid), errors.Is(err, client.ErrMisfit),
		errors.Is(err, client.ErrTooLarge):
		return ExitUsage
	case errors.Is(err, client.ErrQuorum), errors.Is(err, admin.ErrFull),
		errors.Is(err, admin.ErrUnsupported):
		return ExitRefused
	case errors.Is(err, client.ErrConflict) && !errors.Is(err, client.ErrUnavailable):
		return ExitConflict
	case errors.Is(err, client.ErrUnavailable):
		return ExitUnavailable
	case errors.Is(err, syscall.EPIPE):
		return ExitBrokenPipe
	}
	return ExitFailed
}
