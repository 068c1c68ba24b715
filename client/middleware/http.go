package middleware

import (
	"cmp"
	"errors"
	"io"
	"net/http"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/admission/ratelimithttp"
)

// Handler returns a handler that passes requests within the limit to next. It sets the headers
// RateLimit, RateLimit-Policy and Retry-After, and writes rejections as application/problem+json.
// Config.OmitHeaders and Config.Reject change that.
func (l *Limiter) Handler(next http.Handler) http.Handler {
	route := l.config.Route
	if mux, ok := next.(*http.ServeMux); ok && route == nil {
		route = MuxRoute(mux)
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		d, exit, err := l.serve(l.routedRequest(r, route, r.Pattern), r.URL.EscapedPath())
		if err == nil {
			defer exit()
			if ratelimithttp.SetHeaders(w.Header(), l.forHeaders(d)); d.Outcome == admission.Allowed {
				next.ServeHTTP(w, r)
				return
			}
		}
		if rejection, problem := rejectionOf(&d, err); l.config.Reject != nil {
			l.config.Reject(w, r, rejection)
		} else {
			ratelimithttp.Reject(w, problem)
		}
	})
}

// rejectionOf describes a request that serve has not admitted, and returns its default response.
func rejectionOf(d *admission.Decision, keyErr error) (Rejection, ratelimithttp.Problem) {
	if keyErr == nil {
		p := ratelimithttp.PublicProblemOf(d)
		return Rejection{Status: p.Status, RetryAfter: d.RetryAfter, Quota: d.Quota, Err: d.Err}, p
	}
	status, code := http.StatusBadRequest, "invalid"
	if errors.Is(keyErr, ErrNoKey) {
		status, code = http.StatusUnauthorized, "no_key"
	}
	p := ratelimithttp.NewProblem(status, code, keyErr.Error())
	return Rejection{Status: status, Err: keyErr}, p
}

// forHeaders returns the part of a decision that the response's headers show.
func (l *Limiter) forHeaders(d admission.Decision) *admission.Decision {
	if l.config.OmitHeaders {
		d.Quota = client.Quota{}
	}
	return &d
}

func httpRequest(r *http.Request) *Request {
	return &Request{Context: r.Context(), Method: r.Method, Host: cmp.Or(r.Host, r.URL.Host),
		Path: cleanPath(r.URL.Path), Header: r.Header, RemoteAddr: r.RemoteAddr}
}

// Transport returns a RoundTripper that waits until a request is within the limit, and then sends
// it with base, or with http.DefaultTransport if base is nil. A request that is not admitted is not
// sent, and its error matches those of client.Limiter.Wait.
func (l *Limiter) Transport(base http.RoundTripper) http.RoundTripper {
	if base == nil {
		base = http.DefaultTransport
	}
	return transport{l, base}
}

type transport struct {
	limiter *Limiter
	base    http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	request := t.limiter.routedRequest(r, t.limiter.config.Route, "") // r.Pattern is inbound
	exit, err := t.limiter.send(request, r.URL.EscapedPath())
	if err != nil {
		if r.Body != nil {
			_ = r.Body.Close() // as every RoundTripper must
		}
		return nil, err
	}
	response, err := t.base.RoundTrip(r)
	if err != nil || response.Body == nil || response.Body == http.NoBody {
		exit()
		return response, err
	}
	body := &responseBody{response.Body, exit}
	if upgraded, ok := response.Body.(io.Writer); ok {
		response.Body = struct {
			io.ReadCloser
			io.Writer
		}{body, upgraded}
	} else {
		response.Body = body
	}
	return response, nil
}

// responseBody calls exit when the response has ended.
type responseBody struct {
	io.ReadCloser
	exit func()
}

func (b *responseBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err != nil {
		b.exit()
	}
	return n, err
}

func (b *responseBody) Close() error {
	defer b.exit()
	return b.ReadCloser.Close()
}
