package spool_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/leased-io/leased/spec/twin/internal/spool"
)

// record takes 4 KiB, so perBuffer of them fill a spool's memory.
type record [512]int64

const perBuffer = 1024

// fill adds n numbered records to partitions 0, 2 and 4, and returns the numbers in each partition.
func fill(s *spool.Spool[record], n int) map[int][]int64 {
	numbers := map[int][]int64{}
	for i := range n {
		p := i * i % 7 &^ 1
		s.Add(p, &record{0: int64(i), 511: int64(-i)})
		numbers[p] = append(numbers[p], int64(i))
	}
	return numbers
}

func TestRecordsKeepTheirOrder(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	for _, n := range []int{0, 10, perBuffer - 1, perBuffer, perBuffer + 1, 3*perBuffer + 10} {
		var s spool.Spool[record]
		want := fill(&s, n)
		for _, p := range []int{4, 0, 1, 2, 0, 99} {
			var got []int64
			for r := range s.Records(p) {
				if r[511] != -r[0] {
					t.Fatalf("record %d of %d ends with %d", r[0], n, r[511])
				}
				got = append(got, r[0])
			}
			if !slices.Equal(got, want[p]) {
				t.Errorf("partition %d of %d records: got %v, want %v", p, n, got, want[p])
			}
		}
		if got, want := s.Partitions(), min(n, 5); got != want {
			t.Errorf("%d records: got %d partitions, want %d", n, got, want)
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("the temporary directory has %v, error %v", left, err)
	}
}

func TestUnusableTemporaryDirectory(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "missing")
	t.Setenv("TMPDIR", dir)
	var s spool.Spool[record]
	fill(&s, perBuffer-1)
	if err := s.Close(); err != nil {
		t.Errorf("records that fit in memory: %v", err)
	}
	fill(&s, 2*perBuffer+10)
	for r := range s.Records(0) {
		if r[0] < 2*perBuffer {
			t.Fatalf("got record %d, which could not be written", r[0])
		}
	}
	err := s.Close()
	if !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), "set TMPDIR") ||
		!strings.Contains(err.Error(), dir) {
		t.Errorf("got %v, want an error that names TMPDIR and %s", err, dir)
	}
}
