package wire

import (
	"crypto/sha256"
	"encoding/binary"
)

// ClaimSetID returns the field set of a ReportClaimsRequest, which identifies sorted claims.
func ClaimSetID(sorted []uint64) uint64 {
	data := make([]byte, 0, 8*len(sorted))
	for _, claim := range sorted {
		data = binary.BigEndian.AppendUint64(data, claim)
	}
	sum := sha256.Sum256(data)
	return binary.BigEndian.Uint64(sum[:])
}
