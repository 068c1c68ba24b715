package fsm

import (
	"github.com/leased-io/leased/fsm/internal/codec"
	"github.com/leased-io/leased/lease"
)

// appendResult appends the CBOR encoding of r. The results of Acquire and Decide, the common
// case, avoid reflection.
func appendResult(b []byte, r *Result) ([]byte, error) {
	opened := r.Session != 0 && (len(r.Levels) > 0 || r.Template != "")
	if r.Detail != "" || opened || len(r.Limits) > 0 || r.Rules != nil || len(r.Parts) > 0 ||
		r.Created || r.Changed || r.Reservation != nil || r.Need != 0 || r.Spend != nil {
		return codec.AppendValue(b, *r) // a copy, so that the caller's result does not escape
	}
	start := len(b)
	b = append(b, codec.Map+1, 1)
	b = codec.AppendUint(b, uint64(r.Code))
	b = codec.AppendUintField(b, start, 3, uint64(r.Session))
	b = codec.AppendUintField(b, start, 4, r.Revision)
	if len(r.Grants) > 0 {
		b[start]++
		b = codec.AppendHead(append(b, 6), codec.Array, uint64(len(r.Grants)))
		for i := range r.Grants {
			b = appendGrant(b, &r.Grants[i])
		}
	}
	if d := r.Denial; d != nil {
		b[start]++
		b = append(b, 7, codec.Map+3, 1)
		fields := len(b) - 2
		b = codec.AppendInt(b, int64(d.Limit))
		b = codec.AppendInt(append(b, 2), int64(d.Left))
		b = codec.AppendInt(append(b, 3), int64(d.RetryAfter))
		if d.Guess {
			b[fields]++
			b = append(b, 4, codec.True)
		}
		if d.Refilled != 0 {
			b[fields]++
			b = codec.AppendInt(append(b, 5), int64(d.Refilled))
		}
	}
	b = codec.AppendIntField(b, start, 8, int64(r.Limit))
	if len(r.Taken) > 0 {
		b[start]++
		b = codec.AppendHead(append(b, 9), codec.Array, uint64(len(r.Taken)))
		for _, n := range r.Taken {
			b = codec.AppendInt(b, int64(n))
		}
	}
	if r.Decided != nil {
		b[start]++
		b = appendDecided(codec.AppendUint(b, 25), r.Decided)
	}
	return b, nil
}

func appendDecided(b []byte, d *Decided) []byte {
	start := len(b)
	b = codec.AppendBytesField(append(b, codec.Map), start, 1, d.Answers)
	b = codec.AppendIntField(b, start, 2, int64(d.Elapsed))
	return codec.AppendBoolField(b, start, 3, d.Confirm)
}

func appendGrant(b []byte, g *lease.Grant) []byte {
	start := len(b)
	b = append(b, codec.Map+5, 1)
	b = codec.AppendUint(b, uint64(g.Lease))
	b = codec.AppendInt(append(b, 2), int64(g.Limit))
	b = codec.AppendInt(append(b, 3), int64(g.Window))
	b = codec.AppendInt(append(b, 4), int64(g.Amount))
	b = codec.AppendInt(append(b, 5), int64(g.TTL))
	return codec.AppendBoolField(b, start, 6, g.Timed)
}
