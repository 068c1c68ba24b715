package spool

import (
	"encoding/binary"
	"math/bits"
	"sync/atomic"
	"unsafe"
)

// A record is stored as its difference from the partition's previous one: a bit mask of the words
// that differ, and then each difference as a varint. That takes about a fifth of the space.

const (
	maskBytes  = 4
	maxWords   = 8 * maskBytes
	maxEncoded = maskBytes + maxWords*binary.MaxVarintLen64
)

// aligned pads a record to whole words, which an int64 alone does not on 32-bit systems.
type aligned[T any] struct {
	_      [0]atomic.Int64
	record T
}

func (a *aligned[T]) words() []int64 {
	if unsafe.Sizeof(*a) > 8*maxWords {
		panic("spool: the record type is too large")
	}
	//nolint:gosec // T has no pointers, and only this process reads the words back
	return unsafe.Slice((*int64)(unsafe.Pointer(a)), unsafe.Sizeof(*a)/8)
}

// encode writes next into a buffer, and returns the part that it has used. It copies next to last.
func encode[T any](buffer *[maxEncoded]byte, next, last *aligned[T]) []byte {
	mask, n, before := uint32(0), maskBytes, last.words()
	for i, word := range next.words() {
		if word != before[i] {
			mask |= 1 << i
			n += binary.PutVarint(buffer[n:], word-before[i])
			before[i] = word
		}
	}
	binary.LittleEndian.PutUint32(buffer[:], mask)
	return buffer[:n]
}

// decode yields the records that follow last, and reports whether yield wants more.
func decode[T any](data []byte, last *aligned[T], yield func(*T) bool) bool {
	for words := last.words(); len(data) > 0; {
		mask := binary.LittleEndian.Uint32(data)
		for data = data[maskBytes:]; mask != 0; mask &= mask - 1 {
			difference, n := binary.Varint(data)
			words[bits.TrailingZeros32(mask)] += difference
			data = data[n:]
		}
		if !yield(&last.record) {
			return false
		}
	}
	return true
}
