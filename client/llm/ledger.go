package llm

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/core/budget"
	"github.com/leased-io/leased/internal/admission"
)

// ledger is a queue that the cluster keeps. Each job is a reservation there, under an id that
// follows from the job's. So a job counts once and until it has ended, whoever hands it in,
// restarts, or sees its end.
type ledger struct {
	transport *Transport
	request   *http.Request // of a caller, whose credentials are good for its jobs
	log       client.Reservations
	account   client.Status
}

// keptFor is how long a job counts of which nobody sees the end: as long as providers keep jobs,
// and the cluster a reservation.
const keptFor = 24 * time.Hour

// take reserves for a job that the provider has not named yet. If its file names the reservation,
// whoever hands it in again after a crash finds that the room is there, and so does whoever sees
// the job.
func (l *ledger) take(
	ctx context.Context, most time.Duration, file string, size int64,
) (room, error) {
	e := l.entryOf(file)
	if e.size = size; file == "" {
		e.draft = client.NewReservationID()
	}
	err := e.reserve(ctx, l.log.TryReserve, most)
	if file != "" && (errors.Is(err, client.ErrSettled) || errors.Is(err, client.ErrExpired) ||
		errors.Is(err, client.ErrInvalid)) { // it was handed in a little while ago, or by others
		e.draft = client.NewReservationID()
		err = e.reserve(ctx, l.log.TryReserve, most)
	}
	if isDecision(err) {
		l.look(ctx)
		err = e.reserve(ctx, l.log.Reserve, most)
	}
	if err != nil && !l.admits(err) {
		e.cancelLateGrant(ctx, err)
		return nil, err
	}
	e.taken = true
	return e, nil
}

// lateGrantTimeout bounds the cancellation of a grant that arrived too late.
const lateGrantTimeout = 2 * time.Second

// cancelLateGrant cancels the reservation that a denial has left open, unless other processes can
// derive its id from the file and may be using it.
func (e *entry) cancelLateGrant(ctx context.Context, err error) {
	denied, ok := errors.AsType[*client.DeniedError](err)
	if !ok || !denied.StillReserved || e.draft == e.id("file", e.file) {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lateGrantTimeout)
	defer cancel()
	_ = e.log.Cancel(ctx, e.draft) // otherwise it expires
}

// isDecision reports whether an error is a decision that nobody has waited for.
func isDecision(err error) bool {
	return errors.Is(err, client.ErrDenied) && !errors.Is(err, context.DeadlineExceeded) &&
		!errors.Is(err, context.Canceled)
}

// reserving is a way to reserve: one that waits, or one that does not.
type reserving func(context.Context, client.ReservationID, string, client.Cost,
	...client.LimiterOption) (*client.HeldReservation, error)

func (e *entry) reserve(ctx context.Context, way reserving, most time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, most)
	defer cancel()
	_, err := way(ctx, e.draft, e.account.Budget, e.cost(), e.options()...)
	return err
}

// admits reports whether the budget lets pass what it refuses, or what nobody can decide on.
func (l *ledger) admits(err error) bool {
	rules := l.account.Rules
	outcome, _ := admission.Classify(err)
	return outcome == admission.Denied && rules.Mode == budget.ModeShadow ||
		errors.Is(err, client.ErrUnavailable) && rules.Degraded == budget.DegradedOpen
}

// id names a reservation by what everybody knows whom the provider tells of the job.
func (l *ledger) id(of, name string) client.ReservationID {
	sum := sha256.Sum256([]byte(strings.Join(
		[]string{"batch job", l.account.Budget, l.request.URL.Host, of, name}, "\x00")))
	return client.ReservationID(hex.EncodeToString(sum[:16]))
}

func (l *ledger) options() []client.LimiterOption {
	return []client.LimiterOption{client.WithKey(l.account.Key), client.WithLabels(l.account.Labels),
		client.ReservationLifetime(keptFor)}
}

// entry is the room that a job takes in a ledger.
type entry struct {
	*ledger
	draft client.ReservationID // what takes the room before the job has a name
	taken bool                 // by this process, and the job has not taken its place
	job   client.ReservationID // empty before that
	file  string               // that tells the size, if that is 0
	size  int64                // in thousand tokens
}

// entryOf returns the room of a job that has its requests in a file. If it has none, nobody can
// tell what the room was before the job had a name.
func (l *ledger) entryOf(file string) *entry {
	e := &entry{ledger: l, file: file}
	if file != "" {
		e.draft = l.id("file", file)
	}
	return e
}

// Lost implements room: the cluster keeps the room then.
func (e *entry) Lost() <-chan struct{} { return e.log.Closed() }

func (e *entry) cost() client.Cost { return client.Cost{dialect.QueuedKilotokens: e.size} }

// keep does so again where the cluster has forgotten the job, since it was restored from a backup.
func (e *entry) keep(ctx context.Context, job string) bool {
	err := e.count(ctx, job)
	return !errors.Is(err, client.ErrSettled) && !errors.Is(err, client.ErrExpired) &&
		!errors.Is(err, client.ErrClosed)
}

// count counts a job, unless it is counted. If somebody has seen its end the error is ErrSettled.
func (e *entry) count(ctx context.Context, job string) error {
	e.job = e.id("job", job)
	if !e.taken { // the draft may be that of another job, which is being handed in
		is, err := e.log.Get(ctx, e.job)
		switch {
		case err == nil && is.State != client.ReservationOpen:
			return client.ErrSettled
		case !errors.Is(err, client.ErrUnknownReservation):
			return err
		}
	}
	if e.size == 0 {
		e.size = e.transport.sizeOfFile(e.request, e.file)
	}
	_, err := e.log.Replace(ctx, e.draft, e.job, e.account.Budget, e.cost(), e.options()...)
	if excess, tooLarge := errors.AsType[*client.TooLargeError](err); tooLarge {
		e.size = int64(excess.Amount)
		_, err = e.log.Replace(ctx, e.draft, e.job, e.account.Budget, e.cost(), e.options()...)
	}
	e.taken = e.taken && err != nil
	return err
}

func (e *entry) free(ctx context.Context) bool {
	err := client.ErrUnknownReservation
	if e.job != "" {
		err = e.log.Cancel(ctx, e.job)
	}
	// The draft is still reserved if the job was not counted, or if its replacement was rejected.
	unknown := errors.Is(err, client.ErrUnknownReservation)
	if e.draft != "" && (unknown || e.taken && !errors.Is(err, client.ErrUnavailable)) {
		err = e.log.Cancel(ctx, e.draft)
	}
	return !errors.Is(err, client.ErrUnavailable) && !errors.Is(err, client.ErrNotAllowed)
}
