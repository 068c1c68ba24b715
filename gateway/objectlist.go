package gateway

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/client/llm/dialect"
)

// maxObjectPage bounds a page of a provider's list, in bytes. OpenAI's has up to 10,000 files.
const maxObjectPage = 16 << 20

// listObjects returns the entries of a provider account's list that the caller's team may see.
func (c *caller) listObjects(r *http.Request) (*http.Response, error) {
	list := c.gateway.owners.NewList(c.scope, c.api, r.URL.Query())
	r = r.Clone(r.Context())
	for _, name := range []string{"Accept-Encoding", "Range", "If-None-Match", "If-Modified-Since"} {
		r.Header.Del(name)
	}
	for { // List.Add bounds the pages
		query, hiddenCursor := list.Query()
		r.URL.RawQuery = query
		resp, err := c.failOver(r)
		if err != nil {
			return nil, err
		}
		a := c.attempt
		body := a.buffer(maxObjectPage)
		if a.err != nil {
			return nil, a.err
		}
		resp.Header.Del("Link") // it has the provider's cursors
		if resp.StatusCode >= http.StatusMultipleChoices {
			if hiddenCursor && a.outcome != rejected {
				a.hideListError()
			}
			return resp, nil
		}
		c.scope.SetProvider(a.deployment.serves(dialect.Gemini))
		if body, err = list.Add(r.Context(), body, a.deployment.home); err != nil {
			return nil, listError(err)
		}
		if body != nil {
			resp.Header.Del("Etag")
			resp.Header.Del("Content-Md5")
			a.setBody(body)
			return resp, nil
		}
		c.candidates = []*deployment{a.deployment}
	}
}

// hideListError keeps the status of a provider's error, and removes what may quote a cursor.
func (a *attempt) hideListError() {
	_, header, body := a.caller.call.Format.Refuse(dialect.Denial{Reason: dialect.Unavailable,
		Message: fmt.Sprintf("the provider returned status %d for a page of the list",
			a.resp.StatusCode)})
	a.resp.Header.Set("Content-Type", header.Get("Content-Type"))
	a.resp.Header.Del("Location")
	a.setBody(body)
}

func listError(err error) error {
	reason := dialect.Unavailable
	if errors.Is(err, client.ErrNotAllowed) {
		reason = dialect.Forbidden
	}
	return deniedError{dialect.Denial{Reason: reason,
		Message: "the gateway cannot list the team's objects: " + err.Error()}}
}
