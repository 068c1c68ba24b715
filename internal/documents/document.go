package documents

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"unicode"

	"github.com/leased-io/leased/budget"
)

// Kind is the kind of a source.
type Kind string

// The kinds of sources.
const (
	Apply   Kind = "apply"
	Agent   Kind = "agent"
	Gateway Kind = "gateway"
	Code    Kind = "code"
)

const (
	// MaxDocuments bounds the sources of one budget.
	MaxDocuments = 16
	// maxSettings bounds the settings of all documents of a budget. One document has fewer than 300.
	maxSettings = 1024
)

// Source identifies the author of a document, by Kind and Name.
type Source struct {
	Kind Kind `json:"kind" cbor:"1,keyasint"`
	// Name is the user's choice if Named is set, and otherwise follows from the file. It is empty for
	// code, and for a file without a name.
	Name string `json:"name,omitempty" cbor:"2,keyasint,omitempty"`
	// Named sources have their own definition. The others of a kind share one, so a file can move.
	Named bool `json:"-" cbor:"3,keyasint,omitempty"`
	// Path is where the file was read.
	Path string `json:"-" cbor:"4,keyasint,omitempty"`
	// Fleet identifies the processes of one service, across all versions of their files.
	Fleet string `json:"-" cbor:"5,keyasint,omitempty"`
	// Version is a digest of the text, which the processes that run with it claim.
	Version string `json:"-" cbor:"6,keyasint,omitempty"`
}

// String names the source for people, such as "agent /etc/budgets.yaml".
func (s Source) String() string {
	if s.Kind == "" {
		return "a command or API call"
	}
	return strings.TrimSpace(string(s.Kind) + " " + s.Name)
}

// Is reports whether s and other are the same source.
func (s Source) Is(other Source) bool { return s.Kind == other.Kind && s.Name == other.Name }

func (s Source) sharesDefinition(other Source) bool {
	return s.Kind == other.Kind && !s.Named && !other.Named
}

// isFileOf reports whether s is what a named source was before it got its name.
func (s Source) isFileOf(named Source) bool {
	if s.Kind != named.Kind || s.Named || !named.Named || named.Path == "" {
		return false
	}
	return s.Path == named.Path || s.Path == "" && slices.Contains(named.earlierNames(), s.Name)
}

// earlierNames returns what release 0.5.0, which has stored no path, may have called a named file.
func (s Source) earlierNames() []string {
	return []string{s.Path, path.Base(s.Path), path.Base(s.Path) + " of " + s.Name}
}

// Validate returns an error if the source cannot be stored.
func (s Source) Validate() error {
	if kindLetters[s.Kind] == "" {
		return fmt.Errorf("source.kind: is %.40q, must be apply, agent, gateway or code", s.Kind)
	}
	for _, text := range []string{s.Name, s.Path, s.Fleet, s.Version} {
		if text != ValidName(text) {
			return fmt.Errorf("source: has %.40q, must have at most %d bytes of UTF-8 without control "+
				"characters", text, budget.MaxOwnerLen)
		}
	}
	return nil
}

// ValidName returns the end of a path or another text as a valid field of a Source.
func ValidName(text string) string {
	text = strings.ToValidUTF8(text[max(0, len(text)-budget.MaxOwnerLen):], "")
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return '?'
		}
		return r
	}, text)
}

// Header describes a stored document.
type Header struct {
	Source
	// Superseded says that another unnamed source of the kind has the definition now. The document's
	// key settings still apply.
	Superseded bool `cbor:"10,keyasint,omitempty"`
}

// Current returns the document that has the definition of a source, or the zero Header.
func Current(headers []Header, s Source) Header {
	for _, h := range headers {
		if !h.Superseded && (h.Is(s) || h.sharesDefinition(s)) {
			return h
		}
	}
	return Header{}
}

// Document is what one source says about a budget's definition.
type Document struct {
	Header
	Settings []Setting `cbor:"21,keyasint,omitempty"`
	// HasKeys says that the source has listed keys at some time.
	HasKeys bool `cbor:"22,keyasint,omitempty"`
	// Record is the budget.Source.Record that describes the document, if there is one. Converted says
	// that the document was made from it, and may lack values: see records.go.
	Record    string `cbor:"23,keyasint,omitempty"`
	Converted bool   `cbor:"24,keyasint,omitempty"`
}

// Set has all documents of a budget. Its slices are immutable, because snapshots share them.
type Set struct {
	Documents []Document `cbor:"1,keyasint,omitempty"` // oldest first
	// Commands are the settings in which operators have departed from the documents. They outrank
	// them, because a later edit of a document deletes them.
	Commands []Setting `cbor:"2,keyasint,omitempty"`
	// Created says that agents have created the budget, and so may delete it.
	Created bool `cbor:"3,keyasint,omitempty"`
}

// Load returns the documents of a stored budget. It adds to set what commands, and programs of
// release 0.5.0, have written since the last merge.
func Load(stored budget.Budget, set Set) Set {
	set = set.withRecords(stored)
	set.addCommands(stored)
	return set
}

// Headers describes the documents of a stored budget. It costs less than Load.
func Headers(stored budget.Budget, set Set) (headers []Header) {
	for _, d := range set.withRecords(stored).Documents {
		headers = append(headers, d.Header)
	}
	return headers
}

// addCommands records where the stored definition differs from the documents, which only a command
// can have caused.
func (set *Set) addCommands(stored budget.Budget) {
	set.Commands = slices.Clone(set.Commands)
	current := settingsOf(stored)
	// A pass can change what the dependent settings, or the dormant ones, should be.
	const passes = 3
	for range passes {
		changes := differences(settingsOf(storedForm(set.compose(stored.Name), stored)), current)
		if direct := slices.DeleteFunc(slices.Clone(changes), Setting.isDependent); len(direct) > 0 {
			changes = direct
		}
		if len(changes) == 0 {
			break
		}
		for _, s := range changes {
			set.Commands = put(set.Commands, s)
		}
	}
	set.dropRedundantCommands()
}

// dropRedundantCommands hands the settings back to the documents on which the commands agree.
func (set *Set) dropRedundantCommands() {
	latest := Set{Documents: set.Documents}.winners()
	set.Commands = slices.DeleteFunc(set.Commands,
		func(s Setting) bool { return s.sameText(latest[s.Name].Setting) })
}

// winner is the setting of a name with the highest revision. Its source is zero for a command.
type winner struct {
	Setting
	source Source
}

func (set Set) winners() map[string]winner {
	winners := map[string]winner{}
	for _, d := range set.Documents {
		for _, s := range d.Settings {
			if w, found := winners[s.Name]; !found || s.Revision > w.Revision {
				winners[s.Name] = winner{s, d.Source}
			}
		}
	}
	for _, s := range set.Commands {
		winners[s.Name] = winner{Setting: s}
	}
	return winners
}

// newest returns the settings of the document with the latest edit, and that edit's revision.
func (set Set) newest() (settings []Setting, revision uint64) {
	for _, d := range set.Documents {
		for _, s := range d.Settings {
			if s.Revision > revision {
				settings, revision = d.Settings, s.Revision
			}
		}
	}
	return settings, revision
}

// index returns the position of a source's document, or -1.
func (set Set) index(s Source) int {
	return slices.IndexFunc(set.Documents, func(d Document) bool { return d.Is(s) })
}

// hasDefinition reports whether some document defines the budget.
func (set Set) hasDefinition() bool {
	return slices.ContainsFunc(set.Documents, func(d Document) bool { return !d.Superseded })
}
