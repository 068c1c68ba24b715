package dialect

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"time"

	"github.com/leased-io/leased/internal/spend"
)

// An Estimator remembers the sizes that responses have reported: of prompt prefixes, and of the
// input that a provider stores under an ID. A request whose input is all in its body or has a
// reported size has a bound. Otherwise only the model's context window bounds it.

const (
	// maxSizes bounds the sizes that an Estimator remembers.
	maxSizes = 1 << 17
	// learnedBoundaries is how many prefixes near the end of the cached part one response adds. The
	// provider reports that end in tokens, so its position in the body is approximate.
	learnedBoundaries = 4
	// cacheTTL is how long providers keep an unused prefix, and longCacheTTL how long on request.
	cacheTTL, longCacheTTL = 5 * time.Minute, time.Hour
)

// size is what a response has shown of some input, in tokens. The zero value is unknown.
type size struct {
	likely, most int64
	cached       int64 // the part of likely that the prompt cache has, until expires
	expires      time.Time
	// textBytes is that of a prefix. Its hash omits the names of fields, which are input too.
	textBytes int64
}

// fingerprint returns a hash that is the same in every process. It must not change, because
// processes of different releases share sizes under it.
func fingerprint[T string | []byte](name T) uint64 {
	sum := sha256.Sum256([]byte(name))
	return binary.BigEndian.Uint64(sum[:])
}

// AddSizes records sizes that other processes have learned.
func (e *Estimator) AddSizes(sizes []spend.Size) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, s := range sizes {
		e.sizes.put(s.ID, size{likely: clamp(s.Likely), most: clamp(s.Most)}, maxSizes)
	}
}

// sizeInputLocked sets the input of an estimate and its bound. It starts from the request's stored
// context or longest known prefix, and adds the rest.
func (e *Estimator) sizeInputLocked(est *Estimate, r *Request, known *learned) {
	stored := func(id uint64) size {
		s := e.sizes.get(id ^ known.id)
		if s.most == 0 {
			est.UnknownIDs = append(est.UnknownIDs, id^known.id)
		}
		return s
	}
	start, rest, now := size{}, r.size(), time.Now()
	if r.Continues != "" {
		start = stored(fingerprint(r.Continues))
		if start.most == 0 {
			start.likely = known.inputs
		}
	}
	for _, p := range slices.Backward(r.prefixes()) {
		s := e.sizes.get(p.hash)
		if start.most == 0 && s.most > 0 {
			start, rest = s, rest.plus(p.size, -1)
			start.most += max(p.size.textBytes-s.textBytes, 0)
		}
		if now.Before(s.expires) { // a shorter prefix can outlast a longer one in the cache
			start.cached, start.expires = min(s.cached, start.likely), s.expires
			break
		}
	}
	likely, most := start.likely+r.tokens(rest, known.bytesPer), start.most+r.maxTokens(rest)
	references := r.references()
	for _, id := range references[len(references)-int(rest.references):] {
		s := stored(id)
		likely, most = likely+s.likely, most+s.most
	}
	if rest.toolLoads > 0 {
		most += r.prompt.preamble.size.textBytes
	}
	est.maxInput = clamp(most)
	est.unbounded = len(est.UnknownIDs) > 0 || rest.unsized > 0 || r.mutableInput
	if r.mutableInput { // no size can bound the request
		est.UnknownIDs = nil
	}
	// A provider that keeps its own estimate charged makes it before it looks at the cache.
	if now.Before(start.expires) && !r.call.provider.Charge.Keeps {
		est.CacheRead = start.cached
	}
	if r.prompt != nil && r.prompt.marked {
		est.CacheWrite = likely - est.CacheRead
	} else {
		est.Input = likely - est.CacheRead
	}
}

// learnStoredLocked records the sizes of the stored input that a request has named, and of what its
// response has stored. It returns those that have changed.
func (e *Estimator) learnStoredLocked(
	r *Request, result *Result, known *learned,
) (changed []spend.Size) {
	used, input := &result.Usage, result.Usage.InputTokens()
	cached, beyond := used.CacheRead+used.CacheWrite, input-r.tokens(r.size(), known.bytesPer)
	// The usage bounds each part of the input. Unless the part grows, the lowest bound stands.
	put := func(id uint64, s size, grows bool) {
		id, s.likely, s.most = id^known.id, max(s.likely, 0), max(s.most, 1)
		if old := e.sizes.get(id); 0 < old.most && old.most <= s.most && !grows {
			s.likely, s.most = old.likely, old.most
		} else {
			changed = append(changed, spend.Size{ID: id, Likely: s.likely, Most: s.most})
		}
		s.cached, s.expires = min(s.cached, s.likely), r.cacheExpiry()
		e.sizes.put(id, s, maxSizes)
	}
	whole := size{likely: used.Tokens(), most: used.Tokens(), cached: cached}
	if r.Continues != "" {
		beyond -= e.sizes.get(fingerprint(r.Continues) ^ known.id).likely
		put(fingerprint(r.Continues), whole, r.growsUnseen)
	}
	for _, id := range r.references() {
		put(id, size{likely: beyond / int64(len(r.references())), most: input}, false)
	}
	if r.growsUnseen { // its name may have a meaning only in this process
		return nil
	}
	if !r.stores || result.ID == "" {
		return changed
	}
	put(fingerprint(result.ID), whole, true)
	items := slices.DeleteFunc(result.items[:], func(id uint64) bool { return id == 0 })
	for _, id := range items {
		put(id, size{likely: used.Output / int64(len(items)), most: used.Output}, true)
	}
	return changed
}

// learnPrefixesLocked records the prefixes that later requests are likely to share: the preamble,
// the end of the cached part, the end of the documents, and the whole prompt. input is the reported
// input without the results of the provider's tools.
func (e *Estimator) learnPrefixesLocked(r *Request, used *Usage, known *learned, input int64) {
	prefixes, all, cached := r.prefixes(), r.size(), used.CacheRead+used.CacheWrite
	// An error of the estimate is in the documents if there are any, and otherwise spread evenly.
	likely := func(p prefix) int64 {
		switch own := r.tokens(p.size, known.bytesPer); {
		case all.documents() == 0:
			return int64(float64(own) * float64(input) / float64(max(r.tokens(all, known.bytesPer), 1)))
		case p.size.documents() == 0:
			return own
		}
		return max(input-r.tokens(all.plus(p.size, -1), known.bytesPer), 0)
	}
	last := len(prefixes) - 1
	cacheEnd := slices.IndexFunc(prefixes, func(p prefix) bool { return likely(p) >= cached })
	if cacheEnd < 0 {
		cacheEnd = last
	}
	documentsEnd := slices.IndexFunc(prefixes,
		func(p prefix) bool { return p.size.documents() == all.documents() })
	for i, p := range prefixes {
		s := size{likely: likely(p), most: used.InputTokens(), expires: r.cacheExpiry(),
			textBytes: p.size.textBytes}
		s.cached = min(s.likely, cached)
		if p.size.documents() == 0 {
			s.most = min(s.most, r.maxTokens(p.size))
		}
		// Known prefixes are updated too, so that a cache miss corrects them.
		if old := e.sizes.get(p.hash); old.most > 0 {
			s.most = min(s.most, old.most+max(s.textBytes-old.textBytes, 0))
		} else if i != 0 && i != last && i != documentsEnd &&
			(i <= cacheEnd-learnedBoundaries || i > cacheEnd) {
			continue
		}
		e.sizes.put(p.hash, s, maxSizes)
	}
}

// cacheExpiry returns when the provider drops what it has just cached of the request.
func (r *Request) cacheExpiry() time.Time {
	if r.prompt != nil && r.prompt.ttl > 0 {
		return time.Now().Add(r.prompt.ttl)
	}
	return time.Now().Add(cacheTTL)
}
