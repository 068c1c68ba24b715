package gateway

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"strings"

	"github.com/leased-io/leased/client/llm"
	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/internal/admission"
)

// rewrite makes of a caller's request the one that the provider gets: with the one credential that
// it needs, and with nothing of ours.
func (g *Gateway) rewrite(r *httputil.ProxyRequest) {
	g.aim(r)
	header, expected := r.Out.Header, g.config.Provider.Key
	own := http.Header{} // what the caller sends for the provider, as it is
	for _, name := range []string{expected.Header, "Authorization"} {
		if values := header.Values(name); len(own) == 0 && len(values) > 0 {
			own[http.CanonicalHeaderKey(name)] = values
		}
	}
	key := dialect.TakeKey(header, r.Out.URL)
	switch {
	case g.config.AWS != nil: // which signs what is sent
	case g.config.CurrentKey != nil:
		c := callerOf(r.Out.Context())
		c.key = g.config.CurrentKey()
		g.config.Provider.GiveKey(header, c.key)
	case len(own) > 0:
		for name, values := range own {
			header[name] = values
		}
	default:
		g.config.Provider.GiveKey(header, key)
	}
	dropOurs(header)
	dropTracks(header)
	for _, source := range g.config.Each.list() {
		if source.header != "" {
			header.Del(source.header)
		}
	}
	header.Del("Expect") // the body is here, or comes: nobody has to wait for leave to send it
	if namesResults(r.Out) {
		header.Del("Accept-Encoding") // the answer is to be read
	}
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

// answered looks at the header of an answer before the caller gets it. Servers have sent back the
// key that they were called with.
func (g *Gateway) answered(resp *http.Response) error {
	c := callerOf(resp.Request.Context())
	if resp.Header.Get(llm.RefusedHeader) != "" {
		g.counts.refused.Add(1)
		letRead(resp.Header, resp.Request)
	}
	dropOurs(resp.Header)
	g.leadBack(resp, c.address)
	if c.body != nil {
		c.body.answered()
		if c.account != nil {
			writeQuotas(resp.Header, g.config.Provider.Call(resp.Request).Format, c.account.Quotas())
		}
	}
	if resp.StatusCode == http.StatusUnauthorized {
		g.explainKeys(resp.Request)
	}
	for _, name := range []string{"Authorization", "X-Api-Key", "Api-Key", "X-Goog-Api-Key"} {
		resp.Header.Del(name)
	}
	if c.key != "" {
		for name, values := range resp.Header {
			if strings.Contains(strings.Join(values, "\n"), c.key) {
				delete(resp.Header, name)
			}
		}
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

// failed answers a call that has no answer of the provider's.
func (g *Gateway) failed(w http.ResponseWriter, r *http.Request, err error) {
	format := g.config.Provider.Call(r).Format
	if r.Context().Err() != nil {
		g.counts.left.Add(1)
		panic(http.ErrAbortHandler) // or the server would call it a success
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
