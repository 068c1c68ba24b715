package middleware

import (
	"cmp"
	"fmt"
	"net/http"
	"reflect"
	"strings"

	"github.com/leased-io/leased/client"
)

const maxNestedMuxes = 8 // bounds how deep MuxRoute looks

var errNoRouter = fmt.Errorf("%w: middleware.Route() cannot see the router: set Config.Route, "+
	"such as to middleware.MuxRoute(mux), or pass the *http.ServeMux directly to Handler",
	client.ErrInvalid)

// Route returns the key that is the request's route: the result of Config.Route, the pattern of the
// http.ServeMux that Handler wraps, http.Request.Pattern, or the full method of a gRPC call.
// Requests that match no route share the key "unmatched".
//
// A ServeMux behind other middleware, another router and Transport need Config.Route. Without any
// route, a server logs an error and responds with 500, and Transport returns an error that matches
// client.ErrInvalid. A budget in shadow mode only logs the error. The pattern "/" matches every
// request, so it is no route. A subtree such as "/api/" is one, but logs a warning once.
func Route() Key {
	return KeyFunc(func(r *Request) (string, error) {
		if r.routeUnknown {
			return "", errNoRouter
		}
		if r.warnSubtree != nil {
			r.warnSubtree()
		}
		return cmp.Or(r.Route, "unmatched"), nil
	})
}

// Path returns the key that is Request.Path. A client gets a new account for each path that it
// invents, so prefer Route.
func Path() Key { return KeyFunc(func(r *Request) (string, error) { return r.Path, nil }) }

// MuxRoute returns a Config.Route that finds a request's pattern in mux and in the muxes that are
// registered directly in it. The routes behind any other handler, such as http.StripPrefix, share
// that handler's pattern. An inner pattern without a host gets the host of the outer pattern.
func MuxRoute(mux *http.ServeMux) func(*http.Request) string {
	redirect := reflect.TypeOf(http.RedirectHandler("/", http.StatusFound))
	return func(r *http.Request) (route string) {
		for depth, inner, host := 0, mux, ""; inner != nil && depth < maxNestedMuxes; depth++ {
			handler, pattern := inner.Handler(r)
			if pattern == "" || r.Method == http.MethodConnect && reflect.TypeOf(handler) == redirect {
				return "" // ServeMux reports the path of a redirected CONNECT as its pattern
			}
			prefix, path, _ := strings.Cut(pattern, "/") // the syntax is "[METHOD ][HOST]/[PATH]"
			ownHost := prefix[strings.LastIndexAny(prefix, " \t")+1:]
			if route, host = pattern, cmp.Or(ownHost, host); host != ownHost {
				route = prefix + host + "/" + path
			}
			inner, _ = handler.(*http.ServeMux)
		}
		return route
	}
}

// routedRequest is httpRequest with the result of route or, if route is nil, with pattern.
func (l *Limiter) routedRequest(r *http.Request, route func(*http.Request) string,
	pattern string) *Request {
	request := httpRequest(r)
	request.Route = cmp.Or(pattern, request.Path)
	subtree := pattern[max(0, strings.IndexByte(pattern, '/')):] // without a method or host
	if strings.HasSuffix(subtree, "...}") {
		subtree = subtree[:strings.LastIndexByte(subtree, '/')+1]
	}
	switch {
	case route != nil:
		request.Route = route(r)
	case subtree == "" || subtree == "/":
		request.routeUnknown = true
	case strings.HasSuffix(subtree, "/"):
		request.warnSubtree = l.warnSubtree
	}
	return request
}
