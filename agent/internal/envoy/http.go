package envoy

import (
	"errors"
	"fmt"
	"io"
	"net/http"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/leased-io/leased/client/admission/authz"
)

const maxBodyBytes = 256 << 10

var httpStatuses = map[codes.Code]int{
	codes.InvalidArgument:  http.StatusBadRequest,
	codes.Unauthenticated:  http.StatusUnauthorized,
	codes.PermissionDenied: http.StatusForbidden,
}

// RegisterHTTP adds /json and /rlconfig to a mux.
func (s *Server) RegisterHTTP(mux *http.ServeMux) {
	mux.Handle("POST /json", http.NewCrossOriginProtection().Handler(http.HandlerFunc(s.serveJSON)))
	mux.HandleFunc("GET /rlconfig", s.serveRules)
}

func httpCaller(r *http.Request) authz.Caller {
	return authz.TokenCaller(r.Header.Get("X-Leased-Token")).WithCertificate(r.TLS)
}

func (s *Server) serveJSON(w http.ResponseWriter, r *http.Request) {
	request := &rlsv3.RateLimitRequest{}
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBodyBytes))
	if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge {
		http.Error(w, fmt.Sprintf("body: must have at most %d bytes", maxBodyBytes),
			http.StatusRequestEntityTooLarge)
		return
	}
	if err == nil {
		err = protojson.Unmarshal(body, request)
	}
	if err != nil {
		http.Error(w, fmt.Sprintf("body: %.200v", err), http.StatusBadRequest)
		return
	}
	response, err := s.decide(r.Context(), httpCaller(r), request)
	if err == nil {
		body, err = protojson.Marshal(response)
	}
	if err != nil {
		code, known := httpStatuses[status.Code(err)]
		if !known {
			code = http.StatusServiceUnavailable
		}
		http.Error(w, status.Convert(err).Message(), code)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	if response.GetOverallCode() == codeOver {
		headers := response.GetResponseHeadersToAdd()
		w.Header().Set("Retry-After", headers[len(headers)-1].GetValue())
		w.WriteHeader(http.StatusTooManyRequests)
	}
	_, _ = w.Write(body) // the client may have gone
}

// serveRules lists the rules whose budgets the caller may read.
func (s *Server) serveRules(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	caller := httpCaller(r)
	for _, rule := range s.config.Load().rules {
		name := rule.budget.Name
		if rule.unlimited {
			name = namespace(rule.domain) + "/"
		}
		if s.service.AuthorizeRead(r.Context(), caller, name) == nil {
			fmt.Fprintln(w, s.describe(rule))
		}
	}
}
