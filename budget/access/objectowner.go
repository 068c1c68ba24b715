package access

import "fmt"

const (
	// MaxObjectOwners bounds the entries of a cluster's ObjectIndex, which then take 6 MiB.
	MaxObjectOwners = 1 << 18
	// MaxObjectOwnerBatch bounds the entries that one request changes or looks up.
	MaxObjectOwnerBatch = 1000
)

// ObjectOwner says which team created an object at an LLM provider. Its fields are hashes that only
// gateways interpret (ADR 0046).
type ObjectOwner struct {
	Object uint64 `cbor:"1,keyasint" json:"object,string"`
	// Owner is 0 in a change that removes the entry.
	Owner uint64 `cbor:"2,keyasint" json:"owner,string"`
	Home  uint32 `cbor:"3,keyasint" json:"home"`
}

// ObjectIndex is a cluster's index of object owners, a part of it, or a change to it.
type ObjectIndex struct {
	// SinceUnix is when objects began to get owners, in Unix seconds. Zero means not yet. A change can
	// only move it back.
	SinceUnix int64         `cbor:"1,keyasint,omitempty"`
	Owners    []ObjectOwner `cbor:"2,keyasint,omitempty"`
}

// IsZero reports whether the index has neither a start nor entries.
func (x ObjectIndex) IsZero() bool { return x.SinceUnix == 0 && len(x.Owners) == 0 }

// Validate returns an error if the start is negative, or there are more than limit entries.
func (x ObjectIndex) Validate(limit int) error {
	switch {
	case x.SinceUnix < 0:
		return fmt.Errorf("object owners: the start is %d, must not be negative", x.SinceUnix)
	case len(x.Owners) > limit:
		return fmt.Errorf("object owners: there are %d, must be at most %d", len(x.Owners), limit)
	}
	return nil
}

// MaySetObjectOwners reports whether the caller may change the index. It must have the permissions
// of a gateway, which reads all virtual keys and also leases credits.
func (g Grants) MaySetObjectOwners() bool {
	return g.MayReadObjectSecrets() && g.any(func(c *Client) bool { return len(c.Lease) > 0 })
}
