package fsm

import (
	"math"
	"testing"
)

// TestDigestHistory fills the ring more than once with entries whose indexes have gaps.
func TestDigestHistory(t *testing.T) {
	var h digestHistory
	if _, ok := h.at(0); ok || h.recent(5) != 0 {
		t.Fatal("an empty history has a digest")
	}
	const entries = 2*maxDigests + 100
	s, digests := New(nil), map[uint64]string{}
	for index := uint64(2); index <= 2*entries; index += 2 {
		s.Apply(index, 1, Entry{Open: true})
		h.add(s)
		digests[index] = s.Digest()
	}
	const first, last = 2 * (entries - maxDigests + 1), 2 * entries
	for index := uint64(0); index <= last+2; index++ {
		want := digests[index-index%2]
		if index < first || index > last {
			want = ""
		}
		if got, ok := h.at(index); got != want || ok != (want != "") {
			t.Fatalf("at(%d): got %q, %t, want %q", index, got, ok, want)
		}
	}
	for index, want := range map[uint64]uint64{
		0: first + maxDigests, last - 7: last - 7, math.MaxUint64: last,
	} {
		if got := h.recent(index); got != want {
			t.Errorf("recent(%d): got %d, want %d", index, got, want)
		}
	}
	h.reset(s)
	if got, _ := h.at(last); got != s.Digest() || h.recent(0) != last {
		t.Errorf("after a reset: got %q, from index %d", got, h.recent(0))
	}
}
