package gateway

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/llm/dialect"
)

// Defaults of a Config.
const (
	// DefaultMaxWait is shorter than the one-minute idle timeout of typical load balancers.
	DefaultMaxWait = 50 * time.Second
	// DefaultMaxBody is larger than any provider's request size limit.
	DefaultMaxBody = 128 << 20
	// DefaultMaxBodies is the default memory limit for all request bodies together.
	DefaultMaxBodies = 1 << 30
	// DefaultMaxOpen is the default maximum of concurrent requests, waiting or in progress.
	DefaultMaxOpen = 20_000
)

// Config configures a gateway. Start from DefaultConfig.
type Config struct {
	// Upstream is the provider's base URL. The request path is appended to its path.
	Upstream *url.URL
	// Provider describes the upstream's API. See ProviderOf.
	Provider *dialect.Provider

	// Limiter is the limiter for all requests. Alternatively, Keyed has one account for each value of
	// Each.
	Limiter *client.Limiter
	Keyed   *client.KeyedLimiter
	Each    Each
	// Client, if set, is the limiter's client. With it, all gateways pause when the provider
	// requests a backoff: see llm.Transport.
	Client *client.Client

	// Key is the provider's API key. If it is empty, callers send their own, which is forwarded only
	// to the provider. Otherwise a caller's key only identifies the caller.
	Key string
	// CurrentKey is an alternative to Key that is called for each request, to support key rotation.
	CurrentKey func() string
	// AWS signs all requests, instead of Key. It requires the Bedrock provider.
	AWS *AWS
	// MaxWait is the maximum time that a request waits for capacity; with 0 it is decided without
	// waiting. Callers can request less: see WaitHeader.
	MaxWait time.Duration
	// MaxBody is the maximum body size of a request that uses tokens, and MaxBodies the maximum for
	// all such requests together, in bytes. File uploads are streamed without buffering.
	MaxBody, MaxBodies int64
	// MaxOpen is the maximum number of concurrent requests.
	MaxOpen int
	// PassUnknown forwards requests to paths that are not in the provider's route table, whose cost is
	// unknown. By default they are rejected.
	PassUnknown bool

	// Base sends the requests; nil means a transport tuned for many streams to one host.
	Base http.RoundTripper
	// Logger logs failures; nil disables logging. API keys are never logged.
	Logger *slog.Logger
}

// DefaultConfig returns the default configuration. The caller must set Upstream, Provider and a
// limiter.
func DefaultConfig() Config {
	return Config{
		MaxWait: DefaultMaxWait, MaxBody: DefaultMaxBody, MaxBodies: DefaultMaxBodies,
		MaxOpen: DefaultMaxOpen,
	}
}

// Validate reports every invalid field of c.
func (c Config) Validate() error {
	var problems []error
	refuse := func(format string, args ...any) {
		problems = append(problems, fmt.Errorf(format, args...))
	}
	if u := c.Upstream; u == nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		refuse("Upstream: is %q, must be a URL such as https://api.openai.com", u)
	} else if u.User != nil || u.RawQuery != "" || u.Fragment != "" {
		refuse("Upstream: must have only a scheme, a host and a path")
	}
	if c.Provider == nil {
		refuse("Provider: missing")
	}
	if (c.Limiter == nil) == (c.Keyed == nil) {
		refuse("Limiter, Keyed: one of them must be set")
	}
	if (c.Keyed == nil) != (c.Each == Each{}) {
		refuse("Each, Keyed: must be set together")
	}
	if c.Key != "" && c.CurrentKey != nil {
		refuse("Key, CurrentKey: are mutually exclusive")
	}
	ownKey := c.Key != "" || c.CurrentKey != nil
	if c.AWS != nil && (ownKey || c.Provider != nil && c.Provider.Name != "bedrock") {
		refuse("AWS: requires the provider bedrock, and cannot be combined with Key")
	}
	if c.MaxWait < 0 {
		refuse("MaxWait: is %s, must be 0 or more", c.MaxWait)
	}
	if c.MaxBody < 1 || c.MaxBodies < c.MaxBody {
		refuse("MaxBody, MaxBodies: are %d and %d, must be 1 or more, and MaxBodies at least MaxBody",
			c.MaxBody, c.MaxBodies)
	}
	if c.MaxOpen < 1 {
		refuse("MaxOpen: is %d, must be 1 or more", c.MaxOpen)
	}
	return errors.Join(problems...)
}

// hosts are the providers by the ends of their hosts' names.
var hosts = []struct{ end, name string }{
	{"api.openai.com", "openai"},
	{".openai.azure.com", "azure"},
	{".cognitiveservices.azure.com", "azure"},
	{"api.anthropic.com", "anthropic"},
	{"generativelanguage.googleapis.com", "gemini"},
	{"aiplatform.googleapis.com", "vertex"},
	{".amazonaws.com", "bedrock"},
	{"api.groq.com", "groq"},
	{"api.mistral.ai", "mistral"},
}

// ProviderOf infers the provider from an upstream's host. For an unknown host it returns the
// generic OpenAI-compatible provider.
func ProviderOf(upstream *url.URL) string {
	for _, h := range hosts {
		if strings.HasSuffix(upstream.Hostname(), h.end) {
			return h.name
		}
	}
	return "compatible"
}

const (
	// quietFor is after how long without a word an HTTP/2 connection to the provider is asked whether
	// it is alive. All calls share it: without that they would hang for a quarter of an hour once a
	// network has dropped it.
	quietFor = 30 * time.Second
	// keepPlain is how long an idle connection is kept that has no TLS, and costs little. Servers of
	// one's own close theirs after five seconds, and lose a call that comes at that moment.
	keepPlain = 4 * time.Second
)

// newBase returns a transport for many streams to one host. It leaves answers as they are: one that
// is packed is passed on packed.
func newBase(to *url.URL) *http.Transport {
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.MaxIdleConns = 0
	t.MaxIdleConnsPerHost = 1024
	t.DisableCompression = true
	t.HTTP2 = &http.HTTP2Config{SendPingTimeout: quietFor}
	if to.Scheme == "http" {
		t.IdleConnTimeout = keepPlain
	}
	return t
}
