package prices

import (
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/llm/dialect"
)

const example = `
prices:
  - {model: small, input: 0.15, output: 0.60, cache_read: 0.075}
  - {model: "small-*", input: 1, output: 1}
  - {model: "small-2*", input: 2, output: 2}
  - {model: voice, input: 4, output: 16, audio_input: 32, audio_output: 64}
  - {model: free, input: 0, output: 0}
  - {model: speech, audio_minute: 0.006}
  - model: large
    input: 3
    output: 15
    cache_read: 0.30
    cache_write: 3.75
    cache_write_1h: 6
    web_search: 0.01
    context_window: 1_000_000
    max_output: 64000
    tiers:
      priority: {input: 6, output: 30}
      flex: {multiplier: 0.5, long_context: {input: 1, output: 1}}
    long_context: {above: 200_000, input: 6, output: 22.50, cache_read: 0.60}
`

func TestMicrodollars(t *testing.T) {
	table, err := Parse("prices.yaml", []byte(example))
	if err != nil {
		t.Fatal(err)
	}
	if got := table.Limits("large"); got.Input != 1e6 || got.Output != 64000 {
		t.Errorf("got the limits %v, want 1000000 and 64000", got)
	}
	const most = math.MaxInt64
	for _, c := range []struct {
		model string
		usage dialect.Usage
		want  int64
	}{
		{"small", dialect.Usage{Requests: 1}, 0},
		{"small", dialect.Usage{Input: 1e6, Output: 1e6, CacheRead: 1e6}, 825_000},
		{"small", dialect.Usage{Input: 1, Output: 1, CacheRead: 1}, 1}, // rounded up once
		{"small", dialect.Usage{CacheWrite: 1000}, 150},                // defaults to the input price
		{"small", dialect.Usage{Input: -1e6, Output: 10}, 6},
		{"small-1", dialect.Usage{Input: 5}, 5},
		{"small-2026", dialect.Usage{Input: 5}, 10},
		{"free", dialect.Usage{Input: most, Output: most}, 0},
		{"small-1", dialect.Usage{Input: 5, AudioInput: 2, CacheWrite: 4, CacheWriteHour: 3}, 9},
		{"voice", dialect.Usage{Input: 11, AudioInput: 10, Output: 3, AudioOutput: 2}, 468},
		{"large", dialect.Usage{CacheWrite: 104, CacheWriteHour: 100, WebSearches: 2}, 20_615},
		{"small-1", dialect.Usage{Input: 5, Output: 3,
			Delegated: dialect.Delegated{Model: "large", Input: 2, Output: 1}}, 26},
		{"small-1", dialect.Usage{Input: 5, Delegated: dialect.Delegated{Model: "new", Input: 2}}, 5},
		// Omitted prices of long_context were those of uncached input.
		{"large", dialect.Usage{CacheWrite: 1e6, CacheWriteHour: 1e6}, 12e6},
		{"large", dialect.Usage{CacheRead: 1000, Tier: "priority"}, 600},
		{"large", dialect.Usage{CacheRead: 1e6, Tier: "priority"}, 1_200_000},
		{"large", dialect.Usage{CacheRead: 1e6, Tier: "flex"}, 100_000},
		{"speech", dialect.Usage{Seconds: 61}, 6100},
		{"large", dialect.Usage{Input: 1e5, CacheRead: 1e5, Output: 10}, 330_150},
		{"large", dialect.Usage{Input: 1e5, CacheRead: 1e5, CacheWrite: 1, Output: 10}, 660_233},
		{"large", dialect.Usage{Input: most, CacheRead: most, Output: most}, int64(budget.MaxAmount)},
	} {
		if got, err := table.Microdollars(c.model, c.usage); got != c.want || err != nil {
			t.Errorf("%s, %+v: got %d, %v, want %d", c.model, c.usage, got, err, c.want)
		}
	}
	for _, name := range []string{"", "smal", "smaller", "large-mini", "Large",
		"ft:large:a::b", "host/free", "free-2411"} {
		_, err := table.Microdollars(name, dialect.Usage{})
		if err == nil || !strings.Contains(err.Error(), fmt.Sprintf("%q", name)) {
			t.Errorf("%q: got %v, want an error that names the model", name, err)
		}
	}
}

func TestAgainstBigRationals(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		var texts [5]any
		var counts [5]int64
		sum := new(big.Rat)
		for i, per := range []int64{1e6, 1e6, 1e6, 1e6, 60} {
			price := random.Int64N(1e12) >> random.IntN(40)
			texts[i] = fmt.Sprintf("%d.%06d", price/1e6, price%1e6)
			counts[i] = random.Int64() >> min(random.IntN(200), 40)
			sum.Add(sum, new(big.Rat).Mul(big.NewRat(counts[i], per), big.NewRat(price, 1)))
		}
		file := fmt.Sprintf("prices: [{model: m, input: %s, output: %s, cache_read: %s, "+
			"cache_write: %s, audio_minute: %s}]", texts[:]...)
		table, err := Parse("prices.yaml", []byte(file))
		if err != nil {
			t.Fatal(err)
		}
		want := new(big.Int).Div(new(big.Int).Neg(sum.Num()), sum.Denom())
		if want.Neg(want); want.Cmp(big.NewInt(int64(budget.MaxAmount))) > 0 {
			want.SetInt64(int64(budget.MaxAmount))
		}
		got, _ := table.Microdollars("m", dialect.Usage{Input: counts[0], Output: counts[1],
			CacheRead: counts[2], CacheWrite: counts[3], Seconds: counts[4]})
		if got != want.Int64() {
			t.Fatalf("%s, counts %v: got %d, want %d", file, counts, got, want)
		}
	}
}

func TestInvalidFiles(t *testing.T) {
	const good = "model: m, input: 1, output: 1"
	for entry, want := range map[string]string{
		"model: m, input: 1":                         "prices[0].output",
		"model: m, cache_read: 1, audio_minute: 1":   "prices[0].input",
		"input: 1, output: 1":                        "prices[0].model",
		`model: "", input: 1, output: 1`:             "a model name",
		`model: "a*b", input: 1, output: 1`:          "a prefix followed by *",
		good + "}, {" + good:                         "each model at most once",
		good + ", cache_reed: 1":                     "did you mean cache_read",
		good + ", input: 2":                          "each field at most once",
		good + ", cache_read: -1":                    "dollars per million tokens",
		good + ", cache_read: 2.5e-06":               "2.5e-06",
		good + ", cache_read: 0.0000025":             "at most 6 decimals",
		good + ", cache_read: 1000000":               "below 1000000",
		good + ", cache_read: $2":                    "such as 2.50",
		good + ", cache_read: .nan":                  "prices[0].cache_read",
		good + ", cache_read: null":                  "prices[0].cache_read",
		good + ", cache_read: 2,50":                  "50",
		good + ", audio_minute: free":                "dollars per minute",
		"tools: {a: 1}}, {tools: {b: 1}":             "one entry without a model",
		good + ", max_output: 0":                     "a number of tokens",
		good + ", long_context: 5":                   "a mapping",
		good + ", long_context: {above: 1}":          "long_context.input",
		good + ", long_context: {input: 1}":          "long_context.above",
		good + ", long_context: {above: 0}":          "long_context.above",
		good + ", long_context: {above: [1], x: 1}":  "long_context.above",
		good + ", long_context: {above: '', x: 1}":   "long_context.above",
		good + ", long_context: {above: 200k, x: 1}": "long_context.above",

		good + ", tiers: {flex: {}}":                     "tiers.flex.input",
		good + ", tiers: {flex: 0.5}":                    "a mapping",
		good + ", tiers: {Flex: {multiplier: 1}}":        "lower-case",
		good + ", tiers: {auto: {multiplier: 1}}":        "the standard prices",
		good + ", tiers: {a: {long_context: {}}}":        "has long_context itself",
		good + ", regions: {us: {}}":                     "regions.us.multiplier",
		good + ", web_search: 1, tools: {web_search: 1}": "either",
		good + ", image: {}":                             "dollars per image",
		good + ", image: {1x1/hd: 1}":                    "hd/1024x1024",
	} {
		_, err := Parse("prices.yaml", []byte("prices: [{"+entry+"}]"))
		if err == nil || !strings.Contains(err.Error(), want) ||
			!strings.HasPrefix(err.Error(), "prices.yaml:1:") {
			t.Errorf("%s: got %v, want an error with a position and %q", entry, err, want)
		}
	}
}

func TestLoad(t *testing.T) {
	path := filepath.Join(t.TempDir(), "prices.yaml")
	if _, err := Load(path); err == nil || !strings.Contains(err.Error(), path) {
		t.Errorf("a missing file: got %v", err)
	}
	for content, valid := range map[string]bool{
		example: true, "": false, "prices: []": false,
		example + strings.Repeat("#", maxFileBytes): false,
	} {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Load(path); (err == nil) != valid {
			t.Errorf("%d bytes: got %v, want valid = %t", len(content), err, valid)
		}
	}
}

// Every spelling of a model, and every tool of each model, needed its own price.
func TestNamesAndSharedTools(t *testing.T) {
	table, err := Parse("prices.yaml", []byte(`prices:
  - {model: gpt, input: 1, output: 0, tools: {maps: 0.000010}}
  - {model: gpt-2024-05-13, input: 2, output: 0}
  - {model: "ft:gpt-2024-05-13", input: 3, output: 0}
  - {model: "ft:gpt-2024-05-13:acme*", input: 4, output: 0}
  - {model: claude-4-20250101, input: 5, output: 0}
  - {model: claude-4-20250601, input: 6, output: 0}
  - {model: "gemini*", input: 7, output: 0}
  - {model: omni-moderation-latest, input: 0, output: 0}
  - {tools: {maps: 0.000020, file_search: 0.000030}}
  - {deployment: eu, tools: {maps: 0.000040}}`))
	if err != nil {
		t.Fatal(err)
	}
	token, maps := dialect.Usage{Input: 1}, dialect.Usage{OtherTools: "maps"}
	for _, c := range []struct {
		deployment, model string
		usage             dialect.Usage
		want              int64
		exact             bool
	}{
		{"", "gpt-2024-05-13", token, 2, true},
		{"", "gpt-2026-01-01", token, 1, false},
		{"", "openai/gpt", token, 1, false},
		{"", "ft:gpt-2024-05-13:other::id", token, 3, true},
		{"", "ft:gpt-2024-05-13:acme::id", token, 4, true},
		{"", "claude-4-latest", token, 6, false},
		{"", "claude-4-0", token, 6, false},
		{"", "omni-moderation-2024-09-26", token, 0, false},
		{"eu", "claude-4@20250601", token, 6, false},
		{"", "models/gemini-3", token, 7, true},
		{"", "projects/p/locations/l/publishers/google/models/gemini-3", token, 7, true},
		{"eu", "gpt", maps, 10, false},
		{"", "gemini-3", maps, 20, false},
		{"eu", "gemini-3", maps, 40, false},
		{"eu", "gpt", dialect.Usage{FileSearches: 1}, 30, true},
		{"", "gemini-3", dialect.Usage{WebSearches: 2}, 28_000, false},
	} {
		view := table.ForDeployment(c.deployment)
		got, _ := view.Microdollars(c.model, c.usage)
		if err, exact := view.Check(c.model, c.usage), view.Exact(c.model, c.usage); got != c.want ||
			exact != c.exact || err != nil {
			t.Errorf("%+v: got %d, exact = %t, %v", c, got, exact, err)
		}
	}
	allowing, _ := table.Allowing(kindTools)
	if got, _ := allowing.Microdollars("gpt", dialect.Usage{WebSearches: 1}); got != 0 {
		t.Errorf("got %d for a tool that is allowed without a price, want 0", got)
	}
}
