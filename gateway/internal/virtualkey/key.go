// Package virtualkey authenticates the callers of an LLM gateway. A Store keeps a copy of the
// cluster's virtual keys in memory, so that a request with a valid key never waits for the network.
package virtualkey

import (
	"errors"
	"strings"
	"time"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/internal/wildcard"
)

// The errors of Store.Authenticate.
var (
	// ErrUnknown is returned for a token that was never issued, or was revoked.
	ErrUnknown = errors.New("the virtual key is unknown or was revoked")
	// ErrExpired is returned for a key whose expiry has passed.
	ErrExpired = errors.New("the virtual key has expired")
	// ErrUnavailable is returned when the keys were never loaded, or are older than MaxStaleness.
	ErrUnavailable = errors.New("the gateway cannot load the virtual keys from the cluster")
)

// Key is a virtual key without its token. It is shared between requests, and read-only.
type Key struct {
	Name    string
	Hash    access.TokenHash
	Labels  map[string]string // never "key" or "model", which the gateway sets
	Models  []string          // patterns of the allowed models; empty allows all
	Expires time.Time         // zero: never
	// Batch gives the key's requests low priority.
	Batch bool
	// Files and Batches allow the provider's file and batch APIs.
	Files, Batches bool
}

// IsOldToken reports whether a token is from release 0.5.0 or earlier: see admin.NewVirtualKey.
func IsOldToken(token string) bool {
	return !strings.HasPrefix(token, admin.VirtualKeyPrefix+"version2")
}

// AllowsModel reports whether the key may use a model. In a pattern, * matches any text.
func (k *Key) AllowsModel(model string) bool {
	return len(k.Models) == 0 || wildcard.MatchAny(k.Models, model)
}

// AllowsAllModels reports whether the key has no model list, or one with the pattern *.
func (k *Key) AllowsAllModels() bool { return k.AllowsModel("") }
