package outages

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"

	"google.golang.org/grpc/codes"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
)

// clientOfProxy returns a client whose only endpoint is an HTTP/2 server that gives every request
// an HTTP status or, if that is 200, a gRPC status.
func clientOfProxy(t *testing.T, status int, code codes.Code) *client.Client {
	t.Helper()
	respond := func(w http.ResponseWriter, _ *http.Request) {
		if status == http.StatusOK {
			w.Header().Set("Content-Type", "application/grpc")
			w.Header().Set("Grpc-Status", strconv.Itoa(int(code)))
		}
		w.WriteHeader(status)
	}
	proxy := httptest.NewUnstartedServer(http.HandlerFunc(respond))
	proxy.Config.Protocols = new(http.Protocols)
	proxy.Config.Protocols.SetUnencryptedHTTP2(true)
	proxy.Start()
	t.Cleanup(proxy.Close)
	c, err := client.New([]string{proxy.Listener.Addr().String()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close(t.Context()) }) // it has no credits to return
	return c
}

// A proxy's refusal has no ErrorInfo, and so once counted as an outage.
func TestOnlyAProxyWithoutANodeFailsOpen(t *testing.T) {
	for name, test := range map[string]struct {
		status int
		code   codes.Code
		want   error
	}{
		"permission denied": {200, codes.PermissionDenied, client.ErrNotAllowed},
		"unauthenticated":   {200, codes.Unauthenticated, client.ErrNotAllowed},
		"unavailable":       {200, codes.Unavailable, nil},
		"401":               {status: 401, want: client.ErrNotAllowed},
		"403":               {status: 403, want: client.ErrNotAllowed},
		"404":               {status: 404, want: client.ErrNotAllowed},
		"407":               {status: 407, want: client.ErrNotAllowed},
		"429":               {status: 429, want: client.ErrNotAllowed},
		"503":               {status: 503},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := clientOfProxy(t, test.status, test.code)
			l, err := c.Limiter(t.Context(), "api", client.FailOpen())
			if err == nil {
				err = l.Wait(t.Context(), 1)
			}
			if !errors.Is(err, test.want) {
				t.Errorf("a limiter: got %v, want %v", err, test.want)
			}
			config := admission.DefaultConfig(c)
			config.FailOpen = true
			service, err := admission.New(config)
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = service.Close(t.Context()) }()
			d := service.Check(t.Context(), admission.Request{Budget: "api"})
			if !errors.Is(d.Err, test.want) {
				t.Errorf("a front end: got %s (%v), want %v", d.Outcome, d.Err, test.want)
			}
		})
	}
}
