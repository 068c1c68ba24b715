package objects

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"mime/multipart"
	"net/http"
	"regexp"
	"strings"

	"github.com/leased-io/leased/internal/llm/httpbody"
)

// The provider runs the requests in a batch job's input file with the account's permissions. The
// gateway therefore parses such a file whole before it forwards it, and the Index records that.

const (
	// maxSpooled bounds a form or an input file that is stored for parsing.
	maxSpooled = 1 << 30
	// maxBatchLine bounds a request in an input file, as the metering engine does.
	maxBatchLine  = 64 << 20
	byteOrderMark = "\uFEFF"
)

var (
	// jsonFile matches an upload up to the brace that begins its file, with or without a form.
	jsonFile = regexp.MustCompile(`(?:^|; ?filename\*?=.*\r\n(?:.+\r\n)*?\r\n)\x{FEFF}?\s*\{`)
	// batchPurpose matches the form field that declares an input file.
	batchPurpose = regexp.MustCompile(`; ?name="?purpose"?\r\n(?:.+\r\n)*?\r\nbatch\r\n`)
	// formReference matches the names of form fields whose value is the ID of a file or a video.
	formReference = regexp.MustCompile(`^video$|(?:file|video).*ids?[\[\]]*$`)
)

// decryptUpload checks and decrypts the IDs in an upload, if it is a whole input file. Any other
// upload passes unchanged, and no job accepts it.
func (s *Scope) decryptUpload(r *http.Request) error {
	isForm, head := isMultipart(r.Header), httpbody.Peek(&r.Body, maxPeek)
	start := jsonFile.FindIndex(head)
	isWhole := isForm || r.Header.Get("X-Goog-Upload-Offset") == "0" &&
		strings.Contains(r.Header.Get("X-Goog-Upload-Command"), "finalize")
	if !isWhole || start == nil && !(isForm && batchPurpose.Match(head)) {
		return nil
	}
	body, err := s.spool(r)
	if err != nil {
		return err
	}
	reread := func() io.Reader { return io.NewSectionReader(body, 0, body.Size()) }
	switch {
	case isForm && hasBatchPurpose(r.Header, reread()):
		err = eachPart(r.Header, reread(), func(part *multipart.Part) error {
			if part.FormName() != "file" && part.FileName() == "" {
				return nil
			}
			return s.parseInput(part)
		})
	case !isForm && isGeminiInput(reread()):
		err = s.parseInput(reread())
	default:
		return nil
	}
	if s.parsedInput = err == nil; s.parsedInput && start != nil {
		rest := &rewrittenBody{ReadCloser: r.Body, rewriter: s.decrypter()}
		// The file's name may have brackets, so the rewriter must not see the headers of the form.
		r.Body = httpbody.ReadCloser{Closer: rest,
			Reader: io.MultiReader(io.LimitReader(r.Body, int64(start[1]-1)), rest)}
	}
	return err
}

// spool stores the body of a request until Close, and returns a second reader for it.
func (s *Scope) spool(r *http.Request) (*io.SectionReader, error) {
	body, err := httpbody.Spool(&r.Body, maxSpooled)
	s.spooled = r.Body
	return body, err
}

// Close removes the copy that DecryptStream may have made of a body.
func (s *Scope) Close() {
	if s.spooled != nil {
		_ = s.spooled.Close() // the request has ended
	}
}

func hasBatchPurpose(header http.Header, form io.Reader) (found bool) {
	_ = eachPart(header, form, func(part *multipart.Part) error { // the next pass reports errors
		found = found || part.FormName() == "purpose" && valueOf(part) == "batch"
		return nil
	})
	return found
}

// isGeminiInput reports whether a file begins with a request. Gemini's uploads have no purpose.
func isGeminiInput(file io.Reader) bool {
	var first struct {
		Contents []struct{}
		Request  struct{ Contents, Content json.RawMessage }
	}
	lines := newLineScanner(file)
	lines.Scan()
	_ = json.Unmarshal(bytes.TrimPrefix(lines.Bytes(), []byte(byteOrderMark)), &first) // or it is none
	return first.Contents != nil || first.Request.Contents != nil || first.Request.Content != nil
}

// parseInput checks the IDs in an input file, each line of which must be a JSON object.
func (s *Scope) parseInput(file io.Reader) error {
	lines, number := newLineScanner(file), 1
	for ; lines.Scan(); number++ {
		line := bytes.TrimSpace(bytes.TrimPrefix(lines.Bytes(), []byte(byteOrderMark)))
		if len(line) > 0 && (line[0] != '{' || !json.Valid(line)) {
			return fmt.Errorf("line %d of the batch file is not a JSON object: write one request on "+
				"each line", number)
		}
		if s.decrypter().all(line); len(s.claims) > maxClaims/16 { // one call checks many lines
			s.checkClaims()
		}
	}
	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return fmt.Errorf("line %d of the batch file exceeds %d MiB", number, maxBatchLine>>20)
	}
	return lines.Err()
}

func newLineScanner(file io.Reader) *bufio.Scanner {
	lines := bufio.NewScanner(file)
	lines.Buffer(nil, maxBatchLine)
	return lines
}

// checkForm notes the raw IDs in the fields of a form.
func (s *Scope) checkForm(header http.Header, form io.Reader) error {
	return eachPart(header, form, func(part *multipart.Part) error {
		if part.FileName() != "" || !formReference.MatchString(part.FormName()) {
			return nil
		}
		if s.route.job {
			return errors.New("the request that creates a batch job must be JSON")
		}
		s.noteRawID(valueOf(part), indexedObject)
		return nil
	})
}

func eachPart(header http.Header, form io.Reader, visit func(*multipart.Part) error) error {
	_, params, _ := mime.ParseMediaType(header.Get("Content-Type")) // NextPart needs a boundary
	for parts := multipart.NewReader(form, params["boundary"]); ; {
		part, err := parts.NextPart()
		if err == io.EOF { //nolint:errorlint // a wrapped EOF means that the form is truncated
			return nil
		}
		if err != nil {
			return fmt.Errorf("the multipart form is malformed: %w", err)
		}
		if err := visit(part); err != nil {
			return err
		}
	}
}

func valueOf(part *multipart.Part) string {
	value, _ := io.ReadAll(io.LimitReader(part, maxIDLen)) // NextPart reports the error
	return string(value)
}
