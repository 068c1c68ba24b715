package middleware

import (
	"cmp"
	"net/http"
)

const maxNestedMuxes = 8 // bounds how deep MuxRoute looks

// Route returns the key that is the request's route: the result of Config.Route, the pattern of the
// http.ServeMux that Handler wraps, http.Request.Pattern, or the full method of a gRPC call.
// Requests that match no route share the key "unmatched".
//
// If none of these is available, as with a wrapped ServeMux, another router or Transport, all
// requests share the key "unknown", and the limiter logs one warning. Set Config.Route then.
func Route() Key {
	return KeyFunc(func(r *Request) (string, error) {
		if r.warnNoRoute != nil {
			r.warnNoRoute()
			return "unknown", nil
		}
		return cmp.Or(r.Route, "unmatched"), nil
	})
}

// Path returns the key that is Request.Path. A client gets a new account for each path that it
// invents, so prefer Route.
func Path() Key { return KeyFunc(func(r *Request) (string, error) { return r.Path, nil }) }

// MuxRoute returns a Config.Route that finds a request's pattern in mux and in the muxes that are
// registered directly in it. The routes behind any other handler, such as http.StripPrefix, share
// that handler's pattern.
func MuxRoute(mux *http.ServeMux) func(*http.Request) string {
	return func(r *http.Request) (pattern string) {
		for depth, inner := 0, mux; inner != nil && depth < maxNestedMuxes; depth++ {
			var handler http.Handler
			handler, pattern = inner.Handler(r)
			inner, _ = handler.(*http.ServeMux)
		}
		return pattern
	}
}

// routedRequest is httpRequest with the result of route, which may be nil.
func (l *Limiter) routedRequest(r *http.Request, route func(*http.Request) string) *Request {
	request := httpRequest(r)
	if route != nil {
		request.Route = route(r)
	} else if r.Pattern == "" {
		request.warnNoRoute = l.warnNoRoute
	}
	return request
}
