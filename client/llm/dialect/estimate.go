package dialect

import (
	"cmp"
	"sync"
	"time"
)

// Estimate is the expected usage of a request.
type Estimate struct {
	Usage
	// Assumed is the part of Output that the request does not specify. It can be reduced to fit the
	// budget (see Shrink).
	Assumed int64
	// Typical is the output that the request probably generates, at most its cap.
	Typical int64
	// Samples is the number of recent responses that Typical is based on.
	Samples int
	// MaxInput is an upper bound of the billed input tokens of all categories, and at least their
	// estimate. Media and provider tools count with a margin. InputBound is tighter.
	MaxInput int64
	// FreeToolInput means that the provider does not bill the input that its tools add, as with
	// Google's search.
	FreeToolInput bool

	input    inputSize
	defaults service // of the provider's account
	billing  billing
	makes    Product
	streams  bool
	goesOn   bool  // without its caller: see Request.Background
	bytesPer int64 // bytes of text in a thousand tokens
}

// Shrink reduces the assumed output by up to the given number of credits, for a limit that could
// never admit them. It reports whether anything was reduced. An explicit cap is not.
func (e *Estimate) Shrink(excess int64) bool {
	cut := min(max(excess, 0), e.Assumed)
	e.Assumed -= cut
	e.Output -= cut
	return cut > 0
}

const (
	// bytesPerThousand is what a thousand tokens are before any were settled: English text has
	// between 4 and 5 bytes a token, code and other languages less.
	bytesPerThousand = 4000
	// leastBytes and mostBytes bound what may be learned.
	leastBytes, mostBytes = 500, 12_000
	// A settled call moves what is learned by this part of the difference.
	learningRate = 8
	// learnsFrom is the least text to learn from: in less of it, what every request has in common
	// counts for too much.
	learnsFrom = 200

	// maxFamilies and maxContinued bound what is remembered. The oldest is forgotten first.
	maxFamilies  = 1024
	maxContinued = 16_384
	// outputsKept is how many answers the typical one is taken from, and typical its rank in a
	// hundred: refusing a call costs more than holding back some tokens for a moment.
	outputsKept = 64
	typical     = 80

	// audioBytesPerToken and audioBytesPerSecond are those of compressed speech.
	audioBytesPerToken, audioBytesPerSecond = 1600, 16_000
	// toolMargin is how many times the input is assumed to grow by what the provider's own tools
	// find, until that has been observed.
	toolMargin = 2
)

func tokensOf(bytes, bytesPer int64) int64 {
	if bytesPer <= 0 {
		bytesPer = bytesPerThousand
	}
	return (bytes*1000 + bytesPer - 1) / bytesPer
}

// promptSize is the size of a prompt, or of a part of one.
type promptSize struct {
	textBytes, tokenIDs, pictures, pages, audioBytes, documentBytes, references int64
	// extraParts is what the text has beyond bytesPerThousand, in tokenParts. It can be negative.
	extraParts int64
}

func (r *Request) size() promptSize {
	return promptSize{r.TextBytes, r.tokenIDs, r.Pictures, r.Pages, r.AudioBytes,
		r.documentBytes, int64(len(r.references())), r.extraParts}
}

// plus returns s with o added n times.
func (s promptSize) plus(o promptSize, n int64) promptSize {
	return promptSize{
		s.textBytes + n*o.textBytes, s.tokenIDs + n*o.tokenIDs, s.pictures + n*o.pictures,
		s.pages + n*o.pages, s.audioBytes + n*o.audioBytes, s.documentBytes + n*o.documentBytes,
		s.references + n*o.references, s.extraParts + n*o.extraParts,
	}
}

// length returns the length of some of a request's text. Text that was counted is as long as if its
// tokens had bytesPerThousand, so that what is learned corrects the count.
func (r *Request) length(textBytes int64) int64 {
	if r.BytesPer == 0 {
		return textBytes
	}
	return textBytes * bytesPerThousand / r.BytesPer
}

// tokens estimates the tokens in a part of the request.
func (r *Request) tokens(s promptSize, bytesPer int64) int64 {
	charge := &r.call.provider.Charge
	return tokensOf(r.length(s.textBytes), bytesPer) + s.tokenIDs + s.pictures*charge.picture() +
		s.pages*charge.page() + s.audioBytes/audioBytesPerToken
}

// Estimator estimates the usage of requests and learns from settled ones: bytes per token, the
// response lengths of a family, the size of the context stored at the provider, and which prompt
// prefixes the provider has cached. The budget's guarantee does not depend on it. The zero value is
// ready for use, and safe for concurrent use.
type Estimator struct {
	mu        sync.Mutex
	families  recent[string, *learned]
	continued recent[string, storedContext] // by the ID of a response, conversation or cache
	sizes     recent[sizeKey, reportedSize]
	serial    uint64 // of the latest family
	cache     promptCache
}

// learned is what was settled of a family.
type learned struct {
	serial    uint64
	bytesPer  int64 // 0: nothing was learned
	outputs   samples
	inputs    int64   // a moving mean
	toolInput int64   // a moving mean of the input that the provider's tools add; 0: unknown
	ratios    samples // reported tokens in 100 approximated ones
	defaults  accountDefaults
}

// Estimate returns the expected usage of a request to a model of family.
func (e *Estimator) Estimate(family string, r Request) Estimate {
	if r.call.Class == Counting {
		return Estimate{Usage: Usage{Counts: 1}}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	charge, known := r.call.provider.Charge, e.families.get(family)
	if known == nil {
		known = &learned{}
	}
	est := Estimate{
		makes: r.makes(), streams: r.Stream, goesOn: r.Background, bytesPer: known.bytesPer,
	}
	if r.BytesPer > 0 { // the answer is in the same language
		est.bytesPer = cmp.Or(known.bytesPer, bytesPerThousand) * r.BytesPer / bytesPerThousand
	}
	est.Requests, est.billing = 1, r.billing
	est.FreeToolInput = r.billing.googleGrounding && !r.billing.billedToolInput
	if charge.Items && est.makes == Vectors {
		est.Requests = max(r.Items, 1)
	}
	prefixes := r.prompt.prefixes(r.Model)
	e.estimateInputLocked(&est, &r, prefixes, known)
	est.input, est.defaults = e.inputSizeLocked(&r, prefixes, known), known.defaults.service
	if r.Pages > 0 || len(r.references()) > 0 { // the reported size replaces a guess
		est.Input += max(est.input.likely-est.InputTokens(), 0)
	}
	est.MaxInput = max(est.InputBound(0)+est.TextHeadroom(), est.InputTokens())
	est.Seconds = r.AudioBytes / audioBytesPerSecond
	est.Samples = len(known.outputs.values)
	switch est.makes {
	case Vectors:
		return est
	case Media: // only some image and speech models report output tokens
		est.Typical = known.output(0)
	case Text:
		est.Typical = known.output(charge.output())
	}
	if r.MaxOutput > 0 {
		est.Typical = min(est.Typical, r.MaxOutput)
	}
	if est.makes == Text && r.MaxOutput > 0 && charge.CapAhead {
		est.Output = r.MaxOutput
	} else {
		est.Output, est.Assumed = est.Typical, est.Typical
	}
	return est
}

// estimateInputLocked sets the input of an estimate, split by how the prompt cache will serve it.
func (e *Estimator) estimateInputLocked(
	est *Estimate, r *Request, prefixes []prefix, known *learned,
) {
	fresh := r.tokens(r.size(), known.bytesPer)
	if r.Continues != "" {
		est.Input = cmp.Or(e.continued.get(r.Continues).tokens, known.inputs)
	}
	if r.SearchesWeb {
		est.Input += cmp.Or(known.toolInput, (est.Input+fresh)*(toolMargin-1))
	}
	// A provider that keeps its own estimate charged makes it before it looks at the cache.
	if r.prompt == nil || r.call.provider.Charge.Keeps {
		est.Input += fresh
		return
	}
	if p, entry := e.cache.longest(r.cacheKeys(prefixes), time.Now()); entry.tokens > 0 {
		// The reported tokens are exact, while the size of media is a guess that may be far off.
		est.CacheRead = entry.tokens
		fresh = r.tokens(r.size().plus(p.size, -1), known.bytesPer) + entry.uncached
	}
	if r.prompt.marked {
		est.CacheWrite = fresh
	} else {
		est.Input += fresh
	}
}

// output returns the typical output, or the given one if none is known.
func (l *learned) output(otherwise int64) int64 {
	if len(l.outputs.values) == 0 {
		return otherwise
	}
	return l.outputs.percentile(typical)
}

// Learn records the actual usage of a request that was estimated from r.
func (e *Estimator) Learn(family string, r Request, result Result) {
	if !result.Reported || !result.Complete || result.Failed || result.Status >= 400 {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	used, prefixes := result.Usage, r.prompt.prefixes(r.Model)
	known := e.families.get(family)
	if known == nil {
		e.serial++
		known = &learned{serial: e.serial, inputs: used.InputTokens()}
		e.families.put(family, known, maxFamilies)
	}
	e.learnSizesLocked(&r, prefixes, &result, known)
	e.learnContextLocked(&r, &result)
	known.defaults.learn(r.billing.service, result.service)
	known.inputs += (used.InputTokens() - known.inputs) / learningRate
	if r.makes() != Vectors {
		known.outputs.add(used.Output, outputsKept)
	}
	e.learnInputLocked(&r, prefixes, used, known)
}

// learnInputLocked learns the cached prefixes, the input that tools add, and the bytes per token.
func (e *Estimator) learnInputLocked(r *Request, prefixes []prefix, used Usage, known *learned) {
	if r.Continues != "" {
		return // the usage covers input that is not in the request
	}
	expected, actual := max(r.tokens(r.size(), known.bytesPer), 1), used.InputTokens()
	cached := used.CacheRead + used.CacheWrite
	if r.SearchesWeb {
		added := max(actual-expected, 1)
		known.toolInput = cmp.Or(known.toolInput, added)
		known.toolInput += (added - known.toolInput) / learningRate
		actual = min(actual, expected)
	}
	if r.prompt != nil {
		scale := float64(actual) / float64(expected)
		tokens := func(s promptSize) int64 {
			return int64(float64(r.tokens(s, known.bytesPer)) * scale)
		}
		e.cache.learn(r.cacheKeys(prefixes), tokens, cached, r.cacheExpiry())
	}
	if r.onlyText() && r.TextBytes >= learnsFrom && used.InputTokens() > 0 {
		seen := min(max(r.length(r.TextBytes)*1000/used.InputTokens(), leastBytes), mostBytes)
		if known.bytesPer == 0 {
			known.bytesPer = bytesPerThousand
		}
		known.bytesPer += (seen - known.bytesPer) / learningRate
	}
}
