package door

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strconv"
	"testing"

	"github.com/anthropics/anthropic-sdk-go"
	anthropicoption "github.com/anthropics/anthropic-sdk-go/option"
	"github.com/openai/openai-go/v3"
	"github.com/openai/openai-go/v3/option"
	"google.golang.org/genai"

	"github.com/leased-io/leased/budget/access"
	"github.com/leased-io/leased/client/admin"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/gateway"
)

var listCursor = regexp.MustCompile(`=obj-(\d+)`)

// serveList has ten pages of one entry. Entry 2 is the one that a POST creates, and entry 6 is from
// before the upgrade.
func serveList(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	n, created := 0, "2200-01-01T00:00:00Z"
	if m := listCursor.FindStringSubmatch(r.URL.RawQuery); m != nil {
		n, _ = strconv.Atoi(m[1])
		n++
	}
	if n == 6 {
		created = "2001-01-01T00:00:00Z"
	}
	id, token := fmt.Sprint("obj-", n), ""
	if n < 9 && r.URL.Path != "/v1/batches" && r.URL.Path != "/v1/messages/batches" {
		token = id
	}
	switch {
	case r.Method == http.MethodPost:
		fmt.Fprint(w, `{"id":"obj-2"}`)
	case r.Header.Get("X-Goog-Api-Client") != "":
		fmt.Fprintf(w, `{"files":[{"name":"files/%s","createTime":%q}],"nextPageToken":%q}`,
			id, created, token)
	default:
		fmt.Fprintf(w, `{"data":[{"id":%q,"created_at":%q}],"has_more":%t,"next_page":%q,`+
			`"last_id":%[1]q}`, id, created, n < 9, token)
	}
}

// openLists returns the URL of a gateway in front of serveList, and a virtual key.
func openLists(t *testing.T) (address, token string) {
	upstream, fleet := httptest.NewServer(http.HandlerFunc(serveList)), clienttest.NewCoordinator()
	t.Cleanup(upstream.Close)
	t.Cleanup(fleet.Close)
	config := gateway.DefaultConfig()
	config.Client, config.VirtualKeys = fleet.Client(), true
	config.LegacyObjectTeams = []string{"*"} // the visible entries are older than the gateway
	for _, name := range []string{"openai", "anthropic", "gemini"} {
		d := gateway.Deployment{Name: name}
		d.Provider, _ = dialect.Named(name)
		d.Upstream, _ = url.Parse(upstream.URL)
		config.Deployments = append(config.Deployments, d)
	}
	key, token := admin.NewVirtualKey("ann")
	key.AllowFiles, key.AllowBatches = true, true
	err := config.Client.Admin().CreateVirtualKeys(t.Context(), []access.VirtualKey{key}, nil)
	if err != nil {
		t.Fatal(err)
	}
	g, err := gateway.Open(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = g.Close(t.Context()) })
	server := httptest.NewServer(g)
	t.Cleanup(server.Close)
	return server.URL, token
}

func TestAutoPaginationSkipsFilteredPages(t *testing.T) {
	address, token := openLists(t)
	ctx := t.Context()
	o := openai.NewClient(option.WithAPIKey(token), option.WithBaseURL(address+"/v1/"),
		option.WithMaxRetries(10)) // until the gateway has loaded the keys
	if _, err := o.VectorStores.New(ctx, openai.VectorStoreNewParams{}); err != nil {
		t.Fatal(err)
	}
	a := anthropic.NewClient(anthropicoption.WithAPIKey(token), anthropicoption.WithBaseURL(address))
	for name, pager := range map[string]interface {
		Next() bool
		Err() error
	}{
		"OpenAI batches":    o.Batches.ListAutoPaging(ctx, openai.BatchListParams{}),
		"Anthropic batches": a.Messages.Batches.ListAutoPaging(ctx, anthropic.MessageBatchListParams{}),
		"Anthropic files":   a.Beta.Files.ListAutoPaging(ctx, anthropic.BetaFileListParams{}),
	} {
		n := 0
		for n < 10 && pager.Next() {
			n++
		}
		if n != 2 || pager.Err() != nil {
			t.Errorf("%s: got %d entries and error %v, want 2", name, n, pager.Err())
		}
	}
	g, err := genai.NewClient(ctx, &genai.ClientConfig{APIKey: token, Backend: genai.BackendGeminiAPI,
		HTTPOptions: genai.HTTPOptions{BaseURL: address}})
	if err != nil {
		t.Fatal(err)
	}
	n := 0
	for _, err := range g.Files.All(ctx) {
		if n++; err != nil || n > 2 {
			t.Fatalf("Gemini files: got entry %d and error %v", n, err)
		}
	}
	if n != 2 {
		t.Errorf("Gemini files: got %d entries, want 2", n)
	}
}
