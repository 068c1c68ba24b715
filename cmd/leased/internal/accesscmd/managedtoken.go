package accesscmd

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
)

// A managed token is one that 'access apply --prune-tokens' has registered. Each has a marker in
// the access policy: a client without permissions or tokens, named after the token's fingerprint.
// Unlike a field, a marker works at every cluster version and survives the writes of older
// releases, so it can be written during an upgrade. The commands hide the markers.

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

func withoutMarkers(clients []access.Client) []access.Client {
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
			return cli.UsageErrorf("--client-token: client %q already has %d tokens, and the older one "+
				"was not registered with --prune-tokens: revoke it with 'leased access revoke %s', and "+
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
	all := withoutMarkers(clients)
	for _, c := range clients {
		for _, token := range c.Tokens {
			if m.has(token) {
				all = append(all, access.Client{Name: markerName(token)})
			}
		}
	}
	return access.Canonical(all)
}
