package unreplicated

import (
	"encoding/hex"
	"math"
	"testing"
)

// TestDigestHistory fills the ring more than once with entries whose indexes have gaps.
func TestDigestHistory(t *testing.T) {
	var h DigestHistory
	if _, ok := h.At(0); ok || h.Recent(5) != 0 {
		t.Fatal("an empty history has a digest")
	}
	const entries = 2*maxDigests + 100
	digests := map[uint64]string{}
	for index := uint64(2); index <= 2*entries; index += 2 {
		digest := [16]byte{byte(index), byte(index >> 8), byte(index >> 16)}
		h.Add(index, digest)
		digests[index] = hex.EncodeToString(digest[:])
	}
	const first, last = 2 * (entries - maxDigests + 1), 2 * entries
	for index := uint64(0); index <= last+2; index++ {
		want := digests[index-index%2]
		if index < first || index > last {
			want = ""
		}
		if got, ok := h.At(index); got != want || ok != (want != "") {
			t.Fatalf("At(%d): got %q, %t, want %q", index, got, ok, want)
		}
	}
	for index, want := range map[uint64]uint64{
		0: first + maxDigests, last - 7: last - 7, math.MaxUint64: last,
	} {
		if got := h.Recent(index); got != want {
			t.Errorf("Recent(%d): got %d, want %d", index, got, want)
		}
	}
}
