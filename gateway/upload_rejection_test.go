package gateway_test

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/test/provider"
)

type unreachableProvider struct{}

func (unreachableProvider) RoundTrip(r *http.Request) (*http.Response, error) {
	return nil, errors.Join(errors.New("unreachable"), r.Body.Close())
}

// A caller that was still sending a file once got a write error instead of the response.
func TestFailedUploadGetsItsResponse(t *testing.T) {
	d := newWorld(t, provider.Config{}).door(func(c *gateway.Config) {
		c.Base = unreachableProvider{}
	})
	conn, err := provider.Pipe(t, d.Gateway).DialContext(t.Context(), "", "")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	written := make(chan error, 1)
	go func() {
		_, err := io.WriteString(conn, "POST /v1/files HTTP/1.1\r\nHost: a\r\nConnection: close\r\n"+
			"Content-Length: 1048576\r\n\r\n"+strings.Repeat("x", 1<<20))
		written <- err
	}()
	got, err := io.ReadAll(conn)
	err = errors.Join(err, <-written)
	if err != nil || !strings.HasPrefix(string(got), "HTTP/1.1 503") {
		t.Errorf("got %q, %v, want 503", got, err)
	}
}
