package unreplicated

import (
	"encoding/hex"
	"sort"
)

// maxDigests is the number of entries whose running digests a node keeps: 24 bytes each, and
// several seconds of the busiest cluster's log.
const maxDigests = 1 << 14

// DigestHistory is a ring buffer of the running digests after the latest log entries. The zero
// value is empty. It is not safe for concurrent use.
type DigestHistory struct {
	ring   []indexedDigest // at most maxDigests
	oldest int             // position in ring
}

type indexedDigest struct {
	index  uint64
	digest [16]byte
}

// Add records the digest after an entry, whose index must be above all earlier ones.
func (h *DigestHistory) Add(index uint64, digest [16]byte) {
	d := indexedDigest{index, digest}
	if len(h.ring) < maxDigests {
		h.ring = append(h.ring, d)
		return
	}
	h.ring[h.oldest] = d
	h.oldest = (h.oldest + 1) % maxDigests
}

// nth returns the nth oldest digest.
func (h *DigestHistory) nth(n int) indexedDigest { return h.ring[(h.oldest+n)%len(h.ring)] }

// At returns the digest after the last entry up to index, in hex. Raft's own entries never reach
// the state machine, so the indexes have gaps, and a diverged replica may have them elsewhere.
func (h *DigestHistory) At(index uint64) (digest string, ok bool) {
	n := len(h.ring)
	if n == 0 || index < h.nth(0).index || index > h.nth(n-1).index {
		return "", false
	}
	found := h.nth(sort.Search(n, func(i int) bool { return h.nth(i).index > index }) - 1)
	return hex.EncodeToString(found.digest[:]), true
}

// Recent returns the index nearest to the given one that will stay in the history for at least
// maxDigests/2 more entries; 0 if the history is empty.
func (h *DigestHistory) Recent(index uint64) uint64 {
	n := len(h.ring)
	if n == 0 {
		return 0
	}
	return min(max(index, h.nth(max(0, n-maxDigests/2)).index), h.nth(n-1).index)
}
