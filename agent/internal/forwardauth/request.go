package forwardauth

import (
	"cmp"
	"errors"
	"net/http"
	"net/url"
	"path"
	"strings"

	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/authz"
	"github.com/leased-io/leased/client/admission/exemption"
	"github.com/leased-io/leased/client/middleware"
)

// The headers in which the proxy describes the end user's request.
const (
	methodHeader = "X-Forwarded-Method"
	targetHeader = "X-Forwarded-Uri"
)

// requests appends a request for each limit that applies to a subrequest. The error is that of the
// key of an enforced limit.
func (r *rule) requests(
	s *admission.Service, sub *http.Request, to []admission.Request,
) ([]admission.Request, error) {
	original := originalRequest(sub)
	caller := authz.TokenCaller(sub.Header.Get(tokenHeader)).WithCertificate(sub.TLS)
	for _, l := range r.limits {
		labels, err := middleware.Labels(l.keys, original)
		err = cmp.Or(rejectAliases(sub.Header, l.headers), err)
		request := admission.Request{Caller: caller, Budget: l.budget, Labels: labels, Cost: l.cost}
		absent := errors.Is(err, middleware.ErrNoKey)
		if l.optional && absent || err != nil && s.AdmitsWithoutKey(sub.Context(), caller, l.budget) {
			continue
		}
		if err != nil && (!absent || !admission.CompleteAll(sub.Context(), s, &request, l.keys)) {
			return nil, err
		}
		to = append(to, request)
	}
	return to, nil
}

// originalRequest describes the end user's request from the headers that the proxy has set. It
// omits RemoteAddr: the peer is the proxy, whose address would put all its clients in one account.
func originalRequest(r *http.Request) *middleware.Request {
	route := "/" // all requests with a malformed target share it
	// nginx passes on a fragment, which most applications ignore.
	text, _, _ := strings.Cut(r.Header.Get(targetHeader), "#")
	if target, err := url.ParseRequestURI(text); err == nil {
		route = path.Clean("/" + target.Path)
	}
	return &middleware.Request{Context: r.Context(), Method: r.Header.Get(methodHeader),
		Host: r.Header.Get("X-Forwarded-Host"), Path: route, Route: route, Header: r.Header}
}

// exemptionRequest is like originalRequest, but has the path as the end user sent it. It ignores a
// repeated header, because one of its values comes from the end user.
func exemptionRequest(r *http.Request) exemption.Request {
	request := exemption.Request{ForwardedFor: r.Header["X-Forwarded-For"]}
	if values := r.Header[methodHeader]; len(values) == 1 {
		request.Method = values[0]
	}
	if values := r.Header[targetHeader]; len(values) == 1 {
		request.EscapedPath, _, _ = strings.Cut(values[0], "?")
	}
	return request
}
