package middleware

import (
	"cmp"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"

	"google.golang.org/grpc/metadata"

	"github.com/leased-io/leased/client/clienttest"
)

// vectors is sdk/keys.json, which the Python library checks too.
type vectors struct {
	Keys []struct {
		Name, Account, Error string
		Key                  []any
		Requests             []vectorRequest
	}
	Exemptions []struct {
		Name string
		Rule struct {
			Networks       []string
			TrustedHops    int `json:"trusted_hops"`
			Paths, Methods []string
		}
		Exempt, Limited []vectorRequest
	}
}

type vectorRequest struct {
	Method, Path, Host string
	RemoteAddr         string `json:"remote_addr"`
	Headers            [][2]string
}

func readVectors(t *testing.T) (v vectors) {
	t.Helper()
	data, err := os.ReadFile("../../sdk/keys.json")
	if err = cmp.Or(err, json.Unmarshal(data, &v)); err != nil || len(v.Keys)*len(v.Exemptions) == 0 {
		t.Fatalf("got %d vectors, %v", len(v.Keys), err)
	}
	return v
}

func (v vectorRequest) http() *http.Request {
	r := httptest.NewRequest(v.Method, cmp.Or(v.Path, "/"), nil)
	r.Host, r.RemoteAddr = v.Host, v.RemoteAddr
	for _, h := range v.Headers {
		r.Header.Add(h[0], h[1])
	}
	return r
}

func vectorKey(spec []any) Key {
	var parts []Key
	for _, argument := range spec[1:] {
		if part, ok := argument.([]any); ok {
			parts = append(parts, vectorKey(part))
		}
	}
	switch spec[0] {
	case "header":
		return Header(spec[1].(string))
	case "cookie":
		return Cookie(spec[1].(string))
	case "ip":
		return ClientNetwork(int(spec[1].(float64)), int(spec[2].(float64)))
	case "hashed":
		return Hashed(parts[0])
	}
	return map[any]Key{"bearer": Bearer(), "host": Host(), "path": Path(), "join": Join(parts...),
		"first_of": FirstOf(parts...)}[spec[0]]
}

func TestKeyVectors(t *testing.T) {
	for _, c := range readVectors(t).Keys {
		for _, v := range c.Requests {
			overHTTP, md := httpRequest(v.http()), metadata.Pairs(":authority", v.Host)
			for _, h := range v.Headers {
				md.Append(h[0], h[1])
			}
			overGRPC := grpcRequest(t.Context(), overHTTP.Path, md)
			overGRPC.RemoteAddr = v.RemoteAddr
			for protocol, r := range map[string]*Request{"HTTP": overHTTP, "gRPC": overGRPC} {
				got, err := vectorKey(c.Key).of(r)
				if errors.Is(err, ErrNoKey) {
					got = "no_key"
				} else if err != nil {
					got = "invalid"
				}
				if want := cmp.Or(c.Error, c.Account); got != want {
					t.Errorf("%s, over %s: %q: got %q (%v), want %q", c.Name, protocol, v, got, err, want)
				}
			}
		}
	}
}

func TestExemptionVectors(t *testing.T) {
	cluster := clienttest.NewCoordinator()
	defer cluster.Close()
	for _, c := range readVectors(t).Exemptions {
		// No request has this key, so one that is not exempt gets 401.
		l, err := New(cluster.Client(), Config{Budget: "api", Key: Bearer(), Exempt: Exempt(c.Rule)})
		if err != nil {
			t.Fatal(err)
		}
		for want, requests := range map[int][]vectorRequest{404: c.Exempt, 401: c.Limited} {
			for _, v := range requests {
				w := httptest.NewRecorder()
				if l.Handler(http.NotFoundHandler()).ServeHTTP(w, v.http()); w.Code != want {
					t.Errorf("%s: %q: got %d, want %d", c.Name, v, w.Code, want)
				}
			}
		}
	}
}
