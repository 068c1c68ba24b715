package dialect

import (
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
)

// TestForEqualsParsing: a request that is reused must be what the other call would have parsed.
func TestForEqualsParsing(t *testing.T) {
	parse := func(provider, path, body string) (Call, Request) {
		p, _ := Named(provider)
		call := p.Call(httptest.NewRequest("POST", path, nil))
		r, err := call.ReadRequest(strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		return call, r
	}
	const chat, stream = "/v1/chat/completions", `{"model":"m","stream":true,"max_tokens":9}`
	for _, tt := range []struct {
		provider, path, body string
		reused               bool
	}{
		{"azure", chat, stream, true},
		{"mistral", chat, `{"model":"m","messages":[{"content":"hi"}]}`, true},
		{"mistral", chat, stream, false},
		{"azure", "/openai/deployments/other/chat/completions", stream, false},
	} {
		_, first := parse("openai", chat, tt.body)
		call, want := parse(tt.provider, tt.path, tt.body)
		if got, ok := first.For(call); ok != tt.reused || ok && !reflect.DeepEqual(got, want) {
			t.Errorf("%+v: got %+v, %t; want %+v", tt, got, ok, want)
		}
	}
}
