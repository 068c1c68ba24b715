package quote

import (
	"crypto/sha256"
	"fmt"
	"testing"
	"unicode"
)

func TestString(t *testing.T) {
	const text, want = "é\"\n\xff\U0001F600\U0001FAE9", `"é\"\n\xff😀\U0001fae9"`
	if got := String(text); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestEveryCharacterIsQuotedAsInGo126(t *testing.T) {
	// This is the same hash of the results of strconv.Quote in go1.26.8.
	const want = "43460c814caca9055af7a71b085e6205c04368606859e4e2f15c24e6cee19a0c"
	hash := sha256.New()
	for r := range rune(unicode.MaxRune + 1) {
		hash.Write([]byte(String(string(r))))
	}
	if got := fmt.Sprintf("%x", hash.Sum(nil)); got != want {
		t.Errorf("got the hash %s, want %s", got, want)
	}
}
