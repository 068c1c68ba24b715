package gateway

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"strings"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/llm"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/internal/admission"
)

// rewrite removes from a request what no deployment gets: the caller's credentials, and headers
// that are meant for the gateway.
func rewrite(r *httputil.ProxyRequest) {
	c, header := callerOf(r.In.Context()), r.Out.Header
	c.credentials = r.In.Header
	c.token = dialect.TakeKey(header, r.Out.URL)
	dropOurs(header)
	dropTracks(header)
	for _, source := range c.routing.Each.list() {
		if source.header != "" {
			header.Del(source.header)
		}
	}
	if c.key != nil { // these select the provider account that is billed
		for _, name := range []string{"Openai-Organization", "Openai-Project", "X-Goog-User-Project"} {
			header.Del(name)
		}
	}
	header.Del("Expect") // the body is buffered or on its way
	if namesResults(r.Out) {
		header.Del("Accept-Encoding") // the gateway reads the response
	}
}

// request completes a copy of the rewritten request for the attempt's deployment.
func (a *attempt) request(r *http.Request) *http.Request {
	c, d := a.caller, a.deployment
	var rename dialect.Edit
	if model := d.upstreamModel(c.model); model != c.model {
		renameInURL(r.URL, c.model, model)
		if c.body != nil {
			rename = renameInBody(c.body.data, c.model, model)
		}
	}
	if c.body != nil && rename.IsZero() {
		r = r.WithContext(llm.WithParsedRequest(r.Context(), &c.request))
	}
	aim(r, d.Upstream)
	a.method, a.path = r.Method, r.URL.Path
	if c.body != nil && len(c.body.data) > 0 {
		r.GetBody = func() (io.ReadCloser, error) {
			body := c.body.reader()
			return readCloser{rename.Apply(body), body}, nil
		}
		r.Body, _ = r.GetBody()
		r.ContentLength = int64(len(c.body.data)) + rename.Grows()
		r.Header.Del("Content-Length")
	}
	if !d.ForwardKey {
		r.Header.Del("Accept-Encoding") // a compressed response could not be redacted
	}
	switch {
	case d.Key != nil:
		a.key = d.Key()
		d.Provider.GiveKey(r.Header, a.key)
	case d.ForwardKey:
		for _, name := range []string{d.Provider.Key.Header, "Authorization"} {
			if values := c.credentials.Values(name); len(values) > 0 {
				r.Header[http.CanonicalHeaderKey(name)] = values
				return r
			}
		}
		d.Provider.GiveKey(r.Header, c.token)
	}
	return r
}

// isFor reports whether r is the caller's request. The transport also sends requests of its own
// with the caller's context, for example to read the size of a file or to poll a response.
func (a *attempt) isFor(r *http.Request) bool {
	return !a.done.Load() && r.Method == a.method && r.URL.Path == a.path
}

func dropOurs(h http.Header) {
	for name := range h {
		if strings.HasPrefix(name, ours) {
			delete(h, name)
		}
	}
}

// dropTracks removes what proxies before us have said of a call. A provider does not need it, and
// Cloudflare, behind which many are, refuses what has come through it before. Headers of Cf-Aig-
// are the caller's own, for the gateway that Cloudflare has.
func dropTracks(h http.Header) {
	for name := range h {
		switch {
		case strings.HasPrefix(name, "Cf-Aig-"):
		case strings.HasPrefix(name, "Cf-"), strings.HasPrefix(name, "X-Forwarded-"),
			name == "Cdn-Loop", name == "True-Client-Ip", name == "X-Real-Ip":
			delete(h, name)
		}
	}
}

// modifyResponse prepares the response that the caller gets.
func (g *Gateway) modifyResponse(resp *http.Response) error {
	c := callerOf(resp.Request.Context())
	a := c.attempt
	if resp.StatusCode == http.StatusUnauthorized {
		if c.key != nil { // the body may quote a part of the provider's key
			g.log.Error("the provider rejects the deployment's credentials",
				"deployment", a.deployment.Name)
			return deniedError{dialect.Denial{Reason: dialect.Unavailable, Message: fmt.Sprintf(
				"the provider rejects the credentials of deployment %q", a.deployment.Name)}}
		}
		g.explainKeys(resp.Request)
	}
	dropOurs(resp.Header)
	if a.outcome == rejected {
		g.counts.refused.Add(1)
		resp.Header.Set(llm.RefusedHeader, "true")
		letRead(resp.Header, resp.Request)
	}
	if len(c.routing.Deployments) > 0 && a.outcome != rejected {
		resp.Header.Set(DeploymentHeader, a.deployment.Name)
	}
	leadBack(resp, a.deployment.Upstream, c.address)
	if c.body != nil {
		c.body.answered()
		var quotas []client.Quota
		for _, account := range a.accounts {
			quotas = append(quotas, account.Quotas()...)
		}
		writeQuotas(resp.Header, c.call.Format, quotas)
	}
	for _, name := range []string{"Authorization", "X-Api-Key", "Api-Key", "X-Goog-Api-Key"} {
		resp.Header.Del(name)
	}
	if strings.HasPrefix(resp.Header.Get("Content-Type"), "text/event-stream") {
		resp.Header.Set("X-Accel-Buffering", "no") // of a proxy between the caller and us
		if resp.Header.Get("Cache-Control") == "" {
			resp.Header.Set("Cache-Control", "no-cache, no-transform")
		}
	}
	return nil
}

// explainKeys tells the operator, once, why the provider refuses a call without a key.
func (g *Gateway) explainKeys(r *http.Request) {
	u := *r.URL
	if dialect.TakeKey(r.Header.Clone(), &u) == "" && !g.keyless.Swap(true) {
		g.log.Warn("the provider requires an API key and the request has none: send a key from the " +
			"client, or configure one on the gateway")
	}
}

// handleError responds to a request that has no response from a provider.
func (g *Gateway) handleError(w http.ResponseWriter, r *http.Request, err error) {
	format := callerOf(r.Context()).call.Format
	if r.Context().Err() != nil {
		g.counts.left.Add(1)
		panic(http.ErrAbortHandler) // otherwise the server reports a success
	}
	if denied, is := errors.AsType[deniedError](err); is {
		g.refuse(w, r, format, denied.Denial)
		return
	}
	if _, fromLimiter := admission.Classify(err); fromLimiter {
		g.log.Warn("budget unavailable", "error", err)
		g.refuse(w, r, format, dialect.Denial{Reason: dialect.Unavailable, Message: err.Error()})
		return
	}
	g.log.Warn("provider request failed", "error", err)
	message := "the gateway received no response from the provider"
	if lookup, is := errors.AsType[*net.DNSError](err); is && lookup.IsNotFound {
		message = fmt.Sprintf("the gateway cannot resolve the provider's host %q", lookup.Name)
	}
	g.refuse(w, r, format, dialect.Denial{Reason: dialect.Unavailable, Message: message})
}
