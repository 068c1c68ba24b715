package importer

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	million = 1e6
	// maxTokens is the highest number of tokens in a price file.
	maxTokens   = 1e9
	longContext = "long_context."
)

var (
	tokenFields = []string{"input", "output", "cache_read", "cache_write", "cache_write_1h",
		"audio_input", "audio_output", "image_input", "image_output"}
	itemFields = []string{"image", "video_second", "characters", "audio_minute"}

	modelName = regexp.MustCompile(`^[ -)+-~]{1,256}$`) // printable ASCII without *
	// optionName matches the name of a tier or region that needs no quotes.
	optionName = regexp.MustCompile(`^[a-z][a-z0-9_-]{1,63}$`)
	// localProviders serve models on the user's hardware, under names that paid providers use too.
	localProviders = []string{"ollama", "lemonade", "lmstudio"}
	// freeModel matches the PROVIDER/MODEL whose listed price of 0 is real: Gemma at Google, and the
	// models that their hosts name free.
	freeModel = regexp.MustCompile(`^(gemini|google)/gemma-|moderation|[-:/]free$`)
)

// entry is one model of a list.
type entry struct {
	provider, model, deployment string
	// prices has numbers in millionths, by their path in the price file, such as tiers.flex.input.
	prices map[string]int64
	notes  []string
	// limits has the fields context_window and max_output, formatted for the entry's line.
	limits string
	// moderates means that the list calls it a moderation model.
	moderates bool
}

func newEntry(provider, model string) entry {
	return entry{provider: provider, model: model, prices: map[string]int64{}}
}

func (e *entry) has(path string) bool {
	_, ok := e.prices[path]
	return ok
}

func (e *entry) unsupported(field string) { e.notes = append(e.notes, "cannot express "+field) }

// set stores value*factor at a path, unless that has a higher price. field names it in notes.
func (e *entry) set(path, field string, value any, factor float64) {
	number, ok := value.(float64)
	exact := number * factor * million
	if !ok || exact < 0 || exact >= million*million-1 {
		e.unsupported(field + ", whose value is not a price")
		return
	}
	rounded := math.Round(exact)
	if math.Abs(exact-rounded) > exact*1e-12 { // more than floating-point error
		rounded = math.Ceil(exact)
		e.notes = append(e.notes, "rounded "+field+" up")
	}
	e.prices[path] = max(e.prices[path], int64(rounded))
}

// setLimit stores the first of values that is a valid number of tokens.
func (e *entry) setLimit(field string, values ...any) {
	for _, value := range values {
		if tokens, _ := value.(float64); tokens >= 1 && tokens <= maxTokens {
			e.limits += fmt.Sprintf(", %s: %d", field, int64(tokens))
			return
		}
	}
}

// inherit gives a token price that the list omits the value of another one.
func (e *entry) inherit(field, from string) {
	if !e.has(field) && e.has(from) {
		e.prices[field] = e.prices[from]
	}
}

// inheritAudioInput prices audio as other input, unless the list has a price for it. Models that
// are made for audio always have one, so a list that omits it is incomplete.
func (e *entry) inheritAudioInput() {
	if !strings.Contains(e.model, "audio") && !strings.Contains(e.model, "realtime") {
		e.inherit("audio_input", "input")
	}
}

// setThreshold sets the start of long context. Of several, a price file can have only the lowest,
// with the highest prices.
func (e *entry) setThreshold(tokens int64) {
	const path, note = longContext + "above", "merged several context lengths at the highest prices"
	old := cmp.Or(e.prices[path], tokens*million)
	if old != tokens*million && !slices.Contains(e.notes, note) {
		e.notes = append(e.notes, note)
	}
	e.prices[path] = min(old, tokens*million)
}

// complete gives each group of token prices the input and output price that a price file requires,
// from the group that it varies.
func (e *entry) complete() {
	if !e.has("input") || !e.has("output") {
		for _, path := range sortedKeys(e.prices) {
			if top, _, _ := strings.Cut(path, "."); !slices.Contains(itemFields, top) &&
				(top != "tools" || e.model != containerModel) {
				e.unsupported(path + " without prices for both input and output")
				delete(e.prices, path)
			}
		}
		return
	}
	for _, path := range sortedKeys(e.prices) { // long_context comes before tiers
		i := strings.LastIndexByte(path, '.') + 1
		if !slices.Contains(tokenFields, path[i:]) && path[i:] != "above" {
			continue
		}
		tier, isLong := strings.CutSuffix(path[:i], longContext)
		for _, field := range tokenFields[:2] {
			if !e.has(tier + field) {
				e.prices[tier+field] = e.prices[field]
			}
			if isLong && !e.has(path[:i]+field) {
				e.prices[path[:i]+field] = max(e.prices[tier+field], e.prices[longContext+field])
			}
		}
	}
}

// skipReason says why the entry must not be imported, or returns "". selected means that the user
// has named its provider.
func (e *entry) skipReason(selected bool) string {
	local := slices.Contains(localProviders, e.provider)
	switch {
	case !modelName.MatchString(e.model):
		return "its name has * or unusual characters"
	case len(e.prices) == 0:
		return "it has no price"
	case len(e.notes) == 0 && (e.moderates || local && selected ||
		freeModel.MatchString(e.provider+"/"+e.model)):
		return ""
	}
	for path, price := range e.prices {
		top, _, _ := strings.Cut(path, ".")
		if price > 0 && (top == "input" || top == "output" || slices.Contains(itemFields, top)) {
			return ""
		}
	}
	if local && !selected {
		return "it would be free at every deployment: import it with --provider " + e.provider +
			"=DEPLOYMENT"
	}
	return "its prices are 0, which lists also use for unknown prices"
}

// line returns the entry as a line of a price file.
func (e *entry) line() string {
	head := "model: " + strconv.Quote(e.model)
	if e.deployment != "" {
		head += ", deployment: " + strconv.Quote(e.deployment)
	}
	return fmt.Sprintf("  - {%s, %s%s}\n", head, formatFields(e.prices), e.limits)
}

// formatFields returns the content of a YAML flow mapping, with the token prices first.
func formatFields(prices map[string]int64) string {
	groups := map[string]map[string]int64{}
	for path, price := range prices {
		name, rest, _ := strings.Cut(path, ".")
		if groups[name] == nil {
			groups[name] = map[string]int64{}
		}
		groups[name][rest] = price
	}
	rank := func(name string) uint { return uint(slices.Index(tokenFields, name)) } // -1 is last
	fields := slices.SortedFunc(maps.Keys(groups), func(a, b string) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a, b))
	})
	for i, name := range fields {
		if price, isLeaf := groups[name][""]; isLeaf {
			fields[i] += ": " + strconv.FormatFloat(float64(price)/million, 'f', -1, 64)
		} else {
			fields[i] += ": {" + formatFields(groups[name]) + "}"
		}
	}
	return strings.Join(fields, ", ")
}
