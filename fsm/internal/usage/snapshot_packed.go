package usage

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/leased-io/leased/fsm/internal/codec"
)

// This file has the parts of a snapshot that exist from cluster version 9.
//
// A packed list is a sequence of byte strings, each with at most chunkLen blocks. A block is its
// width in one byte, and that many little-endian words.
//
// IDs differ between replicas, so a snapshot numbers the keys of a dictionary in the order of their
// first reference. A list of references is a packed list of the zigzag-encoded differences between
// each number and the successor of the one before, so that consecutive numbers take no bits.

func (p *packed) write(w *codec.Writer) error {
	for start := 0; start < p.blocks(); start += chunkLen {
		end := min(p.blocks(), start+chunkLen)
		words := int(p.ends[end-1]-p.ends[start]) + len(p.wordsOf(uint(start)))
		b := codec.AppendHead(w.Buffer(), codec.Bytes, uint64(end-start+words*wordBytes))
		for i := start; i < end; i++ {
			words := p.wordsOf(uint(i))
			b = append(b, byte(len(words)))
			for _, word := range words {
				b = binary.LittleEndian.AppendUint32(b, word)
			}
		}
		if err := w.WriteItem(b); err != nil {
			return err
		}
	}
	return nil
}

// readPacked reads a list of a number of blocks. It returns nil if there are none.
func readPacked(in *codec.Reader, blocks int) (*packed, error) {
	if blocks <= 0 {
		return nil, nil //nolint:nilnil // nil is the empty list
	}
	p := &packed{}
	for p.blocks() < blocks {
		var chunk []byte
		if err := in.Decode(&chunk); err != nil {
			return nil, err
		}
		for len(chunk) > 0 {
			var words [maxWidth]uint32
			width := int(chunk[0])
			if width > maxWidth || len(chunk) <= width*wordBytes || p.blocks() == blocks {
				return nil, errors.New("a packed list is malformed")
			}
			for i := range width {
				words[i] = binary.LittleEndian.Uint32(chunk[1+i*wordBytes:])
			}
			p.pushWords(words[:width])
			chunk = chunk[1+width*wordBytes:]
		}
	}
	p.trim()
	return p, nil
}

// references returns every list of references to the history's dictionary, in snapshot order.
func (h *history) references() (lists []*idList) {
	for i := range h.dropped {
		lists = append(lists, &h.dropped[i])
	}
	for _, d := range h.days {
		if d.keys.interned != nil {
			lists = append(lists, &d.keys.interned.idList)
		}
	}
	return lists
}

// numbering numbers the keys of a dictionary for a snapshot.
type numbering struct {
	ids     []int32 // by number
	numbers []int32 // by ID, plus 1
}

func newNumbering(texts keyTexts, lists []*idList) numbering {
	n := numbering{make([]int32, 0, len(texts)*groupLen), make([]int32, len(texts)*groupLen)}
	for _, l := range lists {
		for i := range int32(l.n) {
			if id := l.id(i); n.numbers[id] == 0 {
				n.ids = append(n.ids, id)
				n.numbers[id] = int32(len(n.ids))
			}
		}
	}
	return n
}

// write writes a list of references.
func (n numbering) write(w *codec.Writer, l *idList) error {
	var deltas packed
	var previous int32
	deltas.extend(0, l.n, func(i int) int64 {
		number := n.numbers[l.id(int32(i))]
		delta := int64(number - previous - 1)
		previous = number
		return delta<<1 ^ delta>>63
	})
	return deltas.write(w)
}

// readDictionary reads n keys, whose IDs become their numbers. Each has one reference too many,
// which finishRestore removes. It returns nil if there are none.
func readDictionary(in *codec.Reader, n int) (*dictionary, error) {
	if n <= 0 {
		return nil, nil //nolint:nilnil // nil is the empty dictionary
	}
	dict := &dictionary{}
	if err := readChunks(in, n, func(key string) { dict.retain(key) }); err != nil {
		return nil, err
	}
	if dict.flush(); dict.keys != n {
		return nil, fmt.Errorf("the dictionary has %d distinct keys, and %d are counted", dict.keys, n)
	}
	return dict, nil
}

// finishRestore ends the restore of a dictionary, which may be nil.
func (k *dictionary) finishRestore() {
	for id := int32(0); k != nil && int(id) < k.keys; id++ {
		*k.refs(id)--
	}
}

// readReferences reads a list of n references to a dictionary that is being restored.
func readReferences(in *codec.Reader, dict *dictionary, n int) (l idList, err error) {
	if n <= 0 || dict == nil {
		return l, fmt.Errorf("a list of %d keys is empty, or has no dictionary", n)
	}
	deltas, err := readPacked(in, blocksFor(n))
	if deltas == nil {
		return l, cmp.Or(err, fmt.Errorf("%d keys are too many", n))
	}
	id := int64(-1)
	l.ids.extend(0, n, func(i int) int64 {
		delta := deltas.at(int32(i))
		if id += 1 + (delta>>1 ^ -(delta & 1)); id < 0 || id >= int64(dict.keys) {
			id, err = 0, fmt.Errorf("key %d is not in the dictionary", id)
		}
		*dict.refs(int32(id))++
		return id
	})
	l.n = n
	return l, err
}
