package fsm

import (
	"fmt"
	"math"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/codec"
	"github.com/leased-io/leased/fsm/internal/ledger"
	"github.com/leased-io/leased/internal/direct"
	"github.com/leased-io/leased/lease"
)

// Entry is one raft log entry: a batch of commands that take effect at one instant, or, with Open,
// the command that opens an epoch.
type Entry struct {
	// Open opens the epoch of the entry's own raft term (R2, R3). Such an entry carries nothing else.
	Open bool `cbor:"1,keyasint,omitempty"`
	// Epoch is the epoch under which Stamp was read. An entry of another epoch than the open one has
	// no effect, and each of its commands is answered CodeStaleEpoch (R3).
	Epoch uint64 `cbor:"2,keyasint,omitempty"`
	// Stamp is the leader's cluster clock, 0..MaxStamp, read when the batch was closed (R1).
	Stamp    budget.Instant `cbor:"3,keyasint,omitempty"`
	Commands []Command      `cbor:"4,keyasint,omitempty"`
	// Wall is the leader's wall time at Stamp, or 0. It only labels the hours of the usage history.
	Wall budget.Calendar `cbor:"5,keyasint,omitempty"`
}

const (
	// MaxCommands bounds the commands of an entry, and so how long one entry blocks the state.
	MaxCommands = 4096
	// MaxStamp is the latest cluster time of a valid entry, some 140 years. The ends of all windows
	// that are open then, and of the history that limits keep of them, still fit an Instant.
	MaxStamp = budget.Instant(math.MaxInt64 - 2*int64(ledger.MaxMemory))
)

// The decoder must accept an array of MaxCommands commands.
const _ = uint(codec.MaxElements - MaxCommands)

// EncodeEntry returns e in canonical CBOR. It returns an error if e is malformed as a whole: if it
// opens an epoch and carries more, if its stamp is not in 0..MaxStamp, or if it has more than
// MaxCommands commands. Malformed commands are encoded, and answered CodeInvalid when the entry is
// applied.
func EncodeEntry(e Entry) ([]byte, error) {
	if err := e.check(); err != nil {
		return nil, err
	}
	size := typicalCommandSize * (1 + len(e.Commands))
	for i := range e.Commands {
		if batch := e.Commands[i].Decide; batch != nil {
			size += len(batch.Items)
		}
	}
	return appendEntry(make([]byte, 0, size), &e)
}

// DecodeEntry returns the entry that EncodeEntry encoded. It returns an error if the bytes are
// malformed, or have unknown fields, repeated fields or more than an entry. The items of a Decide
// share their bytes with b.
func DecodeEntry(b []byte) (Entry, error) {
	e, ok := readEntry(b)
	if !ok {
		e = Entry{}
		if err := codec.Unmarshal(b, &e); err != nil {
			return Entry{}, fmt.Errorf("fsm: decode entry: %w", err)
		}
	}
	if err := e.check(); err != nil {
		return Entry{}, err
	}
	return e, nil
}

// check validates an entry before it is written to the log, and after it is read.
func (e Entry) check() error {
	switch {
	case e.Open && (e.Epoch != 0 || e.Stamp != 0 || len(e.Commands) > 0):
		return fmt.Errorf("fsm: an entry opens an epoch and carries epoch %d, stamp %d, %d commands: "+
			"it may carry nothing else", e.Epoch, e.Stamp, len(e.Commands))
	case e.Stamp < 0 || e.Stamp > MaxStamp:
		return fmt.Errorf("fsm: an entry's stamp is %d: it must be in 0..%d", e.Stamp, MaxStamp)
	case len(e.Commands) > MaxCommands:
		return fmt.Errorf("fsm: an entry has %d commands: at most %d", len(e.Commands), MaxCommands)
	}
	return nil
}

// typicalCommandSize is the size of a large Acquire of one ask and one return, in bytes.
const typicalCommandSize = 64

// appendEntry appends the CBOR encoding of e. Acquire and Decide, the common case, avoid
// reflection.
func appendEntry(b []byte, e *Entry) ([]byte, error) {
	if e.Wall != 0 {
		return codec.AppendValue(b, *e)
	}
	start := len(b)
	b = append(b, codec.Map) // the pair count is incremented below
	if e.Open {
		b[start]++
		b = append(b, 1, codec.True)
	}
	b = codec.AppendUintField(b, start, 2, e.Epoch)
	b = codec.AppendIntField(b, start, 3, int64(e.Stamp))
	if len(e.Commands) == 0 {
		return b, nil
	}
	b[start]++
	b = codec.AppendHead(append(b, 4), codec.Array, uint64(len(e.Commands)))
	var onlyAcquire Command // a new one for each command would be cleared each time
	for i := range e.Commands {
		c := &e.Commands[i]
		if onlyAcquire.Acquire = c.Acquire; c.Acquire != nil && *c == onlyAcquire {
			b = appendRequest(append(b, codec.Map+1, 2), c.Acquire)
			continue
		}
		if c.Decide != nil && *c == (Command{Decide: c.Decide}) && len(c.Decide.Sessions) > 0 &&
			len(c.Decide.Holds) == 0 && c.Decide.Updates == nil {
			b = appendBatch(append(b, codec.Map+1, 22), c.Decide)
			continue
		}
		var err error
		if b, err = codec.AppendValue(b, c); err != nil {
			return nil, err
		}
	}
	return b, nil
}

func appendRequest(b []byte, r *lease.Request) []byte {
	start := len(b)
	b = append(b, codec.Map+3, 1)
	b = codec.AppendUint(b, uint64(r.Session))
	b = codec.AppendUint(append(b, 2), r.Seq)
	b = codec.AppendUint(append(b, 3), r.Revision)
	if len(r.Asks) > 0 {
		b[start]++
		b = codec.AppendHead(append(b, 4), codec.Array, uint64(len(r.Asks)))
		for i := range r.Asks {
			b = appendLimitRequest(b, &r.Asks[i])
		}
	}
	if len(r.Returns) > 0 {
		b[start]++
		b = codec.AppendHead(append(b, 5), codec.Array, uint64(len(r.Returns)))
		for i := range r.Returns {
			b = appendReturn(b, &r.Returns[i])
		}
	}
	if len(r.Ended) > 0 {
		b[start]++
		b = codec.AppendHead(append(b, 6), codec.Array, uint64(len(r.Ended)))
		for _, serial := range r.Ended {
			b = codec.AppendUint(b, serial)
		}
	}
	if len(r.Spent) > 0 {
		b[start]++
		b = codec.AppendHead(append(b, 7), codec.Array, uint64(len(r.Spent)))
		for i := range r.Spent {
			b = appendSpent(b, &r.Spent[i])
		}
	}
	if r.Open != nil {
		b[start]++
		b = appendOpen(append(b, 8), r.Open)
	}
	if len(r.Corrections) > 0 {
		b[start]++
		b = appendCorrections(append(b, 9), r.Corrections)
	}
	if len(r.Parts) > 0 {
		b[start]++
		b = appendParts(append(b, 10), r.Parts)
	}
	return b
}

func appendParts(b []byte, asks []lease.PartsAsk) []byte {
	b = codec.AppendHead(b, codec.Array, uint64(len(asks)))
	for _, a := range asks {
		start := len(b)
		b = codec.AppendUint(append(b, codec.Map+1, 1), a.Limit)
		b = codec.AppendIntField(b, start, 2, int64(a.Keep))
		b = codec.AppendIntField(b, start, 3, int64(a.Need))
		b = codec.AppendIntField(b, start, 4, int64(a.Want))
		b = codec.AppendIntField(b, start, 5, int64(a.Spent))
		if hasCooldown(a) {
			b[start]++
			b = codec.AppendHead(append(b, 6), codec.Array, uint64(len(a.Cooldown)))
			for _, n := range a.Cooldown {
				b = codec.AppendInt(b, int64(n))
			}
		}
	}
	return b
}

func appendOpen(b []byte, o *lease.Open) []byte {
	start := len(b)
	b = codec.AppendUint(append(b, codec.Map+2, 1), uint64(o.Parent))
	b = codec.AppendUint(append(b, 2), o.Serial)
	b = codec.AppendUintField(b, start, 3, o.Floor)
	if o.Key != "" {
		b[start]++
		b = codec.AppendText(append(b, 4), o.Key)
	}
	if len(o.Labels) > 0 {
		b[start]++
		b = codec.AppendHead(append(b, 5), codec.Array, uint64(len(o.Labels)))
		for _, l := range o.Labels {
			b = codec.AppendText(append(b, codec.Map+2, 1), l.Name)
			b = codec.AppendText(append(b, 2), l.Value)
		}
	}
	if len(o.Close) > 0 {
		b[start]++
		b = codec.AppendHead(append(b, 6), codec.Array, uint64(len(o.Close)))
		for _, id := range o.Close {
			b = codec.AppendUint(b, uint64(id))
		}
	}
	return codec.AppendBoolField(b, start, 7, o.Waits)
}

func appendSpent(b []byte, s *lease.Spent) []byte {
	start := len(b)
	b = codec.AppendUint(append(b, codec.Map+4, 1), uint64(s.Lease))
	b = codec.AppendInt(append(b, 2), int64(s.Window))
	b = codec.AppendInt(append(b, 3), int64(s.Tick))
	b = codec.AppendInt(append(b, 4), int64(s.Amount))
	return codec.AppendIntField(b, start, 5, int64(s.Early))
}

func appendReturn(b []byte, r *lease.Return) []byte {
	start := len(b)
	b = codec.AppendUint(append(b, codec.Map+3, 1), uint64(r.Lease))
	b = codec.AppendInt(append(b, 2), int64(r.Window))
	b = codec.AppendInt(append(b, 3), int64(r.Amount))
	return codec.AppendIntField(b, start, 4, int64(r.Keep))
}

func appendLimitRequest(b []byte, lr *lease.Ask) []byte {
	start := len(b)
	b = codec.AppendInt(append(b, codec.Map+3, 1), int64(lr.Limit))
	b = codec.AppendInt(append(b, 2), int64(lr.Need))
	b = codec.AppendInt(append(b, 3), int64(lr.Want))
	if lr.Lease != 0 { // saves a call in every request but a heartbeat
		b = codec.AppendUintField(b, start, 4, uint64(lr.Lease))
	}
	b = codec.AppendIntField(b, start, 5, int64(lr.Keep))
	b = codec.AppendIntField(b, start, 6, int64(lr.TTL))
	b = codec.AppendIntField(b, start, 7, int64(lr.Due))
	b = codec.AppendIntField(b, start, 8, int64(lr.Reserved))
	return codec.AppendIntField(b, start, 9, int64(lr.HeldBelow))
}

func appendCorrections(b []byte, corrections []lease.Correction) []byte {
	b = codec.AppendHead(b, codec.Array, uint64(len(corrections)))
	for _, c := range corrections {
		start := len(b)
		b = codec.AppendUint(append(b, codec.Map+2, 1), c.Life)
		b = codec.AppendInt(append(b, 2), int64(c.Amount))
		b = codec.AppendIntField(b, start, 3, int64(c.Held))
	}
	return b
}

func appendBatch(b []byte, batch *direct.Batch) []byte {
	start := len(b)
	b = codec.AppendHead(append(b, codec.Map+1, 1), codec.Array, uint64(len(batch.Sessions)))
	for _, ss := range batch.Sessions {
		b = codec.AppendUint(append(b, codec.Map+2, 1), uint64(ss.ID))
		b = codec.AppendUint(append(b, 2), ss.Revision)
	}
	b = codec.AppendUintField(b, start, 2, batch.Serial)
	b = codec.AppendUintField(b, start, 3, batch.Floor)
	b = codec.AppendIntField(b, start, 4, int64(batch.TTL))
	b = codec.AppendBytesField(b, start, 5, batch.Items)
	if len(batch.Unused) > 0 {
		b[start]++
		b = codec.AppendHead(append(b, 6), codec.Array, uint64(len(batch.Unused)))
		for _, u := range batch.Unused {
			b = codec.AppendUint(append(b, codec.Map+2, 1), u.Serial)
			b = codec.AppendInt(append(b, 2), int64(u.Item))
		}
	}
	if len(batch.Reserved) > 0 {
		b[start]++
		b = codec.AppendHead(append(b, 7), codec.Array, uint64(len(batch.Reserved)))
		for _, r := range batch.Reserved {
			b = codec.AppendInt(append(b, codec.Map+3, 1), int64(r.Item))
			b = codec.AppendInt(append(b, 2), int64(r.Limit))
			b = codec.AppendInt(append(b, 3), int64(r.Amount))
		}
	}
	if len(batch.Forbidden) > 0 {
		b[start]++
		b = codec.AppendHead(append(b, 8), codec.Array, uint64(len(batch.Forbidden)))
		for _, item := range batch.Forbidden {
			b = codec.AppendInt(b, int64(item))
		}
	}
	return b
}
