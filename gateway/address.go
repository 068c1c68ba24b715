package gateway

import (
	"bytes"
	"cmp"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"path"
	"strings"

	"github.com/leased-io/leased/internal/httpbody"
)

// Callers know only the gateway's address, and providers only their own. This file translates
// between the two.

// setUpstreamURL directs a request to an upstream. The base URLs of callers and of the upstream may
// both end with the API version, and those of callers with a slash.
func setUpstreamURL(r *http.Request, upstream *url.URL) {
	r.URL.Path, r.URL.RawPath = trimSlashes(r.URL.Path), trimSlashes(r.URL.RawPath)
	(&httputil.ProxyRequest{Out: r}).SetURL(baseFor(upstream, r.URL.Path))
}

// baseFor returns an upstream's URL without the last segments of its path that a request path
// repeats. Google puts /upload or /download before the API version.
func baseFor(upstream *url.URL, path string) *url.URL {
	base := *upstream
	base.Path = strings.TrimRight(base.Path, "/")
	path += "/"
	for i, c := range base.Path {
		end := base.Path[i:] + "/"
		if c == '/' && (strings.HasPrefix(path, end) || strings.HasPrefix(path, "/upload"+end) ||
			strings.HasPrefix(path, "/download"+end)) {
			base.Path, base.RawPath = base.Path[:i], ""
			break
		}
	}
	return &base
}

// trimSlashes reduces the leading slashes of a path to one.
func trimSlashes(path string) string {
	if strings.HasPrefix(path, "//") {
		return "/" + strings.TrimLeft(path, "/")
	}
	return path
}

// externalURL returns the gateway's base URL as the caller sees it, possibly through a proxy.
func externalURL(r *http.Request) string {
	scheme := "http"
	if r.TLS != nil {
		scheme = "https"
	}
	scheme, _, _ = strings.Cut(cmp.Or(r.Header.Get("X-Forwarded-Proto"), scheme), ",")
	return scheme + "://" + cmp.Or(r.Header.Get("X-Forwarded-Host"), r.Host)
}

// locationHeaders carry the URL of a redirect, an operation or an upload.
var locationHeaders = [...]string{"Location", "Operation-Location", "X-Goog-Upload-Url"}

// maxBatchBody bounds how much of a response about batch jobs is rewritten, in bytes.
const maxBatchBody = 1 << 20

// rewriteUpstreamURLs replaces the provider's URLs in a response with the gateway's, because a
// caller may have no route to the provider, and no key for it.
func rewriteUpstreamURLs(resp *http.Response, upstream *url.URL, gateway string) {
	provider := strings.TrimRight(upstream.String(), "/")
	for _, name := range locationHeaders {
		value := resp.Header.Get(name)
		if rest, is := strings.CutPrefix(value, provider+"/"); is {
			resp.Header.Set(name, gateway+"/"+rest)
		} else if at := strings.Index(value, "/upload/"); at >= 0 &&
			value[:at] == baseFor(upstream, value[at:]).String() {
			resp.Header.Set(name, gateway+value[at:])
		}
	}
	if !returnsResultsURL(resp.Request) || resp.StatusCode != http.StatusOK {
		return
	}
	text, _ := io.ReadAll(io.LimitReader(resp.Body, maxBatchBody)) // the next read fails again
	text = bytes.ReplaceAll(text, []byte(`"`+provider+"/"), []byte(`"`+gateway+"/"))
	resp.Body = httpbody.ReadCloser{Reader: io.MultiReader(bytes.NewReader(text), resp.Body),
		Closer: resp.Body}
	resp.ContentLength = -1
	resp.Header.Del("Content-Length")
}

// returnsResultsURL reports whether the response to r has the URL of a batch job's results.
// Anthropic's does, and its SDK follows that URL.
func returnsResultsURL(r *http.Request) bool {
	const jobs = "/messages/batches"
	at := strings.TrimRight(r.URL.Path, "/")
	return strings.HasSuffix(at, jobs) || strings.HasSuffix(path.Dir(at), jobs)
}

// allowCrossOrigin sets CORS headers on a rejection, as providers do on theirs. Otherwise a browser
// hides the error from a page of another origin.
func allowCrossOrigin(header http.Header, r *http.Request) {
	if r.Header.Get("Origin") != "" {
		header.Set("Access-Control-Allow-Origin", "*")
		header.Set("Access-Control-Expose-Headers", "*")
	}
}
