package documents

import (
	"errors"
	"slices"
	"time"

	"github.com/leased-io/leased/budget"
)

const (
	// maxEntriesPerSetting bounds the documents of one setting of a key. The oldest is forgotten.
	maxEntriesPerSetting = 8
	// maxEditLen bounds the lists of a KeyEdit, which may also name dormant limits.
	maxEditLen = 256
	// lowestRevision is that of an entry whose value is unknown. Every edit has a higher one.
	lowestRevision = 1
	// NewLineage plus the index of a limit stands for a lineage that a command is about to assign.
	NewLineage = 1 << 63
)

// KeySetting names one setting of a key. An override refers to its limit by the lineage, which the
// limit passes on to its successor.
type KeySetting struct {
	Field   budget.KeyFields `cbor:"1,keyasint"`
	Lineage uint64           `cbor:"2,keyasint,omitempty"`
}

// The settings that belong to no limit.
var (
	PlanSetting  = KeySetting{Field: budget.KeyPlan}
	BlockSetting = KeySetting{Field: budget.KeyBlock}
)

// OverrideSetting returns the setting for the limit with a lineage.
func OverrideSetting(lineage uint64) KeySetting { return KeySetting{budget.KeyOverrides, lineage} }

// Value is the value of a key's setting. A block has the zero Value.
type Value struct {
	// None says that the key does not have the setting, whatever older entries say.
	None bool   `cbor:"1,keyasint,omitempty"`
	Plan string `cbor:"2,keyasint,omitempty"`
	// Amount and Burst were set for the period Per, which is 0 for a concurrency limit.
	Amount budget.Credits `cbor:"3,keyasint,omitempty"`
	Burst  budget.Credits `cbor:"4,keyasint,omitempty"`
	Per    time.Duration  `cbor:"5,keyasint,omitempty"`
	// Until is when the value expires, or 0 if it never does.
	Until budget.Instant `cbor:"6,keyasint,omitempty"`
}

// Entry is what one source says about one setting of a key.
type Entry struct {
	// Source is the ID of a document, or empty for the commands.
	Source   string     `cbor:"1,keyasint,omitempty"`
	Setting  KeySetting `cbor:"2,keyasint"`
	Value    Value      `cbor:"3,keyasint,omitzero"`
	Revision uint64     `cbor:"4,keyasint,omitempty"`
	// Digest identifies the source's text. RecordedValue is set if its value is unknown: see
	// records.go.
	Digest        string `cbor:"5,keyasint,omitempty"`
	RecordedValue string `cbor:"6,keyasint,omitempty"`
	// For and Yields are set only in a KeyEdit. For is the duration of a value that starts with the
	// edit. Yields ranks the entry below the latest entries that deny, so it applies when they end.
	For    time.Duration `cbor:"7,keyasint,omitempty"`
	Yields bool          `cbor:"8,keyasint,omitempty"`
}

func (e Entry) isTemporary() bool { return e.Value.Until != 0 || e.For != 0 }

func (e Entry) hasExpired(t budget.Instant) bool { return e.Value.Until != 0 && e.Value.Until <= t }

// denies reports whether the entry is a block, or an override of 0.
func (e Entry) denies() bool {
	return e.Setting != PlanSetting && !e.Value.None && e.Value.Amount == 0
}

// Entries has what all sources say about one key. For each setting, a document has at most one
// entry, and the commands at most two: see endCommands.
type Entries []Entry

// KeyEdit changes the entries of one key. It says nothing about other entries, so it stays correct
// if commands change the key before it is applied.
type KeyEdit struct {
	Key string `cbor:"1,keyasint"`
	// Remove needs only Source and Setting. An entry of Put without a Revision becomes the latest.
	Remove []Entry `cbor:"2,keyasint,omitempty"`
	Put    []Entry `cbor:"3,keyasint,omitempty"`
}

// IsEmpty reports whether the edit changes nothing.
func (edit KeyEdit) IsEmpty() bool { return len(edit.Remove)+len(edit.Put) == 0 }

// Validate returns an error if the edit is malformed, regardless of the state.
func (edit KeyEdit) Validate() error {
	inRange := func(n budget.Credits) bool { return n >= 0 && n <= budget.MaxAmount }
	isMalformed := func(e Entry) bool {
		v := e.Value
		return e.Setting != PlanSetting && e.Setting != BlockSetting &&
			(e.Setting.Field != budget.KeyOverrides || e.Setting.Lineage == 0) ||
			!inRange(v.Amount) || !inRange(v.Burst) || v.Per < 0 || e.For < 0 || e.For > budget.MaxPer ||
			len(v.Plan) > budget.MaxNameLen || len(e.Source+e.Digest+e.RecordedValue) > 3*hashLen
	}
	if len(edit.Remove)+len(edit.Put) > maxEditLen || slices.ContainsFunc(edit.Put, isMalformed) {
		return errors.New("edits: an entry is malformed, or there are too many")
	}
	return budget.ValidateKey(true, edit.Key)
}

// Apply returns the entries after an edit at t. It does not modify the receiver.
func (entries Entries) Apply(edit KeyEdit, t budget.Instant) Entries {
	entries = slices.Clone(entries)
	for _, e := range edit.Remove {
		if i := entries.index(e.Source, e.Setting); i >= 0 {
			entries = slices.Delete(entries, i, i+1)
		}
	}
	for _, e := range edit.Put {
		if e.Revision == 0 {
			e.Revision = entries.outranked(e, t) + 1
			for i, other := range entries {
				if other.Setting == e.Setting && other.Revision >= e.Revision {
					entries[i].Revision++
				}
			}
		}
		e.Yields = false
		if e.For > 0 {
			e.Value.Until, e.For = t.Add(e.For), 0
		}
		if e.Source == "" {
			entries = append(entries.endCommands(e), e)
		} else if i := entries.index(e.Source, e.Setting); i >= 0 {
			entries[i] = e
		} else {
			entries = append(entries.makeRoom(e.Setting), e)
		}
	}
	return entries
}

// endCommands removes the commands' entries that e replaces. A temporary e leaves a "none" in place
// of a permanent one, so that its expiry does not bring back a file's setting from beneath that.
func (entries Entries) endCommands(e Entry) Entries {
	isReplaced := func(old Entry) bool { return old.Source == "" && old.Setting == e.Setting }
	for i, old := range entries {
		if isReplaced(old) && !old.isTemporary() {
			entries[i].Value = Value{None: true}
		}
	}
	return slices.DeleteFunc(entries,
		func(old Entry) bool { return isReplaced(old) && (old.isTemporary() || !e.isTemporary()) })
}

// outranked returns the highest revision that an edit e has to outrank at t.
func (entries Entries) outranked(e Entry, t budget.Instant) uint64 {
	var revision uint64 = lowestRevision
	for _, other := range entries {
		if other.Setting == e.Setting && !other.hasExpired(t) && (!e.Yields || !other.denies()) {
			revision = max(revision, other.Revision)
		}
	}
	return revision
}

// makeRoom removes the oldest document's entry of a setting that has the most.
func (entries Entries) makeRoom(setting KeySetting) Entries {
	oldest, n := -1, 0
	for i, e := range entries {
		if e.Setting != setting || e.Source == "" {
			continue
		}
		n++
		if oldest < 0 || e.Revision < entries[oldest].Revision {
			oldest = i
		}
	}
	if n < maxEntriesPerSetting {
		return entries
	}
	return slices.Delete(entries, oldest, oldest+1)
}

func (entries Entries) index(source string, setting KeySetting) int {
	return slices.IndexFunc(entries,
		func(e Entry) bool { return e.Source == source && e.Setting == setting })
}

// winner returns the unexpired entry of a setting with the highest revision, and the first of
// several. If there is none, it returns one without a value and a revision.
func (entries Entries) winner(setting KeySetting, t budget.Instant) Entry {
	w := Entry{Setting: setting, Value: Value{None: true}}
	for _, e := range entries {
		if e.Setting == setting && e.Revision > w.Revision && !e.hasExpired(t) {
			w = e
		}
	}
	return w
}

// settings returns the settings that have an entry.
func (entries Entries) settings() (settings []KeySetting) {
	for _, e := range entries {
		if !slices.Contains(settings, e.Setting) {
			settings = append(settings, e.Setting)
		}
	}
	return settings
}

// InForce returns the winning entry of each setting that the key has at t.
func (entries Entries) InForce(t budget.Instant) (winners Entries) {
	for _, setting := range entries.settings() {
		if w := entries.winner(setting, t); !w.Value.None {
			winners = append(winners, w)
		}
	}
	return winners
}

// HasSource reports whether any entry is a document's. If none is, they need not be stored.
func (entries Entries) HasSource() bool {
	return slices.ContainsFunc(entries, func(e Entry) bool { return e.Source != "" })
}

// WithCommands returns the entries of a key that has the stored settings at t. The commands get an
// entry for each setting that differs from the entries, and for those that they have named.
func (entries Entries) WithCommands(stored Entries, t budget.Instant, named ...KeySetting) Entries {
	var edit KeyEdit
	for _, setting := range slices.Concat(entries, stored).settings() {
		value := Value{None: true}
		if i := stored.index("", setting); i >= 0 {
			value = stored[i].Value
		}
		w := entries.winner(setting, t)
		isRepeated := w.Source != "" && !value.None && slices.Contains(named, setting)
		if w.Value != value || w.RecordedValue != "" || isRepeated {
			edit.Put = append(edit.Put, Entry{Setting: setting, Value: value})
		}
	}
	if edit.IsEmpty() {
		return entries
	}
	return entries.Apply(edit, t)
}

// Limit is a limit for which keys can have overrides.
type Limit struct {
	budget.Limit
	Lineage uint64
	Dormant bool
}

// Limits are the limits of one budget.
type Limits []Limit

func (limits Limits) index(lineage uint64) int {
	return slices.IndexFunc(limits, func(l Limit) bool { return l.Lineage == lineage })
}

// Describe returns the settings that entries give a key at t, without dormant overrides.
func (limits Limits) Describe(key string, entries Entries, t budget.Instant) budget.KeySettings {
	remaining := func(e Entry) time.Duration { return max(0, e.Value.Until.Sub(t)) }
	k := budget.KeySettings{Key: key, Plan: entries.winner(PlanSetting, t).Value.Plan}
	if e := entries.winner(BlockSetting, t); !e.Value.None {
		k.Blocked, k.BlockedFor = true, remaining(e)
	}
	for _, l := range limits {
		if e := entries.winner(OverrideSetting(l.Lineage), t); !e.Value.None && !l.Dormant {
			a := e.Value.resolve(l.Limit)
			a.Zone = limits.selector(l).Zone
			k.Overrides = append(k.Overrides, budget.KeyOverride{LimitAmount: a, For: remaining(e)})
		}
	}
	return k
}

// selector returns the selector that tells l apart from the limits in force.
func (limits Limits) selector(l Limit) budget.Selector {
	var among []budget.Limit
	for _, other := range limits {
		if !other.Dormant {
			among = append(among, other.Limit)
		}
	}
	return l.ExactSelector(among)
}

// resolve returns an override as an amount of l.
func (v Value) resolve(l budget.Limit) budget.LimitAmount {
	return budget.LimitAmount{Per: v.Per, Amount: v.Amount, Burst: v.Burst}.Resolve(l)
}

// For returns an override as a value of the limit l.
func (v Value) For(l budget.Limit) Value {
	a := v.resolve(l)
	if l.Concurrent() {
		a.Per = 0
	}
	return Value{Amount: a.Amount, Burst: a.Burst, Per: a.Per, Until: v.Until}
}
