//go:build linux

package process

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"
)

const (
	// tenants is the number of keys that use the budget of that name.
	tenants = 50
	// blockedTenant is blocked during the whole soak.
	blockedTenant = "blocked"
	// maxResponse bounds a response body.
	maxResponse = 1 << 20
)

// caller repeats one operation on an agent or a gateway. Read its results after run has returned.
type caller struct {
	name      string
	url       string
	perSecond int
	operation func(ctx context.Context, c *caller) error

	client *http.Client
	token  string // the bearer token; empty for none

	operations, failures int
	slowest              time.Duration
	seen                 map[int]bool // for each expected status, whether it occurred
	firstErr             error
}

// newCallers returns the load of the services.
func (v *services) newCallers() []*caller {
	const allowed, denied = http.StatusOK, http.StatusTooManyRequests
	callers := []*caller{
		{name: "gateway completions", url: v.gateway.url, perSecond: 4, operation: v.complete},
	}
	for _, agent := range v.agents {
		name := agent.proc.name
		newKey := func(n int) string { return fmt.Sprintf("%s-%d", name, n) }
		for _, c := range []*caller{
			{name: "shared limit", perSecond: 20, operation: checkOf("site", nil, allowed)},
			{name: "new keys", perSecond: 10, operation: checkOf("visitors", newKey, allowed)},
			{name: "tenants", perSecond: 10, operation: checkOf("tenants", tenantKey, allowed)},
			{name: "blocked key", perSecond: 1,
				operation: checkOf("tenants", fixedKey(blockedTenant), denied)},
			{name: "exhausted key", perSecond: 2,
				operation: checkOf("logins", fixedKey("ann"), allowed, denied)},
			{name: "shadow mode", perSecond: 2, operation: checkOf("trial", fixedKey("ann"), allowed)},
			{name: "reservations", perSecond: 1, operation: holdOf(
				"/v1/reserve", `{"budget": "exports", "cost": 100, "ttl_ms": 30000}`,
				"/v1/settle", `{"id": %q, "used": 60}`)},
			{name: "slots", perSecond: 2, operation: holdOf(
				"/v1/acquire", `{"budget": "jobs", "timeout_ms": 10000}`, "/v1/release", `{"id": %q}`)},
		} {
			c.name, c.url = name+" "+c.name, agent.url
			callers = append(callers, c)
		}
	}
	return callers
}

func tenantKey(n int) string { return fmt.Sprintf("tenant-%d", n%tenants) }

func fixedKey(key string) func(int) string { return func(int) string { return key } }

// checkOf returns an operation that checks the nth key, and expects one of the statuses. key is nil
// for a budget without keys.
func checkOf(
	budget string, key func(n int) string, statuses ...int,
) func(context.Context, *caller) error {
	return func(ctx context.Context, c *caller) error {
		body := fmt.Sprintf(`{"budget": %q}`, budget)
		if key != nil {
			body = fmt.Sprintf(`{"budget": %q, "key": %q}`, budget, key(c.operations))
		}
		_, err := c.post(ctx, "/v1/check", body, statuses...)
		return err
	}
}

// holdOf returns an operation that takes a reservation or slot and ends it. endFormat takes its id.
func holdOf(path, body, endPath, endFormat string) func(context.Context, *caller) error {
	return func(ctx context.Context, c *caller) error {
		response, err := c.post(ctx, path, body, http.StatusOK)
		if err != nil {
			return err
		}
		var held struct{ ID string }
		if err := json.Unmarshal(response, &held); err != nil {
			return err
		}
		_, err = c.post(ctx, endPath, fmt.Sprintf(endFormat, held.ID), http.StatusOK)
		return err
	}
}

// complete requests a chat completion with the newest virtual key. Every second one is streamed.
func (v *services) complete(ctx context.Context, c *caller) error {
	c.token = *v.token.Load()
	_, err := c.post(ctx, "/v1/chat/completions", fmt.Sprintf(`{"model": "gpt-4o", "stream": %t,
		"max_tokens": 100, "messages": [{"role": "user", "content": "Say hello."}]}`,
		c.operations%2 == 0), http.StatusOK)
	return err
}

// run repeats the operation until ctx ends. It finishes the last one, so that the bill is exact.
func (c *caller) run(ctx context.Context) {
	c.client = &http.Client{Timeout: stopBound, Transport: &http.Transport{}}
	c.seen = map[int]bool{}
	defer c.client.CloseIdleConnections()
	for ctx.Err() == nil {
		start := time.Now()
		if err := c.operation(context.WithoutCancel(ctx), c); err != nil {
			if c.failures++; c.failures == 1 {
				c.firstErr = fmt.Errorf("at %s: %w", start.Format(time.TimeOnly), err)
			}
		}
		took := time.Since(start)
		c.operations++
		c.slowest = max(c.slowest, took)
		pause(ctx, time.Second/time.Duration(c.perSecond)-took)
	}
}

// post returns the response body, or an error if the status is not one of statuses.
func (c *caller) post(ctx context.Context, path, body string, statuses ...int) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, c.url+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	if c.token != "" {
		req.Header.Set("Authorization", "Bearer "+c.token)
	}
	resp, err := c.client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	for _, status := range statuses {
		c.seen[status] = c.seen[status] || status == resp.StatusCode
	}
	response, err := io.ReadAll(io.LimitReader(resp.Body, maxResponse))
	if err == nil && !slices.Contains(statuses, resp.StatusCode) {
		err = fmt.Errorf("%s: status %d, want %d: %s", path, resp.StatusCode, statuses, response)
	}
	return response, err
}

// checkCallers fails the soak if a caller waited too long, or if its responses did not have
// exactly the expected statuses.
func (s *stage) checkCallers() {
	for _, c := range s.services.callers {
		if c.failures > 0 {
			s.fail(judgeLiveness, "%s: %d of %d operations failed, the first %v", c.name, c.failures,
				c.operations, c.firstErr)
		}
		for status, seen := range c.seen {
			if !seen {
				s.fail(judgeLiveness, "%s: no response had status %d", c.name, status)
			}
		}
		if c.slowest > longestPause {
			s.fail(judgePauses, "%s: an operation took %s", c.name, c.slowest)
		}
	}
}
