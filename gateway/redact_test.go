package gateway_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
)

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
