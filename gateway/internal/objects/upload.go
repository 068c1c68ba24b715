package objects

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"regexp"
	"strings"

	"github.com/leased-io/leased/internal/httpbody"
	"github.com/leased-io/leased/internal/jsonscan"
)

// The provider runs the requests in a batch job's input file with the account's permissions. The
// gateway therefore parses such a file whole before it forwards it, and the Index records that.

// maxBatchLine bounds a request in an input file, as the metering engine does.
const maxBatchLine = 64 << 20

var (
	errChosenName = errors.New("a virtual key cannot choose a file's name: set displayName instead")

	startsLikeJSON = regexp.MustCompile(`^\x{FEFF}?\s*\{`)
)

// decryptUpload checks the description of a file, and decrypts the IDs in a whole input file. Any
// other content passes unchanged, and no job accepts it.
func (s *Scope) decryptUpload(r *http.Request, head []byte) (err error) {
	isForm, toGoogle := httpbody.IsForm(r.Header), strings.Contains(r.URL.Path, "/upload/")
	command := strings.ToLower(strings.Join(r.Header.Values("X-Goog-Upload-Command"), ","))
	switch {
	case isForm && !toGoogle:
		s.parsedInput, err = RewriteBatchUpload(r, s.decryptInput)
	case isForm:
		var description []byte
		_ = httpbody.CopyForm(io.Discard, bytes.NewReader(head), r.Header,
			func(_ io.Writer, first *multipart.Part) error {
				description, _ = io.ReadAll(first) // a truncated description is not JSON
				return io.EOF
			})
		err = checkDescription(description)
	case !toGoogle || r.URL.Query().Get("upload_id") == "" || strings.Contains(command, "start"):
		err = checkDescription(head)
	case r.Header.Get("X-Goog-Upload-Offset") == "0" && strings.Contains(command, "finalize") &&
		startsLikeJSON.Match(head):
		var file *io.SectionReader
		file, err = httpbody.Spool(&r.Body, MaxSpooled)
		if err == nil && isGeminiInput(file) {
			s.parsedInput, err = true, httpbody.Rewrite(r, MaxSpooled, s.decryptInput)
		}
	}
	return err
}

// checkDescription rejects a name in the description with which an upload to Google begins. The
// name would become an ID of the caller's, even if it is that of another team's object.
func checkDescription(description []byte) (nameErr error) {
	err := jsonscan.Scan(description, jsonscan.ValueFunc(func(path []byte, v jsonscan.Value) {
		isEmpty := v.Kind == 'n' || v.Kind == '"' && v.Size == 0
		if string(memberName(path)) == "name" && !isEmpty {
			nameErr = errChosenName
		}
	}))
	if err != nil {
		return fmt.Errorf("the upload must be a form, or begin with a description in JSON: %w", err)
	}
	return nameErr
}

// isGeminiInput reports whether a file begins with a request. Gemini's uploads have no purpose.
func isGeminiInput(file io.Reader) (found bool) {
	lines := newLineScanner(file)
	lines.Scan()
	err := jsonscan.Scan(trimLine(lines), jsonscan.ValueFunc(func(path []byte, v jsonscan.Value) {
		found = found || string(path) == "contents" && v.Kind == '[' ||
			string(path) == "request/contents" || string(path) == "request/content"
	}))
	return found && err == nil
}

// RewriteBatchUpload applies a function to the file of a form whose purpose is "batch", and reports
// whether r has such a form. The caller must close the new r.Body, also after an error.
func RewriteBatchUpload(r *http.Request, rewrite func(io.Writer, io.Reader) error) (bool, error) {
	purpose, hasJSON := readPurpose(r.Header, bytes.NewReader(httpbody.Peek(&r.Body, maxPeek)))
	if purpose != "batch" && hasJSON { // some SDKs send the purpose after the file
		form, err := httpbody.Spool(&r.Body, MaxSpooled)
		if err != nil {
			return false, err
		}
		purpose, _ = readPurpose(r.Header, form)
	}
	if purpose != "batch" {
		return false, nil
	}
	return true, httpbody.RewriteForm(r, MaxSpooled, func(w io.Writer, part *multipart.Part) error {
		if part.FormName() != "file" && part.FileName() == "" {
			return nil
		}
		return rewrite(w, part)
	})
}

// readPurpose returns the purpose in a form that may be truncated, and whether a file in it begins
// like JSON.
func readPurpose(header http.Header, form io.Reader) (purpose string, hasJSON bool) {
	_ = httpbody.CopyForm(io.Discard, form, header, func(_ io.Writer, part *multipart.Part) error {
		value := httpbody.FormValue(part)
		if part.FormName() == "purpose" {
			purpose = value
		}
		hasJSON = hasJSON || part.FileName() != "" && startsLikeJSON.MatchString(value)
		return nil
	})
	return purpose, hasJSON
}

// decryptInput copies an input file, each line of which must be a JSON object.
func (s *Scope) decryptInput(w io.Writer, file io.Reader) error {
	lines, number := newLineScanner(file), 1
	for ; lines.Scan(); number++ {
		line := trimLine(lines)
		err := jsonscan.Scan(line, s.decrypter(line, discard))
		if err == nil && line[0] != '{' {
			err = errors.New("it is another kind of value")
		}
		if err != nil && len(line) > 0 {
			return fmt.Errorf("line %d of the batch file must be one JSON object: %w", number, err)
		}
		if _, err := w.Write(lines.Bytes()); err != nil {
			return err
		}
	}
	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return fmt.Errorf("line %d of the batch file exceeds %d MiB", number, maxBatchLine>>20)
	}
	return lines.Err()
}

// newLineScanner returns a scanner whose lines keep their ends.
func newLineScanner(file io.Reader) *bufio.Scanner {
	lines := bufio.NewScanner(file)
	lines.Buffer(nil, maxBatchLine)
	lines.Split(func(data []byte, atEOF bool) (int, []byte, error) {
		n, line, err := bufio.ScanLines(data, atEOF)
		return n, line[:n:n], err
	})
	return lines
}

func trimLine(lines *bufio.Scanner) []byte {
	return bytes.TrimSpace(bytes.TrimPrefix(lines.Bytes(), []byte("\uFEFF")))
}
