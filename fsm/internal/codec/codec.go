// Package codec encodes and decodes the CBOR of log entries, digests and snapshots.
//
// It owns the encoding options and the buffers of snapshot streams; the layout of each item belongs
// to the caller. All output is canonical (RFC 8949, section 4.2), so equal values have equal bytes.
// The Append functions and Parser are a fast path that avoids reflection for the most frequent
// items: they must produce the same bytes as Marshal, and the same values as Unmarshal.
//
// Package fsm and its components are the callers.
package codec

import (
	"encoding/binary"

	"github.com/fxamacker/cbor/v2"

	"github.com/leased-io/leased/budget"
)

// MaxElements bounds the length of a decoded array. The library's default is lower than what the
// state machine accepts: its longest array, an account's leased slots, has one element per slot.
const MaxElements = int(budget.MaxSlotHolders)

var (
	encMode    = must(cbor.CoreDetEncOptions().EncMode())
	strictMode = must(cbor.DecOptions{
		DupMapKey:         cbor.DupMapKeyEnforcedAPF,
		IndefLength:       cbor.IndefLengthForbidden,
		TagsMd:            cbor.TagsForbidden,
		ExtraReturnErrors: cbor.ExtraDecErrorUnknownField,
		MaxArrayElements:  MaxElements,
	}.DecMode())
	lenientMode = must(cbor.DecOptions{MaxArrayElements: MaxElements}.DecMode())
)

func must[T any](v T, err error) T {
	if err != nil {
		panic("codec: " + err.Error())
	}
	return v
}

// Marshal returns the canonical encoding of v.
func Marshal(v any) ([]byte, error) { return encMode.Marshal(v) }

// Unmarshal decodes exactly one item into v. It rejects unknown and duplicate fields, tags, and
// items of indefinite length.
func Unmarshal(b []byte, v any) error { return strictMode.Unmarshal(b, v) }

// The major types, as they appear in the first byte of an item (RFC 8949, section 3), and the
// simple values true and null. Map+n is the head of a map of n fields, for n below 24.
const (
	Uint     = 0 << 5
	negative = 1 << 5
	Bytes    = 2 << 5
	text     = 3 << 5
	Array    = 4 << 5
	Map      = 5 << 5
	True     = 7<<5 | 21
	Null     = 7<<5 | 22
)

// AppendHead appends the head of an item, its major type and its argument n, in the shortest form.
func AppendHead(b []byte, major byte, n uint64) []byte {
	switch {
	case n < 24:
		return append(b, major|byte(n))
	case n < 1<<8:
		return append(b, major|24, byte(n))
	case n < 1<<16:
		return binary.BigEndian.AppendUint16(append(b, major|25), uint16(n))
	case n < 1<<32:
		return binary.BigEndian.AppendUint32(append(b, major|26), uint32(n))
	default:
		return binary.BigEndian.AppendUint64(append(b, major|27), n)
	}
}

// AppendUint appends an unsigned integer.
func AppendUint(b []byte, n uint64) []byte { return AppendHead(b, Uint, n) }

// AppendInt appends a signed integer.
func AppendInt(b []byte, n int64) []byte {
	if n < 0 {
		return AppendHead(b, negative, uint64(^n))
	}
	return AppendHead(b, Uint, uint64(n))
}

// AppendText appends a text string.
func AppendText(b []byte, s string) []byte {
	return append(AppendHead(b, text, uint64(len(s))), s...)
}

// AppendUintField appends a field to the map whose head is b[start], and increments the map's
// length. It omits the field if n is 0. The key and the length must stay below 24.
func AppendUintField(b []byte, start int, key byte, n uint64) []byte {
	if n == 0 {
		return b
	}
	b[start]++
	return AppendHead(append(b, key), Uint, n)
}

// AppendIntField is AppendUintField for a signed integer.
func AppendIntField(b []byte, start int, key byte, n int64) []byte {
	if n == 0 {
		return b
	}
	b[start]++
	return AppendInt(append(b, key), n)
}

// AppendBoolField is AppendUintField for a boolean. It omits the field if v is false.
func AppendBoolField(b []byte, start int, key byte, v bool) []byte {
	if !v {
		return b
	}
	b[start]++
	return append(b, key, True)
}

// AppendBytesField is AppendUintField for a byte string. It omits the field if v is empty.
func AppendBytesField(b []byte, start int, key byte, v []byte) []byte {
	if len(v) == 0 {
		return b
	}
	b[start]++
	return append(AppendHead(append(b, key), Bytes, uint64(len(v))), v...)
}

// AppendValue appends Marshal(v), for an item that has no fast path.
func AppendValue(b []byte, v any) ([]byte, error) {
	item, err := encMode.Marshal(v)
	return append(b, item...), err
}
