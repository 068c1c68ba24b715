package dialect

import (
	"cmp"
	"iter"
	"strings"
)

// billing holds what a request asks for that has its own price.
type billing struct {
	service     service
	maxCalls    toolCalls // 0 for a tool that is not enabled
	otherTools  string    // see Usage.OtherTools
	models      string    // advisor and fallback models, comma-separated
	fallbackCap int64     // the highest output cap of those models
	// reportsCalls means that the API's responses report the calls of counted tools.
	reportsCalls bool
	// freeContainer means that a container in the response is not billed, as with Anthropic's web
	// tools since freeCodeSince.
	freeContainer bool
	containerGB   int64 // OpenAI's price of a container is proportional to its memory; 0: the default
	// otherQueries means that the web searches in a response are calls of otherTools. Google lists
	// the queries of Maps in that way.
	otherQueries  bool
	previewSearch bool // see Usage.PreviewSearch
	// The request enables Google's search or Maps, whose results are free input, or another tool of
	// Gemini, whose results are billed. A response reports only the sum of both.
	googleGrounding, billedToolInput bool

	defaultModel string // see Request.DefaultModel

	medium        medium
	items         int64 // images, videos or other media
	seconds       int64 // of each video; 0 if only the response states it
	characters    int64
	quality, size string

	audioInput, audioOutput, imageOutput bool // in a request for text
	longCache                            bool // it may write cache entries of an hour or more
}

// medium is the output of a request that may be billed in another unit than tokens.
type medium uint8

const (
	noMedium medium = iota
	imageMedium
	videoMedium
	speechMedium
	transcriptMedium
	otherMedium
)

// assumedVideoSeconds is the length of an edited video until the response states it.
const assumedVideoSeconds = 20

// addItems adds the requested media to a usage.
func (b *billing) addItems(u *Usage) {
	switch b.medium {
	case noMedium:
	case imageMedium:
		u.Images, u.Quality, u.Size = b.items, b.quality, b.size
	case videoMedium:
		u.VideoSeconds = clamp(b.items * cmp.Or(b.seconds, assumedVideoSeconds))
		u.Quality, u.Size = b.quality, b.size
	case speechMedium:
		u.Characters = max(b.characters, 1)
	case transcriptMedium:
		if u.Tokens() == 0 {
			u.Seconds = max(u.Seconds, 1)
		}
	case otherMedium:
		u.OtherMedia = b.items
	}
}

// itemize adds the tier, the tool calls and the media of a response to its tokens. What the
// response reports takes precedence over what the request has asked for.
func (b billing) itemize(u *Usage, r *Result) {
	if !r.Reported && r.exact() {
		return // an error
	}
	r.service.or(b.service).applyTo(u)
	if r.Complete && b.medium == noMedium { // the tool has chosen what the request left open
		b.quality, b.size = cmp.Or(r.imageQuality, b.quality), cmp.Or(r.imageSize, b.size)
	}
	r.calls.raise(u)
	if !r.exact() {
		r.streamedCalls.raise(u)
	}
	if unread := !r.Complete && !r.Reported && r.TextBytes == 0; unread || !b.reportsCalls {
		for tool, n := range b.maxCalls {
			b.maxCalls[tool] = min(n, 1)
		}
		b.maxCalls.raise(u)
	}
	b.adjustTools(u)
	if b.medium == imageMedium && r.Complete {
		b.items = cmp.Or(r.images, b.items)
	}
	// The response to an extension has the length of the whole video, so the request comes first.
	b.seconds = cmp.Or(b.seconds, r.videoSeconds)
	b.addItems(u)
}

// freeInput returns the reported input tokens that the provider does not bill.
func (e *Estimate) freeInput(r *Result) int64 {
	if e.FreeToolInput {
		return r.toolInput
	}
	return 0
}

// adjustTools applies to the counted tool calls of a usage what only the request shows.
func (b *billing) adjustTools(u *Usage) {
	if u.CodeSessions *= max(b.containerGB, 1); b.freeContainer {
		u.CodeSessions = 0
	}
	if u.OtherTools = cmp.Or(b.otherTools, u.OtherTools); b.otherQueries {
		u.OtherCalls, u.WebSearches = u.WebSearches, 0
	}
	u.PreviewSearch = b.previewSearch && u.WebSearches > 0
	if u.ImageCalls > 0 {
		u.Quality, u.Size = b.quality, b.size
	}
}

// Requested returns usages that together have everything that the request needs a price for: its
// tier, tools, media and other models. Their counts only say whether something is used.
func (r *Request) Requested() iter.Seq[Usage] {
	return func(yield func(Usage) bool) {
		b := &r.billing
		u := r.withExtras(Usage{Requests: 1})
		if b.medium == noMedium {
			u.Input, u.Output = 1, 1
			if b.audioInput {
				u.AudioInput = 1
			}
			if b.audioOutput {
				u.AudioOutput = 1
			}
			if b.imageOutput {
				u.ImageOutput = 1
			}
		}
		for u.Delegated.Model = range strings.SplitSeq(b.models, ",") {
			if !yield(u) {
				return
			}
		}
	}
}

// withExtras returns u with the requested tier and media, and the maximum of tool calls.
func (r *Request) withExtras(u Usage) Usage {
	b := &r.billing
	b.service.applyTo(&u)
	b.maxCalls.raise(&u)
	b.addItems(&u)
	b.adjustTools(&u)
	return u
}

// MaxPrice returns the highest price of the request if it uses at most the tokens of limit. It
// tries each tier and token category that the provider may bill them at, with the requested
// media and the maximum of tool calls. The first call of price has the requested tier.
func (r *Request) MaxPrice(limit Usage, price func(Usage) int64) int64 {
	b, input := &r.billing, limit.InputTokens()
	worst := r.withExtras(Usage{Requests: limit.Requests, Input: input, Output: limit.Output,
		Seconds: limit.Seconds, Tier: limit.Tier})
	highest := price(worst)
	// The choices are independent, so each one starts from the worst of those before it.
	try := func(possible bool, u Usage) {
		if !possible {
			return
		}
		if n := price(u); n > highest {
			worst, highest = u, n
		}
	}
	if b.medium != noMedium { // without a report, prices assume the tokens of media
		u := worst
		if u.Output = 0; b.medium == transcriptMedium {
			u.Input = 0
		}
		try(true, u)
	}
	r.tryInputs(worst, try)
	audio, image := worst, worst
	audio.AudioOutput, image.ImageOutput = worst.Output, worst.Output
	try(b.audioOutput, audio)
	try(b.imageOutput, image)
	if u := worst; u.Tier != TierBatch {
		u.Tier = ""
		try(worst.Tier != "", u)
		// At these providers the default tier is a setting of the account.
		u.Tier = tierPriority
		try(b.service[serviceTier] == "" && (r.call.Format == OpenAI || r.call.Format == Anthropic), u)
	}
	u := worst
	u.Region = "us" // likewise
	try(b.service[serviceRegion] == "" && r.call.Format == Anthropic, u)
	return highest
}

// tryInputs calls try with the input of u in each category, and whether the request can incur it.
func (r *Request) tryInputs(u Usage, try func(possible bool, u Usage)) {
	audio, image, written := u, u, u
	audio.AudioInput, image.ImageInput = u.Input, u.Input
	stored := r.Continues != "" || r.call.Converses()
	try(stored || r.AudioBytes > 0, audio)
	try(stored || r.Pictures > 0 || r.billing.medium == imageMedium, image)
	if r.prompt == nil || r.billing.medium != noMedium {
		return
	}
	written.Input, written.CacheWrite = 0, u.Input
	try(r.prompt.marked || r.call.Format == OpenAI, written) // OpenAI caches without a marker
	written.CacheWriteHour = u.Input
	try(r.prompt.ttl > 0 || r.billing.longCache, written)
}
