// Package access says who may do what with a cluster. A list of Clients is the data, which the log
// holds, and Rights decide by it.
//
// The package is pure: it compares what callers have proven, and finds out nothing about them.
package access

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/leased-io/leased/budget"
)

// Everybody is the name of the client whose rights all callers have, with or without a name.
const Everybody = "*"

// Bounds of what may be said. The whole has to fit one request.
const (
	MaxClients = 1000
	// MaxScopes bounds the scopes of one right of a client.
	MaxScopes = 64
	// MaxTokens bounds the tokens of a client: one that is in use, and the next one.
	MaxTokens = 2
	// MaxBytes bounds the text in all rights together.
	MaxBytes = 96 << 10
)

// Client is a program, or several that may do the same.
type Client struct {
	// Name is the name in its certificate, or one that only its tokens stand for: 1..256 bytes.
	Name string `cbor:"1,keyasint" json:"name"`
	// Tokens has the hashes of its tokens, at most MaxTokens, the older one first.
	Tokens []TokenHash `cbor:"2,keyasint,omitempty" json:"tokens,omitempty"`
	// Operate lets it do everything, and say who may do what.
	Operate bool `cbor:"3,keyasint,omitempty" json:"operate,omitempty"`
	// Lease, Change and Read say of which budgets it may lease, which ones it may put, delete and
	// override, and which ones it may see. Who may lease or change may also see.
	Lease  []Scope `cbor:"4,keyasint,omitempty" json:"lease,omitempty"`
	Change []Scope `cbor:"5,keyasint,omitempty" json:"change,omitempty"`
	Read   []Scope `cbor:"6,keyasint,omitempty" json:"read,omitempty"`
	// Credit says which accounts it may reset and credit. Change includes it, and it includes Read.
	Credit []Scope `cbor:"7,keyasint,omitempty" json:"credit,omitempty"`
	// Backup lets it take backups, and so read all that a backup contains. Operate includes it.
	Backup bool `cbor:"8,keyasint,omitempty" json:"backup,omitempty"`
}

// Scope names budgets, and perhaps for whom they are used.
type Scope struct {
	// Budget is a name, or the beginning of names before a final *.
	Budget string `cbor:"1,keyasint" json:"budget"`
	// Labels are those that a session must have, with a value, or the beginning of values before a
	// final *. A key is the label "key". Empty: for whomever.
	Labels map[string]string `cbor:"2,keyasint,omitempty" json:"labels,omitempty"`
}

// TokenHash is the SHA-256 of a token, which is all that a cluster keeps of it. Tokens are random,
// so nobody can guess them by their hashes.
type TokenHash [sha256.Size]byte

// HashToken returns the hash of a token.
func HashToken(token string) TokenHash { return sha256.Sum256([]byte(token)) }

// MarshalText returns the hash in hex.
func (h TokenHash) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, h[:]), nil }

// UnmarshalText reads what MarshalText has written.
func (h *TokenHash) UnmarshalText(text []byte) error {
	data, err := hex.DecodeString(string(text))
	if err != nil || len(data) != len(h) {
		return fmt.Errorf("access: a token's hash is %.80q, want %d hex digits", text, 2*len(h))
	}
	copy(h[:], data)
	return nil
}

// What fields may hold, as budget.FieldError.Allowed says it.
const (
	allowedName   = "1..256 bytes of UTF-8 without control characters"
	allowedBudget = "a budget's name, or the beginning of names and then *"
	budgetBytes   = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-/:"
)

// Validate returns every problem of the clients, each a *budget.FieldError, joined, or nil.
func Validate(clients []Client) error {
	var all []error
	for _, p := range Problems(clients) {
		all = append(all, p)
	}
	return errors.Join(all...)
}

// Problems returns what Validate does, as a list. The clients may be in any order.
func Problems(clients []Client) (found []*budget.FieldError) {
	refuse := func(field, value, allowed string) {
		found = append(found, &budget.FieldError{Field: field, Value: value, Allowed: allowed})
	}
	if n := len(clients); n > MaxClients {
		refuse("clients", strconv.Itoa(n)+" clients", fmt.Sprintf("0..%d", MaxClients))
		return found
	}
	named, tokens, size := map[string]bool{}, map[TokenHash]bool{}, 0
	for i, c := range clients {
		at := "clients[" + strconv.Itoa(i) + "]"
		size += len(c.Name)
		switch {
		case budget.ValidateKey(true, c.Name) != nil:
			refuse(at+".name", budget.Quote(c.Name), allowedName)
		case named[c.Name]:
			refuse(at+".name", budget.Quote(c.Name), "each client once")
		case c.Name == Everybody && (c.Operate || len(c.Tokens) > 0):
			refuse(at+".name", budget.Quote(c.Name),
				"a client by name, if it operates the cluster or has tokens: this one is everybody")
		case c.Name == Everybody && c.Backup:
			refuse(at+".name", budget.Quote(c.Name),
				"a client by name, if it takes backups: they contain the access policy")
		}
		named[c.Name] = true
		if n := len(c.Tokens); n > MaxTokens {
			refuse(at+".tokens", strconv.Itoa(n)+" tokens", fmt.Sprintf("0..%d", MaxTokens))
		}
		for _, t := range c.Tokens {
			if tokens[t] {
				refuse(at+".tokens", "a token", "one that nobody else has")
			}
			tokens[t] = true
		}
		for _, right := range c.scopes() {
			if n := len(right.scopes); n > MaxScopes {
				refuse(at+"."+right.name, strconv.Itoa(n)+" scopes", fmt.Sprintf("0..%d", MaxScopes))
				continue
			}
			for j, s := range right.scopes {
				size += s.size()
				if p := s.problem(); p != nil {
					refuse(at+"."+right.name+"["+strconv.Itoa(j)+"]."+p.Field, p.Value, p.Allowed)
				}
			}
		}
	}
	if size > MaxBytes {
		refuse("clients", strconv.Itoa(size)+" bytes of names",
			fmt.Sprintf("0..%d: let a final * stand for many budgets", MaxBytes))
	}
	return found
}

type namedScopes struct {
	name   string
	scopes []Scope
}

func (c *Client) scopes() [4]namedScopes {
	return [...]namedScopes{{"lease", c.Lease}, {"change", c.Change}, {"read", c.Read},
		{"credit", c.Credit}}
}

func (s Scope) size() int {
	n := len(s.Budget)
	for name, value := range s.Labels {
		n += len(name) + len(value)
	}
	return n
}

func (s Scope) problem() *budget.FieldError {
	begin := strings.TrimSuffix(s.Budget, "*")
	if s.Budget == "" || len(s.Budget) > budget.MaxNameLen || strings.Trim(begin, budgetBytes) != "" {
		return &budget.FieldError{Field: "budget", Value: budget.Quote(s.Budget), Allowed: allowedBudget}
	}
	problem, _ := errors.AsType[*budget.FieldError](budget.LabelsOf(s.Labels).Validate())
	return problem
}

// Canonical returns the clients in order of their names, with what is empty left out.
func Canonical(clients []Client) []Client {
	if len(clients) == 0 {
		return nil
	}
	sorted := slices.Clone(clients)
	for i := range sorted {
		c := &sorted[i]
		c.Tokens, c.Lease = emptyAsNil(c.Tokens), emptyAsNil(c.Lease)
		c.Change, c.Read, c.Credit = emptyAsNil(c.Change), emptyAsNil(c.Read), emptyAsNil(c.Credit)
	}
	slices.SortFunc(sorted, func(a, b Client) int { return strings.Compare(a.Name, b.Name) })
	return sorted
}

func emptyAsNil[T any](list []T) []T {
	if len(list) == 0 {
		return nil
	}
	return list
}
