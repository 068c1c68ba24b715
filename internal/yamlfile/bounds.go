package yamlfile

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"
	"go.yaml.in/yaml/v4/plugin/loaderlimits"
)

// Bounds of a file, beside its size. The YAML library has no bound on its memory. It keeps all
// values of a document, and all tokens between brackets that could turn out to be a mapping's key,
// at about 150 bytes each.
const (
	// maxValues bounds the scalars, lists, mappings and comments of a file: 10,000 budgets of four
	// limits fit.
	maxValues = 500_000
	// maxFlatValues bounds the values between the starts of two lists or mappings.
	maxFlatValues = 100_000
	// maxItemValues bounds one item. A budget with all that it may have has about 3,000 values.
	maxItemValues = 20_000
	// maxTableValues bounds an item with plans or keys: 50,000 keys with a plan fit.
	maxTableValues = 200_000
	// maxDepth bounds the nesting of lists and mappings. A budget file needs six levels.
	maxDepth = 16
)

// valueCounter estimates the values of a text from its punctuation, without parsing it. Punctuation
// in a string counts too, so no text has more than a few tokens for each value that is counted.
type valueCounter struct {
	separated  int // values that a separator introduces
	delimiters int // two for each quoted string, and for each list or mapping in brackets
	others     int // comments, tags, anchors, aliases, directives and document ends

	previous  byte // 0 at the start
	inComment bool
	keyIsDone bool // the last separator, a comma or a brace, has counted the next mapping key
}

func (c *valueCounter) values() int { return max(c.separated, c.delimiters/2) + c.others }

func (c *valueCounter) add(text []byte) {
	for i, b := range text {
		switch b {
		case '"', '\'':
			c.delimiters++
			c.inComment = false // the # may have been in a string that ends here
		case '\n', '\r', 0xc2, 0xe2: // the last two can start a Unicode line break
			c.inComment = false
		}
		switch {
		case c.inComment:
		case b == ':' && isWordByte(c.previous) && i+1 < len(text) && isWordByte(text[i+1]):
			// The colon is part of a word, such as an IPv6 address.
		case b == ':' && !c.keyIsDone:
			c.separated += 2
		case b == ':', b == ',', b == '[', b == '{', b == '?', b <= ' ' && c.previous == '-':
			c.separated++
			c.keyIsDone = b == ',' || b == '{'
		case b == ']', b == '}':
			c.delimiters += 2
		case !isWordByte(c.previous) && strings.IndexByte("#!&*%.", b) >= 0:
			c.others++
			c.inComment = b == '#' && c.previous <= ' '
		}
		c.previous = b
	}
}

// isWordByte reports whether an unquoted scalar that contains b continues after it.
func isWordByte(b byte) bool { return b > ' ' && strings.IndexByte(`,[]{}"':?`, b) < 0 }

// checkValues rejects a text with too many values, before the library allocates them.
func checkValues(text []byte) error {
	var c valueCounter
	c.add(text)
	if c.values() > maxValues {
		return &FieldError{Field: "file", Value: strconv.Itoa(maxValues+1) + " values or more",
			Allowed: "0.." + strconv.Itoa(maxValues)}
	}
	return nil
}

var errTooFlat = fmt.Errorf("YAML: a list or mapping has more than %d values in a row: check for "+
	"an unclosed bracket", maxFlatValues)

// boundedInput is the library's input. It fails after maxFlatValues.
type boundedInput struct {
	text *bytes.Reader
	flat valueCounter // since the library last started a list or mapping
}

func (in *boundedInput) Read(p []byte) (int, error) {
	if in.tooFlat() {
		return 0, errTooFlat
	}
	n, err := in.text.Read(p)
	in.flat.add(p[:n])
	return n, err
}

func (in *boundedInput) tooFlat() bool { return in.flat.values() > maxFlatValues }

// boundedLoader is a yaml.Loader that stops at the bounds.
type boundedLoader struct {
	*yaml.Loader
	input *boundedInput
}

// newLoader returns a loader for a text that is nested at most depth levels deep.
func newLoader(text []byte, depth int, defaults yaml.Option) (boundedLoader, error) {
	in := &boundedInput{text: bytes.NewReader(text)}
	startCollection := func(level int, _ *loaderlimits.DepthContext) error {
		if level > depth {
			return fmt.Errorf("lists and mappings are nested more than %d levels deep", depth)
		}
		in.flat = valueCounter{}
		return nil
	}
	loader, err := yaml.NewLoader(in, defaults,
		yaml.WithPlugin(loaderlimits.New(loaderlimits.DepthFunc(startCollection))))
	return boundedLoader{loader, in}, err
}

// Load reads the next document into out. It returns io.EOF after the last one.
func (l boundedLoader) Load(out any) error {
	err := l.Loader.Load(out)
	if err != nil && l.input.tooFlat() {
		return errTooFlat // the library keeps only the text of a read error
	}
	return err
}

// checkItem rejects an item that is too long to be valid, because each of its values could add
// several problems.
func (f *Form) checkItem(item *yaml.Node) error {
	hasTables := false
	for _, n := range item.Content {
		hasTables = hasTables || n.Value == "keys" || n.Value == "plans"
	}
	switch n := countNodes(item); {
	case n > maxItemValues && !hasTables:
		return fmt.Errorf("YAML: the entry that starts here is too long for one of the %s", f.list)
	case n > maxTableValues:
		return errors.New("YAML: the entry that starts here is too long: move its keys to a keys_file")
	}
	return nil
}

func countNodes(n *yaml.Node) int {
	count := 1
	for _, child := range n.Content {
		count += countNodes(child)
	}
	return count
}
