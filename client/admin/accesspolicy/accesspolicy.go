// Package accesspolicy computes the access policy that results from applying access files to a
// cluster's policy. It makes no request.
//
// The Go API of this package may change in any release.
package accesspolicy

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/leased-io/leased/budget/access"
)

// Change is the content of access files, with the options of 'leased access apply'.
type Change struct {
	Clients []access.Client
	// Tokens are registered as the newest tokens of the Clients with these names.
	Tokens map[string]access.TokenHash
	// Prune removes the clients that are not among Clients. PruneTokens makes Tokens managed, and
	// revokes the managed tokens of all other clients.
	Prune, PruneTokens bool
}

// Apply returns the policy after the change. It fails if a client has no room for its new token.
func (c Change) Apply(current []access.Client) ([]access.Client, error) {
	managed, clients := readMarkers(current), Merge(current, c.Clients, c.Prune)
	if c.PruneTokens {
		if err := managed.prune(clients, c.Tokens); err != nil {
			return nil, err
		}
	}
	return managed.addMarkers(setNewestTokens(clients, c.Tokens)), nil
}

// Merge replaces the current clients with those of a file that have the same names. The
// clients keep their tokens.
func Merge(current, want []access.Client, prune bool) []access.Client {
	all := slices.Clone(want)
	for _, old := range current {
		i := Index(all, old.Name)
		switch {
		case i >= 0:
			all[i].Tokens = old.Tokens
		case !prune:
			all = append(all, old)
		}
	}
	return access.Canonical(all)
}

// Index returns the index of a client, or -1.
func Index(list []access.Client, name string) int {
	return slices.IndexFunc(list, func(c access.Client) bool { return c.Name == name })
}

// setNewestTokens makes each hash its client's newest token, which 'access revoke' keeps. The
// previous token stays valid for the processes that still use it.
func setNewestTokens(clients []access.Client, hashes map[string]access.TokenHash) []access.Client {
	for name, hash := range hashes {
		c := &clients[Index(clients, name)]
		tokens := slices.DeleteFunc(slices.Clone(c.Tokens),
			func(old access.TokenHash) bool { return old == hash })
		tokens = append(tokens, hash)
		c.Tokens = tokens[max(0, len(tokens)-access.MaxTokens):]
	}
	return clients
}

// A managed token is one that 'access apply --prune-tokens' has registered. Each has a marker in
// the access policy: a client without permissions or tokens, named after the token's fingerprint.
// The commands hide the markers.

const markerPrefix = "managed-token:"

// markerName hashes the hash again, because the audit log shows client names.
func markerName(token access.TokenHash) string {
	sum := sha256.Sum256(token[:])
	return fmt.Sprintf("%s%x", markerPrefix, sum[:12])
}

func isMarker(c access.Client) bool {
	return strings.HasPrefix(c.Name, markerPrefix) && len(c.Tokens) == 0 && !c.Operate &&
		!c.Backup && len(c.Lease)+len(c.Change)+len(c.Read)+len(c.Credit) == 0
}

// WithoutMarkers returns a copy of a policy without the markers of managed tokens.
func WithoutMarkers(clients []access.Client) []access.Client {
	return slices.DeleteFunc(slices.Clone(clients), isMarker)
}

// managedTokens is a set of marker names.
type managedTokens map[string]bool

func readMarkers(clients []access.Client) managedTokens {
	managed := managedTokens{}
	for _, c := range clients {
		if isMarker(c) {
			managed[c.Name] = true
		}
	}
	return managed
}

func (m managedTokens) has(token access.TokenHash) bool { return m[markerName(token)] }

// prune makes the listed tokens managed, and revokes the managed tokens of all other clients. It
// fails if a new token would displace one that an operator has created. Revoking the managed
// predecessor instead would lock out the processes that still use it.
func (m managedTokens) prune(clients []access.Client, listed map[string]access.TokenHash) error {
	for i := range clients {
		c := &clients[i]
		token, isListed := listed[c.Name]
		switch {
		case !isListed:
			c.Tokens = slices.DeleteFunc(slices.Clone(c.Tokens), m.has)
		case len(c.Tokens) == access.MaxTokens && !slices.Contains(c.Tokens, token) &&
			!m.has(c.Tokens[0]) && slices.ContainsFunc(c.Tokens, m.has):
			return fmt.Errorf("client %q already has %d tokens, and the older one was not "+
				"registered with --prune-tokens: revoke it with 'leased access revoke %s', and "+
				"apply again", c.Name, access.MaxTokens, c.Name)
		}
	}
	for _, token := range listed {
		m[markerName(token)] = true
	}
	return nil
}

// addMarkers returns the clients with a marker for each of their managed tokens.
func (m managedTokens) addMarkers(clients []access.Client) []access.Client {
	all := WithoutMarkers(clients)
	for _, c := range clients {
		for _, token := range c.Tokens {
			if m.has(token) {
				all = append(all, access.Client{Name: markerName(token)})
			}
		}
	}
	return access.Canonical(all)
}
