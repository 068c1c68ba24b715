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

// record is of the largest size. Its first word is its number.
type record [32]int64

// numbered returns a record with constant words, and words whose differences overflow.
func numbered(i int64) *record {
	r := record{0: i, 1: 7}
	for w := 2; w < len(r); w++ {
		r[w] = i * int64(w) * 0x5851f42d4c957f2d
	}
	return &r
}

// perBuffer records fit a spool's memory, and twice as many do not.
const perBuffer = 6000

// fill adds n numbered records to partitions 0, 2 and 4, and returns the numbers in each partition.
func fill(s *spool.Spool[record], n int) map[int][]int64 {
	numbers := map[int][]int64{}
	for i := range n {
		p := i * i % 7 &^ 1
		s.Add(p, numbered(int64(i)))
		numbers[p] = append(numbers[p], int64(i))
	}
	return numbers
}

func TestRecordsKeepTheirOrder(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	for _, n := range []int{0, 10, perBuffer, 4 * perBuffer} {
		var s spool.Spool[record]
		want := fill(&s, n)
		for _, p := range []int{4, 0, 1, 2, 0, 99} {
			var got []int64
			for r := range s.Records(p) {
				if *r != *numbered(r[0]) {
					t.Fatalf("record %d of %d is %v", r[0], n, r)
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

// On 32-bit systems, most of the checker's records end within a word.
func TestRecordOfAnySize(t *testing.T) {
	var s spool.Spool[[3]int32]
	want, got := [][3]int32{{1, 2, 3}, {1, 2, -4}}, [][3]int32{}
	for i := range want {
		s.Add(0, &want[i])
	}
	for r := range s.Records(0) {
		got = append(got, *r)
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestUnusableTemporaryDirectory(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "missing")
	t.Setenv("TMPDIR", dir)
	var s spool.Spool[record]
	fill(&s, perBuffer)
	if err := s.Close(); err != nil {
		t.Errorf("records that fit in memory: %v", err)
	}
	fill(&s, 2*perBuffer)
	for r := range s.Records(0) {
		t.Fatalf("got record %d, although earlier ones could not be written", r[0])
	}
	err := s.Close()
	if !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), "set TMPDIR") ||
		!strings.Contains(err.Error(), dir) {
		t.Errorf("got %v, want an error that names TMPDIR and %s", err, dir)
	}
}
