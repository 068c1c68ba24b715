package dialect

import "fmt"

// Provider describes an LLM provider to a rate limiter. Named returns a copy of a built-in
// provider, which can be used as it is or modified.
type Provider struct {
	// Name is the name of a built-in provider. A profile that extends one keeps it.
	Name string
	// Routes are matched before the built-in routes, which cover all providers.
	Routes []Route
	// Charge describes which parts of a request count against the provider's rate limits.
	Charge Charge
	// Families maps models to the family that shares a rate limit, overriding the built-in rule (see
	// Family). A name that ends with * matches by prefix; the longest match wins.
	Families map[string]string
	// Count, if set, counts the tokens of a text; otherwise they are estimated from its length. See
	// package tokens. It receives samples of long texts, truncated at any byte, and must be safe for
	// concurrent use.
	Count func(text string) int
	// AsksUsage means that OpenAI chat streams report usage only on request, and that the server
	// accepts that request field. Some servers reject it.
	AsksUsage bool
	// Key is where the provider expects its credentials.
	Key Key
	// BillsAbandoned means that the provider generates and charges the full response even if the
	// caller disconnects, so that it is worth reading the rest for the usage.
	BillsAbandoned bool
}

// Key describes how a provider expects credentials: in Header, after Prefix.
type Key struct {
	Header, Prefix string
}

// Named returns the built-in provider of that name.
func Named(name string) (*Provider, error) { return Profiles{}.Named(name) }

// Names returns the names of the built-in providers, in order.
func Names() []string { return Profiles{}.Names() }

// Class describes how a request is charged.
type Class uint8

// The classes of requests.
const (
	// Unknown requests have an unknown cost: reject them, or forward and count them.
	Unknown Class = iota
	// Free requests cost nothing, and are forwarded even if the budget is exhausted.
	Free
	// Metered requests are charged in requests and tokens.
	Metered
	// Counting requests count tokens. They use no tokens, but have their own limit.
	Counting
	// Queued requests submit a batch job, which is charged to a limit of queued tokens.
	Queued
	// Session requests open a WebSocket that carries many responses, each requested by an event. See
	// Call.NewMessages.
	Session
)

var classNames = [...]string{"unknown", "free", "metered", "counting", "queued", "session"}

// String returns the name of the class.
func (c Class) String() string {
	if int(c) < len(classNames) {
		return classNames[c]
	}
	return fmt.Sprintf("class %d", uint8(c))
}
