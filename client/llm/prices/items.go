package prices

import (
	"cmp"
	"strings"

	"github.com/leased-io/leased/client/llm/dialect"
)

// The units of media that are not billed by token.
const (
	image = iota
	videoSecond
	character
	audioMinute
	otherItem
	units
)

var (
	itemFields = [units]string{"image", "video_second", "characters", "audio_minute", "item"}
	unitNames  = [units]string{"image", "second", "million characters", "minute", "item"}
	// countsPerUnit converts the results of itemCounts to units.
	countsPerUnit = [units]uint64{1, 1, million, 60, 1}
)

func itemCounts(u *dialect.Usage) [units]int64 {
	return [units]int64{u.Images, u.VideoSeconds, u.Characters, u.Seconds, u.OtherMedia}
}

// variant is the price of a unit, in microdollars. An empty quality or size matches any.
type variant struct {
	quality, size string
	price         uint64
}

type variants []variant

// find returns the price of the variant that matches most closely, and the highest among equals. A
// quality or size that the request leaves to the provider may turn out to be any.
func (vs variants) find(quality, size string) (price uint64, found bool) {
	best := 0
	for _, v := range vs {
		score := matchScore(v.quality, quality) * matchScore(v.size, size)
		if score > best || score == best && score > 0 && v.price > price {
			best, price = score, v.price
		}
	}
	return price, best > 0
}

// matchScore is 0 for a mismatch. In a product of two scores, one exact match outweighs the rest.
func matchScore(priced, requested string) int {
	switch {
	case priced == "":
		return 2
	case priced == requested:
		return 5
	case requested == "":
		return 1
	}
	return 0
}

// The tokens that are assumed for media that is billed by token, if the provider reports none.
const (
	tokensPerImage                                  = 8192
	speechTokensPerCharacter                        = 2
	audioTokensPerSecond, transcriptTokensPerSecond = 20, 5
	// maxItemCount keeps their products from overflowing.
	maxItemCount = 1 << 40
)

// reportedTokensPerSecond is the assumed rate of reported audio tokens.
const reportedTokensPerSecond = 10

// assumedSeconds returns the length of a recording that has only a price per minute, if the
// provider has reported its tokens instead. Otherwise it returns 0.
func (m *model) assumedSeconds(u *dialect.Usage) int64 {
	tokens := min(cmp.Or(u.AudioInput, u.Input), maxItemCount)
	if tokens <= 0 || itemCounts(u) != [units]int64{} ||
		len(m.standard.items[audioMinute]) == 0 || m.standard.tokens != (tokenPrices{}) {
		return 0
	}
	return (tokens + reportedTokensPerSecond - 1) / reportedTokensPerSecond
}

// addItems adds the cost of media, and leaves in u the tokens that are still to be priced.
func (m *model) addItems(cost *fraction, name string, u *dialect.Usage) {
	for unit, count := range itemCounts(u) {
		if count <= 0 {
			continue
		}
		price, perItem := m.tier(u.Tier).items[unit].find(u.Quality, u.Size)
		cost.add(count, price, countsPerUnit[unit])
		switch {
		case perItem && unit == image:
			u.Output, u.ImageOutput = 0, 0
		case perItem && unit == character:
			u.Input, u.Output, u.AudioOutput = 0, 0, 0
		case !perItem && m.billsTokensFor(name, unit):
			convertToTokens(u, unit, min(count, maxItemCount))
		}
	}
}

func convertToTokens(u *dialect.Usage, unit int, count int64) {
	switch {
	case unit == image:
		u.Output = cmp.Or(u.Output, count*tokensPerImage)
		u.ImageOutput = cmp.Or(u.ImageOutput, u.Output)
	case unit == character:
		u.Output = cmp.Or(u.Output, count*speechTokensPerCharacter)
		u.AudioOutput = u.Output
	case unit == audioMinute && u.Tokens() == 0:
		u.Input, u.Output = count*audioTokensPerSecond, count*transcriptTokensPerSecond
		u.AudioInput = u.Input
	}
}

// billsTokensFor reports whether the entry's token prices cover a medium: if it states a token
// price for it, or if the model is known to be billed by token and to have no other medium.
func (m *model) billsTokensFor(name string, unit int) bool {
	named := func(word string) bool { return m.stated[input] && strings.Contains(name, word) }
	switch unit {
	case image:
		return m.stated[imageOutput] || named("gpt-image")
	case character:
		return m.stated[audioOutput] || named("-tts") && (named("gpt-") || named("gemini-"))
	case audioMinute:
		return m.stated[audioInput] || named("gpt-") && named("-transcribe")
	case otherItem: // the route of a provider profile
		return m.stated[imageOutput] || m.stated[audioOutput]
	}
	return false
}
