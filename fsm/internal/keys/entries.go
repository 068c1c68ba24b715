package keys

import (
	"encoding/base64"

	"github.com/leased-io/leased/fsm/internal/codec"
	"github.com/leased-io/leased/internal/documents"
)

// From cluster version 10 on, a key's record is the encoding of its documents.Entries.

// MaxEntryBytes bounds those records with their keys. A key with one setting takes about 60 bytes.
const MaxEntryBytes = 256 * MaxKeys

// HasRoomForEntries reports whether a command may add entries. It may then exceed the bound.
func (s *Store) HasRoomForEntries() bool {
	return s.recordBytes < s.bounds().Keys*(MaxEntryBytes/MaxKeys)
}

// Entries returns the stored entries of a key.
func (t *Table) Entries(key string) (entries documents.Entries) {
	if data, err := base64.RawStdEncoding.DecodeString(t.Record(key)); err == nil && len(data) > 0 {
		_ = codec.Unmarshal(data, &entries) // PutEntries has encoded them
	}
	return entries
}

// PutEntries stores the entries of a key. Those of commands alone need no record.
func (s *Store) PutEntries(t *Table, key string, entries documents.Entries) {
	var data []byte
	if entries.HasSource() {
		data, _ = codec.Marshal(entries) // the type cannot fail
	}
	s.PutRecord(t, key, base64.RawStdEncoding.EncodeToString(data))
}

// Entries returns the settings as the entries of a command.
func (k *Settings) Entries() (entries documents.Entries) {
	if k.Plan() != "" {
		entries = append(entries, documents.Entry{Setting: documents.PlanSetting, Revision: 1,
			Value: documents.Value{Plan: k.plan}})
	}
	for o := range k.all() {
		e := documents.Entry{Setting: documents.BlockSetting, Revision: 1, Value: o.value()}
		if o.lineage != 0 {
			e.Setting = documents.OverrideSetting(o.lineage)
		}
		entries = append(entries, e)
	}
	return entries
}

func (o *Override) value() documents.Value {
	return documents.Value{Amount: o.amount, Burst: o.burst, Per: o.per, Until: o.until}
}

// SettingsOf returns the settings with one entry each. It reuses those that the key has already.
func (t *Table) SettingsOf(key string, entries documents.Entries) (next *Settings) {
	old := t.Get(key)
	for _, e := range entries {
		v, o := e.Value, old.Override(e.Setting.Lineage)
		switch e.Setting {
		case documents.PlanSetting:
			next = NewSettings(v.Plan, next.Block(), next.Overrides())
			continue
		case documents.BlockSetting:
			v, o = documents.Value{Until: v.Until}, old.Block()
		}
		if o == nil || o.value() != v {
			o = NewOverride(t.budget, OverrideItem{Key: key, Lineage: e.Setting.Lineage,
				Amount: v.Amount, Burst: v.Burst, Per: v.Per, Until: v.Until})
		}
		next = next.With(e.Setting.Lineage, o)
	}
	return next
}
