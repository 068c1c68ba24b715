package dialect

import (
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"testing"
)

// The Python and TypeScript clients read usage by themselves, and check the same vectors.
func TestClientsCountUsageAsTheGatewayDoes(t *testing.T) {
	var vectors []struct {
		Name, Provider string
		Response       json.RawMessage
		Want           map[string]int64
	}
	data, err := os.ReadFile("../../../sdk/usage.json")
	if err == nil {
		err = json.Unmarshal(data, &vectors)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range vectors {
		p, err := Named(v.Provider)
		if err != nil {
			t.Fatal(err)
		}
		var response struct{ Headers map[string]string }
		_ = json.Unmarshal(v.Response, &response) // a list of events has no headers
		header := http.Header{}
		for name, value := range response.Headers {
			header.Set(name, value)
		}
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/model/m/invoke", nil)
		answer := p.Call(r).NewAnswer(http.StatusOK, header)
		_, _ = answer.Write(v.Response)
		answer.End()
		got := p.Cost("", answer.Result().Usage, slices.Collect(maps.Keys(v.Want))...)
		if !maps.Equal(got, v.Want) {
			t.Errorf("%s: got %v, want %v", v.Name, got, v.Want)
		}
	}
}
