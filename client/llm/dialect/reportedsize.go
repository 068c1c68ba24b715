package dialect

import (
	"slices"
	"time"
)

// maxSizes bounds the sizes that an Estimator remembers, and sizeTTL for how long it uses one: the
// content of a URL can change.
const maxSizes, sizeTTL = 65_536, 24 * time.Hour

// sizeKey identifies a prefix or reference within a family, since tokenizers differ.
type sizeKey struct{ family, id uint64 }

// reportedSize is what a response has shown of a prompt prefix, or of a reference to stored input.
type reportedSize struct {
	likely, most int64
	// approximated is the textTokens of a prefix, whose fingerprint omits the ends of long strings.
	approximated int64
	at           time.Time
}

// storedContext is input that the provider keeps under an ID.
type storedContext struct {
	tokens  int64
	cached  int64 // the part of tokens that the prompt cache has, until expires
	expires time.Time
}

// learnContextLocked records the context that a response has stored, and the one that it continued.
func (e *Estimator) learnContextLocked(r *Request, result *Result) {
	used := &result.Usage
	stored := storedContext{used.Tokens(), used.CacheRead + used.CacheWrite, r.cacheExpiry()}
	if result.ID != "" {
		e.continued.put(result.ID, stored, maxContinued)
	}
	if r.Continues == "" {
		return
	}
	// Only a conversation grows under its ID.
	if old := e.continued.get(r.Continues); old.tokens > 0 && !r.growsUnseen && !r.call.Converses() {
		stored.tokens = min(old.tokens, stored.tokens)
	}
	stored.cached = min(stored.cached, stored.tokens)
	e.continued.put(r.Continues, stored, maxContinued)
}

// wholePrefixes returns the prefixes of a request whose reported size is their own, shortest first.
func (r *Request) wholePrefixes(prefixes []prefix) []prefix {
	if r.Continues != "" || len(prefixes) == 0 || r.makes() != Text ||
		r.prompt.conversation.hash == 0 {
		return nil
	}
	whole := prefixes[0].then(r.prompt.conversation)
	if prefixes[len(prefixes)-1].hash == whole.hash {
		return prefixes[1:]
	}
	return append(prefixes, whole)[1:]
}

func (e *Estimator) sizeLocked(known *learned, id uint64, now time.Time) (reportedSize, bool) {
	size := e.sizes.get(sizeKey{known.serial, id})
	return size, size.most > 0 && now.Sub(size.at) < sizeTTL
}

// reportedLocked returns the reported size of the start of a request, and the rest of the request.
func (e *Estimator) reportedLocked(
	r *Request, prefixes []prefix, known *learned, now time.Time,
) (tokens int64, rest promptSize, references []uint64) {
	for _, p := range slices.Backward(prefixes) {
		size, ok := e.sizeLocked(known, p.hash, now)
		if ok && r.textTokens(p.size) <= size.approximated*textMargin/100 {
			return size.most, r.size().plus(p.size, -1), r.references()[p.size.references:]
		}
	}
	return e.continued.get(r.Continues).tokens, r.size(), r.references()
}

// learnSizesLocked records the size of a request, of its references, and of the response's items.
func (e *Estimator) learnSizesLocked(
	r *Request, prefixes []prefix, result *Result, known *learned,
) {
	now, used, total := time.Now(), &result.Usage, result.Usage.InputTokens()
	put := func(id uint64, likely, most int64) {
		e.sizes.put(sizeKey{known.serial, id},
			reportedSize{likely: max(likely, 0), most: max(most, 1), at: now}, maxSizes)
	}
	putPrefix := func(p prefix, tokens int64) {
		e.sizes.put(sizeKey{known.serial, p.hash},
			reportedSize{most: tokens, approximated: r.textTokens(p.size), at: now}, maxSizes)
	}
	items := slices.DeleteFunc(result.items[:], func(id uint64) bool { return id == 0 })
	for _, id := range items {
		put(id, used.Output/int64(len(items)), used.Output)
	}
	if total < minSized && len(r.references()) == 0 {
		return
	}
	prefixes = r.wholePrefixes(prefixes)
	reported, rest, references := e.reportedLocked(r, prefixes, known, now)
	// The provider has at least half as many tokens for a text as are approximated.
	text, beyond := r.textTokens(rest), total-reported
	bound := beyond - text/2
	if r.Continues != "" {
		bound += reported // the provider may have dropped reasoning from the stored context
	}
	for _, id := range references {
		// The usage of several references together does not replace a tighter bound of one.
		if old, ok := e.sizeLocked(known, id, now); !ok || len(references) == 1 || bound < old.most {
			put(id, (beyond-text)/int64(len(references)), bound)
		}
	}
	if r.SearchesWeb && total > 2*(reported+text)+r.overhead {
		return // most of the usage is the results of tools
	}
	if n := len(prefixes); n > 0 {
		putPrefix(prefixes[n-1], total)
	}
	// The next request may ask another question about the same documents.
	if i := slices.IndexFunc(prefixes, func(p prefix) bool {
		return p.size.documentBytes == r.documentBytes && p.size.references == r.size().references
	}); i >= 0 && rest.documentBytes+rest.references > 0 {
		putPrefix(prefixes[i], total-r.textTokens(r.size().plus(prefixes[i].size, -1))/2)
	}
	if text = r.textTokens(r.size()); r.onlyText() && text >= max(minSized, r.overhead) {
		known.ratios.add((total-r.overhead/4)*100/text, ratiosKept)
	}
}

// onlyText reports whether the request's input is the text that it contains.
func (r *Request) onlyText() bool {
	return r.size() == promptSize{textBytes: r.TextBytes, extraParts: r.extraParts} &&
		!r.SearchesWeb && r.Continues == ""
}

// tokenRatios returns the median and the highest number of the family's tokens in 100 approximated
// ones. Text that compresses well must not lower the bound for other callers.
func (l *learned) tokenRatios(model string) (median, highest int64) {
	median, highest = 100, textMargin
	if len(l.ratios.values) > 0 {
		median = l.ratios.percentile(50)
		highest = max(highest, slices.Max(l.ratios.values)*textMargin/100)
	}
	if len(l.ratios.values) < coldPrompts && !approximatedModels.MatchString(model) {
		highest = max(highest, coldMargin)
	}
	return median, highest
}
