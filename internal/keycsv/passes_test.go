//go:build !race

// These tests measure allocations, which the race detector multiplies.

package keycsv_test

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/leased-io/leased/internal/keycsv"
	"github.com/leased-io/leased/test/tier"
)

// rows returns a header and n rows with different keys, each with a note of the given length.
func rows(n, noteBytes int) string {
	var file strings.Builder
	file.WriteString("key,plan,notes\n")
	note := strings.Repeat("x", noteBytes)
	for i := range n {
		fmt.Fprintf(&file, "k%d,pro,%s\n", i, note)
	}
	return file.String()
}

// A file of this size is read several times, and a pipe needs a temporary file for that.
func TestLargeFilesAndPipes(t *testing.T) {
	tier.Long(t)
	const n = 60_000
	valid, dir := rows(n, 300), t.TempDir()
	t.Setenv("TMPDIR", dir)
	for lastRows, want := range map[string]string{
		"":                          "<nil>",
		"key,plan,notes\nk7,pro,\n": "<nil>",
		"k7,free,\n":                "line 9 has different settings for the same key",
		"other,gold,\n":             `60002:2: plan: "gold"`,
	} {
		path := filepath.Join(t.TempDir(), "keys.csv")
		if err := os.WriteFile(path, []byte(valid+lastRows), 0o600); err != nil {
			t.Fatal(err)
		}
		file, err := os.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		for _, source := range []io.Reader{file, strings.NewReader(valid + lastRows)} {
			got, err := keycsv.ReadFrom(source, tenants, keycsv.Options{})
			if !strings.Contains(fmt.Sprint(err), want) || err == nil && len(got.Keys) != n {
				t.Errorf("%T ending in %q: got %d keys, %v; want %s", source, lastRows, len(got.Keys),
					err, want)
			}
		}
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("temporary files are left: %v, %v", left, err)
	}
}

// All keys used to be in memory before they were counted, which took 1.2 GB.
func TestTooManyKeysAreRejectedInLittleMemory(t *testing.T) {
	tier.Long(t)
	path := filepath.Join(t.TempDir(), "keys.csv")
	if err := os.WriteFile(path, []byte(rows(keycsv.MaxKeys+1, 0)), 0o600); err != nil {
		t.Fatal(err)
	}
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err = keycsv.ReadFrom(file, tenants, keycsv.Options{})
	runtime.ReadMemStats(&after)
	if !strings.Contains(fmt.Sprint(err), "more than 4000000 keys") {
		t.Errorf("got %v", err)
	}
	if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 200<<20 {
		t.Errorf("allocated %d MiB, want at most 200", allocated>>20)
	}
}
