package spool

import (
	"encoding/binary"
	"math/bits"
	"unsafe"
)

// A record is stored as its difference from the partition's previous one: a bit mask of the words
// that differ, and then each difference as a varint. That takes about a fifth of the space.

const (
	maskBytes  = 4
	maxEncoded = maskBytes + 8*maskBytes*binary.MaxVarintLen64
)

// encode writes a record into a buffer, and returns the part that it has used.
func encode[T any](buffer *[maxEncoded]byte, record, previous *T) []byte {
	mask, n, before := uint32(0), maskBytes, wordsOf(previous)
	for i, word := range wordsOf(record) {
		if word != before[i] {
			mask |= 1 << i
			n += binary.PutVarint(buffer[n:], word-before[i])
		}
	}
	binary.LittleEndian.PutUint32(buffer[:], mask)
	return buffer[:n]
}

// decode yields the records that follow record, and reports whether yield wants more.
func decode[T any](data []byte, record *T, yield func(*T) bool) bool {
	for words := wordsOf(record); len(data) > 0; {
		mask := binary.LittleEndian.Uint32(data)
		for data = data[maskBytes:]; mask != 0; mask &= mask - 1 {
			difference, n := binary.Varint(data)
			words[bits.TrailingZeros32(mask)] += difference
			data = data[n:]
		}
		if !yield(record) {
			return false
		}
	}
	return true
}

func wordsOf[T any](record *T) []int64 {
	//nolint:gosec // T has no pointers, and only this process reads the words back
	return unsafe.Slice((*int64)(unsafe.Pointer(record)), unsafe.Sizeof(*record)/8)
}
