package documents

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/leased-io/leased/budget"
)

// Cluster version 9 stores records instead of documents: budget.Source, budget.Owner and
// budget.KeySettings.Record. Programs of release 0.5.0 read and write them. A record has, for each
// setting, a hash of the source's text and one of the stored value. This file converts both ways.
// The encoding and the hashes are stored, so they never change.

// kindLetters has the letter by which an ID names each kind.
var kindLetters = map[Kind]string{Apply: "f", Agent: "a", Gateway: "g", Code: "c"}

// hashLen is the characters of a hash. With 36 bits, one edit in 69 billion goes unnoticed.
const hashLen = 6

// line records one setting. Each field has hashLen characters.
type line struct{ source, name, text, value string }

// The names of lines. keysLine marks a source that has listed keys.
var keysLine, planLine, blockLine = hash("keys"), hash("plan"), hash("block")

func hash(values ...any) string {
	data, _ := json.Marshal(values) //nolint:errchkjson // the types of budgets cannot fail
	sum := sha256.Sum256(data)
	return base64.RawURLEncoding.EncodeToString(sum[:hashLen])[:hashLen]
}

func sourceID(kind Kind, name string) string { return kindLetters[kind] + hash(name)[1:] }

func (s Source) id() string { return sourceID(s.Kind, s.Name) }

// parseRecord ignores an incomplete line. Any other text is a valid record that matches nothing.
func parseRecord(s string) (lines []line) {
	for ; len(s) >= 4*hashLen; s = s[4*hashLen:] {
		lines = append(lines, line{s[:hashLen], s[hashLen : 2*hashLen], s[2*hashLen : 3*hashLen],
			s[3*hashLen : 4*hashLen]})
	}
	return lines
}

// formatRecord drops the lines beyond maxLen.
func formatRecord(lines []line, maxLen int) string {
	texts := make([]string, min(len(lines), maxLen/(4*hashLen)))
	for i := range texts {
		texts[i] = lines[i].source + lines[i].name + lines[i].text + lines[i].value
	}
	slices.Sort(texts)
	return strings.Join(texts, "")
}

// lines returns the lines of a setting, without a source.
func (s Setting) lines() (lines []line) {
	add := func(name, value string) { lines = append(lines, line{"", name, value, value}) }
	switch {
	case s.isPlan():
		for _, p := range s.Value.Plans {
			add(hash("plan", p.Name), hash(p.Limits))
		}
	case s.Name == KeyTemplate:
		add(hash("key"), hash(s.Value))
	case fields[s.Name] == nil:
		for _, l := range s.Value.Limits {
			if l.Blocked {
				l.Amount, l.Burst = 0, 0
			}
			value := hash(l.Amount, l.Burst, l.Slots)
			if l.FirstHit {
				value = hash(value, "first_hit")
			}
			add(hash("limit", l.Metric, l.Kind, l.Per, l.Zone), value)
		}
	case s.isNone():
		add(hash(s.Name), hash(s.Name))
	default:
		add(hash(s.Name), hash(s.Value))
	}
	return lines
}

// isRecorded reports whether a record has a setting as the text or the value that pick returns.
func (s Setting) isRecorded(record []line, pick func(line) string) bool {
	return !slices.ContainsFunc(s.lines(), func(want line) bool {
		return !slices.ContainsFunc(record,
			func(l line) bool { return l.name == want.name && pick(l) == want.value })
	})
}

// withRecords returns a copy of set in which the budget's records replace the documents that they
// do not describe. Such a document has the stored settings whose hashes match.
func (set Set) withRecords(stored budget.Budget) Set {
	set.Documents = slices.DeleteFunc(slices.Clone(set.Documents), func(d Document) bool {
		return d.Record != "" && !slices.ContainsFunc(stored.Sources,
			func(s budget.Source) bool { return Kind(s.Kind) == d.Kind })
	})
	for _, r := range stored.Sources {
		source := Source{Kind: Kind(r.Kind), Name: r.Name, Version: r.Version}
		if kindLetters[source.Kind] == "" || slices.ContainsFunc(set.Documents, func(d Document) bool {
			return d.Kind == source.Kind && d.Record == r.Record && d.Version == r.Version
		}) {
			continue
		}
		if source.Kind == Agent {
			source.Fleet, set.Created = fleetOf(stored), set.Created || stored.Owner.Created
		}
		set.convert(source, r.Record, stored)
	}
	return set
}

func (set *Set) convert(source Source, record string, stored budget.Budget) {
	for i := range set.Documents {
		switch d := &set.Documents[i]; {
		case d.Kind != source.Kind:
		case d.Is(source):
			source.Named = d.Named
		case !d.Named:
			d.supersede()
		default:
			d.Record = ""
		}
	}
	_, revision := set.newest()
	d, lines := set.open(source), parseRecord(record)
	*d = Document{Source: source, Record: record, Converted: true,
		HasKeys: slices.ContainsFunc(lines, func(l line) bool { return l.name == keysLine })}
	for _, s := range settingsOf(stored) {
		if s.isRecorded(lines, func(l line) string { return l.value }) {
			s.Revision = revision + 1
			d.Settings = append(d.Settings, s)
		}
	}
}

// complete gives a converted document the values of a text that has not changed since its record.
func (d *Document) complete(text []Setting) {
	if !d.Converted {
		return
	}
	d.Settings = slices.Clone(d.Settings)
	lines := parseRecord(d.Record)
	for _, s := range text {
		if s.isRecorded(lines, func(l line) string { return l.text }) {
			s.Revision = find(d.Settings, s.Name).Revision
			d.Settings = put(d.Settings, s)
		}
	}
}

// updateRecords sets the record of the writer's kind, and the owner, in the merged budget. The
// record describes the writer's document or, after a removal, another one of that kind.
func (m *Merged) updateRecords(stored budget.Budget) {
	own, docs := m.Document, m.Set.Documents
	record := budget.Source{Kind: string(own.Kind)} // without a Record, it removes the stored one
	var described *Document
	for i := range docs {
		if d := &docs[i]; d.Kind == own.Kind && !d.Superseded {
			d.Record, d.Converted = "", false
			if described == nil || d.Is(own.Source) {
				described = d
			}
		}
	}
	if d := described; d != nil {
		d.Record = d.formatRecord()
		record.Name, record.Version, record.Record = d.Name, d.Version, d.Record
	}
	m.Budget.Sources = []budget.Source{record}
	switch owner, fleet := &m.Budget.Owner, fleetOf(stored); {
	case own.Kind != Agent:
	case described == nil:
		*owner = budget.Owner{Fleet: owner.Fleet}
	case described.Fleet != "" && (fleet == "" || fleet == described.Fleet):
		*owner = budget.Owner{Source: record.Name, Fleet: described.Fleet + fleetSuffix(m.Budget.Name),
			Digest: record.Version, Created: m.Set.Created}
	case fleet != "": // the first fleet that has a budget stays its owner
		owner.Digest = record.Version
	}
}

func (d Document) formatRecord() string {
	var lines []line
	for _, s := range put(slices.Clone(d.Settings), find(d.Settings, KeyTemplate)) {
		lines = append(lines, s.lines()...)
	}
	if d.HasKeys {
		lines = append(lines, line{"", keysLine, keysLine, keysLine})
	}
	source := sourceID(d.Kind, "")
	for i := range lines {
		lines[i].source = source
	}
	return formatRecord(lines, budget.MaxSourceRecordLen)
}

// fleetSuffix ends the Owner.Fleet of the named budget. A program that copies a budget to another
// name also copies its owner, and the suffix keeps the fleet from deleting the copy.
func fleetSuffix(name string) string {
	sum := sha256.Sum256([]byte("budget " + name))
	return "/" + strconv.FormatUint(binary.BigEndian.Uint64(sum[:]), 16)
}

func fleetOf(b budget.Budget) string {
	if fleet, ok := strings.CutSuffix(b.Owner.Fleet, fleetSuffix(b.Name)); ok && b.Owner.Source != "" {
		return fleet
	}
	return ""
}

// line returns the line of an entry. It has no name if the entry's limit is not in force.
func (limits Limits) line(e Entry) line {
	l, isTemporary := line{source: e.Source, text: e.Digest}, e.Value.Until != 0
	switch i := limits.index(e.Setting.Lineage); {
	case e.Setting == PlanSetting:
		l.name, l.value = planLine, hash(e.Value.Plan)
	case e.Setting == BlockSetting:
		l.name, l.value = blockLine, hash(isTemporary)
	case i >= 0 && !limits[i].Dormant:
		l.name = hash("limit", limits[i].Metric, limits[i].Kind, limits[i].Per)
		l.value = hash(e.Value.resolve(limits[i].Limit).Amount, isTemporary)
	}
	l.value = cmp.Or(e.RecordedValue, l.value)
	return l
}

// Record returns the record of a key's entries.
func (limits Limits) Record(entries Entries) string {
	var lines []line
	for _, e := range entries {
		if l := limits.line(e); e.Source != "" && l.name != "" {
			lines = append(lines, l)
		}
	}
	return formatRecord(lines, budget.MaxKeyRecordLen)
}

// WithRecord returns a key's entries after a record has replaced those of its sources. The key has
// the stored settings at t. A line whose value is none of them becomes an entry without a value,
// which the source's next write completes.
func (limits Limits) WithRecord(entries, stored Entries, record string, t budget.Instant) Entries {
	lines := parseRecord(record)
	entries = slices.DeleteFunc(slices.Clone(entries), func(e Entry) bool {
		l := limits.line(e)
		i := slices.Index(lines, l)
		if i >= 0 {
			lines = slices.Delete(lines, i, i+1)
		}
		return e.Source != "" && l.name != "" && i < 0
	})
	settings := []KeySetting{PlanSetting, BlockSetting}
	for _, l := range limits {
		settings = append(settings, OverrideSetting(l.Lineage))
	}
	var edit KeyEdit
	for _, setting := range settings {
		value := stored.winner(setting, t).Value
		current := limits.line(Entry{Setting: setting, Value: value})
		for _, l := range lines {
			e := Entry{Source: l.source, Setting: setting, Digest: l.text, Value: value}
			if value.None || l.value != current.value {
				e.Value, e.RecordedValue, e.Revision = Value{None: true}, l.value, lowestRevision
			}
			if l.name == current.name {
				edit.Put = append(edit.Put, e)
			}
		}
	}
	return entries.Apply(edit, t).WithCommands(stored, t)
}
