package objects

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"net/url"
	"regexp"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/internal/httpbody"
	"github.com/leased-io/leased/internal/jsonscan"
)

// Providers accept more than standard JSON, such as single quotes, in which the gateway would not
// see an ID. A body must therefore be standard JSON, a multipart form, or media.

const (
	// maxPeek is how much of an unbuffered body is read to recognize its kind.
	maxPeek = 64 << 10
	// MaxSpooled bounds a body that is stored for parsing.
	MaxSpooled = 1 << 30
)

var (
	mediaType = regexp.MustCompile(`^(?:audio/|image/|video/|application/(?:pdf|octet-stream))`)
	notMedia  = regexp.MustCompile(`^\x{FEFF}?[\s\v]*(?:[{\[]|--|$)`)
	// formReference matches the names of form fields whose value is the ID of a file or a video.
	formReference = regexp.MustCompile(`^video$|(?:file|video).*ids?[\[\]]*$`)
)

// IsOpaque reports whether a body is empty, or is media. It also checks the start of the body,
// because providers may ignore its Content-Type.
func IsOpaque(header http.Header, start []byte) bool {
	return len(start) == 0 || mediaType.MatchString(header.Get("Content-Type")) &&
		!notMedia.Match(start) && header.Get("Content-Encoding") == ""
}

// DecryptURL returns a URL with the provider's IDs in its path and query. It does not modify u.
func (s *Scope) DecryptURL(u *url.URL) *url.URL {
	if id := s.route.id; id != "" && !isEncrypted(id) {
		s.path = object{id: id, plain: true} // unless the index has it
		if !s.route.public {
			s.claim(id, false)
		}
	}
	if s.route.upload {
		for _, session := range u.Query()["upload_id"] {
			s.claim(session, false)
		}
		if u.Query().Has("file.name") { // Google's APIs can take a body's fields from the query
			s.denyMalformed(errChosenName)
		}
	}
	out := *u
	for _, part := range []*string{&out.Path, &out.RawPath, &out.RawQuery} {
		*part = s.decryptText(*part, false)
	}
	return &out
}

// ReadRequest parses a buffered body or an event. In the same pass it checks the IDs of JSON, and
// decrypts them in place. The caller must validate the request.
func (s *Scope) ReadRequest(body []byte) dialect.Request {
	request, _ := s.route.call.ReadFiltered(bytes.NewReader(body), // it is in memory
		func(parser jsonscan.Handler) jsonscan.Handler { return s.decrypter(body, parser) })
	return request
}

// DecryptForm checks the IDs of a buffered form, and returns the form with the provider's IDs.
func (s *Scope) DecryptForm(header http.Header, form []byte) []byte {
	s.denyMalformed(httpbody.CopyForm(io.Discard, bytes.NewReader(form), header, s.decryptPart))
	if !s.translates {
		return form
	}
	out := bytes.NewBuffer(make([]byte, 0, len(form)))
	s.denyMalformed(httpbody.CopyForm(out, bytes.NewReader(form), header, s.decryptPart))
	return out.Bytes()
}

func (s *Scope) decryptPart(w io.Writer, part *multipart.Part) error {
	if part.FileName() != "" || !formReference.MatchString(part.FormName()) {
		return nil
	}
	if s.route.job {
		return errors.New("the request that creates a batch job must be JSON")
	}
	id := httpbody.FormValue(part)
	s.claim(id, false)
	_, err := io.WriteString(w, s.decrypt(id, false))
	return err
}

// DecryptStream checks all IDs in a body that is not buffered, and replaces it with a stored copy
// that has the provider's IDs. The caller must close the new r.Body.
func (s *Scope) DecryptStream(r *http.Request) {
	head := httpbody.Peek(&r.Body, maxPeek)
	switch err := CheckEncoding(r.Header); {
	case IsOpaque(r.Header, head):
	case s.route.upload:
		s.denyMalformed(s.decryptUpload(r, head))
	case err != nil:
		s.denyMalformed(err)
	case httpbody.IsForm(r.Header):
		s.denyMalformed(httpbody.RewriteForm(r, MaxSpooled, s.decryptPart))
	default:
		s.denyMalformed(httpbody.Rewrite(r, MaxSpooled, s.decryptJSON))
	}
}

func (s *Scope) decryptJSON(w io.Writer, body io.Reader) error {
	d, rewriter := s.decrypter(nil, discard), &jsonscan.Rewriter{}
	d.raw, rewriter.Handler, rewriter.Strict = rewriter.Raw, d, true
	if _, err := io.Copy(w, httpbody.Transform(body, rewriter.Rewrite)); err != nil {
		return err
	}
	return rewriter.End()
}

// CheckEncoding returns an error if a body is still compressed, so that it cannot be parsed.
func CheckEncoding(header http.Header) error {
	if encoding := header.Get("Content-Encoding"); encoding != "" && encoding != "identity" {
		return fmt.Errorf("the gateway cannot read a body with Content-Encoding %.100q on this route: "+
			"send it uncompressed", encoding)
	}
	return nil
}

func (s *Scope) denyMalformed(err error) {
	if err != nil {
		s.deny(dialect.Malformed, "%v", err)
	}
}
