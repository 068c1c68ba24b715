package audit

import (
	"cmp"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"
)

// The bounds of a record.
const (
	// MaxActorText bounds each text of an Actor, in bytes. It fits a client's name.
	MaxActorText = 256
	// MaxText bounds a field's name and each of its values, in bytes.
	MaxText = 1024
	// maxChanges bounds the changed fields that a record lists, unless it is a batch.
	maxChanges = 64
)

// Record describes one change. It shares its Changes with the state, so they are read-only.
type Record struct {
	// ID numbers a cluster's records from 1. It is 0 before version 7, which keeps no history, and
	// for a record that is not stored: see Log.EvictsImported.
	ID       uint64   `cbor:"1,keyasint"`
	Actor    Actor    `cbor:"2,keyasint"`
	Category Category `cbor:"3,keyasint"`
	// Action is a noun and a verb, such as "budget.update".
	Action string `cbor:"4,keyasint"`
	// Budget and Key name what was changed. Target names anything else: a client or a member.
	Budget  string   `cbor:"5,keyasint,omitempty"`
	Key     string   `cbor:"6,keyasint,omitempty"`
	Target  string   `cbor:"7,keyasint,omitempty"`
	Changes []Change `cbor:"8,keyasint,omitempty"`
	// Omitted counts further changes that Changes does not list, or the records of an ActionDrop.
	Omitted int `cbor:"9,keyasint,omitempty"`
}

// size approximates the memory that a record takes, in bytes.
func (r *Record) size() int {
	const overhead = 192
	n := overhead + len(r.Action) + len(r.Budget) + len(r.Key) + len(r.Target)
	for _, text := range r.Actor.texts() {
		n += len(*text)
	}
	for _, c := range r.Changes {
		n += c.size()
	}
	return n
}

// addChange lists a change, or counts it if the record is full.
func (r *Record) addChange(field, before, after string) {
	if len(r.Changes) == maxChanges {
		r.Omitted++
		return
	}
	r.Changes = append(r.Changes, newChange(field, before, after))
}

// Change is the old and the new value of a field. An empty value means that it was not set.
type Change struct {
	Field string `cbor:"1,keyasint" json:"field"`
	Old   string `cbor:"2,keyasint,omitempty" json:"old,omitempty"`
	New   string `cbor:"3,keyasint,omitempty" json:"new,omitempty"`
}

func newChange(field, before, after string) Change {
	return Change{truncate(field, MaxText), truncate(before, MaxText), truncate(after, MaxText)}
}

func (c Change) size() int {
	const overhead = 48
	return overhead + len(c.Field) + len(c.Old) + len(c.New)
}

// String returns the change as "field: old -> new", with money in dollars.
func (c Change) String() string {
	c = c.inDollars()
	return c.Field + ": " + cmp.Or(c.Old, "(none)") + " -> " + cmp.Or(c.New, "(none)")
}

// Actor identifies who made a change, and when. Each text has at most MaxActorText bytes.
type Actor struct {
	// Client is the name of the authenticated client. It is empty without authentication.
	Client string `cbor:"1,keyasint,omitempty"`
	// Address is the host that the request came from, also if a follower forwarded it.
	Address string `cbor:"2,keyasint,omitempty"`
	// Program is the name that the calling program gives itself. It is not verified.
	Program string `cbor:"3,keyasint,omitempty"`
	// Node is the id of the leader, if the leader made the change on its own.
	Node string `cbor:"4,keyasint,omitempty"`
	// Wall is the leader's wall clock in Unix nanoseconds, or 0 if it is unknown. No decision uses it.
	Wall int64 `cbor:"5,keyasint,omitempty"`
	// ForClient and ForAddress are the name and the host of the caller for which the sender, such as
	// an agent, says that it acted. They are not verified.
	ForClient  string `cbor:"6,keyasint,omitempty"`
	ForAddress string `cbor:"7,keyasint,omitempty"`
	// Application is false for the changes of an operator's commands and of the nodes themselves, and
	// for all changes before version 10. It selects the pool that keeps the record.
	Application bool `cbor:"8,keyasint,omitempty"`
}

func (a *Actor) texts() [6]*string {
	return [...]*string{&a.Client, &a.Address, &a.Program, &a.Node, &a.ForClient, &a.ForAddress}
}

// Bounded returns a with texts that are valid UTF-8 of at most MaxActorText bytes.
func (a Actor) Bounded() Actor {
	for _, text := range a.texts() {
		*text = truncate(*text, MaxActorText)
	}
	return a
}

// Name returns the best available name of the actor, for display. The sender comes first,
// because the rest is only its claim.
func (a Actor) Name() string {
	if caller := cmp.Or(a.ForClient, a.ForAddress); caller != "" {
		return a.sender() + " (for " + caller + ")"
	}
	return a.sender()
}

func (a Actor) sender() string {
	switch {
	case a.Client != "":
		return a.Client
	case a.Node != "":
		return "node " + a.Node
	case a.Program != "" && a.Address != "":
		return a.Program + "@" + a.Address
	}
	return cmp.Or(a.Address, a.Program, "unknown")
}

// Time returns when the change was made, or the zero time if that is unknown.
func (a Actor) Time() time.Time {
	if a.Wall == 0 {
		return time.Time{}
	}
	return time.Unix(0, a.Wall).UTC()
}

// Category selects the queue that keeps a record. The numbers are in snapshots.
type Category uint8

// These are the categories.
const (
	CategoryCluster    Category = iota // membership, upgrades and restores
	CategoryAccess                     // clients, permissions and tokens
	CategoryBudget                     // budget definitions and plans
	CategoryOverride                   // overrides for all keys
	CategoryKey                        // the settings of single keys
	CategoryImport                     // batches of key settings
	CategoryCredit                     // resets and credits
	CategoryDerived                    // budgets that agents derive
	CategoryVirtualKey                 // virtual keys of the LLM gateway
	CategoryDropped                    // the counts of evicted records: see ActionDrop
	numCategories
)

func (c Category) hasBatches() bool { return c == CategoryImport || c == CategoryVirtualKey }

// String returns the category's name in lower case.
func (c Category) String() string {
	names := [numCategories]string{"cluster", "access", "budget", "override", "key", "import",
		"credit", "derived", "virtualkey", "dropped"}
	if c >= numCategories {
		return fmt.Sprintf("category %d", uint8(c))
	}
	return names[c]
}

// categoryNamed returns the category with a name, or numCategories if there is none.
func categoryNamed(name string) (c Category) {
	for c < numCategories && c.String() != name {
		c++
	}
	return c
}

// Actions returns the actions that records may have, in alphabetical order.
func Actions() []string {
	return strings.Fields(`access.disable access.enable account.credit account.reset audit.drop
		budget.create budget.delete budget.update client.create client.delete client.update
		cluster.members cluster.recover cluster.restore cluster.resume cluster.upgrade
		key.batch key.update member.join member.promote member.remove member.update
		override.clear override.set token.create token.revoke virtualkey.create virtualkey.revoke`)
}

// truncate returns text as valid UTF-8 of at most n bytes. An ellipsis marks a cut.
func truncate(text string, n int) string {
	const ellipsis = "..."
	if text = strings.ToValidUTF8(text, "?"); len(text) <= n {
		return text
	}
	n -= len(ellipsis)
	for !utf8.RuneStart(text[n]) {
		n--
	}
	return text[:n] + ellipsis
}
