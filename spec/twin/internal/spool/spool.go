// Package spool groups more records than fit in memory into partitions, in a temporary file.
package spool

import (
	"errors"
	"fmt"
	"iter"
	"os"
	"slices"
)

// maxBuffered is how many encoded bytes a Spool holds before it writes them out.
const maxBuffered = 2 << 20

// Spool holds records of a type of at most 256 bytes, without pointers. The zero value is empty,
// and creates no file while its records fit in memory. The first I/O error ends all iterations
// early, and Close returns it. It is not safe for concurrent use.
type Spool[T any] struct {
	partitions []*partition[T] // nil while empty
	buffered   int
	encoded    [maxEncoded]byte
	scratch    []byte
	file       *os.File
	size       int64 // of the file
	err        error
}

// partition is the records in its blocks, followed by those in its buffer.
type partition[T any] struct {
	blocks []block
	buffer []byte
	last   aligned[T]
}

// block is a range of the file.
type block struct{ offset, length int64 }

// Add appends a record to a partition. Partitions are numbered from 0, and should be dense.
func (s *Spool[T]) Add(number int, record *T) {
	for len(s.partitions) <= number {
		s.partitions = append(s.partitions, nil)
	}
	if s.partitions[number] == nil {
		s.partitions[number] = &partition[T]{}
	}
	p, next := s.partitions[number], aligned[T]{record: *record}
	encoded := encode(&s.encoded, &next, &p.last)
	p.buffer = append(p.buffer, encoded...)
	s.buffered += len(encoded)
	if s.buffered >= maxBuffered {
		s.flush()
	}
}

// Partitions returns the number of partitions, some of which may be empty.
func (s *Spool[T]) Partitions() int { return len(s.partitions) }

// Records yields the records of a partition in the order in which they were added. A record is
// valid until the next one is yielded, and must not be modified.
func (s *Spool[T]) Records(number int) iter.Seq[*T] {
	return func(yield func(*T) bool) {
		if number >= len(s.partitions) || s.partitions[number] == nil {
			return
		}
		p, last := s.partitions[number], new(aligned[T])
		for _, b := range p.blocks {
			if !s.read(b) || !decode(s.scratch, last, yield) {
				return
			}
		}
		decode(p.buffer, last, yield)
	}
}

// Close discards the records, and returns the first error that occurred.
func (s *Spool[T]) Close() error {
	err := s.err
	if s.file != nil {
		err = errors.Join(err, s.file.Close())
		_ = os.Remove(s.file.Name()) // it is mostly gone already: see flush
	}
	*s = Spool[T]{}
	if err != nil {
		return fmt.Errorf("temporary file (set TMPDIR to use another directory): %w", err)
	}
	return nil
}

// flush makes a block of each partition's buffer.
func (s *Spool[T]) flush() {
	if s.file == nil && s.err == nil {
		s.file, s.err = os.CreateTemp("", "leased-check-")
		if s.err == nil {
			// Where an open file can be removed, a killed process then leaves nothing behind.
			_ = os.Remove(s.file.Name())
		}
	}
	s.scratch, s.buffered = s.scratch[:0], 0
	for _, p := range s.partitions {
		if p != nil && len(p.buffer) > 0 {
			p.blocks = append(p.blocks, block{s.size, int64(len(p.buffer))})
			s.size += int64(len(p.buffer))
			s.scratch, p.buffer = append(s.scratch, p.buffer...), nil
		}
	}
	if s.err == nil {
		_, s.err = s.file.Write(s.scratch)
	}
}

// read reads a block into scratch, and reports whether that succeeded.
func (s *Spool[T]) read(b block) bool {
	if s.err == nil {
		s.scratch = slices.Grow(s.scratch[:0], int(b.length))[:b.length]
		_, s.err = s.file.ReadAt(s.scratch, b.offset)
	}
	return s.err == nil
}
