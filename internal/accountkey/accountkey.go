// Package accountkey derives the key of an account from the text that identifies a caller: a
// header, a token, a cookie, a host or an address. The front ends call it for each request, and
// tools call it to find the account of a caller whom an operator names.
//
// It has no state, and three invariants:
//
//   - Spellings that HTTP treats as equal have one key, which is that of the usual spelling.
//   - Every key is valid, and only Hash and Alternative return one that starts with "%". So no text
//     can name the account of a secret, or of another alternative.
//   - Keys are stored, so the key of a usual spelling must not change. sdk/keys.json has the test
//     vectors, which the Python library checks too.
package accountkey

import (
	"crypto/sha256"
	"encoding/hex"
	"strconv"
	"strings"

	"github.com/leased-io/leased/budget"
)

// Escape returns a valid key for any text, and different keys for different texts. The key is the
// text itself unless that is empty, too long, has control characters or starts with "%". Then it is
// Hash(text).
func Escape(text string) string {
	if !strings.HasPrefix(text, "%") && budget.ValidateKey(true, text) == nil {
		return text
	}
	return Hash(text)
}

// Hash returns a key that does not reveal a text: "%" and 128 bits of its SHA-256 hash, in hex.
func Hash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return "%" + hex.EncodeToString(sum[:16])
}

// Secret returns the key of a text that operators must not see: the hash of its plain key.
func Secret(text string) string { return Hash(Escape(text)) }

// APIKey returns the gateway's key for an LLM provider's API key, or "" if that is empty. The API
// key may have a scheme, as in Authorization.
func APIKey(token string) string {
	if token = strings.TrimPrefix(normalizeCredentials(trimSpace(token)), "Bearer "); token == "" {
		return ""
	}
	sum := sha256.Sum256([]byte(token))
	return "key-" + hex.EncodeToString(sum[:12])
}

var joinEscaper = strings.NewReplacer(`\`, `\\`, `|`, `\|`)

// Join returns the key that consists of several keys, separated by "|".
func Join(keys ...string) string {
	parts := make([]string, len(keys))
	for i, key := range keys {
		parts[i] = joinEscaper.Replace(key)
	}
	return Escape(strings.Join(parts, "|"))
}

// Alternative returns the key of a caller who is identified by the n-th of several sources, counted
// from 1. The first keeps its key, the second's starts with "%2:", and so on.
func Alternative(n int, key string) string {
	if n == 1 {
		return key
	}
	prefix := "%" + strconv.Itoa(n) + ":"
	if len(prefix)+len(key) > budget.MaxKeyLen {
		key = Hash(key)
	}
	return prefix + key
}

// whitespace is the optional whitespace of RFC 9110, section 5.6.3.
const whitespace = " \t"

func trimSpace(text string) string { return strings.Trim(text, whitespace) }

// percentDecode decodes each %XX once, and keeps a "%" that starts no such sequence.
func percentDecode(text string) string {
	if !strings.Contains(text, "%") {
		return text
	}
	decoded := make([]byte, 0, len(text))
	for i := 0; i < len(text); i++ {
		c := text[i]
		if c == '%' && i+2 < len(text) {
			if n, err := strconv.ParseUint(text[i+1:i+3], 16, 8); err == nil {
				c, i = byte(n), i+2
			}
		}
		decoded = append(decoded, c)
	}
	return string(decoded)
}
