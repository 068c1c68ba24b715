package rpc

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestTokenFiles: a token is the same, whatever shell has saved it, and what is no token is refused
// without a word of it.
func TestTokenFiles(t *testing.T) {
	for text, want := range map[string]string{
		"leased_x\n":                      "leased_x",
		"\ufeffleased_x\r\n":              "leased_x",
		"\xff\xfel\x00_\x00\r\x00\n\x00":  "l_",
		"\xfe\xff\x00l\x00_\x00\n":        "l_",
		"":                                "",
		"secret one\n":                    "",
		strings.Repeat("secret", 100_000): "",
	} {
		file := filepath.Join(t.TempDir(), "token")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := readToken(file)
		if got != want || (err == nil) != (want != "") {
			t.Errorf("%.20q: got %q, %v", text, got, err)
		}
		if err != nil && strings.Contains(err.Error(), "secret") {
			t.Errorf("a token is told: %v", err)
		}
	}
}

// TestTokenText: a token from a variable was rejected for the newline that a secret store added.
func TestTokenText(t *testing.T) {
	for _, text := range []string{"leased_x\n", " leased_x\r\n", "\ufeffleased_x\t"} {
		if got, err := (Token{Text: text}).open(); err != nil || got.now() != "leased_x" {
			t.Errorf("%q: got %v", text, err)
		}
	}
	if _, err := (Token{Text: "\n"}).open(); err == nil {
		t.Error("a token of white space was accepted")
	}
}

// TestTokenRotation: a token file is followed through its symbolic link, and the previous token
// stays in use while the file is missing or empty.
func TestTokenRotation(t *testing.T) {
	dir := t.TempDir()
	link := filepath.Join(dir, "token")
	point := func(name, text string) {
		target := filepath.Join(dir, name)
		if err := errors.Join(os.WriteFile(target, []byte(text), 0o440),
			os.Symlink(target, link+".new"), os.Rename(link+".new", link)); err != nil {
			t.Fatal(err)
		}
	}
	point("1", "first\n")
	token, err := Token{File: link}.open()
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct{ name, text, want string }{
		{"2", "", "first"}, {"3", "next", "next"},
	} {
		if point(step.name, step.text); token.now() != step.want {
			t.Errorf("after %q: got %q, want %q", step.text, token.now(), step.want)
		}
	}
	if err := os.Remove(link); err != nil || token.now() != "next" {
		t.Errorf("without the file: got %q, %v", token.now(), err)
	}
}
