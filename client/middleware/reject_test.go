package middleware_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission/admissiontest"
	"github.com/leased-io/leased/client/middleware"
)

func describe(r middleware.Rejection) string {
	return fmt.Sprint(r.Status, r.RetryAfter.Round(time.Minute), r.Quota.Limit,
		errors.Is(r.Err, client.ErrDenied), errors.Is(r.Err, middleware.ErrNoKey))
}

func TestRejectAndOmitHeaders(t *testing.T) {
	for _, omit := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			h := limited(t, onePerMinute, middleware.Config{Key: middleware.Header("Key"), OmitHeaders: omit,
				Reject: func(w http.ResponseWriter, _ *http.Request, r middleware.Rejection) {
					http.Error(w, describe(r), http.StatusTeapot)
				}}, true).Handler(ok)
			for _, c := range []struct{ key, want string }{
				{"a", `200 "" `}, {"a", `418 "60" 429 1m0s 1 true false` + "\n"},
				{"", `418 "" 401 0s 0 false true` + "\n"},
			} {
				r := httptest.NewRequest(http.MethodGet, "/", nil)
				r.Header.Set("Key", c.key)
				w := admissiontest.Serve(h, r)
				got := fmt.Sprintf("%d %q %s", w.Code, w.Header().Get("Retry-After"), w.Body)
				if got != c.want {
					t.Errorf("got %q, want %q", got, c.want)
				}
				shown := w.Header().Get("RateLimit")+w.Header().Get("RateLimit-Policy") != ""
				if shown != (!omit && c.key != "") {
					t.Errorf("OmitHeaders is %t: got the headers %v", omit, w.Header())
				}
			}
		})
	}
}

func TestRejectGRPCAndOmitHeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := limited(t, onePerMinute, middleware.Config{Key: middleware.Header("Key"), OmitHeaders: true,
			RejectGRPC: func(_ context.Context, r middleware.Rejection) error {
				if r.Status != http.StatusTooManyRequests {
					return nil
				}
				return status.Error(codes.Aborted, describe(r))
			}}, true)
		service := healthClient(t, []grpc.ServerOption{grpc.UnaryInterceptor(l.UnaryServerInterceptor())})
		for _, c := range []struct {
			key  string
			want codes.Code
		}{{"a", codes.OK}, {"a", codes.Aborted}, {"", codes.Unauthenticated}} {
			var md metadata.MD
			_, err := service.Check(metadata.AppendToOutgoingContext(t.Context(), "key", c.key),
				&healthv1.HealthCheckRequest{}, grpc.Header(&md))
			if status.Code(err) != c.want || md["ratelimit"] != nil ||
				(md["retry-after"] != nil) != (c.want == codes.Aborted) {
				t.Errorf("got %v with %v, want %s and no RateLimit header", err, md, c.want)
			}
		}
	})
}

func TestFailFastRejectsWhatMaxWaitCannotServe(t *testing.T) {
	second := []middleware.Rule{{Budget: "api", Key: middleware.Constant("b")}}
	for _, rules := range [][]middleware.Rule{nil, second} {
		synctest.Test(t, func(t *testing.T) {
			h := limited(t, onePerMinute, middleware.Config{Key: middleware.Constant("a"), Rules: rules,
				MaxWait: 90 * time.Second, FailFast: true}, true).Handler(ok)
			start, responses := time.Now(), make(chan string)
			for range 3 {
				go func() {
					w := admissiontest.Serve(h, httptest.NewRequest(http.MethodGet, "/", nil))
					responses <- fmt.Sprintf("%d after %s, retry %q, headers %t", w.Code,
						time.Since(start).Round(time.Minute), w.Header().Get("Retry-After"),
						w.Header().Get("RateLimit") != "")
				}()
				synctest.Wait()
			}
			got := map[string]bool{<-responses: true, <-responses: true, <-responses: true}
			for _, want := range []string{`200 after 0s, retry "", headers true`,
				`200 after 1m0s, retry "", headers true`, `429 after 0s, retry "120", headers true`} {
				if !got[want] {
					t.Errorf("with %d rules: got %v, want %s", len(rules), got, want)
				}
			}
		})
	}
}
