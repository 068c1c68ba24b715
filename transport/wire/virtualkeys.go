package wire

import (
	"fmt"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/transport/leasedv1"
)

// EncodeVirtualKey returns the message of a key, which shares the key's memory.
func EncodeVirtualKey(k *access.VirtualKey) *leasedv1.VirtualKey {
	return &leasedv1.VirtualKey{Name: k.Name, Hash: k.Hash[:], Labels: k.Labels, Models: k.Models,
		CreatedUnixSeconds: k.CreatedUnix, ExpiresUnixSeconds: k.ExpiresUnix,
		LowPriority: k.LowPriority, AllowFiles: k.AllowFiles, AllowBatches: k.AllowBatches}
}

// DecodeVirtualKey returns the key of a message, without validating it. It rejects a field of a
// later release, which might restrict the key.
func DecodeVirtualKey(in *leasedv1.VirtualKey) (access.VirtualKey, error) {
	if err := CheckKnown("virtual key", in); err != nil {
		return access.VirtualKey{}, err
	}
	hash, err := DecodeTokenHash("hash", in.GetHash())
	return access.VirtualKey{Name: in.GetName(), Hash: hash, Labels: in.GetLabels(),
		Models: in.GetModels(), CreatedUnix: in.GetCreatedUnixSeconds(),
		ExpiresUnix: in.GetExpiresUnixSeconds(), LowPriority: in.GetLowPriority(),
		AllowFiles: in.GetAllowFiles(), AllowBatches: in.GetAllowBatches()}, err
}

// DecodeTokenHash returns the hash in the named field.
func DecodeTokenHash(field string, in []byte) (hash access.TokenHash, err error) {
	if len(in) != len(hash) {
		return hash, fmt.Errorf("%s: has %d bytes, must have %d", field, len(in), len(hash))
	}
	return access.TokenHash(in), nil
}
