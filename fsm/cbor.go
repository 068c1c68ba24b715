package fsm

import (
	"encoding/binary"
	"math"
	"unicode/utf8"

	"github.com/fxamacker/cbor/v2"

	"github.com/leased-io/leased/core/budget"
)

// Log entries, digests and snapshots are canonical CBOR (RFC 8949, section 4.2): equal values have
// equal bytes. The common ones are written and read by hand, which spares a look at their types.
// The bytes are the same, and everything else is left to the library.

// maxElements bounds the arrays that are read. The library's own bound is lower than what the state
// machine accepts. The longest array is that of an account's leased slots: at most one element for
// each slot.
const maxElements = max(int(budget.MaxSlotHolders), MaxCommands)

// The modes of the library. Encoding is deterministic. Decoding refuses unknown and repeated
// fields, tags and items of indefinite length, and lenient accepts all of these.
var (
	encoding = must(cbor.CoreDetEncOptions().EncMode())
	decoding = must(cbor.DecOptions{
		DupMapKey:         cbor.DupMapKeyEnforcedAPF,
		IndefLength:       cbor.IndefLengthForbidden,
		TagsMd:            cbor.TagsForbidden,
		ExtraReturnErrors: cbor.ExtraDecErrorUnknownField,
		MaxArrayElements:  maxElements,
	}.DecMode())
	lenient = must(cbor.DecOptions{MaxArrayElements: maxElements}.DecMode())
)

func must[T any](v T, err error) T {
	if err != nil {
		panic("fsm: " + err.Error())
	}
	return v
}

// The major types as they stand in the first byte of an item (RFC 8949, section 3), and the items
// true and null.
const (
	unsignedItem = 0 << 5
	negativeItem = 1 << 5
	bytesItem    = 2 << 5
	textItem     = 3 << 5
	arrayItem    = 4 << 5
	mapItem      = 5 << 5
	trueItem     = 7<<5 | 21
	nullItem     = 7<<5 | 22
)

// appendHead appends the first byte of an item and its number, in the shortest form.
func appendHead(b []byte, major byte, n uint64) []byte {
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

func appendInt(b []byte, n int64) []byte {
	if n < 0 {
		return appendHead(b, negativeItem, uint64(^n))
	}
	return appendHead(b, unsignedItem, uint64(n))
}

func appendText(b []byte, s string) []byte {
	return append(appendHead(b, textItem, uint64(len(s))), s...)
}

// appendPair appends a key and a number to the map that begins at start. It leaves both out if n is
// 0.
func appendPair(b []byte, start int, key byte, n uint64) []byte {
	if n == 0 {
		return b
	}
	b[start]++
	return appendHead(append(b, key), unsignedItem, n)
}

func appendIntPair(b []byte, start int, key byte, n int64) []byte {
	if n == 0 {
		return b
	}
	b[start]++
	return appendInt(append(b, key), n)
}

func appendFlag(b []byte, start int, key byte, set bool) []byte {
	if !set {
		return b
	}
	b[start]++
	return append(b, key, trueItem)
}

// appendOther appends an item that is not written by hand.
func appendOther(b []byte, v any) ([]byte, error) {
	rest, err := encoding.Marshal(v)
	return append(b, rest...), err
}

// reader reads items as they are written above. If it meets anything else, it sets other, and
// whatever it returns from then on means nothing. The bytes are then left to the library, which
// reads them or says what is wrong with them.
type reader struct {
	b     []byte // what is left to read
	other bool
}

// key takes the key of a map if it comes next.
func (r *reader) key(k byte) bool {
	if len(r.b) == 0 || r.b[0] != k {
		return false
	}
	r.b = r.b[1:]
	return true
}

// unsigned and signed take a key, which must come next, and the number after it.
func (r *reader) unsigned(key byte) uint64 {
	r.other = !r.key(key) || r.other
	return r.head(unsignedItem)
}

func (r *reader) signed(key byte) int64 {
	r.other = !r.key(key) || r.other
	return r.integer()
}

// integer takes a number of either sign.
func (r *reader) integer() int64 {
	if len(r.b) > 0 && r.b[0]>>5 == negativeItem>>5 {
		n := r.head(negativeItem)
		r.other = r.other || n > math.MaxInt64
		return ^int64(n)
	}
	n := r.head(unsignedItem)
	r.other = r.other || n > math.MaxInt64
	return int64(n)
}

func (r *reader) uint32() uint32 {
	n := r.head(unsignedItem)
	r.other = r.other || n > math.MaxUint32
	return uint32(n)
}

func (r *reader) text() string {
	n := r.head(textItem)
	if r.other || n > uint64(len(r.b)) {
		r.other = true
		return ""
	}
	text := string(r.b[:n])
	r.b = r.b[n:]
	r.other = r.other || !utf8.ValidString(text)
	return text
}

// length takes the head of an array, which must not be empty. Each element has at least one byte,
// so no memory is made for elements that are not there.
func (r *reader) length() int {
	n := r.head(arrayItem)
	if n == 0 || n > uint64(len(r.b)) {
		r.other = true
		return 0
	}
	return int(n)
}

// head takes the first byte of an item and its number.
func (r *reader) head(major byte) uint64 {
	if len(r.b) > 0 && r.b[0]-major < 24 {
		n := r.b[0] - major
		r.b = r.b[1:]
		return uint64(n)
	}
	return r.longHead(major)
}

// longHead takes a head whose number follows the first byte, and must be in the shortest form.
func (r *reader) longHead(major byte) uint64 {
	if len(r.b) == 0 || r.b[0]-major > 27 {
		r.other = true
		return 0
	}
	n := uint64(r.b[0] - major)
	size := 1 << (n - 24)
	if len(r.b) <= size {
		r.other = true
		return 0
	}
	b := r.b[1:]
	r.b = b[size:]
	least := uint64(24)
	switch size {
	case 1:
		n = uint64(b[0])
	case 2:
		n, least = uint64(binary.BigEndian.Uint16(b)), 1<<8
	case 4:
		n, least = uint64(binary.BigEndian.Uint32(b)), 1<<16
	default:
		n, least = binary.BigEndian.Uint64(b), 1<<32
	}
	r.other = r.other || n < least
	return n
}
