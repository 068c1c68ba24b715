package yamlfile

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/leased-io/leased/internal/spelling"
)

// synonyms maps the words of other rate limiters to the names of fields and values. A name is
// suggested only where it is valid.
var synonyms = map[string]string{
	"limit": "amount", "max": "amount", "rate": "amount", "quota": "amount", "count": "amount",
	"period": "per", "window": "per", "interval": "per", "duration": "per", "unit": "per",
	"type": "kind", "algorithm": "kind", "strategy": "kind", "capacity": "burst",
	"timezone": "zone", "tz": "zone",
	"fixed": "window", "rolling": "sliding", "gcra": "bucket", "leaky": "bucket",
	"concurrent": "concurrency", "semaphore": "concurrency", "inflight": "concurrency",
	"hourly": "hour", "daily": "day", "weekly": "week", "monthly": "month", "dry": "shadow",
}

// suggest returns the name that an unknown word most likely means, or "". It tries a misspelling,
// then each part of the word: "token_bucket" means bucket, and "max_requests" means amount.
func suggest(word string, names []string) string {
	if name := spelling.Nearest(word, names); name != "" {
		return name
	}
	isSeparator := func(c rune) bool { return !unicode.IsLetter(c) }
	for part := range strings.FieldsFuncSeq(strings.ToLower(word), isSeparator) {
		for _, name := range [...]string{part, synonyms[part]} {
			if name != "" && slices.Contains(names, name) {
				return name
			}
		}
	}
	return ""
}

// templateField matches a key template with several labels and no quotes, such as {org}/{team}.
var templateField = regexp.MustCompile(`\bkey: +(\{\w{1,64}\}(?:[^\s{}]{1,64}\{\w{1,64}\}){1,7})`)

// unquotedTemplate returns what templateField finds in a line of text, or "". Lines count from 1.
func unquotedTemplate(text []byte, number int) string {
	for line := range bytes.Lines(text) {
		if number--; number != 0 {
			continue
		}
		if m := templateField.FindSubmatch(line); m != nil {
			return string(m[1])
		}
	}
	return ""
}

// OneOf lists names, which do not include word, and suggests the one that word may mean.
func OneOf(word string, names []string) string {
	all := strings.Join(names, ", ")
	if name := suggest(word, names); name != "" {
		return "did you mean " + name + "? Valid names: " + all
	}
	return "one of " + all
}
