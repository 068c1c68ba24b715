package gateway

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leased-io/leased/budget"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/llm"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/internal/browserguard"
	"github.com/leased-io/leased/internal/wildcard"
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
//
// Upstream, Provider, Key, CurrentKey and AWS are the short form of one Deployment, and Limiter and
// Keyed are that of one Limit.
type Config struct {
	// Deployments are the upstreams, instead of Upstream.
	Deployments []Deployment
	// Routes select the deployments for a model; the first route that matches applies. Without routes,
	// all deployments serve all models.
	Routes []Route
	// Limits apply to a request together with its deployment's budget, all or nothing.
	Limits []Limit
	// Budgets are definitions of the budgets in use, with which Open and Reload succeed during an
	// outage. Give them to client.Client.Assume too. It may be nil.
	Budgets []budget.Budget
	// VirtualKeys requires a virtual key of the cluster in each request.
	VirtualKeys bool
	// LegacyObjectTeams are the teams that may use the objects that have no owner, such as those that
	// are older than the gateway. In a name, * matches any text. Empty means no team.
	LegacyObjectTeams []string
	// AllowedOrigins are the origins, such as https://app.example, whose web pages may use the
	// gateway's provider credentials without VirtualKeys; "*" allows all. Other pages get status 403.
	AllowedOrigins []string
	// Overshoot controls how much is reserved for output, and Prices are needed by budgets with the
	// metric microdollars. See llm.Transport.
	Overshoot llm.Overshoot
	Prices    llm.Prices
	// SpendAlertPercent is the share of a dollar limit, in 0..100, at which an account's spend is
	// logged and exported as an alert. With 0, the default, there are no alerts.
	// A gateway with alerts must be closed.
	SpendAlertPercent int

	// Upstream is the provider's base URL. The request path is appended to its path.
	Upstream *url.URL
	// Provider describes the upstream's API. See ProviderOf.
	Provider *dialect.Provider

	// Limiter is the limiter for all requests. Alternatively, Keyed has one account for each value of
	// Each.
	Limiter *client.Limiter
	Keyed   *client.KeyedLimiter
	Each    Each
	// Client is required, and must be the client of Limiter or Keyed. Through it, all gateways pause
	// when the provider requests a backoff: see llm.Transport.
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
	// AccessLog gets one entry for each request, without bodies or credentials; nil disables it.
	AccessLog *slog.Logger
	// Registerer gets the gateway's metrics; nil disables them. Gateways that share a registry need
	// distinct labels: see prometheus.WrapRegistererWith.
	Registerer prometheus.Registerer
}

// DefaultConfig returns the default configuration. The caller must set Client, Upstream, Provider
// and a limiter.
func DefaultConfig() Config {
	return Config{
		MaxWait: DefaultMaxWait, MaxBody: DefaultMaxBody, MaxBodies: DefaultMaxBodies,
		MaxOpen: DefaultMaxOpen,
	}
}

// Validate reports every invalid field of c.
func (c Config) Validate() error {
	var p problems
	if len(c.Deployments) == 0 {
		c.validateShortForm(&p)
	} else {
		p.check(c.Upstream == nil && c.Provider == nil && c.Key == "" && c.CurrentKey == nil &&
			c.AWS == nil, "Deployments: cannot be combined with Upstream, Provider, Key or AWS")
		p.check(c.Limiter == nil || c.Keyed == nil, "Limiter, Keyed: are mutually exclusive")
		p.check(c.Keyed == nil || c.Each != Each{}, "Keyed: requires Each")
	}
	p.add("", c.ValidateRouting())
	err := browserguard.Origins(c.AllowedOrigins).Validate()
	p.check(err == nil, "AllowedOrigins: %v", err)
	p.check(c.Client != nil, "Client: missing")
	p.check(c.MaxWait >= 0, "MaxWait: is %s, must be 0 or more", c.MaxWait)
	p.check(c.MaxBody >= 1 && c.MaxBodies >= c.MaxBody,
		"MaxBody, MaxBodies: are %d and %d, must be 1 or more, and MaxBodies at least MaxBody",
		c.MaxBody, c.MaxBodies)
	p.check(c.MaxOpen >= 1, "MaxOpen: is %d, must be 1 or more", c.MaxOpen)
	p.check(c.SpendAlertPercent >= 0 && c.SpendAlertPercent <= 100,
		"SpendAlertPercent: is %d, must be in 0..100", c.SpendAlertPercent)
	return errors.Join(p...)
}

func (c Config) validateShortForm(p *problems) {
	p.checkUpstream("Upstream", c.Upstream)
	p.check(c.Provider != nil, "Provider: missing")
	p.check((c.Limiter == nil) != (c.Keyed == nil), "Limiter, Keyed: one of them must be set")
	p.check((c.Keyed == nil) == (c.Each == Each{}), "Each, Keyed: must be set together")
	p.check(c.Key == "" || c.CurrentKey == nil, "Key, CurrentKey: are mutually exclusive")
	ownKey := c.Key != "" || c.CurrentKey != nil
	p.check(c.AWS == nil || !ownKey && (c.Provider == nil || c.Provider.Name == "bedrock"),
		"AWS: requires the provider bedrock, and cannot be combined with Key")
}

// ValidateRouting is the part of Validate that needs no client: it reports the invalid Deployments,
// Routes and Limits.
func (c Config) ValidateRouting() error {
	var p problems
	names, limited := map[string]bool{}, map[string]bool{}
	for i, l := range c.Limits {
		p.check(l.Budget != "", "limits[%d].budget: missing", i)
		p.check(!limited[l.Budget], "limits[%d].budget: %q is used twice, which would charge it twice",
			i, l.Budget)
		p.check(!slices.Contains(l.Models, ""), "limits[%d].models: a pattern is empty", i)
		p.check(l.MissingLabel <= MissingLabelSkip, "limits[%d]: unknown policy for missing labels", i)
		limited[l.Budget] = l.Budget != ""
	}
	for i, d := range c.Deployments {
		p.add(fmt.Sprintf("deployments[%d].", i), d.validate(c.VirtualKeys))
		p.check(!names[d.Name], "deployments[%d].name: %q is used twice", i, d.Name)
		p.check(!limited[d.Budget], "deployments[%d].budget: %q is also in limits, which would "+
			"charge it twice", i, d.Budget)
		names[d.Name] = true
	}
	var earlier []string
	for i, r := range c.Routes {
		p.check(len(r.Models) > 0 && !slices.Contains(r.Models, ""),
			"routes[%d].models: must have 1 or more model names or patterns", i)
		for _, model := range r.Models {
			p.check(!wildcard.MatchAny(earlier, model), "routes[%d].models: %q never applies, because an "+
				"earlier route matches it", i, model)
		}
		earlier = append(earlier, r.Models...)
		p.check(len(r.Deployments) > 0, "routes[%d].deployments: must have 1 or more names", i)
		for j, name := range r.Deployments {
			p.check(names[name], "routes[%d].deployments: %q is unknown, must be one of: %s",
				i, name, strings.Join(slices.Sorted(maps.Keys(names)), ", "))
			p.check(!slices.Contains(r.Deployments[:j], name),
				"routes[%d].deployments: %q is listed twice", i, name)
		}
	}
	return errors.Join(p...)
}

// allDeployments returns Deployments, or the one that the short form describes.
func (c Config) allDeployments() []Deployment {
	if len(c.Deployments) > 0 {
		return c.Deployments
	}
	d := Deployment{Name: "default", Upstream: c.Upstream, Provider: c.Provider, Key: c.CurrentKey,
		AWS: c.AWS}
	if c.Key != "" {
		d.Key = func() string { return c.Key }
	}
	d.ForwardKey = d.Key == nil && d.AWS == nil && !c.VirtualKeys
	return []Deployment{d}
}

// hosts are the providers by patterns of their host names.
var hosts = []struct{ pattern, name string }{
	{"*api.openai.com", "openai"},
	{"*.openai.azure.com", "azure"},
	{"*.openai.azure.us", "azure"},
	{"*.cognitiveservices.azure.com", "azure"},
	{"*.api.cognitive.microsoft.com", "azure"},
	{"*.services.ai.azure.com", "azure"},
	{"*api.anthropic.com", "anthropic"},
	{"*generativelanguage.googleapis.com", "gemini"},
	{"*aiplatform.googleapis.com", "vertex"},
	{"aiplatform.*.rep.googleapis.com", "vertex"},
	{"*.amazonaws.com", "bedrock"},
	{"bedrock*.amazonaws.com.cn", "bedrock"},
	{"bedrock*.api.aws", "bedrock"},
	{"*api.groq.com", "groq"},
	{"*api.mistral.ai", "mistral"},
}

// ProviderOf infers the provider from an upstream's host. For an unknown host it returns the
// generic OpenAI-compatible provider.
func ProviderOf(upstream *url.URL) string {
	host := strings.TrimSuffix(strings.ToLower(upstream.Hostname()), ".")
	if strings.HasSuffix(host, ".azure.com") && strings.HasPrefix(upstream.Path, "/anthropic") {
		return "anthropic" // Microsoft Foundry
	}
	for _, h := range hosts {
		if wildcard.Match(h.pattern, host) {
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
