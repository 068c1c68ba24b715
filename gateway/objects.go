package gateway

import (
	"bytes"
	"cmp"
	"hash/crc32"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/gateway/internal/objects"
	"github.com/leased-io/leased/gateway/internal/virtualkey"
	"github.com/leased-io/leased/internal/wildcard"
)

// Object IDs are translated here, above the metering engine, which sees only those of providers.

// objectRoute classifies a request for virtual keys. The operator has classified the routes of a
// provider's profile, so its free ones are open to keys that may access stored data.
func (c *caller) objectRoute(r *http.Request) objects.Route {
	route := objects.Classify(r, c.call)
	declares := func(d *deployment) bool {
		return slices.ContainsFunc(d.Provider.Routes,
			func(own dialect.Route) bool { return own.Path == c.call.Path })
	}
	if route.Access == objects.Unclassified && c.call.Class == dialect.Free &&
		slices.ContainsFunc(c.routing.deployments, declares) {
		route.Access = objects.NeedsFiles
	}
	return route
}

// newScope returns the scope of a request with a virtual key.
func (c *caller) newScope(r *http.Request, route objects.Route) *objects.Scope {
	g, rt := c.gateway, c.routing
	caller := objects.Caller{Key: c.key, Qualifiers: c.teamQualifiers(),
		Host:        (&url.URL{Host: cmp.Or(r.Header.Get("X-Forwarded-Host"), r.Host)}).Hostname(),
		HasOldToken: len(c.key.Labels) == 0 && virtualkey.IsOldToken(tokenOf(r))}
	return g.owners.NewScope(r.Context(), g.keys.ObjectSecrets(), caller, route,
		objects.Policy{LegacyTeams: rt.LegacyObjectTeams, IsProviderHost: rt.isProviderHost})
}

// isProviderHost reports whether a host is a deployment's or a known provider's. Google serves its
// files under several names.
func (rt *routing) isProviderHost(host string) bool {
	for _, h := range hosts {
		if wildcard.Match(h.pattern, host) {
			return true
		}
	}
	return wildcard.MatchAny([]string{"*.googleapis.com", "*.google.com"}, host) ||
		slices.ContainsFunc(rt.deployments,
			func(d *deployment) bool { return strings.EqualFold(d.Upstream.Hostname(), host) })
}

// teamQualifiers returns the labels before "team" in the limits' key templates. It omits those that
// the gateway sets, so that objects outlive a key's rotation and are not tied to a model.
func (c *caller) teamQualifiers() (names []string) {
	for _, l := range c.routing.limits {
		labels := c.gateway.labelsOf(l).required
		for _, name := range labels[:max(0, slices.Index(labels, objects.TeamLabel))] {
			if name != labelKey && name != labelModel && name != labelDeployment &&
				!slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	return names
}

// decryptRequest replaces the IDs in the URL, and in a body that is not buffered. It returns a
// denial if the request names an object of another team.
func (c *caller) decryptRequest(r *http.Request) *dialect.Denial {
	r.URL = c.scope.DecryptURL(r.URL)
	if c.body == nil && r.Body != nil && r.ContentLength != 0 {
		r.Body = io.NopCloser(r.Body) // serve finishes the server's own body
		c.scope.DecryptStream(r)
		body := r.Body
		c.onEnd = append(c.onEnd, func() { _ = body.Close() })
	}
	return c.scope.TakeDenial()
}

// encryptResponse binds the IDs in a response to the caller's team and to a deployment.
func (c *caller) encryptResponse(resp *http.Response, d *deployment) {
	c.scope.SetProvider(d.serves(dialect.Gemini))
	for _, name := range locationHeaders {
		// A redirect may lead to signed storage, which the caller reads without the gateway.
		if value := resp.Header.Get(name); value != "" && resp.StatusCode < http.StatusMultipleChoices {
			resp.Header.Set(name, c.scope.EncryptURL(value, d.home))
		}
	}
	resp.Header.Del("X-Guploader-Uploadid") // it repeats the ID in X-Goog-Upload-Url
	c.scope.EncryptResponse(resp, d.home)
}

// homeDeployments returns the deployment that has the request's stored objects, and then those with
// the same API key. It returns nil if the request names no object, or if its home is not eligible,
// for example after a rename. The request then tries each deployment.
func (c *caller) homeDeployments(eligible []*deployment) []*deployment {
	if c.scope == nil {
		return nil
	}
	if c.model == "" && c.call.Makes == dialect.Media { // a remix uses the model of its video
		eligible = c.routing.deployments
	}
	required, _ := c.scope.Homes()
	i := indexOfHome(eligible, required)
	if i < 0 {
		return nil
	}
	home, found := eligible[i], []*deployment{eligible[i]}
	for _, d := range eligible {
		if c.body != nil && d != home && d.serves(c.api) &&
			d.Key != nil && home.Key != nil && d.Key() == home.Key() {
			found = append(found, d)
		}
	}
	return found
}

// maxConversations bounds the conversations whose deployment is remembered. Forgetting one costs a
// rejected attempt, and no request fails for it.
const maxConversations = 1 << 15

// firstChoice returns the index of the deployment to try first: the one that is known to read the
// request's conversation, or else the one whose turn it is.
func (c *caller) firstChoice(deployments []*deployment, turn int) int {
	if c.body != nil && len(deployments) > 1 {
		home, _ := c.gateway.affinity.Get(c.request.Conversation)
		if c.scope != nil {
			_, preferred := c.scope.Homes()
			home = cmp.Or(home, preferred)
		}
		if i := indexOfHome(deployments, home); i >= 0 {
			return i
		}
	}
	return turn % len(deployments)
}

func indexOfHome(deployments []*deployment, home objects.Home) int {
	return slices.IndexFunc(deployments, func(d *deployment) bool { return d.home == home })
}

// nextTurn returns the request's position in a round-robin route. A Responses WebSocket is routed
// before it names a conversation, so all those of a team get the same position.
func (c *caller) nextTurn(r *route) int {
	const turns = 1 << 30
	if c.key != nil && c.call.Class == dialect.Session && !c.call.Converses() {
		return int(crc32.ChecksumIEEE([]byte(objects.Owner(c.key, nil))) % turns)
	}
	return int((r.turn.Add(1) - 1) % turns)
}

// These patterns match error messages. Only OpenAI has a code for content that it cannot decrypt.
var (
	unreadableContent = regexp.MustCompile(`(?i)encrypt|decrypt|signature|redacted|compaction`)
	missingObject     = regexp.MustCompile(
		`(?i)\b(?:item|file|container|vector.store).{0,200}(?:not.found|does not exist)`)
)

// needsAnotherAccount reports whether the body of a 400 response says that the provider account
// lacks an object of the request, or cannot read its encrypted content.
func (c *caller) needsAnotherAccount(errorBody []byte) bool {
	// Only the account that has a message thread returns status 400 with a code such as thread_*.
	if c.body == nil || bytes.Contains(errorBody, []byte(`"thread_`)) {
		return false
	}
	if c.request.Conversation != 0 && unreadableContent.Match(errorBody) {
		c.misrouted = true
		return true
	}
	id := c.request.Continues
	return id != "" && bytes.Contains(errorBody, []byte(id)) || missingObject.Match(errorBody)
}
