package prices

import "github.com/leased-io/leased/client/llm/dialect"

// tokenPrices are in microdollars per million tokens.
type tokenPrices [categories]uint64

// The token categories. Each comes after its parent.
const (
	input = iota
	output
	cacheRead
	cacheWrite
	cacheWriteHour
	audioInput
	audioOutput
	imageInput
	imageOutput
	categories
)

var (
	tokenFields = [categories]string{"input", "output", "cache_read", "cache_write",
		"cache_write_1h", "audio_input", "audio_output", "image_input", "image_output"}
	// parents are the categories from which omitted prices are derived.
	parents = [categories]int{input, output, input, input, cacheWrite, input, output, input, output}
)

// inProportion returns the price that relates to to as price relates to from.
func inProportion(price, from, to uint64) uint64 {
	if from == 0 {
		return max(price, to)
	}
	return scale(price, to, from)
}

func (m *model) addTokens(cost *fraction, u *dialect.Usage) {
	tier := m.tier(u.Tier)
	p := tier.tokens
	if m.isLong(u) {
		p = tier.long
	}
	if multiplier, ok := m.regions[u.Region]; ok {
		p = p.times(multiplier)
	}
	for category, count := range [categories]int64{
		input:      minus(minus(u.Input, u.AudioInput), u.ImageInput),
		output:     minus(minus(u.Output, u.AudioOutput), u.ImageOutput),
		cacheWrite: minus(u.CacheWrite, u.CacheWriteHour),

		cacheRead: u.CacheRead, cacheWriteHour: u.CacheWriteHour,
		audioInput: u.AudioInput, audioOutput: u.AudioOutput,
		imageInput: u.ImageInput, imageOutput: u.ImageOutput,
	} {
		cost.add(count, p[category], million)
	}
}

// times returns the prices with a multiplier, which is in millionths.
func (p tokenPrices) times(multiplier uint64) tokenPrices {
	for i := range p {
		p[i] = scale(p[i], multiplier, million)
	}
	return p
}

// minus returns a count without a subset of it, and at least 0.
func minus(count, subset int64) int64 { return max(max(count, 0)-max(subset, 0), 0) }

func (m *model) isLong(u *dialect.Usage) bool {
	// Each term is clamped, so that the sum cannot overflow.
	clamp := func(n int64) int64 { return min(max(n, 0), m.longAbove+1) }
	return m.longAbove > 0 && clamp(u.Input)+clamp(u.CacheRead)+clamp(u.CacheWrite) > m.longAbove
}
