package fsm

import (
	"fmt"
	"time"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/fsm/internal/codec"
)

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

// checkInheritedOverridesV9 returns an error if an edit from old to next passes overrides to a
// limit that no command of version 9 can name. They could then not be cleared.
func (p *policy) checkInheritedOverridesV9(old, next budget.Budget) error {
	for from, to := range budget.CarryOver(old, next) {
		if to < 0 || !next.Limits[to].Ambiguous(next.Limits) || old.Limits[from].Ambiguous(old.Limits) {
			continue
		}
		l, successor := p.states[from], next.Limits[to]
		if o := l.Override(); p.settings.Overrides(l.Lineage()) > 0 ||
			o != nil && budget.KeepsCommonOverride(old.Limits[from], successor, o.Amount()) {
			return fmt.Errorf("limits: %q per %s has overrides, so it must differ from the other limits "+
				"in more than align or zone; clear the overrides first, or keep only one of these limits",
				successor.Metric, budget.FormatPer(successor.Per))
		}
	}
	return nil
}

// withoutZonesV9 returns k as the audit log has it before version 10, when overrides had no zone.
// It modifies the overrides in place.
func (s *State) withoutZonesV9(k budget.KeySettings) budget.KeySettings {
	if s.version.before10() {
		for i := range k.Overrides {
			k.Overrides[i].Zone = ""
		}
	}
	return k
}

// releaseDelayV9 is how long a silent reporter kept its headroom before version 10.
const releaseDelayV9 = 6 * time.Second
