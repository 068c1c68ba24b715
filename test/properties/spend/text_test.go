package spend

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/tiktoken-go/tokenizer/codec"
)

// paragraph is a sample of prose, code, data or non-Latin text.
type paragraph struct {
	escaped string // the content of a JSON string
	tokens  int64  // by OpenAI's tokenizer
}

// paragraphs are tokenized once, so that the token count of a prompt is a multiplication.
var paragraphs = sync.OnceValue(func() (all []paragraph) {
	tokenizer := codec.NewO200kBase()
	for _, name := range must(filepath.Glob("testdata/text/*.txt")) {
		content := string(must(os.ReadFile(name)))
		quoted := must(json.Marshal(content))
		all = append(all,
			paragraph{string(quoted[1 : len(quoted)-1]), int64(must(tokenizer.Count(content)))})
	}
	return all
})

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// text is the content of a message.
type text struct {
	quoted string // a JSON string
	tokens int64  // that a model bills for the message
}

// drawText returns a unique text of about least to most tokens.
func drawText(rng *rand.Rand, a *api, least, most int64) text {
	const overhead = 8 // tokens of the heading and of the message's delimiters
	p := pick(rng, paragraphs()...)
	repeats := max(between(rng, least, most)/p.tokens, 1)
	return text{
		quoted: fmt.Sprintf(`"%09d: %s"`, rng.IntN(1e9), strings.Repeat(p.escaped, int(repeats))),
		tokens: (repeats*p.tokens + overhead) * a.tokenPercent / 100,
	}
}

// drawDenseText returns a unique text of about least to most bytes, for which any model bills half
// a token to a token per byte. Nothing in the text shows that.
func drawDenseText(rng *rand.Rand, least, most int64) text {
	const word = "lorem ipsum "
	content := fmt.Sprintf("%09d: %s", rng.IntN(1e9),
		strings.Repeat(word, int(between(rng, least, most))/len(word)))
	n := int64(len(content))
	return text{quoted: `"` + content + `"`, tokens: pick(rng, n, between(rng, n/2, n))}
}
