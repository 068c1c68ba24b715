package admission

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"github.com/leased-io/leased/core/budget"
)

// KeyLabel is the label that a plain key stands for.
const KeyLabel = "key"

// EscapeKey returns a valid key for any text, and different keys for different texts. The key is
// the text itself unless that is empty, too long, has control characters or starts with "%". Then
// it is HashKey(text).
func EscapeKey(text string) string {
	if !strings.HasPrefix(text, "%") && budget.ValidateKey(true, text) == nil {
		return text
	}
	return HashKey(text)
}

// HashKey returns a key that does not reveal a text: "%" and 128 bits of its SHA-256 hash, in hex.
func HashKey(text string) string {
	sum := sha256.Sum256([]byte(text))
	return "%" + hex.EncodeToString(sum[:16])
}

// BudgetName returns prefix followed by a text, as a valid budget name. If the text has to be
// changed or shortened for that, the name ends with a hash of it.
func BudgetName(prefix, text string) string {
	const maxLen = 80 // leaves room for the suffix of an inline limit
	clean := strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' ||
			strings.ContainsRune("._-", r) {
			return r
		}
		return '_'
	}, text)
	if clean == text && text != "" && len(prefix)+len(text) <= maxLen {
		return prefix + text
	}
	hash := ":" + HashKey(text)[1:13]
	return prefix + clean[:min(len(clean), max(0, maxLen-len(prefix)-len(hash)))] + hash
}
