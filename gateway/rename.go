package gateway

import (
	"bytes"
	"io"
	"mime/multipart"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/internal/httpbody"
)

// renameInURL replaces a model name in the path and the query of a URL.
func renameInURL(u *url.URL, from, to string) {
	if query := u.Query(); query.Get("model") == from || query.Get("deployment") == from {
		for _, name := range []string{"model", "deployment"} {
			if query.Get(name) == from {
				query.Set(name, to)
			}
		}
		u.RawQuery = query.Encode()
	}
	segments := strings.Split(u.EscapedPath(), "/")
	for i := 1; i < len(segments); i++ {
		segment, _ := url.PathUnescape(segments[i]) // EscapedPath is valid
		method, found := strings.CutPrefix(segment, from)
		if found && (method == "" || method[0] == ':') &&
			slices.Contains([]string{"models", "model", "deployments", "engines"}, segments[i-1]) {
			segments[i] = url.PathEscape(to) + method
			u.RawPath = strings.Join(segments, "/")
			u.Path, _ = url.PathUnescape(u.RawPath)
			return
		}
	}
}

// renameInBody returns the edit that replaces the caller's model name in a buffered body.
func (c *caller) renameInBody(header http.Header, to string) dialect.Edit {
	if !httpbody.IsForm(header) {
		return c.request.RenameModel(c.model, to)
	}
	var form strings.Builder
	form.Grow(len(c.body.data) + len(to))
	rename := func(w io.Writer, part *multipart.Part) (err error) {
		if part.FormName() == "model" {
			_, err = io.WriteString(w, strings.Replace(httpbody.FormValue(part), c.model, to, 1))
		}
		return err
	}
	if httpbody.CopyForm(&form, bytes.NewReader(c.body.data), header, rename) != nil {
		return dialect.Edit{} // the provider rejects the form
	}
	return dialect.Edit{Drop: int64(len(c.body.data)), Insert: form.String()}
}
