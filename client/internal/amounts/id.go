package amounts

import (
	"encoding/binary"

	"github.com/leased-io/leased/budget"
)

const (
	// amountMarker starts a result of Join. No valid key or encoding of labels starts with it.
	amountMarker = 1
	amountPrefix = 1 + 8
)

// Join returns the id under which a client keeps its state for one amount of a key.
func Join(key string, amount budget.Credits) string {
	prefix := [amountPrefix]byte{amountMarker}
	binary.BigEndian.PutUint64(prefix[1:], uint64(amount))
	return string(prefix[:]) + key
}

// Split reverses Join. It returns any other key unchanged, and reports false.
func Split(joined string) (key string, amount budget.Credits, found bool) {
	if len(joined) < amountPrefix || joined[0] != amountMarker {
		return joined, 0, false
	}
	n := binary.BigEndian.Uint64([]byte(joined[1:amountPrefix]))
	return joined[amountPrefix:], budget.Credits(n), true
}
