package dialect

import (
	"cmp"
	"sync"
	"time"

	"github.com/leased-io/leased/internal/spend"
)

// Estimate is the expected usage of a request.
type Estimate struct {
	Usage
	// Typical is the output that the request probably generates, at most its cap.
	Typical int64
	// Samples is the number of recent responses that Typical is based on.
	Samples int
	// MaxOutput bounds the output that Billed assumes without a report. It is the request's cap, and
	// a caller that knows another bound may replace it. 0 means no bound.
	MaxOutput int64
	// FallbackCap is the highest output cap that the request gives to a fallback model, or 0.
	FallbackCap int64
	// Overrun is the most that recent requests of this kind have cost beyond their maximum, in
	// microdollars. See Estimator.LearnOverrun.
	Overrun int64
	// UnknownIDs identify the stored input whose size this process lacks. See spend.Size.
	UnknownIDs []uint64
	// FreeToolInput means that the provider does not bill the input that its tools add, as with
	// Google's search.
	FreeToolInput bool

	maxInput  int64   // bounds the input of known size
	unbounded bool    // the request has other input too
	toolInput int64   // the part of Input that the provider's tools add, in all turns of their loop
	defaults  service // of the provider's account
	billing   billing
	makes     Product
	fallsBack bool // another model may generate the response
	streams   bool
	goesOn    bool    // without its caller: see Request.Background
	bytesPer  int64   // bytes of text in a thousand tokens
	rate      float64 // output tokens per second; 0: none was observed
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
	// minRateOutput is the shortest response, in tokens, to learn the output rate from.
	minRateOutput = 200

	// maxFamilies bounds the families that are remembered. The oldest is forgotten first.
	maxFamilies = 1024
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
	textBytes, tokenIDs, pictures, pages, audioBytes int64
	// overhead bounds the tokens that the provider adds to the text: see noteOverhead.
	overhead int64
	// references counts the stored inputs that it names, and unsized the documents and videos that it
	// contains, whose bytes do not bound their tokens.
	references, unsized int64
	// toolLoads counts the blocks that load a deferred tool, whose definition then becomes input.
	toolLoads int64
}

func (r *Request) size() promptSize {
	return promptSize{r.TextBytes, r.tokenIDs, r.Pictures, r.Pages, r.AudioBytes, r.overhead,
		int64(len(r.references())), r.unsized, r.toolLoads}
}

// plus returns s with o added n times.
func (s promptSize) plus(o promptSize, n int64) promptSize {
	return promptSize{
		s.textBytes + n*o.textBytes, s.tokenIDs + n*o.tokenIDs, s.pictures + n*o.pictures,
		s.pages + n*o.pages, s.audioBytes + n*o.audioBytes, s.overhead + n*o.overhead,
		s.references + n*o.references, s.unsized + n*o.unsized, s.toolLoads + n*o.toolLoads,
	}
}

// documents counts the parts whose size only a response can tell.
func (s promptSize) documents() int64 { return s.references + s.unsized }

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
	mu       sync.Mutex
	families recent[string, *learned]
	sizes    recent[uint64, size] // by the hash of a prefix, or by spend.Size.ID
}

// learned is what was settled of a family.
type learned struct {
	id        uint64 // separates the sizes of families, whose tokenizers differ
	bytesPer  int64  // 0: nothing was learned
	outputs   samples
	inputs    int64 // a moving mean
	toolInput int64 // a moving mean of the input that the provider's tools add; 0: unknown
	// tokens and seconds are moving sums, so that long responses determine the output rate.
	tokens, seconds float64

	openOverrun, closedOverrun overrun
	defaults                   accountDefaults
}

// familyLocked returns what is known of a family, and adds it if it is new.
func (e *Estimator) familyLocked(family string) *learned {
	known := e.families.get(family)
	if known == nil {
		known = &learned{id: fingerprint(family)}
		e.families.put(family, known, maxFamilies)
	}
	return known
}

// Estimate returns the expected usage of a request to a model of family.
func (e *Estimator) Estimate(family string, r Request) Estimate {
	if r.call.Class == Counting {
		return Estimate{Usage: Usage{Counts: 1}}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	charge, known := r.call.provider.Charge, e.families.get(family)
	if known == nil { // a name that the provider rejects must not displace a family
		known = &learned{id: fingerprint(family)}
	}
	est := Estimate{MaxOutput: r.MaxOutput, Samples: len(known.outputs.values),
		Overrun: known.overrun(&r).current(), billing: r.billing, defaults: known.defaults.service,
		makes: r.makes(), streams: r.Stream, goesOn: r.Background, bytesPer: known.bytesPer,
		FallbackCap:   r.billing.fallbackCap,
		fallsBack:     r.UnnamedFallback || r.billing.models != "",
		FreeToolInput: r.billing.googleGrounding && !r.billing.billedToolInput}
	if r.BytesPer > 0 { // the answer is in the same language
		est.bytesPer = cmp.Or(known.bytesPer, bytesPerThousand) * r.BytesPer / bytesPerThousand
	}
	if known.seconds > 0 {
		est.rate = known.tokens / known.seconds
	}
	est.Requests, est.Seconds = 1, r.AudioBytes/audioBytesPerSecond
	if charge.Items && est.makes == Vectors {
		est.Requests = max(r.Items, 1)
	}
	e.sizeInputLocked(&est, &r, known)
	if r.SearchesWeb {
		est.toolInput = cmp.Or(known.toolInput, est.InputTokens()*(toolMargin-1))
		est.Input += est.toolInput
	}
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
	est.Output = est.Typical
	if est.makes == Text && r.MaxOutput > 0 && charge.CapAhead {
		est.Output = r.MaxOutput
	}
	return est
}

// output returns the typical output, or the given one if none is known.
func (l *learned) output(otherwise int64) int64 {
	if len(l.outputs.values) == 0 {
		return otherwise
	}
	return l.outputs.percentile(typical)
}

// overrun is the most that recent requests have cost beyond their maximum price.
type overrun struct {
	microdollars int64
	expires      time.Time
}

// overrunTTL is how long an overrun raises reservations. It is a time and not a number of requests,
// because hard mode may admit none meanwhile.
const overrunTTL = time.Hour

func (l *learned) overrun(r *Request) *overrun {
	if r.OpenedBy != "" {
		return &l.openOverrun
	}
	return &l.closedOverrun
}

func (o *overrun) current() int64 {
	if o.microdollars == 0 || time.Now().After(o.expires) {
		return 0
	}
	return o.microdollars
}

// LearnOverrun records by how many microdollars a request has exceeded its maximum price, as a
// tool loop can.
func (e *Estimator) LearnOverrun(family string, r Request, microdollars int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	o := e.familyLocked(family).overrun(&r)
	if microdollars >= o.current() {
		*o = overrun{microdollars, time.Now().Add(overrunTTL)}
	}
}

// Learn records the actual usage of a request that was estimated from r. It returns the sizes of
// stored input that other processes may lack.
func (e *Estimator) Learn(family string, r Request, result Result) []spend.Size {
	if !result.Reported || !result.Complete || result.Failed || result.Status >= 400 {
		return nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	used, known := result.Usage, e.familyLocked(family)
	input := used.InputTokens()
	stored := e.learnStoredLocked(&r, &result, known)
	known.defaults.learn(r.billing.service, result.service)
	known.inputs = movingMean(known.inputs, input)
	if r.makes() != Vectors {
		known.outputs.add(used.Output, outputsKept)
	}
	// The time of a short response is mostly latency, and that of a background one mostly a queue.
	if r.makes() == Text && used.Output >= minRateOutput && !r.Background {
		known.tokens += float64(used.Output) - known.tokens/outputsKept
		known.seconds += result.Elapsed.Seconds() - known.seconds/outputsKept
	}
	if expected := r.tokens(r.size(), known.bytesPer); r.SearchesWeb && r.Continues == "" {
		known.toolInput, input = movingMean(known.toolInput, max(input-expected, 1)), min(input, expected)
	}
	if input > 0 {
		e.learnPrefixesLocked(&r, &used, known, input)
	}
	if r.onlyText() && r.TextBytes >= learnsFrom && input > 0 {
		seen := min(max(r.length(r.TextBytes)*1000/input, leastBytes), mostBytes)
		known.bytesPer = movingMean(cmp.Or(known.bytesPer, bytesPerThousand), seen)
	}
	return stored
}

// movingMean moves a mean toward a value. A mean of 0 is unknown.
func movingMean(mean, value int64) int64 {
	mean = cmp.Or(mean, value)
	return mean + (value-mean)/learningRate
}

// onlyText reports whether the request's input is the text that it contains.
func (r *Request) onlyText() bool {
	return r.size() == promptSize{textBytes: r.TextBytes, overhead: r.overhead} &&
		!r.SearchesWeb && r.Continues == "" && !r.mutableInput
}
