package usage

import (
	"math/bits"
	"slices"
)

// block holds pageLen consecutive values, none of which is negative.
type block = [pageLen]int64

// packed is a bit-packed list of integers with random access. All values of a block have the width
// of its largest one, so a block of width w takes w words, and a block of zeros takes none.
//
// Stored words never change, so a copy of the struct is a snapshot. The zero value is empty.
type packed struct {
	ends  []uint32 // for each block, the index after its last word
	words []uint32
}

const (
	wordBits  = 32
	wordBytes = 4
	maxWidth  = 63
)

// blocksFor returns the number of blocks that n values take.
func blocksFor(n int) int { return (n + pageLen - 1) / pageLen }

// blocks returns the number of blocks. P may be nil.
func (p *packed) blocks() int {
	if p == nil {
		return 0
	}
	return len(p.ends)
}

// wordsOf returns the words of block b.
func (p *packed) wordsOf(b uint) []uint32 {
	if b == 0 {
		return p.words[:p.ends[0]]
	}
	return p.words[p.ends[b-1]:p.ends[b]]
}

// at returns value i, which must be in a block of the list.
func (p *packed) at(i int32) int64 {
	return extract(p.wordsOf(uint(i)/pageLen), uint(i)%pageLen)
}

// extract returns value i of the words of a block.
func extract(words []uint32, i uint) int64 {
	width := uint(len(words))
	if width == 0 {
		return 0
	}
	k, shift := i*width/wordBits, i*width%wordBits
	v := uint64(words[k]) >> shift
	for n := wordBits - shift; n < width; n += wordBits {
		k++
		v |= uint64(words[k]) << n
	}
	return int64(v & (1<<width - 1))
}

// block returns block b, or zeros if the list is shorter. P may be nil.
func (p *packed) block(b int) (values block) {
	if b < p.blocks() {
		unpack(p.wordsOf(uint(b)), &values)
	}
	return values
}

// unpack is extract for all values, with a fast path for narrow ones.
func unpack(words []uint32, values *block) {
	width := uint(len(words))
	if width == 0 || width > wordBits {
		for i := range values {
			values[i] = extract(words, uint(i))
		}
		return
	}
	var buffer uint64
	var buffered uint
	for i := range values {
		if buffered < width {
			buffer, buffered, words = buffer|uint64(words[0])<<buffered, buffered+wordBits, words[1:]
		}
		values[i] = int64(buffer & (1<<width - 1))
		buffer, buffered = buffer>>width, buffered-width
	}
}

// push appends a block.
func (p *packed) push(values *block) {
	var all int64
	for _, v := range values {
		all |= v
	}
	var buffer [maxWidth + 2]uint32
	width := uint(bits.Len64(uint64(all)))
	for i, v := range values {
		k, shift := uint(i)*width/wordBits, uint(i)*width%wordBits
		low := uint64(v) << shift
		buffer[k] |= uint32(low)
		buffer[k+1] |= uint32(low >> wordBits)
		buffer[k+2] |= uint32(uint64(v) >> (2*wordBits - shift))
	}
	p.pushWords(buffer[:width])
}

// pushWords appends a block that is already packed.
func (p *packed) pushWords(words []uint32) {
	p.words = append(p.words, words...)
	p.ends = append(p.ends, uint32(len(p.words)))
}

// extend appends the values from index n to end, to a list of n values.
func (p *packed) extend(n, end int, value func(i int) int64) {
	values := p.block(n / pageLen)
	if last := n / pageLen; last < p.blocks() { // Clip makes push copy what a snapshot may share
		p.words = slices.Clip(p.words[:len(p.words)-len(p.wordsOf(uint(last)))])
		p.ends = slices.Clip(p.ends[:last])
	}
	for i := n; i < end; i++ {
		if values[i%pageLen] = value(i); (i+1)%pageLen == 0 || i+1 == end {
			p.push(&values)
			values = block{}
		}
	}
}

// trim releases spare capacity.
func (p *packed) trim() { p.ends, p.words = slices.Clone(p.ends), slices.Clone(p.words) }
