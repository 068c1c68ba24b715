package fsm

import "github.com/leased-io/leased/fsm/internal/codec"

// This file has the rules that cluster version 10 has replaced. They replay older logs, and serve
// a cluster until its last member is upgraded, so they never change.

// before10 reports whether the rules of this file are in force.
func (v Version) before10() bool { return v < version10 }

// appendDigestRecordV9 appends the input of the next digest: a CBOR array of the previous digest,
// the entry's index, T, the epoch and the whole results, with their texts and hints.
func (s *State) appendDigestRecordV9(b []byte, results []Result) ([]byte, error) {
	b = codec.AppendHead(b, codec.Array, 5)
	b = codec.AppendHead(b, codec.Bytes, digestSize)
	b = append(b, s.digest[:]...)
	b = codec.AppendUint(b, s.index)
	b = codec.AppendInt(b, int64(s.t))
	b = codec.AppendUint(b, s.epoch)
	if results == nil {
		return append(b, codec.Null), nil
	}
	b = codec.AppendHead(b, codec.Array, uint64(len(results)))
	for i := range results {
		var err error
		if b, err = appendResult(b, &results[i]); err != nil {
			return nil, err
		}
	}
	return b, nil
}
