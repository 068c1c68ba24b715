package yamlfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"

	"go.yaml.in/yaml/v4"
)

// NewDocumentForm returns a form of files that have one YAML document with any fields, such as a
// configuration. Its readers call item once, with the document's body and an empty path. fields are
// the names of the fields at all levels, and maxBytes is the largest size of a file.
func NewDocumentForm(maxBytes int, fields ...string) *Form {
	return &Form{maxBytes: maxBytes, joined: joinedFields(fields)}
}

// isDocument reports whether the form is one of NewDocumentForm.
func (f *Form) isDocument() bool { return f.list == "" }

// onlyDocument reads the document of a file that may have only one.
func (r *Reader) onlyDocument(body *yaml.Node) {
	if r.seen++; r.seen > 1 {
		r.Problems = append(r.Problems,
			r.Position(body).Problem(errors.New("the file has more than one YAML document")))
		return
	}
	r.item(body, "")
}

// maxForeignDepth bounds the nesting in the formats of other programs, which state no bound.
const maxForeignDepth = 1000

// Unmarshal reads a file in the format of another program into out, as yaml.Unmarshal does, so it
// accepts anchors and tags. Encodings, bounds and error messages are those of a Reader.
func (f *Form) Unmarshal(name string, data []byte, out any) error {
	r := f.NewReader(nil, nil)
	r.file = name
	data, problem := r.text8(data)
	if problem != nil {
		return problem
	}
	loader, err := newLoader(data, maxForeignDepth, yaml.WithV3Defaults())
	if err == nil {
		err = loader.Load(out)
	}
	if err == nil || errors.Is(err, io.EOF) {
		return nil
	}
	if cause := f.FirstCause(name, data); cause != nil {
		return errors.Join(cause, libraryProblem(name, err))
	}
	return libraryProblem(name, err)
}

func libraryProblem(name string, err error) *ParseError {
	return Place{File: name}.Problem(fmt.Errorf("%.1000s", strings.TrimPrefix(err.Error(), "yaml: ")))
}

// FirstCause returns the first mistake of pasted text in a file, such as a tab, a code fence or a
// no-break space, or nil. It may explain why the file is invalid.
func (f *Form) FirstCause(name string, data []byte) error {
	data, _ = f.NewReader(nil, nil).text8(data) // a file that cannot be decoded has no lines
	line := 0
	for text := range bytes.Lines(data) {
		if line++; line > maxValues {
			break
		}
		if column, why := f.cause(string(text[:min(len(text), maxExplained)])); why != "" {
			return Place{name, line, column}.Problem(errors.New(why))
		}
	}
	return nil
}
