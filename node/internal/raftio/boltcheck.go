package raftio

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"math"
	"os"
)

// Version 2 of bbolt's file format, which uses the machine's byte order.
const (
	boltMagic   = 0xED0CDAED
	boltVersion = 2

	boltPageHeaderLen   = 16 // id (8 bytes), type (2), element count (2), overflow pages (4)
	boltElementLen      = 16
	boltBucketHeaderLen = 16 // root page (8), sequence (8)
	boltMetaLen         = 64

	boltBranchPage   = 0x01
	boltLeafPage     = 0x02
	boltFreelistPage = 0x10
	boltBucketFlag   = 0x01

	boltMinPageSize = 1 << 10
	boltMaxPageSize = 1 << 24
	// boltMaxDepth bounds the recursion. A branch has at least two children.
	boltMaxDepth = 64
)

var native = binary.NativeEndian

type boltMeta struct {
	Magic, Version, PageSize, Flags                 uint32
	Root, Sequence, Freelist, Pages, TxID, Checksum uint64
}

// boltCheck reads a bbolt file without trusting it. bbolt's own check cannot be used: it follows
// unchecked offsets through a memory map, in a goroutine whose panic nothing can recover, and Open
// runs it to rebuild the free list.
type boltCheck struct {
	file  *os.File
	meta  boltMeta
	used  []bool // by page id
	visit func(bucket string, key, value []byte) error
}

// checkBolt verifies the structure of a bbolt file with top-level buckets. It calls visit for each
// bucket with a nil key, and then for the bucket's keys in order. lostMeta is set if one of the two
// meta pages is invalid, so that the last transaction may be lost.
func checkBolt(
	path string, visit func(bucket string, key, value []byte) error,
) (lostMeta bool, err error) {
	file, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return false, err
	}
	c := boltCheck{file: file, visit: visit}
	if lostMeta, err = c.readMetas(); err != nil {
		return false, err
	}
	if size := uint64(info.Size()); size/uint64(c.meta.PageSize) < c.meta.Pages {
		return false, fmt.Errorf("it is truncated: it has %d of %d bytes",
			size, c.meta.Pages*uint64(c.meta.PageSize))
	}
	c.used = make([]bool, c.meta.Pages)
	if err := c.walk(c.meta.Root, boltRange{}, c.bucket); err != nil {
		return false, err
	}
	return lostMeta, c.checkFreelist()
}

// readMetas chooses the meta page that bbolt would.
func (c *boltCheck) readMetas() (lostOne bool, err error) {
	first, firstValid := c.readMeta(0)
	for size := uint32(boltMinPageSize); size <= boltMaxPageSize; size *= 2 {
		if firstValid && size != first.PageSize {
			continue
		}
		if second, valid := c.readMeta(size); valid && second.PageSize == size {
			if c.meta = second; firstValid && first.TxID >= second.TxID {
				c.meta = first
			}
			return !firstValid, nil
		}
	}
	if c.meta = first; !firstValid {
		return true, errors.New("it has no valid meta page")
	}
	return true, nil
}

func (c *boltCheck) readMeta(offset uint32) (m boltMeta, valid bool) {
	data := make([]byte, boltMetaLen)
	if _, err := c.file.ReadAt(data, int64(offset)+boltPageHeaderLen); err != nil {
		return m, false
	}
	sum := fnv.New64a()
	_, _ = sum.Write(data[:boltMetaLen-8]) // a hash never fails
	_, err := binary.Decode(data, native, &m)
	return m, err == nil && m.Magic == boltMagic && m.Version == boltVersion &&
		m.Checksum == sum.Sum64() && m.PageSize >= boltMinPageSize
}

// claim fails if a page does not exist or is referenced a second time.
func (c *boltCheck) claim(id uint64) error {
	if id < 2 || id >= c.meta.Pages || c.used[id] {
		return fmt.Errorf("it has an invalid reference to page %d", id)
	}
	c.used[id] = true
	return nil
}

// readPage claims and reads a page with its overflow pages.
func (c *boltCheck) readPage(id uint64) ([]byte, error) {
	if err := c.claim(id); err != nil {
		return nil, err
	}
	size := uint64(c.meta.PageSize)
	page := make([]byte, size)
	if _, err := c.file.ReadAt(page, int64(id*size)); err != nil {
		return nil, err
	}
	if native.Uint64(page) != id {
		return nil, fmt.Errorf("page %d has an invalid header", id)
	}
	overflow := uint64(native.Uint32(page[12:]))
	for i := range overflow {
		if err := c.claim(id + 1 + i); err != nil {
			return nil, err
		}
	}
	page = append(page, make([]byte, overflow*size)...)
	_, err := c.file.ReadAt(page[size:], int64((id+1)*size))
	return page, err
}

// boltRange is the place of a page in its tree: its keys are in [low, high). Nil is unbounded.
type boltRange struct {
	low, high []byte
	depth     int
}

// boltElement is a key with a value in a leaf page, or with a child in a branch page.
type boltElement struct {
	key, value []byte
	flags      uint32
	child      uint64
}

// walk calls leaf for each element of the tree below a page.
func (c *boltCheck) walk(id uint64, keys boltRange, leaf func(boltElement) error) error {
	page, err := c.readPage(id)
	if err != nil {
		return err
	}
	elements, isLeaf, ok := parseBoltPage(page, keys)
	if !ok || keys.depth > boltMaxDepth {
		return fmt.Errorf("page %d is corrupt", id)
	}
	for i, e := range elements {
		below := boltRange{e.key, keys.high, keys.depth + 1}
		if i+1 < len(elements) {
			below.high = elements[i+1].key
		}
		if isLeaf {
			err = leaf(e)
		} else {
			err = c.walk(e.child, below, leaf)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// parseBoltPage returns the elements of a branch or leaf page. bbolt writes their keys and values
// in order and without gaps, which exposes a damaged count, offset or length.
func parseBoltPage(page []byte, keys boltRange) (elements []boltElement, isLeaf, ok bool) {
	if len(page) < boltPageHeaderLen {
		return nil, false, false
	}
	kind, count := native.Uint16(page[8:]), uint64(native.Uint16(page[10:]))
	next := boltPageHeaderLen + count*boltElementLen
	isLeaf = kind == boltLeafPage
	if next > uint64(len(page)) || !isLeaf && (kind != boltBranchPage || count == 0) {
		return nil, false, false
	}
	for i := range count {
		at := boltPageHeaderLen + i*boltElementLen
		field := func(n uint64) uint64 { return uint64(native.Uint32(page[at+4*n:])) }
		e := boltElement{child: native.Uint64(page[at+8:])}
		offset, keyLen, valueLen := field(0), field(1), uint64(0)
		if isLeaf {
			e.flags, offset, keyLen, valueLen = uint32(field(0)), field(1), field(2), field(3)
		}
		if at+offset != next || keyLen == 0 || next+keyLen+valueLen > uint64(len(page)) {
			return nil, false, false
		}
		e.key, e.value = page[next:][:keyLen], page[next+keyLen:][:valueLen]
		next += keyLen + valueLen
		if bytes.Compare(e.key, keys.low) < 0 ||
			keys.high != nil && bytes.Compare(e.key, keys.high) >= 0 ||
			i > 0 && bytes.Compare(e.key, elements[i-1].key) <= 0 {
			return nil, false, false
		}
		elements = append(elements, e)
	}
	return elements, isLeaf, true
}

// bucket walks the bucket that an element of the root describes.
func (c *boltCheck) bucket(b boltElement) error {
	name := string(b.key)
	corrupt := fmt.Errorf("bucket %.32q is corrupt", name)
	if b.flags != boltBucketFlag || len(b.value) < boltBucketHeaderLen {
		return corrupt
	}
	if err := c.visit(name, nil, nil); err != nil {
		return err
	}
	leaf := func(e boltElement) error {
		if e.flags != 0 {
			return corrupt
		}
		return c.visit(name, e.key, e.value)
	}
	if root := native.Uint64(b.value); root != 0 {
		return c.walk(root, boltRange{}, leaf)
	}
	inline := b.value[boltBucketHeaderLen:]
	elements, isLeaf, ok := parseBoltPage(inline, boltRange{})
	if !ok || !isLeaf || native.Uint64(inline) != 0 ||
		len(elements) == 0 && len(inline) > boltPageHeaderLen {
		return corrupt
	}
	for _, e := range elements {
		if err := leaf(e); err != nil {
			return err
		}
	}
	return nil
}

// checkFreelist verifies that no page of a stored free list is in use.
func (c *boltCheck) checkFreelist() error {
	if c.meta.Freelist == math.MaxUint64 { // not stored
		return nil
	}
	page, err := c.readPage(c.meta.Freelist)
	if err != nil {
		return err
	}
	count, ids := uint64(native.Uint16(page[10:])), page[boltPageHeaderLen:]
	if count == math.MaxUint16 { // the count did not fit the header
		count, ids = native.Uint64(ids), ids[8:]
	}
	if native.Uint16(page[8:]) != boltFreelistPage || count > uint64(len(ids)/8) {
		return fmt.Errorf("page %d is corrupt", c.meta.Freelist)
	}
	for i := range count {
		if err := c.claim(native.Uint64(ids[8*i:])); err != nil {
			return err
		}
	}
	return nil
}
