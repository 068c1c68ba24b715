package dialect

import (
	"fmt"
	"slices"
	"strings"
)

// Provider is what a limiter has to know of a provider, as data. Named returns a copy of those that
// are built in, to be used as it is or after a change.
type Provider struct {
	Name string
	// Routes are tried before the built-in ones, which are those of all providers.
	Routes []Route
	// Charge says what of a call counts against the provider's limits.
	Charge Charge
	// Families maps models to the family that shares a limit, before the built-in rule (see Family).
	// A name that ends with * stands for all that begin so; the longest one wins.
	Families map[string]string
	// Count, if it is set, counts the tokens of a text, which are estimated by its length otherwise:
	// see package tokens. It gets samples of long texts, cut anywhere, and must be safe for concurrent
	// use.
	Count func(text string) int
	// AsksUsage says that streams of OpenAI's chat tell their usage only if asked to, and that the
	// server takes the question. Some refuse the field.
	AsksUsage bool
	// Key is where the provider expects its credentials.
	Key Key
	// BillsAbandoned says that an answer is generated and charged to its end although the caller has
	// left: then it is worth reading on for the usage.
	BillsAbandoned bool
}

// Key says how a provider wants its credentials: in Header, after Prefix.
type Key struct {
	Header, Prefix string
}

// Named returns the built-in provider of that name.
func Named(name string) (*Provider, error) {
	for _, p := range providers() {
		if p.Name == name {
			return &p, nil
		}
	}
	return nil, fmt.Errorf("unknown provider %q, must "+
		"be one of: %s", name, strings.Join(Names(), ", "))
}

// Names returns the names of the built-in providers, in order.
func Names() []string {
	var names []string
	for _, p := range providers() {
		names = append(names, p.Name)
	}
	slices.Sort(names)
	return names
}

// Class says how a call is charged.
type Class uint8

// The classes of calls.
const (
	// Unknown calls might cost something, but how much is not known: refuse them, or let them pass
	// and count them.
	Unknown Class = iota
	// Free calls cost nothing, and pass also while a budget is empty.
	Free
	// Metered calls use requests and tokens.
	Metered
	// Counting calls have tokens counted. They use no tokens, but have a limit of their own.
	Counting
	// Queued calls hand in a batch job, which draws on a limit of queued tokens.
	Queued
	// Session calls open a websocket, on which many answers are made, each of them asked for by an
	// event. See Call.NewMessages.
	Session
)

var classNames = [...]string{"unknown", "free", "metered", "counting", "queued", "session"}

// String returns the class in a word.
func (c Class) String() string {
	if int(c) < len(classNames) {
		return classNames[c]
	}
	return fmt.Sprintf("class %d", uint8(c))
}
