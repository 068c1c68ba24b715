package budget

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Bounds of the records that sources keep.
const (
	// MaxSources bounds the sources of one budget.
	MaxSources = 8
	// MaxSourceRecordLen bounds Source.Record, in bytes. It has room for every limit and plan.
	MaxSourceRecordLen = 8192
	// MaxKeyRecordLen bounds KeySettings.Record, in bytes.
	MaxKeyRecordLen = 2048
)

// Source records what one kind of configuration has last written to a budget, so that it can change
// and remove its own settings later. It has no effect on decisions, and is not part of a budget
// file. ADR 0051 explains the design.
type Source struct {
	// Kind is "apply", "agent", "gateway" or "code". A budget has one Source of each kind at most.
	Kind string `json:"kind" cbor:"1,keyasint"`
	// Name says where the configuration is, such as the path of a file. It may be empty.
	Name string `json:"name,omitempty" cbor:"2,keyasint,omitempty"`
	// Version is a digest of the configuration, which the processes that run with it claim. It is
	// empty for "apply".
	Version string `json:"version,omitempty" cbor:"3,keyasint,omitempty"`
	// Record has hashes of the settings, and is opaque to the cluster. A Source that is put with an
	// empty Record removes the stored Source of its kind.
	Record string `json:"record,omitempty" cbor:"4,keyasint,omitempty"`
}

// MergeSources returns the sources of a budget after a write: each of put replaces the stored one
// of its kind, and the others stay. The result is sorted by kind, and nil if it is empty.
func MergeSources(stored, put []Source) (merged []Source) {
	for _, s := range slices.Concat(put, stored) {
		if !slices.ContainsFunc(merged, func(m Source) bool { return m.Kind == s.Kind }) {
			merged = append(merged, s)
		}
	}
	merged = slices.DeleteFunc(merged, func(s Source) bool { return s.Record == "" })
	if len(merged) == 0 {
		return nil
	}
	slices.SortFunc(merged, func(s, t Source) int { return strings.Compare(s.Kind, t.Kind) })
	return merged
}

func sourceProblems(sources []Source) (found []*FieldError) {
	if n := len(sources); n > MaxSources {
		return []*FieldError{{Field: "sources", Value: strconv.Itoa(n) + " sources",
			Allowed: "at most " + strconv.Itoa(MaxSources)}}
	}
	for i, s := range sources {
		at := fmt.Sprintf("sources[%d].", i)
		if !validName(s.Kind, nameByte) ||
			slices.ContainsFunc(sources[:i], func(t Source) bool { return t.Kind == s.Kind }) {
			found = append(found, &FieldError{Field: at + "kind", Value: Quote(s.Kind),
				Allowed: "each kind once, with " + allowedName})
		}
		found = slices.Concat(found, textProblems(at+"name", s.Name, MaxOwnerLen),
			textProblems(at+"version", s.Version, MaxOwnerLen),
			textProblems(at+"record", s.Record, MaxSourceRecordLen))
	}
	return found
}

// textProblems returns an error if text is too long, or is not printable UTF-8.
func textProblems(field, text string, maxLen int) []*FieldError {
	if len(text) <= maxLen && utf8.ValidString(text) &&
		!strings.ContainsFunc(text, unicode.IsControl) {
		return nil
	}
	return []*FieldError{{Field: field, Value: Quote(text),
		Allowed: "0.." + strconv.Itoa(maxLen) + " bytes of UTF-8 without control characters"}}
}
