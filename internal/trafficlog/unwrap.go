package trafficlog

import (
	"bytes"
	"slices"

	"github.com/leased-io/leased/internal/textfile"
)

// maxPrefixes bounds the prefixes and envelopes of one line.
const maxPrefixes = 10

// envelope names the members of a JSON object that contains a line.
type envelope struct{ line, time, required string }

// unwrapper removes the prefixes and the envelope of a line.
type unwrapper struct {
	prefixes []pattern
	envelope *jsonParser // its cells are in the order of envelope's fields; nil if there is none
	unused   bool        // no request in the sample has a prefix, so a line is first tried as it is
	layers   [][]byte
	time     [1][]byte // of the innermost prefix or envelope that has one
}

// newUnwrapper returns an unwrapper for the first envelope whose members occur in a sample. The
// first field of a custom pattern may contain a colon, so it cannot follow a file name.
func newUnwrapper(sample []byte, customPattern bool) *unwrapper {
	u := &unwrapper{prefixes: prefixes}
	if customPattern {
		u.prefixes = slices.DeleteFunc(slices.Clone(prefixes),
			func(p pattern) bool { return p.fields[0].literal == ":" })
	}
	occurs := func(name string) bool { return bytes.Contains(sample, []byte(`"`+name+`"`)) }
	for _, e := range envelopes {
		if occurs(e.line) && occurs(e.required) {
			u.envelope = &jsonParser{}
			for _, member := range []string{e.line, e.time, e.required} {
				u.envelope.index(member)
			}
			break
		}
	}
	return u
}

// unwrap returns a line, followed by what remains after each of its prefixes. A format may itself
// start like a prefix, so any of them may be the request. They are valid until the next call.
func (u *unwrapper) unwrap(line []byte) [][]byte {
	u.layers, u.time[0] = append(u.layers[:0], line), nil
	for opened := false; len(line) > 0 && line[0] != '#' && len(u.layers) <= maxPrefixes; {
		ok := false
		if line[0] != '{' {
			line, ok = u.cutPrefix(line)
		} else if !opened {
			line, ok = u.open(line)
			opened = true
		}
		if !ok {
			break
		}
		u.layers = append(u.layers, line)
	}
	return u.layers
}

// payload returns a line without all its prefixes.
func (u *unwrapper) payload(line []byte) []byte {
	layers := u.unwrap(line)
	return layers[len(layers)-1]
}

func (u *unwrapper) cutPrefix(line []byte) (rest []byte, ok bool) {
	for i := range u.prefixes {
		if rest, ok = u.prefixes[i].match(line, u.time[:]); ok {
			return bytes.TrimPrefix(rest, []byte(textfile.BOM)), true // RFC 5424 allows one
		}
	}
	return nil, false
}

func (u *unwrapper) open(object []byte) (line []byte, ok bool) {
	if u.envelope == nil {
		return nil, false
	}
	cells, problem := u.envelope.parse(object, 0)
	if problem != nil || cells[0] == nil || cells[len(cells)-1] == nil {
		return nil, false
	}
	u.time[0] = cells[1]
	return bytes.TrimSpace(cells[0]), true
}
