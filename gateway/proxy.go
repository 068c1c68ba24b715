package gateway

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httputil"
	"strings"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/admission"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/client/llm/metering"
)

// forward serves an authorized request with a reverse proxy whose hooks are c's methods.
func (c *caller) forward(w http.ResponseWriter, r *http.Request) {
	proxy := httputil.ReverseProxy{
		Rewrite: c.rewrite, Transport: c, ModifyResponse: c.modifyResponse, ErrorHandler: c.handleError,
		BufferPool: c.gateway.buffers, ErrorLog: c.gateway.proxyLog,
	}
	proxy.ServeHTTP(w, r)
}

// RoundTrip is the transport of the reverse proxy.
func (c *caller) RoundTrip(r *http.Request) (*http.Response, error) {
	switch {
	case c.mergesModels(r):
		return c.listModels(r)
	case c.scope == nil:
		return c.failOver(r)
	case c.scope.Lists():
		return c.listObjects(r)
	}
	resp, err := c.failOver(r)
	if err == nil {
		c.gateway.owners.Record(r.Context(), c.scope, resp, c.attempt.deployment.home)
	}
	return resp, err
}

// rewrite removes from a request what no deployment gets: the caller's credentials, and headers
// that are meant for the gateway.
func (c *caller) rewrite(r *httputil.ProxyRequest) {
	header := r.Out.Header
	c.credentials = r.In.Header
	c.token = dialect.TakeKey(header, r.Out.URL)
	removeGatewayHeaders(header)
	removeProxyHeaders(header)
	for _, source := range c.routing.Each.list() {
		if source.header != "" {
			header.Del(source.header)
		}
	}
	if c.key != nil {
		removeAccountSelectors(header, r.Out.URL)
	}
	header.Del("Expect") // the body is buffered or on its way
	if returnsResultsURL(r.Out) {
		header.Del("Accept-Encoding") // the gateway reads the response
	}
}

// removeGatewayHeaders removes the headers that are only for the gateway and its callers.
func removeGatewayHeaders(h http.Header) {
	for name := range h {
		if strings.HasPrefix(name, headerPrefix) {
			delete(h, name)
		}
	}
}

// removeProxyHeaders removes the headers that earlier proxies have added. Providers do not need
// them, and many are behind Cloudflare, which rejects a request that has passed through it before.
// Cf-Aig- headers stay: the caller sets them for Cloudflare's AI Gateway.
func removeProxyHeaders(h http.Header) {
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
func (c *caller) modifyResponse(resp *http.Response) error {
	g, a := c.gateway, c.attempt
	if resp.StatusCode == http.StatusUnauthorized {
		if c.key != nil { // the body may quote a part of the provider's key
			g.log.Error("the provider rejects the deployment's credentials",
				"deployment", a.deployment.Name)
			return deniedError{dialect.Denial{Reason: dialect.Unavailable, Message: fmt.Sprintf(
				"the provider rejects the credentials of deployment %q", a.deployment.Name)}}
		}
		g.warnMissingKey(resp.Request)
	}
	outputCap := resp.Header.Get(metering.OutputCapHeader)
	notice := resp.Header.Get(metering.NoticeHeader)
	removeGatewayHeaders(resp.Header)
	if outputCap != "" {
		resp.Header.Set(metering.OutputCapHeader, outputCap)
	}
	if notice != "" {
		resp.Header.Set(metering.NoticeHeader, notice)
	}
	if a.outcome == rejected {
		g.counts.refused.Add(1)
		resp.Header.Set(metering.RefusedHeader, "true")
		allowCrossOrigin(resp.Header, resp.Request)
	}
	if len(c.routing.Deployments) > 0 && a.outcome != rejected {
		resp.Header.Set(DeploymentHeader, a.deployment.Name)
	}
	if c.misrouted && resp.StatusCode == http.StatusOK {
		g.affinity.Add(c.request.Conversation, a.deployment.home)
	}
	if c.scope != nil {
		c.encryptResponse(resp, a.deployment)
	}
	rewriteUpstreamURLs(resp, a.deployment.Upstream, c.address)
	if c.body != nil {
		c.body.answered()
		var quotas []client.Quota
		for _, account := range a.accounts {
			quotas = append(quotas, account.EnforcedQuotas()...)
		}
		writeQuotas(resp.Header, c.call.Format, quotas)
	}
	for _, name := range []string{"Authorization", "X-Api-Key", "Api-Key", "X-Goog-Api-Key"} {
		resp.Header.Del(name)
	}
	if strings.HasPrefix(resp.Header.Get("Content-Type"), "text/event-stream") {
		resp.Header.Set("X-Accel-Buffering", "no") // for a proxy in front of the gateway
		if resp.Header.Get("Cache-Control") == "" {
			resp.Header.Set("Cache-Control", "no-cache, no-transform")
		}
	}
	return nil
}

// warnMissingKey logs, once, why the provider rejects a request without an API key.
func (g *Gateway) warnMissingKey(r *http.Request) {
	u := *r.URL
	if dialect.TakeKey(r.Header.Clone(), &u) == "" && !g.keyless.Swap(true) {
		g.log.Warn("the provider requires an API key and the request has none: send a key from the " +
			"client, or configure one on the gateway")
	}
}

// handleError responds to a request that has no response from a provider.
func (c *caller) handleError(w http.ResponseWriter, r *http.Request, err error) {
	g := c.gateway
	if r.Context().Err() != nil {
		g.counts.left.Add(1)
		panic(http.ErrAbortHandler) // otherwise the server reports a success
	}
	if denied, is := errors.AsType[deniedError](err); is {
		c.refuse(w, r, denied.Denial)
		return
	}
	if _, fromLimiter := admission.Classify(err); fromLimiter {
		g.log.Warn("budget unavailable", "error", err)
		c.refuse(w, r, dialect.Denial{Reason: dialect.Unavailable, Message: err.Error()})
		return
	}
	g.log.Warn("provider request failed", "error", redactQuoted(err.Error()))
	message := "the gateway received no response from the provider"
	if lookup, is := errors.AsType[*net.DNSError](err); is && lookup.IsNotFound {
		message = fmt.Sprintf("the gateway cannot resolve the provider's host %q", lookup.Name)
	}
	c.refuse(w, r, dialect.Denial{Reason: dialect.Unavailable, Message: message})
}

// refuse writes a rejection by the gateway.
func (c *caller) refuse(w http.ResponseWriter, r *http.Request, d dialect.Denial) {
	c.gateway.counts.refused.Add(1)
	c.record.reject(d.Reason)
	status, header, body := c.call.Format.Refuse(d)
	maps.Copy(w.Header(), header)
	w.Header().Set(metering.RefusedHeader, "true")
	allowCrossOrigin(w.Header(), r)
	w.WriteHeader(status)
	_, _ = w.Write(body) // the caller may be gone
}
