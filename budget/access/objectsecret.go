package access

import "fmt"

const (
	// ObjectSecretLen is the length of an ObjectSecret, in bytes.
	ObjectSecretLen = 32
	// MaxObjectSecrets bounds the secrets of a cluster. It has one, and gains another only if a
	// gateway connects to it before a backup is restored.
	MaxObjectSecrets = 64
)

// ObjectSecret is a random key with which LLM gateways encrypt the IDs of objects that are stored
// at providers (ADR 0046).
type ObjectSecret []byte

// Validate returns an error unless the secret has ObjectSecretLen bytes.
func (s ObjectSecret) Validate() error {
	if len(s) != ObjectSecretLen {
		return fmt.Errorf("object secret: has %d bytes, must have %d", len(s), ObjectSecretLen)
	}
	return nil
}

// ValidateObjectSecrets returns the first problem of a cluster's secrets, or nil.
func ValidateObjectSecrets(secrets []ObjectSecret) error {
	if len(secrets) > MaxObjectSecrets {
		return fmt.Errorf("object secrets: there are %d, must be at most %d",
			len(secrets), MaxObjectSecrets)
	}
	for _, s := range secrets {
		if err := s.Validate(); err != nil {
			return err
		}
	}
	return nil
}

// MayReadObjectSecrets reports whether the caller may read the secrets. They decrypt the IDs of all
// teams, so a scope with labels does not cover them.
func (g Grants) MayReadObjectSecrets() bool { return g.MayRead(VirtualKeys, nil) }
