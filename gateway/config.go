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
	// DefaultMaxWait is below the minute after which load balancers give up silent connections.
	DefaultMaxWait = 50 * time.Second
	// DefaultMaxBody is above what any provider takes.
	DefaultMaxBody = 128 << 20
	// DefaultMaxBodies is what the bodies of all calls may take of the memory together.
	DefaultMaxBodies = 1 << 30
	// DefaultMaxOpen is how many calls may be open: waiting, or being answered.
	DefaultMaxOpen = 20_000
)

// Config says how to run a gateway. Start from DefaultConfig.
type Config struct {
	// Upstream is the provider's base URL. The path of a call is put behind its path.
	Upstream *url.URL
	// Provider is whose API that is. See ProviderOf.
	Provider *dialect.Provider

	// Limiter has the budget of all calls. Or Keyed has an account for each value of Each.
	Limiter *client.Limiter
	Keyed   *client.KeyedLimiter
	Each    Each
	// Client, if it is set, is that of the limiter. With it answers tell what the whole fleet has
	// left, and all gateways pause when the provider says for how long: see llm.Transport.
	Client *client.Client

	// Key is the provider's credential. If it is empty, callers send their own, which passes on to the
	// provider and nowhere else. Otherwise whatever they send only says who they are.
	Key string
	// CurrentKey, in place of Key, is asked for each call: keys are replaced.
	CurrentKey func() string
	// AWS signs all calls, in place of Key. It goes with Bedrock.
	AWS *AWS
	// MaxWait bounds how long a call waits for its turn; 0: it is decided at once. Callers may ask for
	// less: see WaitHeader.
	MaxWait time.Duration
	// MaxBody bounds the body of a call that uses tokens, and MaxBodies those of all such calls
	// together, in bytes. Files pass through without being held.
	MaxBody, MaxBodies int64
	// MaxOpen bounds the calls that are open at a time.
	MaxOpen int
	// PassUnknown lets calls pass that might cost something nobody knows: those to a path that is not
	// in the provider's table. By default they are refused.
	PassUnknown bool

	// Base sends the calls; nil: a transport made for many streams to one host.
	Base http.RoundTripper
	// Logger is told what fails; nil: nobody is. No key is ever logged.
	Logger *slog.Logger
}

// DefaultConfig returns a configuration that lacks Upstream, Provider and a limiter.
func DefaultConfig() Config {
	return Config{
		MaxWait: DefaultMaxWait, MaxBody: DefaultMaxBody, MaxBodies: DefaultMaxBodies,
		MaxOpen: DefaultMaxOpen,
	}
}

// Validate reports everything that is wrong with c.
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

// ProviderOf returns the provider that an upstream is, by its host: that of any server with an API
// like OpenAI's if the host is not known.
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
