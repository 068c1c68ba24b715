package objects

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/internal/httpbody"
)

// maxPeek is how much of an unbuffered body is read to recognize its kind.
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
		if u.Query().Has("file.name") { // Google's APIs can take a body's fields from the query
			s.denyMalformed(errChosenName)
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
		return body[:copy(body, s.decryptForm(header, bytes.NewReader(body), body))]
	}
	if len(body) > 0 && !isMedia(header, body) && !json.Valid(body) {
		s.denyMalformed(errNotJSON)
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

func isMultipart(header http.Header) bool {
	return strings.HasPrefix(strings.ToLower(header.Get("Content-Type")), "multipart/")
}

// DecryptStream checks all IDs in the body of a request that is not buffered, and replaces the
// body. It may shorten ContentLength.
func (s *Scope) DecryptStream(r *http.Request) {
	head := httpbody.Peek(&r.Body, maxPeek)
	switch {
	case len(head) == 0, isMedia(r.Header, head):
	case s.route.upload:
		s.denyMalformed(s.decryptUpload(r, head))
	default:
		s.checkEncoding(r.Header)
		s.denyMalformed(s.decryptSpooled(r, head))
	}
}

// decryptSpooled checks the IDs in a whole body. Of a form, it decrypts only those in the head.
func (s *Scope) decryptSpooled(r *http.Request, head []byte) error {
	body, err := s.spool(r)
	if err != nil {
		return err
	}
	if !isMultipart(r.Header) {
		r.Body = &rewrittenBody{ReadCloser: r.Body, rewriter: s.decrypter()}
		return s.checkJSON(body)
	}
	form := s.decryptForm(r.Header, body, head)
	rest := io.NewSectionReader(body, int64(len(head)), body.Size())
	r.Body = httpbody.ReadCloser{Reader: io.MultiReader(bytes.NewReader(form), rest), Closer: r.Body}
	if r.ContentLength > 0 {
		r.ContentLength -= int64(len(head) - len(form))
	}
	return nil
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
	w := &rewriter{pad: true, replace: replace, stateless: s.route.stateless}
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
