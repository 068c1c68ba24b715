package objects

import (
	"bytes"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/internal/llm/httpbody"
)

// maxPeek is how much of an unbuffered body is read before the request is routed.
const maxPeek = 64 << 10

// DecryptURL returns a URL with the provider's IDs in its path and query. It does not modify u.
func (s *Scope) DecryptURL(u *url.URL) *url.URL {
	if id := s.route.id; id != "" && !isEncrypted(id) {
		s.path = object{id: id, plain: true} // unless the index has it
		if !s.route.public {
			s.noteRawID(id, s.route.idKind())
		}
	}
	if s.route.upload {
		for _, session := range u.Query()["upload_id"] {
			s.noteRawID(session, unindexedObject)
		}
	}
	if !strings.Contains(u.Path, marker) && !strings.Contains(u.RawQuery, marker) {
		return u
	}
	out := *u
	for _, part := range []*string{&out.Path, &out.RawPath, &out.RawQuery} {
		*part = s.decryptText(*part, false)
	}
	return &out
}

// DecryptBody replaces the IDs of a JSON or multipart body in place. The result may be shorter.
// It parses only a body that appears to have an ID.
func (s *Scope) DecryptBody(header http.Header, body []byte) []byte {
	if s.checkEncoding(header); isMultipart(header) {
		s.denyMalformed(s.checkForm(header, bytes.NewReader(body)))
		return body[:copy(body, s.decryptForm(body))]
	}
	found := scanKeys(body)
	switch {
	case s.route.returns == returnsIfStored && found.store:
		s.route.returns, s.route.effect = returnsObject, storesCompletion
	case s.route.returns == returnsObject && s.route.effect == noEffect && found.background:
		s.route.effect = startsBackground
	case s.route.returns == returnsIfContainer:
		s.runsContainer = found.container || bytes.Contains(body, []byte(`"code_execution`)) ||
			bytes.Contains(body, []byte(`"web_`))
	}
	if !found.mayNameObject() && !bytes.Contains(body, []byte(marker)) {
		return body
	}
	w := s.decrypter()
	body = body[:copy(body, w.all(body))]
	s.hasThread = w.hasThread && s.route.returns == returnsIfContainer
	return body
}

// formID matches a field of a multipart form whose value is an ID, such as video[id].
var formID = regexp.MustCompile(
	`; name="(video|[\w\[\]]*ids?[\[\]]*)"\r\n(?:.+\r\n)?\r\n([\w-]+)\r\n`)

func isMultipart(header http.Header) bool {
	return strings.HasPrefix(strings.ToLower(header.Get("Content-Type")), "multipart/")
}

func (s *Scope) decryptForm(body []byte) []byte {
	if !formID.Match(body) { // its literal prefix makes this fast
		return body
	}
	return formID.ReplaceAllFunc(body, func(field []byte) []byte {
		return []byte(s.decryptText(string(field), false))
	})
}

// DecryptStream replaces the body of a request that is not buffered, and may shorten ContentLength.
// Homes and TakeDenial then cover the IDs in the first maxPeek bytes. For later IDs, the caller
// must call TakeDenial after each read.
func (s *Scope) DecryptStream(r *http.Request) {
	if r.Body == nil || r.ContentLength == 0 {
		return
	}
	if s.route.upload {
		s.denyMalformed(s.decryptUpload(r))
		return
	}
	if s.checkEncoding(r.Header); isMultipart(r.Header) {
		s.denyMalformed(s.decryptLargeForm(r))
		return
	}
	r.Body = &rewrittenBody{ReadCloser: r.Body, rewriter: s.decrypter()}
	httpbody.Peek(&r.Body, maxPeek)
}

// decryptLargeForm checks the IDs in all fields of a form, and decrypts those near its start.
func (s *Scope) decryptLargeForm(r *http.Request) error {
	body, err := s.spool(r)
	if err != nil {
		return err
	}
	start, _ := io.ReadAll(io.LimitReader(r.Body, maxPeek)) // checkForm reports the error
	form := s.decryptForm(start)
	r.Body = httpbody.ReadCloser{Reader: io.MultiReader(bytes.NewReader(form), r.Body), Closer: r.Body}
	if r.ContentLength > 0 {
		r.ContentLength -= int64(len(start) - len(form))
	}
	return s.checkForm(r.Header, body)
}

// checkEncoding denies a body that is still compressed, because its IDs cannot be read.
func (s *Scope) checkEncoding(header http.Header) {
	if encoding := header.Get("Content-Encoding"); encoding != "" && encoding != "identity" {
		s.deny(dialect.Malformed, "the gateway cannot read object IDs with Content-Encoding %.100q on "+
			"this route: send the body uncompressed", encoding)
	}
}

func (s *Scope) denyMalformed(err error) {
	if err != nil {
		s.deny(dialect.Malformed, "%v", err)
	}
}

func (s *Scope) decrypter() *rewriter {
	replace := func(parent, f field, text string) string {
		s.noteRawIDs(parent, f, text)
		if f != fieldMessage && f != fieldFilename && strings.Contains(text, marker) &&
			(!f.isResource() || strings.Contains(text, "/")) { // which a display name lacks
			text = s.decryptText(text, f == fieldItemID || f == fieldID && !parent.namesObject())
		}
		if s.route.job && (f == fieldReference && parent == fieldRoot ||
			f == fieldResourceRef && parent == fieldJobInput) {
			name := string(unescape([]byte(text)))
			s.noteRawID(name[strings.LastIndexByte(name, '/')+1:], jobInput)
		}
		return text
	}
	w := &rewriter{pad: true, replace: replace}
	if !s.route.resourceNames || s.route.Access != NeedsModel { // Gemini's input has no references
		w.onItemReference = func(id string) {
			s.noteRawID(string(unescape([]byte(id))), unindexedObject)
		}
	}
	return w
}

func (s *Scope) decryptText(text string, isItem bool) string {
	return replaceWords(text, func(_, word string) string { return s.decrypt(word, isItem) })
}
