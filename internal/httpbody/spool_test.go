package httpbody

import (
	"errors"
	"io"
	"os"
	"strings"
	"testing"
)

func TestSpool(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	for _, want := range []string{"small", strings.Repeat("abc", maxInMemory/3+2)} {
		body := io.NopCloser(strings.NewReader(want))
		second, err := Spool(&body, int64(len(want)))
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range []io.Reader{second, body} {
			if got, err := io.ReadAll(r); string(got) != want {
				t.Errorf("got %d bytes, %v; want %d", len(got), err, len(want))
			}
		}
		_ = body.Close()
		body = io.NopCloser(strings.NewReader(want))
		if _, err := Spool(&body, int64(len(want))-1); !errors.Is(err, ErrTooLarge) {
			t.Errorf("got %v, want ErrTooLarge", err)
		}
		_ = body.Close()
	}
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Errorf("temporary files remain: %v", left)
	}
}
