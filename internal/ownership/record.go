package ownership

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"slices"
	"strings"
)

// Kind is the kind of a source, as budget.Source.Kind stores it.
type Kind string

// The kinds of sources.
const (
	Apply   Kind = "apply"
	Agent   Kind = "agent"
	Gateway Kind = "gateway"
	Code    Kind = "code"
)

// kindLetters has the letter by which a record names each kind.
var kindLetters = map[Kind]string{Apply: "f", Agent: "a", Gateway: "g", Code: "c"}

// hashLen is the characters of a hash. With 36 bits, one edit in 69 billion goes unnoticed.
const hashLen = 6

const entryLen = 4 * hashLen

// entry records one setting. Each field has hashLen characters.
type entry struct {
	source string // the letter of the kind, and a hash of the source's name
	name   string // of the setting
	text   string // what the source has said
	value  string // what the cluster has stored for it
}

// record has at most one entry for each kind and setting. Its encoding and its hashes are stored,
// so they never change.
type record []entry

// parseRecord ignores an incomplete entry. Any other text is a valid record that matches nothing.
func parseRecord(s string) (r record) {
	for ; len(s) >= entryLen; s = s[entryLen:] {
		r = append(r, entry{s[:hashLen], s[hashLen : 2*hashLen], s[2*hashLen : 3*hashLen],
			s[3*hashLen : entryLen]})
	}
	return r
}

// encode returns the record in canonical order. Entries beyond maxLen are dropped.
func (r record) encode(maxLen int) string {
	texts := make([]string, min(len(r), maxLen/entryLen))
	for i := range texts {
		texts[i] = r[i].source + r[i].name + r[i].text + r[i].value
	}
	slices.Sort(texts)
	return strings.Join(texts, "")
}

// find returns the entry that a kind of source has for a setting, or the zero entry.
func (r record) find(kind Kind, name string) entry {
	if i := slices.IndexFunc(r, func(e entry) bool { return e.is(kind) && e.name == name }); i >= 0 {
		return r[i]
	}
	return entry{}
}

// isDue reports whether w has to write a setting because its text has changed.
func (r record) isDue(w Writer, id, text string, current setting) bool {
	last := r.find(w.Kind, id)
	// A stated default has its ID as the value, and the budget then lacks the setting.
	isUntouched := last.value == current.value || last.value == id && current.value == ""
	return last.text != text && (!w.Yield || isUntouched)
}

// owners returns the entries that match a setting's current value.
func (r record) owners(s setting) record {
	return slices.DeleteFunc(slices.Clone(r), func(e entry) bool {
		return e.name != s.id || e.value != s.value
	})
}

func (e entry) is(kind Kind) bool { return e.source != "" && e.source[:1] == kindLetters[kind] }

func sourceID(kind Kind, name string) string { return kindLetters[kind] + hash(name)[1:] }

// setting is one value of a budget or a key.
type setting struct {
	title     string // for people
	id, value string // hashes
}

func hash(values ...any) string {
	data, _ := json.Marshal(values) //nolint:errchkjson // the types of budgets cannot fail
	sum := sha256.Sum256(data)
	return base64.RawURLEncoding.EncodeToString(sum[:hashLen])[:hashLen]
}

// lookup returns the setting with an ID, or the zero setting.
func lookup(settings []setting, id string) setting {
	if i := slices.IndexFunc(settings, func(s setting) bool { return s.id == id }); i >= 0 {
		return settings[i]
	}
	return setting{}
}
