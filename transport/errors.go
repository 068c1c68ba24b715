package transport

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm"
	"github.com/leased-io/leased/internal/errtext"
	"github.com/leased-io/leased/transport/wire"
)

// row is how one failure is told on the wire. With codes.OK it is an answer: the call that can
// come to it has a message for it, and any other call that comes to it is broken.
type row struct {
	code   codes.Code
	reason string
}

// resultRows has a row for every code of the state machine.
var resultRows = map[fsm.Code]row{
	fsm.CodeInvalid:        {codes.InvalidArgument, wire.ReasonInvalid},
	fsm.CodeStaleEpoch:     {codes.Unavailable, wire.ReasonNotLeader},
	fsm.CodeUnknownSession: {codes.OK, ""}, // answer of Acquire and Return
	fsm.CodeStale:          {codes.OK, ""}, // answer of Acquire
	fsm.CodeUnknownBudget:  {codes.NotFound, wire.ReasonUnknownBudget},
	fsm.CodeChanged:        {codes.OK, ""}, // answer of Acquire
	fsm.CodeTooLarge:       {codes.OK, ""}, // answer of Acquire
	fsm.CodeKeyNotAllowed:  {codes.InvalidArgument, wire.ReasonInvalid},
	fsm.CodeFull:           {codes.ResourceExhausted, wire.ReasonFull},
	fsm.CodeDenied:         {codes.OK, ""}, // answer of Acquire
	fsm.CodeDone:           {codes.OK, ""},
	fsm.CodeNotNew:         {codes.FailedPrecondition, wire.ReasonNotNew},
	fsm.CodeConflict:       {codes.Aborted, wire.ReasonConflict},
	fsm.CodeIncompatible:   {codes.FailedPrecondition, wire.ReasonMisfit},
	fsm.CodeCalendar:       {codes.Unavailable, wire.ReasonCalendar},
	fsm.CodeVersion:        {codes.FailedPrecondition, wire.ReasonVersion},

	fsm.CodeUnknownReservation: {codes.NotFound, wire.ReasonUnknownReservation},
}

// errorRows has a row for every error of a Coordinator or Cluster. A cancelled call has no reader,
// but interceptors see its status.
var errorRows = []struct {
	err error
	row row
}{
	{ErrNotLeader, row{codes.Unavailable, wire.ReasonNotLeader}},
	{ErrUpgradeBlocked, row{codes.Unavailable, wire.ReasonNotLeader}},
	{ErrOverloaded, row{codes.Unavailable, wire.ReasonOverloaded}},
	{ErrNoRoom, row{codes.ResourceExhausted, wire.ReasonNoRoom}},
	{ErrTooFast, row{codes.ResourceExhausted, wire.ReasonTooFast}},
	{ErrOutcomeUnknown, row{codes.Unavailable, wire.ReasonOutcomeUnknown}},
	{fsm.ErrWatches, row{codes.Unavailable, wire.ReasonOverloaded}},
	{ErrNotAllowed, row{codes.PermissionDenied, wire.ReasonNotAllowed}},
	{ErrUnknownToken, row{codes.Unauthenticated, wire.ReasonUnknownToken}},
	{ErrQuorum, row{codes.FailedPrecondition, wire.ReasonQuorum}},
	{context.DeadlineExceeded, row{codes.Unavailable, wire.ReasonOutcomeUnknown}},
	{context.Canceled, row{codes.Canceled, wire.ReasonOutcomeUnknown}},
}

// toStatus returns the status of an error of a Coordinator or Cluster.
func toStatus(err error) error {
	if t, ok := err.(*tooFast); ok { //nolint:errorlint // nobody wraps it
		return t.status
	}
	for _, r := range errorRows {
		if errors.Is(err, r.err) {
			return refuse(r.row, err.Error())
		}
	}
	return refuse(row{codes.Internal, wire.ReasonInternal}, err.Error())
}

// refusal returns the status of a result that is not an answer of the call it came from.
func refusal(res fsm.Result, what string) error {
	r, ok := resultRows[res.Code]
	if !ok || r.code == codes.OK {
		msg := fmt.Sprintf("%s returned result code %d", what, res.Code)
		return refuse(row{codes.Internal, wire.ReasonInternal}, msg)
	}
	msg := what
	switch {
	case res.Detail != "":
		msg += ": " + errtext.Reword(res.Detail)
	case res.Code == fsm.CodeUnknownBudget:
		msg += ": no such budget"
	case res.Code == fsm.CodeUnknownReservation:
		msg += fmt.Sprintf(": no reservation has this id, or it was settled more than %s ago",
			budget.FormatPer(fsm.ReservationMemory))
	case res.Code == fsm.CodeStaleEpoch:
		msg += ": leadership is changing"
	}
	if res.Code == fsm.CodeConflict {
		return conflict(res, r, msg)
	}
	if table, _, _ := strings.Cut(res.Detail, ":"); res.Code == fsm.CodeFull {
		return refuseWith(r, msg, map[string]string{wire.TableKey: table})
	}
	return refuse(r, msg)
}

// conflict tells which revision is in force.
func conflict(res fsm.Result, r row, msg string) error {
	if res.Revision == 0 {
		msg += ": there is no such budget"
	} else {
		msg += fmt.Sprintf(": its revision is %d", res.Revision)
	}
	return refuseWith(r, msg, map[string]string{
		wire.RevisionKey: strconv.FormatUint(res.Revision, 10),
	})
}

// invalid returns the status of a malformed request. err names the field and its value.
func invalid(err error) error {
	return refuse(row{codes.InvalidArgument, wire.ReasonInvalid}, errtext.Reword(err.Error()))
}

// checkSize refuses an answer that its reader would not take: asking again would not help.
func checkSize(answer proto.Message) error {
	if size := proto.Size(answer); size > wire.MaxAnswer {
		return invalid(fmt.Errorf("the response has %d bytes, at most %d: read the budgets one by one",
			size, wire.MaxAnswer))
	}
	return nil
}

// refuse builds a status with its ErrorInfo.
func refuse(r row, msg string) error { return refuseWith(r, msg, nil) }

func refuseWith(r row, msg string, metadata map[string]string) error {
	s := status.New(r.code, msg)
	info := &errdetails.ErrorInfo{Reason: r.reason, Domain: wire.ErrorDomain, Metadata: metadata}
	if detailed, err := s.WithDetails(info); err == nil {
		s = detailed
	}
	return s.Err()
}

// ours reports whether err is a status that refuse built, here or on another node.
func ours(err error) bool { return wire.InfoOf(err).GetDomain() == wire.ErrorDomain }

// reasonOf returns the reason of a status; empty if it has none.
func reasonOf(err error) string { return wire.InfoOf(err).GetReason() }
