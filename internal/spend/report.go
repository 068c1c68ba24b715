package spend

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/budget/money"
)

const (
	// Cost is the name of money in a budget. All amounts in this package are microdollars.
	Cost = money.Metric

	// MaxItems bounds the entries and asks of a report together.
	MaxItems = 512
	// MaxNote bounds Entry.Note, in bytes.
	MaxNote = 256

	// Heartbeat is the longest pause between the reports of a reporter that has holds.
	Heartbeat = time.Second
	// SilenceTimeout is the pause after which the typical cost of a reporter's holds is recorded as
	// estimated spend. Its next report reverses that.
	SilenceTimeout = 4 * Heartbeat
	// RequestTimeout is how long a reporter lets a request run. The headroom of a silent reporter's
	// holds is refunded only after that, since its requests may still use it.
	RequestTimeout = time.Hour
	// JobTimeout is the same for jobs. Providers end a job after a day.
	JobTimeout = 25 * time.Hour
	// HoldTTL is for how long a hold with headroom admits requests, at most.
	HoldTTL = 10 * time.Second
	// MaxSizes bounds the sizes of one exchange, in each direction.
	MaxSizes = 2048
	// Lifetime is how long the cluster keeps a hold, and remembers a reporter. It exceeds the longest
	// batch job of any provider.
	Lifetime = 8 * 24 * time.Hour
	// ShortWait is the longest time until a limit refills that is worth waiting for.
	ShortWait = 2 * time.Minute
)

type (
	// ReporterID identifies one run of a process. It is a secret, and the log has only its hash.
	ReporterID [16]byte
	// JobID names work that outlives its request, such as a batch job.
	JobID [16]byte
)

// Account selects an account in a budget and in each of its ancestors, as a session does.
type Account struct {
	Budget   string          `cbor:"1,keyasint,omitempty"`
	Key      string          `cbor:"2,keyasint,omitempty"`
	Labels   budget.Labels   `cbor:"3,keyasint,omitempty"`
	Priority budget.Priority `cbor:"4,keyasint,omitempty"`
	Amount   budget.Credits  `cbor:"5,keyasint,omitempty"` // lowers the budget's windows, unless 0
}

// Report is one message of a reporter. Its entries take effect before its asks.
type Report struct {
	Reporter ReporterID `cbor:"1,keyasint"`
	// Seq counts the reporter's reports from 1.
	Seq uint64 `cbor:"2,keyasint"`
	// Floor is the lowest number of a hold that the reporter will mention again. The cluster has older
	// holds only if it has lost reports, as in a recovery.
	Floor   uint64  `cbor:"3,keyasint,omitempty"`
	Entries []Entry `cbor:"4,keyasint,omitempty"`
	Asks    []Ask   `cbor:"5,keyasint,omitempty"`
	// Client identifies the program, for quotas. The leader sets it.
	Client uint64 `cbor:"6,keyasint,omitempty"`
	// Closing means that the reporter is shutting down, so the silence that follows is no crash.
	Closing bool `cbor:"7,keyasint,omitempty"`
}

// Entry reports the cost of requests that have ended.
type Entry struct {
	Account Account `cbor:"1,keyasint"`
	// Hold is the number of the hold that admitted the requests, or 0 if none did. Keep is what the
	// reporter still needs of it; 0 closes it. What is neither spent nor kept is refunded.
	Hold uint64         `cbor:"2,keyasint,omitempty"`
	Keep budget.Credits `cbor:"3,keyasint,omitempty"`
	// Spent is the cost since the last entry, and Estimated the part that no provider has reported.
	Spent     budget.Credits `cbor:"4,keyasint,omitempty"`
	Estimated budget.Credits `cbor:"5,keyasint,omitempty"`
	// Age is how long ago the requests were admitted, and Wall the reporter's wall time then. They
	// select the period if the cluster does not have the hold.
	Age  time.Duration   `cbor:"6,keyasint,omitempty"`
	Wall budget.Calendar `cbor:"7,keyasint,omitempty"`
	// Job hands Keep over to a job, with a Note for whoever settles it. With EndsJob, the entry
	// instead settles every hold of the job with Spent.
	Job     *JobID `cbor:"8,keyasint,omitempty"`
	Note    string `cbor:"9,keyasint,omitempty"`
	EndsJob bool   `cbor:"10,keyasint,omitempty"`
	// Forbidden means that the reporter may not use the account. The leader sets it.
	Forbidden bool `cbor:"11,keyasint,omitempty"`
	// Headroom is the part of Keep beyond the typical cost of the requests in flight, or of the job.
	Headroom budget.Credits `cbor:"12,keyasint,omitempty"`
}

// ReleasesJob reports whether the entry only names a job. Release 0.5.0 sends such entries in a
// Closing report, to have the headroom of that job refunded.
func (e *Entry) ReleasesJob() bool {
	return e.Job != nil && !e.EndsJob && e.Hold == 0 && e.Keep == 0 && e.Spent == 0 && e.Note == ""
}

// Ask requests a hold.
type Ask struct {
	Account Account `cbor:"1,keyasint"`
	// Hold is the number of the new hold. A reporter uses each number once.
	Hold uint64 `cbor:"2,keyasint"`
	// Amount is 0 to learn only whether an earlier attempt has made the hold.
	Amount budget.Credits `cbor:"3,keyasint"`
	// Prefetch, if not 0, asks for up to that much for future requests. The account grants only a
	// small share of what it has left, and nothing if that is less than Amount.
	Prefetch budget.Credits `cbor:"4,keyasint,omitempty"`
	// Waiter, if not 0, identifies a request that asks again if it is denied. Waited is its age.
	Waiter uint64        `cbor:"5,keyasint,omitempty"`
	Waited time.Duration `cbor:"6,keyasint,omitempty"`
	// Forbidden is as in Entry.
	Forbidden bool `cbor:"7,keyasint,omitempty"`
	// Headroom is the part of the hold beyond the request's typical cost: all of a prefetch.
	Headroom budget.Credits `cbor:"8,keyasint,omitempty"`
	// Shortfall is what the request can cost beyond Amount. It makes the request under-reserved.
	Shortfall budget.Credits `cbor:"9,keyasint,omitempty"`
}

// Size is the size of a file, thread or other stored input, in tokens of one model family.
// Reporters share it through the leader's memory.
type Size struct {
	ID           uint64 // a hash of the provider's ID and the family
	Likely, Most int64
}

// Validate returns an error for the first field that is out of range.
func (r *Report) Validate() error {
	if r.Seq == 0 {
		return errors.New("seq: is 0, must be at least 1")
	}
	if n := len(r.Entries) + len(r.Asks); n > MaxItems {
		return fmt.Errorf("entries and asks: are %d, must be at most %d", n, MaxItems)
	}
	for i := range r.Entries {
		if err := r.Entries[i].validate(); err != nil {
			return fmt.Errorf("entries[%d].%w", i, err)
		}
	}
	for i := range r.Asks {
		if err := r.Asks[i].validate(); err != nil {
			return fmt.Errorf("asks[%d].%w", i, err)
		}
	}
	return nil
}

func (e *Entry) validate() error {
	if e.EndsJob && e.Job == nil {
		return errors.New("job: is empty, must be set with ends_job")
	}
	return cmp.Or(e.Account.Validate(),
		inRange("keep", e.Keep, 0, budget.MaxAmount), inRange("spent", e.Spent, 0, budget.MaxAmount),
		inRange("estimated", e.Estimated, 0, e.Spent), inRange("age", e.Age, 0, budget.MaxPer),
		inRange("headroom", e.Headroom, 0, budget.MaxAmount),
		inRange("note: the length", int64(len(e.Note)), 0, MaxNote))
}

func (a *Ask) validate() error {
	if a.Hold == 0 {
		return errors.New("hold: is 0, must be at least 1")
	}
	return cmp.Or(a.Account.Validate(), inRange("amount", a.Amount, 0, budget.MaxAmount),
		inRange("prefetch", a.Prefetch, 0, budget.MaxAmount),
		inRange("headroom", a.Headroom, 0, budget.MaxAmount),
		inRange("shortfall", a.Shortfall, 0, budget.MaxAmount),
		inRange("waited", a.Waited, 0, budget.MaxPer))
}

// Validate returns an error for the first field that is out of range.
func (a *Account) Validate() error {
	var key error
	switch {
	case a.Key == "":
		key = a.Labels.Validate()
	case len(a.Labels) > 0:
		key = errors.New("labels: are set, must be empty with a key")
	default:
		key = budget.ValidateKey(true, a.Key)
	}
	return cmp.Or(inRange("budget: the length", int64(len(a.Budget)), 1, budget.MaxNameLen), key,
		a.Priority.Validate(), inRange("amount", a.Amount, 0, budget.MaxAmount))
}

func inRange[T ~int64](field string, n, least, most T) error {
	if n < least || n > most {
		return fmt.Errorf("%s: is %v, must be in %v..%v", field, n, least, most)
	}
	return nil
}
