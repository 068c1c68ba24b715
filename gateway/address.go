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
)

// Callers know only the gateway's address, and providers only their own. This file translates
// between the two.

// aim directs a request to an upstream. The base URLs of callers and of the upstream may both end
// with the API version, and those of callers with a slash.
func aim(r *http.Request, upstream *url.URL) {
	r.URL.Path, r.URL.RawPath = oneSlash(r.URL.Path), oneSlash(r.URL.RawPath)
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

// oneSlash returns a path that does not begin with several slashes.
func oneSlash(path string) string {
	if strings.HasPrefix(path, "//") {
		return "/" + strings.TrimLeft(path, "/")
	}
	return path
}

// addressFor returns where a caller reaches the gateway, by its own word or that of a proxy.
func addressFor(r *http.Request) string {
	scheme := "http"
	if r.TLS != nil {
		scheme = "https"
	}
	scheme, _, _ = strings.Cut(cmp.Or(r.Header.Get("X-Forwarded-Proto"), scheme), ",")
	return scheme + "://" + cmp.Or(r.Header.Get("X-Forwarded-Host"), r.Host)
}

// onward are the headers in which a provider says where a call goes on: an upload, or one that it
// redirects.
var onward = [...]string{"Location", "Operation-Location", "X-Goog-Upload-Url"}

// maxJobs bounds what is read of an answer about batch jobs, in bytes.
const maxJobs = 1 << 20

// leadBack has an answer name the gateway where it names the provider, to which a caller may have
// neither a way nor a key.
func leadBack(resp *http.Response, upstream *url.URL, own string) {
	provider := strings.TrimRight(upstream.String(), "/")
	for _, name := range onward {
		value := resp.Header.Get(name)
		if rest, is := strings.CutPrefix(value, provider+"/"); is {
			resp.Header.Set(name, own+"/"+rest)
		} else if at := strings.Index(value, "/upload/"); at >= 0 &&
			value[:at] == baseFor(upstream, value[at:]).String() {
			resp.Header.Set(name, own+value[at:])
		}
	}
	if !namesResults(resp.Request) || resp.StatusCode != http.StatusOK {
		return
	}
	text, _ := io.ReadAll(io.LimitReader(resp.Body, maxJobs)) // the body fails again if it has failed
	text = bytes.ReplaceAll(text, []byte(`"`+provider+"/"), []byte(`"`+own+"/"))
	resp.Body = readCloser{io.MultiReader(bytes.NewReader(text), resp.Body), resp.Body}
	resp.ContentLength = -1
	resp.Header.Del("Content-Length")
}

// namesResults reports whether the answer to a call says where the results of a batch job are:
// Anthropic's does, and its SDK goes there.
func namesResults(r *http.Request) bool {
	const jobs = "/messages/batches"
	at := strings.TrimRight(r.URL.Path, "/")
	return strings.HasSuffix(at, jobs) || strings.HasSuffix(path.Dir(at), jobs)
}

// letRead lets a page of another origin read a refusal, as providers do with theirs. Otherwise its
// browser tells it nothing.
func letRead(refusal http.Header, r *http.Request) {
	if r.Header.Get("Origin") != "" {
		refusal.Set("Access-Control-Allow-Origin", "*")
		refusal.Set("Access-Control-Expose-Headers", "*")
	}
}
