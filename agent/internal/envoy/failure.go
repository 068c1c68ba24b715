package envoy

import (
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc/codes"
)

// By default, Envoy admits a request after any error. So only an outage may be an error, and every
// other failure is OVER_LIMIT. Envoy then cannot report the cause, so the agent does.

// logInterval is the least time between two log records of such failures.
const logInterval = 10 * time.Second

// reportFailure counts a request that a misconfiguration has left without a decision, and logs the
// cause at most once in logInterval.
func (s *Server) reportFailure(code codes.Code, err error) {
	s.metrics.misconfigured.WithLabelValues(code.String()).Inc()
	last := s.loggedAt.Load()
	due := last == nil || time.Since(*last) >= logInterval
	if due && s.loggedAt.CompareAndSwap(last, new(time.Now())) {
		s.log.Error("cannot decide on a request of Envoy, so enforced rules respond with OVER_LIMIT",
			"code", code.String(), "error", err)
	}
}

// failClosed returns the response to a request that has failed for a reason other than an outage.
func (s *Server) failClosed(request *rlsv3.RateLimitRequest) *rlsv3.RateLimitResponse {
	response := &rlsv3.RateLimitResponse{OverallCode: codeOK}
	for range min(len(request.GetDescriptors()), maxDescriptors) {
		response.Statuses = append(response.Statuses, &descriptorStatus{Code: codeOver})
	}
	if !s.settings.ShadowMode {
		response.OverallCode = codeOver
		response.ResponseHeadersToAdd = []*corev3.HeaderValue{{Key: "Retry-After", Value: "1"}}
	}
	return response
}
