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

	"github.com/leased-io/leased/internal/httpbody"
)

// The provider runs the requests in a batch job's input file with the account's permissions. The
// gateway therefore parses such a file whole before it forwards it, and the Index records that.

const (
	// maxSpooled bounds a body that is stored for parsing.
	maxSpooled = 1 << 30
	// maxBatchLine bounds a request in an input file, as the metering engine does.
	maxBatchLine = 64 << 20
	// maxFormIDs bounds the IDs in a form, because each replacement copies it.
	maxFormIDs    = 64
	byteOrderMark = "\uFEFF"
)

var (
	errChosenName = errors.New("a virtual key cannot choose a file's name: set displayName instead")

	// jsonFile matches an upload up to the brace that begins its file, with or without a form.
	jsonFile = regexp.MustCompile(`(?:^|; ?filename\*?=.*\r\n(?:.+\r\n)*?\r\n)\x{FEFF}?\s*\{`)
	// batchPurpose matches the form field that declares an input file.
	batchPurpose = regexp.MustCompile(`; ?name="?purpose"?\r\n(?:.+\r\n)*?\r\nbatch\r\n`)
	// formReference matches the names of form fields whose value is the ID of a file or a video.
	formReference = regexp.MustCompile(`^video$|(?:file|video).*ids?[\[\]]*$`)
)

// decryptUpload checks the description of a file, and decrypts the IDs in a whole input file. Any
// other content passes unchanged, and no job accepts it.
func (s *Scope) decryptUpload(r *http.Request, head []byte) error {
	toGoogle := strings.Contains(r.URL.Path, "/upload/")
	if err := checkDescription(r, head, toGoogle); err != nil {
		return err
	}
	isForm, start := isMultipart(r.Header), jsonFile.FindIndex(head)
	isWhole := isForm || r.Header.Get("X-Goog-Upload-Offset") == "0" &&
		strings.Contains(r.Header.Get("X-Goog-Upload-Command"), "finalize")
	mayFeedJob := start != nil || isForm && batchPurpose.Match(head)
	if !isWhole || !mayFeedJob {
		return nil
	}
	body, err := s.spool(r)
	if err != nil {
		return err
	}
	reread := func() io.Reader { return io.NewSectionReader(body, 0, body.Size()) }
	switch {
	case isForm && !toGoogle && hasBatchPurpose(r.Header, reread()):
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

// checkDescription rejects a name in the description with which an upload to Google begins. The
// name would become an ID of the caller's, even if it is that of another team's object.
func checkDescription(r *http.Request, head []byte, toGoogle bool) error {
	command := strings.ToLower(strings.Join(r.Header.Values("X-Goog-Upload-Command"), ","))
	isChunk := toGoogle && r.URL.Query().Get("upload_id") != "" && !strings.Contains(command, "start")
	switch isForm := isMultipart(r.Header); {
	case isForm && !toGoogle, !isForm && isChunk:
		return nil // the body is content
	case isForm:
		var first []byte
		_ = eachPart(r.Header, bytes.NewReader(head), func(part *multipart.Part) error {
			first, _ = io.ReadAll(part) // a truncated description is not JSON
			return io.EOF
		})
		head = first
	}
	if !json.Valid(head) {
		return errors.New("the upload must be a form, or begin with a description in standard JSON")
	}
	if scanKeys(head).name {
		return errChosenName
	}
	return nil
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
		s.decrypter().all(line)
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

// decryptForm checks the IDs in all fields of a form, and returns its head with the provider's IDs.
func (s *Scope) decryptForm(header http.Header, form io.Reader, head []byte) []byte {
	fields := 0
	s.denyMalformed(eachPart(header, form, func(part *multipart.Part) error {
		if part.FileName() != "" || !formReference.MatchString(part.FormName()) {
			return nil
		}
		if s.route.job {
			return errors.New("the request that creates a batch job must be JSON")
		}
		if fields++; fields > maxFormIDs {
			return fmt.Errorf("the form has more than %d object IDs", maxFormIDs)
		}
		id := valueOf(part)
		s.noteRawID(id, indexedObject)
		if raw := s.decrypt(id, false); raw != id {
			head = bytes.Replace(head, []byte("\r\n\r\n"+id+"\r\n"), []byte("\r\n\r\n"+raw+"\r\n"), 1)
		}
		return nil
	}))
	return head
}

func eachPart(header http.Header, form io.Reader, visit func(*multipart.Part) error) error {
	_, params, _ := mime.ParseMediaType(header.Get("Content-Type")) // NextPart needs a boundary
	buffered := bufio.NewReader(form)
	start, _ := buffered.Peek(len("\r\n--"))
	if !bytes.HasPrefix(bytes.TrimSpace(start), []byte("--")) {
		return errNotJSON // a provider could read the preamble as JSON
	}
	for parts := multipart.NewReader(buffered, params["boundary"]); ; {
		part, err := parts.NextPart()
		if err == io.EOF { // a wrapped EOF means that the form is truncated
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
