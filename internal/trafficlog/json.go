package trafficlog

import (
	"bytes"
	"slices"
	"strings"

	"github.com/buger/jsonparser"

	"github.com/leased-io/leased/internal/textfile"
)

// maxDepth bounds the nesting of the fields that detection lists.
const maxDepth = 8

var errNotJSON = &lineError{cause: "not a complete JSON object", hint: formatHint}

// jsonParser extracts fields from an object in one pass.
type jsonParser struct {
	unwrapper *unwrapper // nil if records have no prefix
	object    []byte     // the last record, without its prefixes
	root      jsonNode
	paths     []string // of cells
	cells     [][]byte
	unescaped []byte
}

// jsonNode is a member that is wanted, or that contains wanted members.
type jsonNode struct {
	name     string
	cell     int // -1: only children are wanted
	children []jsonNode
	filter   uint64 // the nameBit of each child, which rules out most other names at once
}

// jsonLayout lists the fields of the sample. If format is "", it also detects the gateway's log.
func jsonLayout(in *input, format string, multiline bool, u *unwrapper) layout {
	l := layout{File{in.name, format, nil}, &jsonParser{unwrapper: u}, textfile.ScanLines, u}
	if multiline {
		l.split = scanObjects
	}
	seen := map[string]bool{}
	for lines := in.scanSample(l.split); lines.Scan(); {
		object := u.payload(bytes.TrimSpace(lines.record()))
		l.addFields(object, "", seen)
		if l.Format == "" && isGatewayEntry(object) {
			l.Format = FormatGateway
		}
	}
	if l.Format != FormatGateway {
		l.Format = FormatJSON
		return l
	}
	for _, name := range gatewayFields {
		if !seen[name] {
			l.Fields = append(l.Fields, name)
		}
	}
	return l
}

func (l *layout) addFields(object []byte, prefix string, seen map[string]bool) {
	// A syntax error is reported when the line is read.
	_ = jsonparser.ObjectEach(object, func(key, value []byte, t jsonparser.ValueType, _ int) error {
		switch path := prefix + string(key); {
		case strings.Count(path, ".") >= maxDepth:
		case t == jsonparser.Object:
			l.addFields(value, path+".", seen)
		case !seen[path] && len(seen) < maxFields:
			seen[path], l.Fields = true, append(l.Fields, path)
		}
		return nil
	})
}

func (p *jsonParser) index(path string) int {
	if strings.Count(path, ".") >= maxDepth {
		return -1
	}
	if !slices.Contains(p.paths, path) {
		p.root.add(path, len(p.paths))
		p.paths, p.cells = append(p.paths, path), append(p.cells, nil)
	}
	return slices.Index(p.paths, path)
}

// add registers a path. Each dot may separate two names or be part of one, as in "client.ip".
func (n *jsonNode) add(path string, cell int) {
	n.child(path).cell = cell
	for i, c := range path {
		if c == '.' {
			n.child(path[:i]).add(path[i+1:], cell)
		}
	}
}

func (n *jsonNode) child(name string) *jsonNode {
	if n.find([]byte(name)) == nil {
		n.children = append(n.children, jsonNode{name: name, cell: -1})
		n.filter |= nameBit([]byte(name))
	}
	return n.find([]byte(name))
}

func (n *jsonNode) find(name []byte) *jsonNode {
	if n.filter&nameBit(name) == 0 {
		return nil
	}
	for i := range n.children {
		if n.children[i].name == string(name) {
			return &n.children[i]
		}
	}
	return nil
}

func nameBit(name []byte) uint64 {
	if len(name) == 0 {
		return 1
	}
	return 1 << ((7*len(name) + int(name[0])) & 63)
}

func (p *jsonParser) parse(record []byte, _ int64) ([][]byte, *lineError) {
	if p.unwrapper != nil {
		record = p.unwrapper.payload(bytes.TrimSpace(record))
	}
	clear(p.cells)
	p.object, p.unescaped = record, p.unescaped[:0]
	end, err := p.extract(record, &p.root)
	if err != nil || end > 0 && string(bytes.Trim(record[end:], ", \t\r\n")) != "}" {
		return nil, errNotJSON
	}
	return p.cells, nil
}

// extract stores the wanted members of an object, and returns the end of its last member.
func (p *jsonParser) extract(object []byte, n *jsonNode) (end int, err error) {
	err = jsonparser.ObjectEach(object, func(key, value []byte, t jsonparser.ValueType, at int) error {
		end = at
		switch child := n.find(key); {
		case child == nil:
		case t == jsonparser.Object:
			_, err := p.extract(value, child)
			return err
		case child.cell >= 0:
			p.cells[child.cell] = p.text(value, t)
		}
		return nil
	})
	return end, err
}

// anyTime returns the normalized name and the value of the last object's preferred time field.
func (p *jsonParser) anyTime() (name string, text []byte) {
	preferred := timeNames
	_ = jsonparser.ObjectEach(p.object, func(key, value []byte, t jsonparser.ValueType, _ int) error {
		if i := slices.Index(preferred, normalize(string(key))); i >= 0 && t != jsonparser.Object {
			if value = bytes.TrimSpace(p.text(value, t)); len(value) > 0 {
				name, text, preferred = preferred[i], value, preferred[:i]
			}
		}
		return nil
	})
	return name, text
}

// text returns a value as text. An array, such as a header in Caddy's log, gives its first element.
func (p *jsonParser) text(value []byte, t jsonparser.ValueType) []byte {
	if t == jsonparser.Array {
		value, t, _, _ = jsonparser.Get(value[1:]) // an empty array has no value
	}
	if t == jsonparser.Null {
		return nil
	}
	if t != jsonparser.String || bytes.IndexByte(value, '\\') < 0 {
		return value
	}
	start := len(p.unescaped)
	p.unescaped = slices.Grow(p.unescaped, len(value))
	if text, err := jsonparser.Unescape(value, p.unescaped[start:]); err == nil {
		p.unescaped = append(p.unescaped, text...)
	} else { // nginx without escape=json
		p.unescaped = appendUnescaped(p.unescaped, value)
	}
	return p.unescaped[start:]
}

// scanObjects is a bufio.SplitFunc for objects that are in an array or span several lines. The
// punctuation between them gives empty records.
func scanObjects(data []byte, atEOF bool) (advance int, record []byte, err error) {
	rest := bytes.TrimLeft(bytes.TrimPrefix(data, []byte(textfile.BOM)), "[], \t")
	if len(rest) < len(data) {
		return len(data) - len(rest), data[:0], nil
	}
	if bytes.HasPrefix(data, []byte("{")) {
		if end := objectEnd(data); end > 0 {
			return end, data[:end], nil
		} else if end == 0 && !atEOF {
			return 0, nil, nil
		}
	}
	return textfile.ScanLines(data, atEOF)
}

// objectEnd returns the length of the object at the start of data. It returns 0 if data ends first,
// and -1 if the object is broken off by another one, or by a line break in a string.
func objectEnd(data []byte) int {
	depth, arrays, previous := 0, 0, byte(':')
	for i := 0; i < len(data); i++ {
		switch data[i] {
		case ' ', '\t', '\r', '\n':
			continue
		case '"':
			n := stringEnd(data[i:])
			if n < 0 {
				return 0
			}
			if bytes.IndexByte(data[i:i+n], '\n') >= 0 {
				return -1
			}
			i += n - 1
		case '[':
			arrays++
		case ']':
			arrays--
		case '{':
			if depth++; previous != ':' && arrays == 0 {
				return -1
			}
		case '}':
			if depth--; depth == 0 {
				return i + 1
			}
		}
		previous = data[i]
	}
	return 0
}
