// Package spool groups more records than fit in memory into partitions, in a temporary file.
package spool

import (
	"errors"
	"fmt"
	"iter"
	"os"
	"slices"
	"unsafe"
)

// maxBuffered is how many bytes of records a Spool holds before it writes them out.
const maxBuffered = 4 << 20

// Spool holds records of a type without pointers, which it stores as they are laid out in memory.
// The zero value is empty, and creates no file while its records fit in memory. The first I/O error
// ends all iterations early, and Close returns it. It is not safe for concurrent use.
type Spool[T any] struct {
	blocks [][]block // by partition
	// pending are the records that have no block yet, and partitions says where each belongs.
	pending    []T
	partitions []int32
	grouped    []T // the records of the latest blocks
	file       *os.File
	written    int // records
	err        error
}

// block is consecutive records of one partition. Those from Spool.written on are in Spool.grouped.
type block struct{ first, n int }

// Add appends a record to a partition. Partitions are numbered from 0, and should be dense. Add
// must not be called once the spool has been read.
func (s *Spool[T]) Add(partition int, record *T) {
	s.pending, s.partitions = append(s.pending, *record), append(s.partitions, int32(partition))
	if len(s.pending)*int(unsafe.Sizeof(*record)) >= maxBuffered {
		s.group()
		s.write()
	}
}

// Partitions returns the number of partitions, some of which may be empty.
func (s *Spool[T]) Partitions() int {
	s.group()
	return len(s.blocks)
}

// Records yields the records of a partition in the order in which they were added. A pointer is
// valid until the next one is yielded.
func (s *Spool[T]) Records(partition int) iter.Seq[*T] {
	return func(yield func(*T) bool) {
		if partition >= s.Partitions() {
			return
		}
		for _, b := range s.blocks[partition] {
			records := s.read(b)
			for i := range records {
				if !yield(&records[i]) {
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
		_ = os.Remove(s.file.Name()) // it is mostly gone already: see write
	}
	*s = Spool[T]{}
	if err != nil {
		return fmt.Errorf("temporary file (set TMPDIR to use another directory): %w", err)
	}
	return nil
}

// group makes blocks of the pending records, by a counting sort.
func (s *Spool[T]) group() {
	if len(s.pending) == 0 {
		return
	}
	next := make([]int, slices.Max(s.partitions)+1)
	for _, p := range s.partitions {
		next[p]++
	}
	s.blocks = append(s.blocks, make([][]block, max(0, len(next)-len(s.blocks)))...)
	first := 0
	for p, n := range next {
		if n > 0 {
			s.blocks[p] = append(s.blocks[p], block{s.written + first, n})
		}
		next[p], first = first, first+n
	}
	s.grouped = slices.Grow(s.grouped[:0], first)[:first]
	for i, p := range s.partitions {
		s.grouped[next[p]] = s.pending[i]
		next[p]++
	}
	s.pending, s.partitions = s.pending[:0], s.partitions[:0]
}

func (s *Spool[T]) write() {
	if s.file == nil && s.err == nil {
		s.file, s.err = os.CreateTemp("", "leased-check-")
		if s.err == nil {
			// Where an open file can be removed, a killed process then leaves nothing behind.
			_ = os.Remove(s.file.Name())
		}
	}
	if s.err == nil {
		_, s.err = s.file.Write(bytesOf(s.grouped))
	}
	s.written += len(s.grouped)
}

// read returns the records of a block. It reuses the buffer of pending records, which is empty.
func (s *Spool[T]) read(b block) []T {
	if b.first >= s.written {
		return s.grouped[b.first-s.written:][:b.n]
	}
	records := s.pending[:b.n]
	if s.err == nil {
		_, s.err = s.file.ReadAt(bytesOf(records), int64(b.first)*int64(unsafe.Sizeof(records[0])))
	}
	if s.err != nil {
		return nil
	}
	return records
}

func bytesOf[T any](records []T) []byte {
	size := len(records) * int(unsafe.Sizeof(records[0]))
	//nolint:gosec // T has no pointers, and only this process reads the bytes back
	return unsafe.Slice((*byte)(unsafe.Pointer(unsafe.SliceData(records))), size)
}
