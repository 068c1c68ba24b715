package gateway_test

import (
	"bufio"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/test/provider"
)

// silentProvider reads a request's body, and sends no response.
type silentProvider struct{}

func (silentProvider) RoundTrip(r *http.Request) (*http.Response, error) {
	_, err := io.Copy(io.Discard, r.Body)
	return nil, errors.Join(errors.New("no response"), err, r.Body.Close())
}

type wrappedWriter struct{ http.ResponseWriter }

func (w wrappedWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// The rest of a malformed upload was once served as a request of its own.
func TestMalformedUploadClosesItsConnection(t *testing.T) {
	d := newWorld(t, provider.Config{}).door(func(c *gateway.Config) { c.Base = silentProvider{} })
	pipe := provider.Pipe(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		d.ServeHTTP(wrappedWriter{w}, r)
	}))
	for end, want := range map[string]int{"0\r\n": 2, "0\r\nbad trailer": 1, "bad size": 1} {
		conn, err := pipe.DialContext(t.Context(), "", "")
		if err != nil {
			t.Fatal(err)
		}
		_, err = io.WriteString(conn, "POST /v1/files HTTP/1.1\r\nHost: a\r\n"+
			"Transfer-Encoding: chunked\r\n\r\n1\r\nx\r\n"+end+"\r\n"+
			"GET /-/leased/ready HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n")
		got, readErr := io.ReadAll(conn)
		err = errors.Join(err, readErr, conn.Close())
		if err != nil || strings.Count(string(got), "HTTP/1.1 ") != want {
			t.Errorf("%q: got %q, %v, want %d responses", end, got, err, want)
		}
	}
}

// unreachableProvider fails without reading a request's body.
type unreachableProvider struct{}

func (unreachableProvider) RoundTrip(r *http.Request) (*http.Response, error) {
	return nil, errors.Join(errors.New("unreachable"), r.Body.Close())
}

func TestFailedUploadIsAnsweredAfter256KiB(t *testing.T) {
	w := newWorld(t, provider.Config{})
	d := w.door(func(c *gateway.Config) { c.Base = unreachableProvider{} })
	conn, err := provider.Pipe(t, d.Gateway).DialContext(t.Context(), "", "")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(10 * time.Second))
	go func() { // the pipe has no buffer, and closing it ends the write
		_, _ = io.WriteString(conn, "POST /v1/files HTTP/1.1\r\nHost: a\r\n"+
			"Transfer-Encoding: chunked\r\n\r\n40001\r\n"+strings.Repeat("x", 256<<10+1))
	}()
	if _, err := conn.Read(make([]byte, 1)); err != nil {
		t.Errorf("got %v, want a response", err)
	}
}

// hastyProvider responds while it still reads a request's body.
type hastyProvider struct{}

func (hastyProvider) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Body != nil {
		read := make(chan struct{})
		go func() {
			_, _ = r.Body.Read(make([]byte, 1))
			close(read)
			_, _ = io.Copy(io.Discard, r.Body)
		}()
		<-read
	}
	return &http.Response{StatusCode: http.StatusBadRequest, Header: http.Header{},
		ContentLength: -1, Body: io.NopCloser(strings.NewReader("{}")), Request: r}, r.Context().Err()
}

func TestConnectionOutlastsAnEarlyResponse(t *testing.T) {
	d := newWorld(t, provider.Config{}).door(func(c *gateway.Config) { c.Base = hastyProvider{} })
	conn, err := provider.Pipe(t, d.Gateway).DialContext(t.Context(), "", "")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(10 * time.Second))
	reader := bufio.NewReader(conn)
	for i := range 100 {
		_, _ = io.WriteString(conn, "POST /v1/files HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\nx")
		resp, err := http.ReadResponse(reader, nil)
		if err != nil || resp.StatusCode != http.StatusBadRequest {
			t.Fatalf("request %d: got %+v, %v, want the provider's response", i, resp, err)
		}
		go func() { _, _ = io.WriteString(conn, "x") }() // the pipe has no buffer
		_, _ = io.Copy(io.Discard, resp.Body)
		_ = resp.Body.Close()
	}
}
