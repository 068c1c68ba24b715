package keyname

import (
	"cmp"
	"encoding/base64"
	"regexp"
	"slices"
	"strings"

	"github.com/leased-io/leased/internal/accountkey"
)

// MaxSecret bounds a secret in bytes. Proxies accept no longer header by default.
const MaxSecret = 16 << 10

// hashPattern matches the results of accountkey.Hash and accountkey.APIKey.
var hashPattern = regexp.MustCompile(`^(%[0-9a-f]{32}|key-[0-9a-f]{24})$`)

// IsHash reports whether a key is the hash of a secret.
func IsHash(key string) bool { return hashPattern.MatchString(key) }

// withoutHeaderName returns the value of a pasted Authorization header, or else the text.
func withoutHeaderName(text string) string {
	text = strings.TrimSpace(text)
	if name, value, ok := strings.Cut(text, ":"); ok && strings.EqualFold(name, "Authorization") {
		return strings.TrimSpace(value)
	}
	return text
}

// IsCredential reports whether a text is recognizable as an Authorization header or its value.
func IsCredential(text string) bool {
	value := withoutHeaderName(text)
	words := strings.Fields(value)
	switch {
	case value != strings.TrimSpace(text):
		return value != ""
	case len(words) != 2:
		return false
	case strings.EqualFold(words[0], "Basic"): // but not "Basic plan"
		decoded, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(words[1], "="))
		return err == nil && strings.Contains(string(decoded), ":")
	}
	return strings.EqualFold(words[0], "Bearer")
}

// Hashes returns the keys of a secret as a bearer token, as the value of a header or a cookie, and
// as an API key of the gateway. The source secret:Authorization hashes the header's key again.
func Hashes(secret string) []string {
	value := withoutHeaderName(secret)
	likely := accountkey.Secret(value)
	if token, err := accountkey.BearerToken(value); err == nil && token != "" {
		value, likely = token, accountkey.Bearer(token)
	} else if strings.ContainsAny(value, " \t") { // another scheme
		header := accountkey.Header("Authorization", value)
		return distinct([]string{header, accountkey.Secret(value), accountkey.Hash(header)})
	}
	bearer := accountkey.Bearer(value)
	keys := []string{likely, bearer, accountkey.Secret(value), accountkey.Cookie(value),
		accountkey.APIKey(value), accountkey.Hash(bearer)}
	if escaped := accountkey.Escape(value); escaped != value { // header:NAME hashes a long value
		keys = append(keys, escaped)
	}
	return distinct(keys)
}

// ParseSecret interprets a token, an API key, a cookie's value or an Authorization header.
func ParseSecret(secret string) Name { return ofHashes(Hashes(secret)) }

// Conceal returns a text that does not reveal a secret, and that Parse reads as ParseSecret reads
// the secret. A bearer token has the same result with and without its scheme.
func Conceal(secret string) string {
	token, _ := accountkey.BearerToken(withoutHeaderName(secret)) // empty after an error
	return strings.Join(Hashes(cmp.Or(token, secret)), " ")
}

func parseConcealed(text string) (Name, bool) {
	words := strings.Fields(text)
	if len(words) < 2 || slices.ContainsFunc(words, func(w string) bool { return !IsHash(w) }) {
		return Name{}, false
	}
	return ofHashes(words), true
}

func ofHashes(hashes []string) Name {
	n := Name{Kind: Secret}
	for _, hash := range hashes {
		if strings.HasPrefix(hash, "%") {
			n.Keys = append(n.Keys, inAlternatives(hash)...)
		} else { // the gateway has no alternatives
			n.Keys = append(n.Keys, hash)
		}
	}
	return n
}
