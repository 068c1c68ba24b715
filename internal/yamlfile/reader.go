// Package yamlfile reads the YAML files that people write: a mapping of one field that has a list,
// such as the budgets, or one document with any fields (document.go). However an editor, a shell or
// a program has saved a file, it is read as it was meant, or refused with the place and the cause.
//
// reader.go takes a file apart, bounds.go limits what the YAML library reads, text.go knows
// encodings, fields.go reads single fields, and causes.go finds what is behind a problem.
package yamlfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"
)

const (
	// maxProblems is the number of problems after which no further item is read.
	maxProblems = 1000
	// surelyLarge is the size from which on a file is read only if the name of its list is in it. In a
	// smaller one it may be misspelt.
	surelyLarge = 64 << 10
)

// Reader reads files of one form, and collects every problem on the way.
type Reader struct {
	*Form
	// Problems are all that were found so far.
	Problems []*ParseError

	item  func(n *yaml.Node, path string)
	again func() *Reader
	file  string // the name of the one that is being read
	seen  int    // the number of its items so far, good or not
	most  int    // after how many problems reading ends
	// prefixLen is the length of what the library reads before the first line of the file.
	prefixLen int
}

// NewReader returns a reader that calls item for each item, with its path in the file, such as
// "budgets[2]". again returns another such reader, to try how a text is read.
func (f *Form) NewReader(item func(n *yaml.Node, path string), again func() *Reader) *Reader {
	return &Reader{Form: f, item: item, again: again, most: maxProblems}
}

// Read reads a file. What is wrong with its YAML is told by its cause, if that is known.
func (r *Reader) Read(name string, data []byte) {
	before := len(r.Problems)
	r.file, r.seen = name, 0
	data, err := r.text8(data)
	if err == nil {
		data = r.withBlanks(data)
		err = r.documents(data)
	}
	if err != nil {
		r.Problems = append(r.Problems, err)
	}
	if len(r.Problems) > before {
		r.Problems = slices.Concat(r.Problems[:before], r.explain(data, r.Problems[before:]))
	}
	slices.SortStableFunc(r.Problems[before:], func(a, b *ParseError) int {
		return slices.Compare([]int{a.Line, a.Column}, []int{b.Line, b.Column})
	})
	switch {
	case r.seen > 0 || len(r.Problems) > before:
	case r.isDocument():
		r.Problems = append(r.Problems, r.at(0, 0).Problem(errors.New("is empty")))
	default:
		r.Refuse(r.at(0, 0), r.list, "", "1 or more "+r.list)
	}
}

// documents reads all documents of a file. It returns what ended the reading, if anything did.
func (r *Reader) documents(data []byte) *ParseError {
	if len(data) > surelyLarge && !bytes.Contains(data, []byte(r.list)) {
		return r.at(0, 0).Problem(&FieldError{Field: r.list,
			Allowed: fmt.Sprintf("a file that defines %s", r.list)})
	}
	if bytes.HasPrefix(data, []byte("{")) {
		// The library would keep all tokens of a JSON file, because the object could be a mapping's
		// key. After a document marker, it cannot.
		const marker = "--- "
		data, r.prefixLen = append([]byte(marker), data...), len(marker)
		defer func() { r.prefixLen = 0 }()
	}
	loader, err := newLoader(data, maxDepth, yaml.WithV4Defaults())
	for err == nil {
		var doc yaml.Node
		err = loader.Load(&doc)
		if err != nil || len(doc.Content) == 0 || isNull(doc.Content[0]) {
			continue
		}
		if problem := r.document(doc.Content[0]); problem != nil {
			return problem
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return r.syntaxProblem(data, err)
}

// syntaxProblem rewords an error of the library.
func (r *Reader) syntaxProblem(text []byte, err error) *ParseError {
	at, ok := errors.AsType[*yaml.LoadError](err)
	switch {
	case !ok:
		return r.at(0, 0).Problem(err)
	case strings.Contains(at.Message, "alphabetic"):
		return r.at(at.Mark.Line, at.Mark.Column).Problem(errors.New(
			`YAML: a string that starts with * or & must be quoted, such as "*"`))
	case unquotedTemplate(text, at.Mark.Line) != "":
		return r.at(at.Mark.Line, at.Mark.Column).Problem(fmt.Errorf(
			"YAML: a string that starts with { must be quoted: write key: %q",
			unquotedTemplate(text, at.Mark.Line)))
	case at.Mark.Index >= utf8.RuneCount(text) && at.ContextMark.Line > 0:
		return r.at(at.ContextMark.Line, at.ContextMark.Column).Problem(errors.New(
			"YAML: unexpected end of file: unclosed bracket or quote"))
	case at.Message == "did not find expected key",
		at.Message == "did not find expected '-' indicator":
		return r.at(at.Mark.Line, at.Mark.Column).Problem(errors.New("YAML: unexpected text: indent " +
			"this line like the other fields or list items of its level, or quote the whole value"))
	case strings.HasPrefix(at.Message, "mapping values are not allowed"):
		return r.at(at.Mark.Line, at.Mark.Column).Problem(errors.New("YAML: unexpected colon: check " +
			`this line's indentation and the previous line's colon, or quote a value that contains ": "`))
	}
	return r.at(at.Mark.Line, at.Mark.Column).Problem(errors.New("YAML: " + at.Message))
}

// document reads one YAML document: {budgets: [...]}. It returns what ended the reading, if
// anything did.
func (r *Reader) document(body *yaml.Node) *ParseError {
	switch {
	case r.hasTooManyProblems():
		return r.stopAt(body)
	case r.isDocument():
		r.onlyDocument(body)
		return nil
	}
	top, ok := r.Mapping(body, "", r.list)
	if !ok {
		return nil
	}
	list, ok := r.List(top, r.list)
	if ok && len(list) == 0 {
		r.Refuse(top.PosOf(r.list), r.list, "an empty list", "1 or more "+r.list)
	}
	for i, n := range list {
		if r.hasTooManyProblems() {
			return r.stopAt(n)
		}
		if err := r.checkItem(n); err != nil {
			return r.Position(n).Problem(err)
		}
		r.item(n, r.list+"["+strconv.Itoa(r.seen)+"]")
		r.seen++
		list[i] = nil // frees the item's nodes
	}
	return nil
}

func (r *Reader) hasTooManyProblems() bool { return len(r.Problems) > r.most }

func (r *Reader) stopAt(n *yaml.Node) *ParseError {
	return r.Position(n).Problem(fmt.Errorf("stopped reading after %d errors", len(r.Problems)))
}
