package gateway

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/gateway/internal/objects"
	"github.com/leased-io/leased/gateway/internal/virtualkey"
)

// keyStore looks up virtual keys.
type keyStore interface {
	Authenticate(ctx context.Context, token string) (*virtualkey.Key, error)
}

var _ keyStore = (*virtualkey.Store)(nil)

// recheckInterval is how often the key of an open WebSocket is authenticated again.
const recheckInterval = time.Second

// tokenOf returns the API key of a request, from wherever its SDK sends it.
func tokenOf(r *http.Request) string {
	u := *r.URL
	return strings.TrimSpace(dialect.TakeKey(r.Header.Clone(), &u))
}

// authenticate returns the virtual key of a request, or a denial that never contains the token. It
// does not read the body.
func authenticate(r *http.Request, keys keyStore) (*virtualkey.Key, *dialect.Denial) {
	denial := func(reason dialect.Reason, message string) (*virtualkey.Key, *dialect.Denial) {
		return nil, &dialect.Denial{Reason: reason, Message: message}
	}
	token := tokenOf(r)
	switch {
	case token == "":
		return denial(dialect.Unauthorized, "the request has no API key: send a virtual key")
	case strings.HasPrefix(r.Header.Get("Authorization"), "AWS4-"):
		return denial(dialect.Unauthorized, "the gateway does not accept AWS signatures: send a "+
			"virtual key as a bearer token, for example with AWS_BEARER_TOKEN_BEDROCK")
	}
	switch key, err := keys.Authenticate(r.Context(), token); {
	case errors.Is(err, virtualkey.ErrUnavailable):
		return denial(dialect.Unavailable, err.Error())
	case err != nil:
		return denial(dialect.Unauthorized, err.Error())
	default:
		return key, nil
	}
}

// untilRevoked returns a context that also ends when the request's key is revoked or expires. A
// WebSocket needs it, because it can start new responses for as long as it is open. The caller must
// call stop.
func untilRevoked(r *http.Request, keys keyStore) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancel(r.Context())
	token, done := tokenOf(r), make(chan struct{})
	go func() {
		defer close(done)
		ticker := time.NewTicker(recheckInterval)
		defer ticker.Stop()
		for ctx.Err() == nil {
			select {
			case <-ctx.Done():
			case <-ticker.C:
				if _, err := keys.Authenticate(ctx, token); err != nil {
					cancel()
				}
			}
		}
	}()
	return ctx, func() { cancel(); <-done }
}

// authorize returns a denial unless the key may make the request. The model is the one that the
// caller named, in the URL or in the body; it is empty if there is none.
func authorize(
	key *virtualkey.Key, r *http.Request, need objects.Access, model string,
) *dialect.Denial {
	forbidden := func(format string, args ...any) *dialect.Denial {
		return &dialect.Denial{Reason: dialect.Forbidden,
			Message: fmt.Sprintf("virtual key %q ", key.Name) + fmt.Sprintf(format, args...)}
	}
	path := strings.Split(strings.Trim(r.URL.Path, "/"), "/")
	if slices.Contains(path, "..") || slices.Contains(path, ".") {
		// The provider would resolve it to another route than the one that is authorized here.
		return &dialect.Denial{Reason: dialect.Malformed,
			Message: fmt.Sprintf("the path %.200q must have no . or .. segment", r.URL.Path)}
	}
	switch {
	case overridesMethod(r):
		return forbidden("may not override the HTTP method or headers")
	case need == objects.Unclassified:
		return forbidden("may not use %s %.200q: the gateway does not know whose data this route "+
			"accesses", r.Method, r.URL.Path)
	case need == objects.NeedsBatches && !key.Batches:
		return forbidden("may not use the batch API: it needs a key created with --allow-batches")
	case need == objects.NeedsFiles && !key.Files:
		return forbidden("may not access files or other data stored at the provider: it needs a key " +
			"created with --allow-files")
	case need == objects.AnyKey, need != objects.NeedsModel && model == "", key.AllowsModel(model):
		return nil
	}
	return modelDenial(key, model)
}

// authorizeBody returns a denial if a buffered body names a delegated model that the key may not
// use, or selects a provider account.
func (c *caller) authorizeBody() *dialect.Denial {
	for _, model := range c.request.DelegatedModels() {
		if !c.key.AllowsModel(model) {
			return modelDenial(c.key, model)
		}
	}
	if denial := authorizeFallback(c.key, &c.request); denial != nil {
		return denial
	}
	if c.request.SelectsProject {
		return &dialect.Denial{Reason: dialect.Forbidden, Message: fmt.Sprintf("virtual key %q may not "+
			"select a project: omit projectIdentifier", c.key.Name)}
	}
	return nil
}

// authorizeFallback returns a denial if the provider could choose a model outside the key's list.
func authorizeFallback(key *virtualkey.Key, request *dialect.Request) *dialect.Denial {
	if !request.UnnamedFallback || key.AllowsAllModels() {
		return nil
	}
	return &dialect.Denial{Reason: dialect.Forbidden, Message: fmt.Sprintf("virtual key %q has a "+
		`model list, so it must name its fallback models, as in "fallbacks": [{"model": "NAME"}]`,
		key.Name)}
}

func modelDenial(key *virtualkey.Key, model string) *dialect.Denial {
	return &dialect.Denial{Reason: dialect.Forbidden, Message: fmt.Sprintf("virtual key %q may not "+
		"use model %.200q: its allowed models are %s", key.Name, model, strings.Join(key.Models, ", "))}
}

// overridesMethod reports whether a request asks the server to use another method or content type.
// That would turn the creation of an object into a list of all objects, or hide a body's IDs.
func overridesMethod(r *http.Request) bool {
	for _, name := range [...]string{"X-Http-Method-Override", "X-Http-Method", "X-Method-Override"} {
		if r.Header[name] != nil {
			return true
		}
	}
	query := r.URL.Query()
	return query.Has("$httpMethod") || query.Has("$httpHeaders") || query.Has("$ct") ||
		query.Has("_method")
}
