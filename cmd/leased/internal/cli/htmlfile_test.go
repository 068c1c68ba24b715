package cli

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
)

func TestHTMLFileReplacesOnlyHTML(t *testing.T) {
	for old, want := range map[string]string{
		"": "new", "<!doctype html>\n": "new", "<!DOCTYPE html>": "new", "\n<html lang=en>": "new",
		"GET /<html>": "GET /<html>", "\x1f\x8b": "\x1f\x8b",
	} {
		for _, name := range []string{"file", "link"} {
			dir := t.TempDir()
			file := filepath.Join(dir, "file")
			if err := errors.Join(os.WriteFile(file, []byte(old), 0o600),
				os.Symlink(file, filepath.Join(dir, "link"))); err != nil {
				t.Fatal(err)
			}
			h, err := CreateHTMLFile(filepath.Join(dir, name))
			err = errors.Join(err, h.Commit(func(w io.Writer) error {
				_, err := io.WriteString(w, "new")
				return err
			}))
			if got, _ := os.ReadFile(file); string(got) != want || (err != nil) != (want == old) {
				t.Errorf("%s with %q: got %q, %v; want %q", name, old, got, err, want)
			}
		}
	}
}
