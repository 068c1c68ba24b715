package admission

import (
	"strings"

	"github.com/leased-io/leased/internal/accountkey"
)

// KeyLabel is the label that a plain key stands for.
const KeyLabel = "key"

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
	hash := ":" + accountkey.Hash(text)[1:13]
	return prefix + clean[:min(len(clean), max(0, maxLen-len(prefix)-len(hash)))] + hash
}
