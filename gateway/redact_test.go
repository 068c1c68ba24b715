package gateway_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// TestLogOmitsForwardedKeyAndQuery: Go's errors quote a malformed status line or trailer, in which
// a provider may echo the request. The last deployment's error was logged with that quote.
func TestLogOmitsForwardedKeyAndQuery(t *testing.T) {
	const chunked = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n"
	for prefix, want := range map[string]string{
		"HTTP/1.1 ": "provider request failed", chunked: "read error during body copy",
	} {
		inSite(t, func(t *testing.T, s *site) {
			a := s.deploy("a", "openai")
			a.Key, a.ForwardKey = nil, true
			s.handle("a", echoMalformed(prefix))
			s.start()
			r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, chat+"?user=secret",
				strings.NewReader(ask("m")))
			r.Header.Set("Authorization", "Bearer secret")
			s.ServeHTTP(httptest.NewRecorder(), r)
			if log := s.log.String(); !strings.Contains(log, want) || strings.Contains(log, "secret") {
				t.Errorf("got the log %s, want %q and no secret", log, want)
			}
		})
	}
}

// echoMalformed responds with prefix, followed by a line with the request's URI and API key.
func echoMalformed(prefix string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		conn, _, _ := http.NewResponseController(w).Hijack()
		_, _ = io.WriteString(conn, prefix+r.RequestURI+
			strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")+"\r\n\r\n")
		_ = conn.Close()
	}
}

func TestProviderKeyIsRedacted(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		s.deploy("a", "openai")
		s.start()
		key := secretOf("a")
		body := `{"error":"sk-sk-` + key + key + ` is wrong"} sk-`
		want := strings.ReplaceAll(body, key, strings.Repeat("*", len(key)))
		for _, status := range []int{200, 401, 500} {
			for _, size := range []int{1, 7, len(body)} {
				s.handle("a", func(w http.ResponseWriter, r *http.Request) {
					if r.Header.Get("Accept-Encoding") == "br" {
						t.Error("the provider may compress the response")
					}
					w.Header().Set("X-Debug", "Bearer "+key)
					w.WriteHeader(status)
					for i := 0; i < len(body); i += size {
						_, _ = io.WriteString(w, body[i:min(i+size, len(body))])
						_ = http.NewResponseController(w).Flush()
					}
				})
				resp, text := s.call("/v1/files", "", "Accept-Encoding: br")
				if text != want || strings.Contains(fmt.Sprint(resp.Header), key) {
					t.Errorf("status %d in pieces of %d: got %v %s", status, size, resp.Header, text)
				}
			}
		}
		s.handle("a", func(w http.ResponseWriter, _ *http.Request) { // Go's error quotes the response
			conn, _, _ := http.NewResponseController(w).Hijack()
			_, _ = io.WriteString(conn, key+"\r\n")
			_ = conn.Close()
		})
		text := s.expect(503, "a", chat, ask("m"))
		if log := s.log.String(); strings.Contains(text+log, key) || !strings.Contains(log, "redacted") {
			t.Errorf("got %s, and the log %s", text, log)
		}
	})
}

// A proxy in front of the provider can echo its own credential, which only the headers have.
func TestCredentialsInDeploymentHeadersAreRedacted(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		const token, key, version = "proxy-token-0123456789", "subscription", "2023-06-01"
		s.deploy("a", "openai").Headers = map[string]string{"helicone-auth": "Bearer " + token,
			"Ocp-Apim-Subscription-Key": key, "X-Auth-Mode": "1", "Api-Version": version,
			"X-Portkey-Azure-Api-Version": version} // a product's name that only ends in "key"
		s.start()
		s.handle("a", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("X-Debug", token)
			w.Header().Set("Api-Version", version)
			w.WriteHeader(http.StatusBadRequest)
			_, _ = io.WriteString(w, token+" "+key+" "+version+" 1")
		})
		resp, text := s.call("/v1/files", "")
		if want := "********************** ************ " + version + " 1"; text != want ||
			resp.Header.Get("X-Debug") != "" || resp.Header.Get("Api-Version") != version {
			t.Errorf("got %v %s, want %s", resp.Header, text, want)
		}
	})
}
