package objects

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"regexp"
)

// Providers accept more than standard JSON, such as single quotes, in which the gateway would not
// see an ID. A body must therefore be standard JSON, a multipart form, or media.

// maxNesting bounds the depth of a body, as encoding/json does.
const maxNesting = 10_000

var (
	errNotJSON = errors.New("the request body must be one standard JSON value (RFC 8259) or a " +
		"multipart form")

	mediaType = regexp.MustCompile(`^(?:audio/|image/|video/|application/(?:pdf|octet-stream))`)
	notMedia  = regexp.MustCompile(`^\x{FEFF}?[\s\v]*(?:[{\[]|--|$)`)
)

// isMedia also checks the start of the body, because providers may ignore its Content-Type.
func isMedia(header http.Header, start []byte) bool {
	return mediaType.MatchString(header.Get("Content-Type")) && !notMedia.Match(start) &&
		header.Get("Content-Encoding") == ""
}

// checkJSON checks the syntax and the IDs of a body, and buffers only one token at a time.
func (s *Scope) checkJSON(body io.Reader) error {
	source := &io.LimitedReader{
		R: &rewrittenBody{ReadCloser: io.NopCloser(body), rewriter: s.decrypter()}}
	tokens := json.NewDecoder(source)
	tokens.UseNumber()
	for depth, ended := 0, false; depth <= maxNesting; ended = depth == 0 {
		source.N = maxBatchLine
		switch token, err := tokens.Token(); {
		case ended && errors.Is(err, io.EOF) && source.N > 0:
			return nil
		case ended, err != nil:
			return errNotJSON
		case token == json.Delim('{'), token == json.Delim('['):
			depth++
		case token == json.Delim('}'), token == json.Delim(']'):
			depth--
		}
	}
	return errNotJSON
}
