// Package door holds the gateway against libraries that speak the same protocols.
package door

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/coder/websocket"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client/clienttest"
	"github.com/leased-io/leased/client/llm"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/test/provider"
)

// open opens a gateway before a fake provider, and returns its URL.
func open(t *testing.T, name string, p *provider.Server, configure func(*gateway.Config)) string {
	t.Helper()
	upstream := httptest.NewServer(p)
	t.Cleanup(upstream.Close)
	fleet := clienttest.NewCoordinator(budget.Budget{Name: "llm", Limits: []budget.Limit{
		{Metric: "tokens", Amount: 100_000, Per: time.Hour},
	}})
	t.Cleanup(fleet.Close)
	config := gateway.DefaultConfig()
	configure(&config)
	config.Upstream, _ = url.Parse(upstream.URL)
	var err error
	if config.Provider, err = dialect.Named(name); err != nil {
		t.Fatal(err)
	}
	config.Client = fleet.Client()
	if config.Limiter, err = config.Client.Limiter(t.Context(), "llm"); err != nil {
		t.Fatal(err)
	}
	g, err := gateway.New(config)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(g)
	t.Cleanup(server.Close)
	return server.URL
}

// TestSignaturesAreAWSsOwn: AWS's signer makes the same one of what the provider has got.
func TestSignaturesAreAWSsOwn(t *testing.T) {
	p := provider.New(provider.Config{})
	signer := &gateway.AWS{Region: "eu-west-1", Service: "bedrock",
		Credentials: func() (aws.Credentials, error) {
			return aws.Credentials{AccessKeyID: "AKID", SecretAccessKey: "secret",
				SessionToken: "token/+=="}, nil
		}}
	address := open(t, "bedrock", p, func(c *gateway.Config) { c.AWS = signer })
	for _, path := range []string{
		"/model/us.anthropic.claude-v1%3A0/converse", "/model/us.anthropic.claude-v1:0/converse",
		"/model/arn%3Aaws%3Abedrock%3Aeu%3A1%3Ax%2Feu.y/invoke?b=a%20b&a=%2F",
	} {
		const body = `{"messages":[]}`
		resp, err := http.Post(address+path, "application/json", strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
		all := p.Requests()
		got := all[len(all)-1]
		at, err := time.Parse("20060102T150405Z", got.Header.Get("X-Amz-Date"))
		if err != nil {
			t.Fatal(err)
		}
		again, err := http.NewRequestWithContext(t.Context(), http.MethodPost, address+got.Path, nil)
		if err != nil {
			t.Fatal(err)
		}
		again.Host = got.Host
		hash := sha256.Sum256([]byte(body))
		err = v4.NewSigner().SignHTTP(context.Background(), aws.Credentials{
			AccessKeyID: "AKID", SecretAccessKey: "secret", SessionToken: "token/+==",
		}, again, hex.EncodeToString(hash[:]), "bedrock", "eu-west-1", at)
		if err != nil {
			t.Fatal(err)
		}
		if want := again.Header.Get("Authorization"); got.Header.Get("Authorization") != want {
			t.Errorf("%s: got\n%s\nwant\n%s", got.Path, got.Header.Get("Authorization"), want)
		}
	}
}

// TestWebsocketsOfOthers: a library that would have its messages packed, and checks each frame.
func TestWebsocketsOfOthers(t *testing.T) {
	address := open(t, "openai", provider.New(provider.Config{}), func(c *gateway.Config) {
		c.Overshoot = llm.OvershootHard // the only mode that rejects a cap above the limit
	})
	c, _, err := websocket.Dial(t.Context(), address+"/v1/responses", &websocket.DialOptions{
		CompressionMode: websocket.CompressionContextTakeover,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer c.CloseNow()
	c.SetReadLimit(-1)
	for _, size := range []int{1, 200, 100_000} {
		for want, tokens := range map[string]string{"response.completed": "9", "400": "900000"} {
			ask := `{"type":"response.create","model":"m","max_output_tokens":` + tokens + `,"input":"` +
				strings.Repeat("x", size) + `"}`
			if err := c.Write(t.Context(), websocket.MessageText, []byte(ask)); err != nil {
				t.Fatal(err)
			}
			for text := ""; !strings.Contains(text, want); {
				_, said, err := c.Read(t.Context())
				if err != nil {
					t.Fatalf("%v behind %s", err, text)
				}
				if text = string(said); want == "400" && strings.Contains(text, "response.completed") {
					t.Fatalf("a cap above the limit was served: %s", text)
				}
			}
		}
	}
	if err := c.Close(websocket.StatusNormalClosure, ""); err != nil {
		t.Error(err)
	}
}
