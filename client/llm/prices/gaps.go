package prices

import (
	"iter"
	"regexp"

	"github.com/leased-io/leased/client/llm/dialect"
)

// options are the tiers, tools and media with their own price, and the models that offer them.
var options = []struct {
	models *regexp.Regexp
	usage  dialect.Usage
}{
	{regexp.MustCompile(`^(gpt-(4[.o]|[5-9])|o\d|gemini-)`), dialect.Usage{Tier: "priority"}},
	{regexp.MustCompile(`^(gpt-[5-9]|o[3-9]|gemini-)`), dialect.Usage{Tier: "flex"}},
	{regexp.MustCompile(`^claude-opus`), dialect.Usage{Tier: "fast"}},
	{regexp.MustCompile(`^claude`), dialect.Usage{Region: "us"}},
	{regexp.MustCompile(`^gemini-`), dialect.Usage{OtherTools: "google_maps"}},
	{regexp.MustCompile(`(anthropic|amazon)\.`), dialect.Usage{OtherTools: "guardrail"}},
	{regexp.MustCompile(`^gemini-|audio|realtime`), dialect.Usage{Input: 1, AudioInput: 1}},
	{regexp.MustCompile(`audio|realtime`), dialect.Usage{Output: 1, AudioOutput: 1}},
	{regexp.MustCompile(`^gemini-.*-image`), dialect.Usage{Output: 1, ImageOutput: 1}},
	{regexp.MustCompile(`dall-e|imagen|gpt-image`), dialect.Usage{Images: 1}},
	{regexp.MustCompile(`sora|veo-`), dialect.Usage{VideoSeconds: 1}},
	{regexp.MustCompile(`tts`), dialect.Usage{Characters: 1}},
	{regexp.MustCompile(`whisper|transcribe`), dialect.Usage{Seconds: 1}},
}

// specialized matches the models that have no tiers and tools.
var specialized = regexp.MustCompile(`embed|tts|transcribe|audio|realtime|image|search`)

// Gaps yields the name of an entry and a field, for each tier, tool and medium that the model is
// likely to offer and that Check would reject. The order is not defined.
func (t *Table) Gaps() iter.Seq2[string, string] {
	return func(yield func(name, field string) bool) {
		for name := range t.names() {
			for _, o := range options {
				u := o.usage
				if !o.models.MatchString(name) ||
					specialized.MatchString(name) && (u.Tier != "" || u.OtherTools != "") {
					continue
				}
				if _, field := t.missing(t.find(name), name, &u); field != "" && !yield(name, field) {
					return
				}
			}
		}
	}
}

// names returns the names of the entries that apply to the table's deployment.
func (t *Table) names() map[string]bool {
	names := map[string]bool{}
	for _, c := range [...]catalog{t.catalogs[t.deployment], t.catalogs[""]} {
		for name := range c.exact {
			names[name] = true
		}
		for _, p := range c.patterns {
			names[p.prefix+"*"] = true
		}
	}
	return names
}
