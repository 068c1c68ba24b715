package access

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/leased-io/leased/budget"
)

// VirtualKeys is the name that stands for the virtual keys in a Scope, in place of a budget.
const VirtualKeys = "virtual-keys"

// Bounds of virtual keys.
const (
	// MaxVirtualKeyLabels leaves room in a session's labels for "key" and "model".
	MaxVirtualKeyLabels = budget.MaxLabels - 2
	// MaxVirtualKeyModels bounds the model patterns of a key.
	MaxVirtualKeyModels = 64
	// MaxVirtualKeySize bounds VirtualKey.Size.
	MaxVirtualKeySize = 4096
	// MaxVirtualKeyBatch bounds the keys of one request.
	MaxVirtualKeyBatch = 500
	// maxUnixSeconds is the end of the year 9999, the last that RFC 3339 can express.
	maxUnixSeconds = 253402300799
)

// VirtualKey is the API key of a caller of the LLM gateway, without its token. It grants no access
// to the cluster.
type VirtualKey struct {
	// Name is unique in the cluster: 1..256 bytes. Limits see it as the label "key".
	Name string    `cbor:"1,keyasint" json:"name"`
	Hash TokenHash `cbor:"2,keyasint" json:"hash"`
	// Labels select the accounts that the key's requests are charged to.
	Labels map[string]string `cbor:"3,keyasint,omitempty" json:"labels,omitempty"`
	// Models are patterns of the allowed models, in which * matches any text. Empty allows all.
	Models []string `cbor:"4,keyasint,omitempty" json:"models,omitempty"`
	// CreatedUnix is for display, and ExpiresUnix is enforced by gateways. Both are in seconds, and 0
	// if they are not set.
	CreatedUnix int64 `cbor:"5,keyasint,omitempty" json:"created_unix,omitempty"`
	ExpiresUnix int64 `cbor:"6,keyasint,omitempty" json:"expires_unix,omitempty"`
	// LowPriority makes the key's requests yield to interactive ones.
	LowPriority bool `cbor:"7,keyasint,omitempty" json:"low_priority,omitempty"`
	// AllowFiles and AllowBatches allow the provider's file and batch APIs.
	AllowFiles   bool `cbor:"8,keyasint,omitempty" json:"allow_files,omitempty"`
	AllowBatches bool `cbor:"9,keyasint,omitempty" json:"allow_batches,omitempty"`
}

// Size returns an upper bound of the key's encoded size, in bytes.
func (k *VirtualKey) Size() int {
	const keyOverhead, textOverhead = 96, 4
	n := keyOverhead + len(k.Name)
	for name, value := range k.Labels {
		n += 3*textOverhead + len(name) + len(value)
	}
	for _, pattern := range k.Models {
		n += textOverhead + len(pattern)
	}
	return n
}

// Equal reports whether two keys have the same fields.
func (k *VirtualKey) Equal(o *VirtualKey) bool {
	return k.Name == o.Name && k.Hash == o.Hash && maps.Equal(k.Labels, o.Labels) &&
		slices.Equal(k.Models, o.Models) && k.CreatedUnix == o.CreatedUnix &&
		k.ExpiresUnix == o.ExpiresUnix && k.LowPriority == o.LowPriority &&
		k.AllowFiles == o.AllowFiles && k.AllowBatches == o.AllowBatches
}

// Validate returns the key's first problem, a *budget.FieldError, or nil.
func (k *VirtualKey) Validate() error {
	invalid := func(field, value, allowed string, args ...any) error {
		return &budget.FieldError{Field: field, Value: value, Allowed: fmt.Sprintf(allowed, args...)}
	}
	switch {
	case budget.ValidateKey(true, k.Name) != nil:
		return invalid("name", budget.Quote(k.Name), allowedName)
	case k.Hash == TokenHash{}, k.Hash == HashToken(""):
		return invalid("hash", "an empty value", "the SHA-256 of a random token")
	case len(k.Labels) > MaxVirtualKeyLabels:
		return invalid("labels", strconv.Itoa(len(k.Labels))+" labels", "0..%d", MaxVirtualKeyLabels)
	case len(k.Models) > MaxVirtualKeyModels:
		return invalid("models", strconv.Itoa(len(k.Models))+" patterns", "0..%d", MaxVirtualKeyModels)
	case k.CreatedUnix < 0 || k.CreatedUnix > maxUnixSeconds:
		return invalid("created", strconv.FormatInt(k.CreatedUnix, 10), "a time in 1970..9999")
	case k.ExpiresUnix < 0 || k.ExpiresUnix > maxUnixSeconds:
		return invalid("expires", strconv.FormatInt(k.ExpiresUnix, 10), "a time in 1970..9999")
	}
	for _, name := range [...]string{"key", "model"} {
		if _, set := k.Labels[name]; set {
			return invalid("labels", budget.Quote(name),
				"any name but key and model, which the gateway sets")
		}
	}
	if err := budget.LabelsOf(k.Labels).Validate(); err != nil {
		return err
	}
	for _, pattern := range k.Models {
		if budget.ValidateKey(true, pattern) != nil || strings.ContainsAny(pattern, " ,") {
			return invalid("models", budget.Quote(pattern),
				"a model name or a pattern with *, of 1..256 bytes without spaces or commas")
		}
	}
	if size := k.Size(); size > MaxVirtualKeySize {
		return invalid("size", strconv.Itoa(size)+" bytes",
			"0..%d: use * for similar models", MaxVirtualKeySize)
	}
	return nil
}

// ValidateVirtualKeys returns the first problem of some keys, which must have distinct names and
// hashes, or nil.
func ValidateVirtualKeys(keys []VirtualKey) error {
	names, hashes := make(map[string]bool, len(keys)), make(map[TokenHash]bool, len(keys))
	for i := range keys {
		k := &keys[i]
		if err := k.Validate(); err != nil {
			return fmt.Errorf("virtual key %s: %w", budget.Quote(k.Name), err)
		}
		if names[k.Name] || hashes[k.Hash] {
			return fmt.Errorf("virtual key %s: its name or token occurs twice, must be unique",
				budget.Quote(k.Name))
		}
		names[k.Name], hashes[k.Hash] = true, true
	}
	return nil
}

// scopeLabels returns the labels that scopes are matched against.
func (k *VirtualKey) scopeLabels() budget.Labels {
	return append(budget.LabelsOf(k.Labels), budget.Label{Name: "key", Value: k.Name})
}

// MayManageVirtualKeys reports whether the caller may create and revoke at least some keys.
func (g Grants) MayManageVirtualKeys() bool { return g.manages(func(Scope) bool { return true }) }

// MayManageVirtualKey reports whether the caller may create or revoke a key. Files and batches
// without an owner are open to all teams, so a scope with labels covers no key that may use them.
func (g Grants) MayManageVirtualKey(k *VirtualKey) bool {
	return g.manages(func(s Scope) bool {
		return len(s.Labels) == 0 || !k.AllowFiles && !k.AllowBatches && s.has(k.scopeLabels())
	})
}

// manages looks only at scopes that name VirtualKeys in full. A key spends money at the provider,
// which a wildcard that was meant for budgets must not allow.
func (g Grants) manages(covers func(Scope) bool) bool {
	return g.any(func(c *Client) bool {
		return slices.ContainsFunc(c.Change, func(s Scope) bool {
			return s.Budget == VirtualKeys && covers(s)
		})
	})
}

// MayReadVirtualKey reports whether the caller may see a key's settings and hash.
func (g Grants) MayReadVirtualKey(k *VirtualKey) bool {
	return g.MayRead(VirtualKeys, nil) || g.MayRead(VirtualKeys, k.scopeLabels())
}
