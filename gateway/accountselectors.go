package gateway

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// Account selectors choose the provider account, project or workspace that a request is billed to
// or reads from. With virtual keys, only the operator chooses it: see Deployment.Headers.
var (
	selectorHeaders = []string{
		"Openai-Organization", "Openai-Project",
		"Anthropic-Workspace-Id", "Anthropic-Workspace", "Anthropic-Organization-Id",
		"Anthropic-User-Profile-Id",
		"X-Goog-User-Project", "X-Goog-Quota-User",
		"X-Amzn-Bedrock-Projectidentifier",
		"Ocp-Apim-Subscription-Key", // Azure API Management
	}
	// selectorParameters are in lower case, and without the $ that Google's may begin with:
	// https://cloud.google.com/apis/docs/system-parameters. A second credential is a selector too.
	selectorParameters = []string{
		"userproject", "quotauser", "key", "access_token", "oauth_token", "bearer_token",
		"api-key", "subscription-key", "authorization",
	}
	// selectorProtocols begin the WebSocket subprotocols that browsers send instead of headers.
	selectorProtocols = []string{"openai-organization.", "openai-project."}
)

// removeAccountSelectors removes the account selectors from a request's header and query.
func removeAccountSelectors(header http.Header, u *url.URL) {
	for name := range header {
		// CGI and WSGI servers read an underscore as a hyphen.
		hyphenated := http.CanonicalHeaderKey(strings.ReplaceAll(name, "_", "-"))
		if slices.Contains(selectorHeaders, hyphenated) {
			delete(header, name)
		}
	}
	const protocolHeader = "Sec-Websocket-Protocol"
	if values := header[protocolHeader]; values != nil {
		protocols := strings.Fields(strings.ReplaceAll(strings.Join(values, ","), ",", " "))
		delete(header, protocolHeader)
		if protocols = slices.DeleteFunc(protocols, isSelectorProtocol); len(protocols) > 0 {
			header.Set(protocolHeader, strings.Join(protocols, ", "))
		}
	}
	if u.RawQuery != "" {
		pairs := slices.DeleteFunc(strings.Split(u.RawQuery, "&"), isSelectorParameter)
		u.RawQuery = strings.Join(pairs, "&")
	}
}

func isSelectorProtocol(protocol string) bool {
	return slices.ContainsFunc(selectorProtocols, func(prefix string) bool {
		return strings.HasPrefix(strings.ToLower(protocol), prefix)
	})
}

func isSelectorParameter(pair string) bool {
	name, _, _ := strings.Cut(pair, "=")
	name, _ = url.QueryUnescape(name) // the reverse proxy has removed malformed parameters
	return slices.Contains(selectorParameters, strings.TrimPrefix(strings.ToLower(name), "$"))
}
