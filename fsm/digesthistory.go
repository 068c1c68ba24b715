package fsm

import (
	"encoding/hex"
	"sort"
)

// maxDigests is for how many entries a replica remembers the running digest: 24 bytes each, and
// several seconds of the busiest cluster's log.
const maxDigests = 1 << 14

// digestHistory is a ring buffer of the running digests after the latest entries. It is not part of
// the replicated state.
type digestHistory struct {
	ring   []indexedDigest // at most maxDigests
	oldest int             // position in ring
}

type indexedDigest struct {
	index  uint64
	digest [digestSize]byte
}

// add records the digest of s, whose index must be above all earlier ones.
func (h *digestHistory) add(s *State) {
	d := indexedDigest{s.index, s.digest}
	if len(h.ring) < maxDigests {
		h.ring = append(h.ring, d)
		return
	}
	h.ring[h.oldest] = d
	h.oldest = (h.oldest + 1) % maxDigests
}

// reset forgets everything but the digest of s, which was read from a snapshot.
func (h *digestHistory) reset(s *State) {
	h.ring, h.oldest = h.ring[:0], 0
	h.add(s)
}

// nth returns the nth oldest digest.
func (h *digestHistory) nth(n int) indexedDigest { return h.ring[(h.oldest+n)%len(h.ring)] }

// at returns the digest after the last entry up to index. Raft's own entries never reach the state
// machine, so the indexes have gaps, and a replica that has diverged may have them elsewhere.
func (h *digestHistory) at(index uint64) (digest string, ok bool) {
	n := len(h.ring)
	if n == 0 || index < h.nth(0).index || index > h.nth(n-1).index {
		return "", false
	}
	found := h.nth(sort.Search(n, func(i int) bool { return h.nth(i).index > index }) - 1)
	return hex.EncodeToString(found.digest[:]), true
}

// recent returns the index nearest to the given one that will stay in the history for at least
// maxDigests/2 more entries; 0 if the history is empty.
func (h *digestHistory) recent(index uint64) uint64 {
	n := len(h.ring)
	if n == 0 {
		return 0
	}
	return min(max(index, h.nth(max(0, n-maxDigests/2)).index), h.nth(n-1).index)
}
