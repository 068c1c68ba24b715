package trafficlog

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

const firstSecond = 1741944413

// numbered returns a table of n requests with their numbers, and its records in the same order.
func numbered(n int, second func(i int) int) (text string, records []string) {
	rows := []byte("time,n\n")
	for i := range n {
		at := time.Unix(firstSecond+int64(second(i)), 0).UTC().Format(time.RFC3339)
		rows, records = fmt.Appendf(rows, "%s,%d\n", at, i), append(records, fmt.Sprint(at, "|", i))
	}
	return string(rows), records
}

func sortByTime(records []string) {
	slices.SortStableFunc(records, func(a, b string) int {
		return strings.Compare(a[:len(t0)], b[:len(t0)])
	})
}

// TestFilesAreMergedLikeAStableSort reads rotated and overlapping logs, each locally out of order.
// One of them has a time far in the future, which must not delay its other lines.
func TestFilesAreMergedLikeAStableSort(t *testing.T) {
	var paths, want []string
	dir := t.TempDir()
	write := func(text string) {
		paths = append(paths, filepath.Join(dir, fmt.Sprint("access.log.", 9-len(paths))))
		must(0, os.WriteFile(paths[len(paths)-1], []byte(text), 0o600))
	}
	for _, start := range []int{0, 100, 500} {
		text, records := numbered(2000, func(i int) int {
			if start == 0 && i == batchRecords-1 {
				return 1e7
			}
			return start + i/4 + i*7919%13
		})
		write(gzipped(text))
		want = append(want, records...)
	}
	write("")
	sortByTime(want)
	for range 2 {
		slices.Reverse(paths)
		r := must(Open(paths, nil, Options{SortBuffer: 300}))
		if got, err := readAll(r, "n"); err != nil || !slices.Equal(got, want) {
			t.Errorf("got %d records, %v, %+v; want %d in order", len(got), err, r.Summary(), len(want))
		}
		if read, total := r.Progress(); read != total || total == 0 {
			t.Errorf("read %d of %d bytes", read, total)
		}
	}
	_, err := Open(append(paths, paths[0]), nil, Options{})
	if !strings.Contains(fmt.Sprint(err), "listed twice") {
		t.Errorf("got %v, want an error for a repeated file", err)
	}
}

func TestDisorderBeyondTheBuffer(t *testing.T) {
	for want, second := range map[string]func(int) int{
		"1001: " + errLate.cause: func(i int) int { return i % 999 },
		errUnsorted.cause:        func(i int) int { return i % 500 },
		errNewestFirst.cause:     func(i int) int { return -i },
	} {
		text, _ := numbered(1000, second)
		if got := result(text, "n", Options{SortBuffer: 50}); !strings.Contains(got, want) {
			t.Errorf("got %.200s, want %s", got, want)
		}
	}
}

func TestNewestFirstReversesEqualTimes(t *testing.T) {
	text, want := numbered(20, func(i int) int { return -i / 3 })
	slices.Reverse(want)
	if got := result(text, "n", Options{}); got != strings.Join(want, "\n") {
		t.Errorf("got %s, want %s", got, want)
	}
}
