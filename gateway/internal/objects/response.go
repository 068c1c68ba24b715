package objects

import (
	"io"
	"net/http"
	"strings"

	"github.com/leased-io/leased/internal/httpbody"
)

// SetProvider says whether the deployment that has responded serves Google's API. A caller can
// claim that API by a header, and the objects of other providers have names that it chooses.
func (s *Scope) SetProvider(isGoogle bool) {
	s.route.resourceNames = s.route.resourceNames && isGoogle
}

// EncryptResponse replaces the provider's IDs in the body of a deployment's response as it is read.
// It does not wrap the body of a request that can neither create nor name an object. After
// that, only the body may use the scope.
func (s *Scope) EncryptResponse(resp *http.Response, home Home) {
	if len(s.secrets) == 0 || !s.mayHaveIDs(resp) {
		return
	}
	if conn, ok := resp.Body.(io.ReadWriteCloser); ok &&
		resp.StatusCode == http.StatusSwitchingProtocols {
		resp.Body = newSocket(s, conn, home)
		return
	}
	encrypted := httpbody.Transform(resp.Body, s.encrypter(s.parent(home)).newRewriter().Rewrite)
	resp.Body = httpbody.ReadCloser{Reader: encrypted, Closer: resp.Body}
	resp.ContentLength = -1
	for _, name := range []string{"Content-Length", "Content-Md5", "Etag"} {
		resp.Header.Del(name)
	}
	if resp.Header.Get("Content-Disposition") != "" { // its file name has the batch job's ID
		resp.Header.Set("Content-Disposition", "attachment")
	}
}

func (s *Scope) mayHaveIDs(resp *http.Response) bool {
	switch {
	case resp.StatusCode >= http.StatusBadRequest:
		return s.translates
	case s.route.lists: // List has encrypted them
		return false
	case s.route.returns == returnsContent:
		return s.path.batchOutput && resp.StatusCode == http.StatusOK
	case s.route.returns == returnsObject:
		return true
	case !s.translates && !s.route.runsContainer && !s.route.hasThread:
		return false
	}
	contentType := resp.Header.Get("Content-Type")
	return strings.Contains(contentType, "json") || strings.HasPrefix(contentType, "text/event-stream")
}

// EncryptURL replaces the provider's IDs in the URL of an object or an upload.
func (s *Scope) EncryptURL(location string, home Home) string {
	if len(s.secrets) == 0 {
		return location
	}
	e := s.encrypter(s.parent(home))
	return e.resource(location, e.part)
}
