package gateway

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/llm/metering"
	"github.com/leased-io/leased/gateway/internal/objects"
)

// Deployment is one upstream with its credentials and its own limits.
type Deployment struct {
	// Name identifies the deployment in routes, metrics and DeploymentHeader. It has 1..64 letters,
	// digits, dots, underscores and hyphens.
	Name string
	// Upstream is the base URL. The request path is appended to its path.
	Upstream *url.URL
	// Provider describes the upstream's API. See ProviderOf.
	Provider *dialect.Provider
	// APIs are the APIs that the upstream serves; empty means the provider's native API.
	APIs []dialect.Format

	// Key returns the provider's API key for each request, AWS signs each request, and ForwardKey
	// sends the caller's key. At most one may be set. With none, requests have no credentials.
	Key        func() string
	AWS        *AWS
	ForwardKey bool
	// Headers replace the caller's in each request, for example to select a workspace or a project.
	Headers map[string]string

	// Budget names the budget with the deployment's own limits; empty means none.
	Budget string
	// Rename maps the model names of callers to those of the upstream.
	Rename map[string]string
	// ResponseTimeout bounds the wait for the response headers; 0 means no limit.
	ResponseTimeout time.Duration
}

// maxNameLen bounds the name of a deployment, which becomes a metric label.
const maxNameLen = 64

// transportHeaders are the request headers that net/http replaces with its own.
var transportHeaders = []string{"Host", "Content-Length", "Transfer-Encoding", "Trailer"}

func (d Deployment) validate(virtualKeys bool) error {
	var p problems
	p.check(d.Name != "" && len(d.Name) <= maxNameLen && !strings.ContainsFunc(d.Name,
		func(c rune) bool { return c != '.' && invalidInHeaderName(c) }),
		"name: is %q, must have 1..%d letters, digits, dots, underscores and hyphens",
		d.Name, maxNameLen)
	p.checkUpstream("upstream", d.Upstream)
	p.check(d.Provider != nil, "provider: missing")
	ownKey := d.Key != nil || d.AWS != nil
	p.check((d.Key == nil || d.AWS == nil) && (!ownKey || !d.ForwardKey),
		"credentials: a key, AWS signing and key forwarding are mutually exclusive")
	p.check(d.AWS == nil || d.Provider == nil || d.Provider.Name == "bedrock",
		"aws: requires the provider bedrock")
	p.check(!d.ForwardKey || !virtualKeys,
		"credentials: key forwarding would send virtual keys to the provider")
	p.check(d.ResponseTimeout >= 0, "response timeout: is %s, must be 0 or more", d.ResponseTimeout)
	for name, value := range d.Headers { // the value may be a secret
		p.check(httpguts.ValidHeaderFieldName(name) && httpguts.ValidHeaderFieldValue(value),
			"headers: %q must be the name of an HTTP header, with a value of one line", name)
		p.check(!slices.Contains(transportHeaders, http.CanonicalHeaderKey(name)),
			"headers: %q cannot be set: the gateway derives it from the upstream or the body", name)
	}
	for from, to := range d.Rename {
		p.check(from != "" && to != "" && !strings.Contains(from+to, "*"),
			"rename: is %q to %q, must be two model names without *", from, to)
	}
	return errors.Join(p...)
}

// deployment is a Deployment in use.
type deployment struct {
	Deployment
	limit   *limit   // of Budget; nil if there is none
	secrets []string // in Headers
	*upstream
}

// upstream is the state of a deployment that survives a reload.
type upstream struct {
	home     objects.Home
	engine   metering.Engine
	config   metering.Config
	base     http.RoundTripper         // it signs requests if the deployment has AWS credentials
	waiting  atomic.Int64              // requests that wait for its capacity
	failedAt atomic.Pointer[time.Time] // nil if its latest request has not failed
}

// cooldown is how long other deployments are preferred after a failure.
const cooldown = 5 * time.Second

func (u *upstream) inCooldown() bool {
	at := u.failedAt.Load()
	return at != nil && time.Since(*at) < cooldown
}

// newDeployment prepares a deployment. If the previous routing has an equivalent one, the two share
// their pauses, estimates and batch jobs.
func (g *Gateway) newDeployment(c Config, d Deployment, previous *routing) *deployment {
	if len(d.APIs) == 0 {
		d.APIs = []dialect.Format{nativeAPI(d.Provider)}
	}
	if old := previous.named(d.Name); old != nil && old.equivalent(d) &&
		previous.Overshoot == c.Overshoot && previous.MaxWait == c.MaxWait &&
		reflect.DeepEqual(previous.Prices, c.Prices) {
		d.Provider = old.Provider
		return &deployment{Deployment: d, secrets: headerSecrets(d.Headers), upstream: old.upstream}
	}
	base := c.Base
	if base == nil {
		base = g.bases[d.Upstream.Scheme]
	}
	if d.AWS != nil {
		base = signing{base, d.AWS, c.MaxBody}
	}
	config := metering.Config{Provider: d.Provider, UpstreamBudget: d.Budget, StrictMetrics: true,
		Overshoot: c.Overshoot, Prices: c.pricesOf(d.Name), Logger: g.log,
		Poller: &observedUpstream{base: base, metrics: g.telemetry.metrics, deployment: d.Name}}
	config.Drainer, config.KeepSlots = &g.drainer, true
	if len(c.Deployments) == 0 {
		config.UpstreamBudget = c.attachedBudget()
	}
	config.Admin = c.Client.Admin()
	return &deployment{Deployment: d, secrets: headerSecrets(d.Headers),
		upstream: &upstream{home: objects.HomeOf(d.Name), config: config, base: base}}
}

// equivalent reports whether d's engine can serve another deployment.
func (d *deployment) equivalent(other Deployment) bool {
	a, b := *d.Provider, *other.Provider
	sameCount := (a.Count == nil) == (b.Count == nil)
	a.Count, b.Count = nil, nil // functions are never deeply equal
	return d.Upstream.String() == other.Upstream.String() && d.AWS == other.AWS && sameCount &&
		d.Budget == other.Budget && reflect.DeepEqual(a, b)
}

func (d *deployment) serves(api dialect.Format) bool { return slices.Contains(d.APIs, api) }

// nativeAPI returns the API that a provider serves at its base URL.
func nativeAPI(p *dialect.Provider) dialect.Format {
	switch p.Name {
	case "anthropic":
		return dialect.Anthropic
	case "gemini", "vertex":
		return dialect.Gemini
	case "bedrock":
		return dialect.Bedrock
	}
	return dialect.OpenAI
}

// apiOf returns the API of a request. Paths such as /v1/files and /v1/models exist in several APIs,
// so the headers of the SDK decide for requests that run no model.
func apiOf(r *http.Request, call dialect.Call) dialect.Format {
	runsModel := call.Class != dialect.Free && call.Class != dialect.Unknown
	switch {
	case strings.Contains(call.Path, ":"): // Vertex AI also serves Anthropic's bodies
		return dialect.Gemini
	case runsModel:
		return call.Format
	case r.Header.Get("Anthropic-Version") != "":
		return dialect.Anthropic
	case r.Header.Get("X-Goog-Api-Key") != "" || r.Header.Get("X-Goog-Api-Client") != "":
		return dialect.Gemini
	case call.Format == dialect.OpenAI && strings.Contains(r.URL.Path, "/v1beta/"):
		return dialect.Gemini
	}
	return call.Format
}

// problems collects the errors of a configuration.
type problems []error

func (p *problems) check(ok bool, format string, args ...any) {
	if !ok {
		*p = append(*p, fmt.Errorf(format, args...))
	}
}

// checkUpstream does not print a URL's password or query, which may be an API key.
func (p *problems) checkUpstream(field string, u *url.URL) {
	if u != nil && (u.User != nil || u.RawQuery != "" || u.Fragment != "") {
		p.check(false, "%s: must have only a scheme, a host and a path", field)
		return
	}
	p.check(u != nil && (u.Scheme == "http" || u.Scheme == "https") && u.Host != "",
		"%s: is %q, must be a URL such as https://api.openai.com", field, u)
}

// add appends each of the errors that err joins, behind a prefix.
func (p *problems) add(prefix string, err error) {
	var joined interface{ Unwrap() []error }
	if errors.As(err, &joined) {
		for _, err := range joined.Unwrap() {
			*p = append(*p, fmt.Errorf("%s%w", prefix, err))
		}
	}
}
