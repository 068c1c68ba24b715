// Package tokens counts the tokens in a text with an embedded copy of the tokenizer that OpenAI's
// models have used since GPT-4o:
//
//	provider.Count = tokens.Count
//
// It adds 7 MB to the binary, and uses the same amount of memory after the first count.
package tokens

import (
	"sync"

	"github.com/tiktoken-go/tokenizer/codec"
)

var vocabulary = sync.OnceValue(codec.NewO200kBase)

// bytesPerToken is what English text has, where nothing better is known.
const bytesPerToken = 4

// Count returns the number of tokens in a text, which may be truncated in the middle of a
// character. The first call takes a few tenths of a second, and later calls about one microsecond
// per byte. It is safe for concurrent use.
func Count(text string) (n int) {
	defer func() {
		if recover() != nil { // a text that cannot be counted is no reason to fail a call
			n = len(text) / bytesPerToken
		}
	}()
	n, err := vocabulary().Count(text)
	if err != nil {
		return len(text) / bytesPerToken
	}
	return n
}
