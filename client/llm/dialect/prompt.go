package dialect

import (
	"bytes"
	"hash/maphash"
	"slices"
	"time"

	"github.com/leased-io/leased/internal/jsonscan"
)

// maxBoundaries bounds the prefixes that are kept of one prompt. A long conversation keeps its
// first keptFirst, which hold shared documents, and its latest.
const maxBoundaries, keptFirst = 128, 8

var promptSeed = maphash.MakeSeed()

// prefix is a fingerprint and the size of the start of a prompt. It retains none of the text.
type prefix struct {
	hash uint64
	size promptSize
}

// prompt has the prefixes of a request that a provider's prompt cache can hold.
type prompt struct {
	// preamble covers the tools and system instructions. They precede the conversation in the prompt,
	// wherever they are in the body.
	preamble prefix
	// conversation covers the messages read so far, and boundaries has its value after each block.
	conversation prefix
	boundaries   []prefix
	references   []uint64 // see addReference
	clips        uint64   // see finishReferences

	counted promptSize    // the part of the request that is attributed already
	marked  bool          // the request asks for caching
	ttl     time.Duration // 0: cacheTTL
}

// partOf returns the prefix that a path belongs to, or nil if it is not part of the prompt.
func (p *prompt) partOf(path []byte) *prefix {
	if i := bytes.IndexByte(path, '/'); i >= 0 {
		path = path[:i]
	}
	switch string(path) {
	case "messages", "contents", "input":
		return &p.conversation
	case "system", "instructions", "systemInstruction", "system_instruction", "tools", "toolConfig",
		"prompt":
		return &p.preamble
	}
	return nil
}

// value adds a JSON value with its hash, after which the request has the size total.
func (p *prompt) value(path []byte, v jsonscan.Value, hash uint64, total promptSize) {
	parent, name := lastNames(path)
	// Clients move cache markers on every turn, and change a block to a plain string when they remove
	// its marker. Neither changes what is cached.
	marker := string(parent) == "cache_control" || string(parent) == "cachePoint"
	if marker {
		p.marked = true
		if string(name) == "ttl" && string(v.Text) == "1h" {
			p.ttl = longCacheTTL
		}
	}
	part := p.attribute(path, total)
	if part != nil && !marker && string(name) != "type" && v.Kind != 'n' {
		part.hash = combine(part.hash, hash)
	}
}

// attribute adds what the request has grown by to the part that path belongs to, and returns it.
func (p *prompt) attribute(path []byte, total promptSize) *prefix {
	part := p.partOf(path)
	if part != nil && total != p.counted {
		part.size = part.size.plus(total, 1).plus(p.counted, -1)
	}
	p.counted = total
	return part
}

// close ends an object or array, after which the request has the size total.
func (p *prompt) close(path []byte, total promptSize) {
	p.attribute(path, total)
	switch string(path) {
	case "messages/*", "messages/*/content/*", "input/*", "input/*/content/*", "contents/*",
		"contents/*/parts/*", "":
	default:
		return
	}
	if n := len(p.boundaries); n > 0 && p.boundaries[n-1].hash == p.conversation.hash {
		p.boundaries[n-1] = p.conversation
		return
	}
	if len(p.boundaries) == maxBoundaries {
		p.boundaries = slices.Delete(p.boundaries, keptFirst, maxBoundaries/2)
	}
	p.boundaries = append(p.boundaries, p.conversation)
}

// prefixes returns the cacheable prefixes of the request, shortest first. A request that continues
// stored context has none.
func (r *Request) prefixes() []prefix {
	p := r.prompt
	if p == nil || r.Continues != "" || r.makes() != Text {
		return nil
	}
	start := prefix{combine(maphash.String(promptSeed, r.Model), p.preamble.hash), p.preamble.size}
	all := append(make([]prefix, 0, 1+len(p.boundaries)), start)
	// Anthropic caches the messages, but not the preamble, for each reasoning budget separately.
	if p.marked {
		start.hash = combine(start.hash, uint64(r.caps.thinking.value))
	}
	for _, b := range p.boundaries {
		all = append(all, prefix{combine(start.hash, b.hash), start.size.plus(b.size, 1)})
	}
	return all
}

func combine(a, b uint64) uint64 { return maphash.Comparable(promptSeed, [2]uint64{a, b}) }
