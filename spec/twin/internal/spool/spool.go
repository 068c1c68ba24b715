// Package spool groups more records than fit in memory into partitions, in a temporary file.
package spool

import (
	"bufio"
	"errors"
	"fmt"
	"iter"
	"maps"
	"os"
	"slices"
	"unsafe"
)

// maxBuffered is how many bytes of records a Spool holds before it writes them out.
const maxBuffered = 8 << 20

// Spool holds records of a type without pointers, which it stores as they are laid out in memory.
// The zero value is empty, and creates no file while its records fit in memory. The first I/O error
// ends all iterations early, and Close returns it. It is not safe for concurrent use.
type Spool[T any] struct {
	partitions map[uint64]*partition[T]
	buffered   int // records
	file       *os.File
	size       int64
	err        error
}

type partition[T any] struct {
	blocks []block // in the file
	tail   []T
}

type block struct {
	offset  int64
	records int
}

// Add appends a record to a partition.
func (s *Spool[T]) Add(key uint64, record *T) {
	p := s.partitions[key]
	if p == nil {
		if s.partitions == nil {
			s.partitions = map[uint64]*partition[T]{}
		}
		p = &partition[T]{}
		s.partitions[key] = p
	}
	p.tail = append(p.tail, *record)
	s.buffered++
	if s.buffered*int(unsafe.Sizeof(*record)) >= maxBuffered {
		s.flush()
	}
}

// Keys returns the keys of the partitions in ascending order.
func (s *Spool[T]) Keys() []uint64 { return slices.Sorted(maps.Keys(s.partitions)) }

// Records yields the records of a partition in the order in which they were added. A pointer is
// valid until the next one is yielded.
func (s *Spool[T]) Records(key uint64) iter.Seq[*T] {
	return func(yield func(*T) bool) {
		p := s.partitions[key]
		if p == nil {
			return
		}
		var buffer []T
		for i := 0; i <= len(p.blocks) && s.err == nil; i++ {
			records := p.tail
			if i < len(p.blocks) {
				buffer = s.read(buffer, p.blocks[i])
				records = buffer
			}
			for j := range records {
				if !yield(&records[j]) {
					return
				}
			}
		}
	}
}

// Close discards the records, and returns the first error that occurred.
func (s *Spool[T]) Close() error {
	err := s.err
	if s.file != nil {
		err = errors.Join(err, s.file.Close())
		_ = os.Remove(s.file.Name()) // see create
	}
	*s = Spool[T]{}
	if err != nil {
		return fmt.Errorf("temporary file (set TMPDIR to use another directory): %w", err)
	}
	return nil
}

func (s *Spool[T]) flush() {
	if s.file == nil && s.err == nil {
		s.file, s.err = create()
	}
	w := bufio.NewWriterSize(s.file, 1<<18)
	for _, p := range s.partitions {
		if len(p.tail) > 0 && s.err == nil {
			p.blocks = append(p.blocks, block{s.size, len(p.tail)})
			n, err := w.Write(bytesOf(p.tail))
			s.size, s.err = s.size+int64(n), err
		}
		// A partition that has gone quiet must not keep its buffer.
		if len(p.tail) < cap(p.tail)/4 {
			p.tail = nil
		}
		p.tail = p.tail[:0]
	}
	if s.err == nil {
		s.err = w.Flush()
	}
	s.buffered = 0
}

// create returns a temporary file. Where an open file can be removed, it is, so that a killed
// process leaves nothing behind.
func create() (*os.File, error) {
	f, err := os.CreateTemp("", "leased-check-")
	if err == nil {
		_ = os.Remove(f.Name())
	}
	return f, err
}

func (s *Spool[T]) read(buffer []T, b block) []T {
	buffer = slices.Grow(buffer[:0], b.records)[:b.records]
	_, s.err = s.file.ReadAt(bytesOf(buffer), b.offset)
	if s.err != nil {
		return nil
	}
	return buffer
}

func bytesOf[T any](records []T) []byte {
	size := len(records) * int(unsafe.Sizeof(records[0]))
	//nolint:gosec // T has no pointers, and only this process reads the bytes back
	return unsafe.Slice((*byte)(unsafe.Pointer(unsafe.SliceData(records))), size)
}
