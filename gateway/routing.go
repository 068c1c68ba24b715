package gateway

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/internal/wildcard"
)

// DeploymentHeader is the request header that selects a deployment by name. Responses of a gateway
// with Deployments name the deployment that has served them in it.
const DeploymentHeader = headerPrefix + "Deployment"

// Route assigns models to deployments.
type Route struct {
	// Models are model names, in which * matches any text.
	Models []string
	// Deployments are names of deployments, in order of preference.
	Deployments []string
	// RoundRobin spreads requests over the deployments. Otherwise a deployment gets requests only
	// while those before it have no capacity or fail, which preserves prompt caches.
	RoundRobin bool
}

// routing is one version of the configuration. It is immutable, and a request uses the same one
// until it ends.
type routing struct {
	Config
	deployments []*deployment
	routes      []*route
	limits      []*limit
	// addsCredentials is whether any deployment has credentials, which may be among its Headers.
	addsCredentials bool
}

type route struct {
	Route
	deployments []*deployment
	turn        atomic.Uint64
}

// newRouting prepares a valid configuration, and reads its budgets from the cluster.
func (g *Gateway) newRouting(ctx context.Context, c Config, previous *routing) (*routing, error) {
	rt := &routing{Config: c}
	for _, d := range c.allDeployments() {
		next := g.newDeployment(c, d, previous)
		rt.deployments = append(rt.deployments, next)
		rt.addsCredentials = rt.addsCredentials || d.Key != nil || d.AWS != nil ||
			len(d.Headers) > 0 && !d.ForwardKey
		if d.Budget != "" {
			next.limit = &limit{Limit: Limit{Budget: d.Budget}}
			if err := g.openLimit(ctx, rt, next.limit); err != nil {
				return nil, fmt.Errorf("deployment %q: %w", d.Name, err)
			}
		}
	}
	for _, r := range c.Routes {
		next := &route{Route: r}
		for _, name := range r.Deployments {
			next.deployments = append(next.deployments, rt.named(name))
		}
		rt.routes = append(rt.routes, next)
	}
	if len(c.Routes) == 0 {
		rt.routes = []*route{{Route: Route{Models: []string{"*"}}, deployments: rt.deployments}}
	}
	if l := g.attachedLimit(c); l != nil {
		rt.limits = append(rt.limits, l)
	}
	for _, l := range c.Limits {
		rt.limits = append(rt.limits, &limit{Limit: l})
	}
	for _, l := range rt.limits {
		if err := g.openLimit(ctx, rt, l); err != nil {
			return nil, err
		}
	}
	for _, missing := range c.MissingPrices() {
		g.log.Warn("price file does not match the routes", "problem", missing)
	}
	return rt, c.CheckOverlap(rt.hierarchy)
}

// allLimits returns the routing's own limits, followed by those of its deployments.
func (rt *routing) allLimits() []*limit {
	limits := slices.Clone(rt.limits)
	for _, d := range rt.deployments {
		if d.limit != nil {
			limits = append(limits, d.limit)
		}
	}
	return limits
}

// named returns a deployment, or nil. The routing may be nil.
func (rt *routing) named(name string) *deployment {
	if rt != nil {
		for _, d := range rt.deployments {
			if d.Name == name {
				return d
			}
		}
	}
	return nil
}

// classify returns the class and the API of a request. The provider that reads the request is the
// first one that serves its API, so that the body is usually parsed only once.
func (rt *routing) classify(r *http.Request) (dialect.Call, dialect.Format) {
	first := rt.deployments[0].Provider
	call := first.Call(r)
	for _, d := range rt.deployments[1:] {
		if call.Class == dialect.Unknown { // a profile may add routes
			call = d.Provider.Call(r)
		}
	}
	api := apiOf(r, call)
	if p := serving(rt.deployments, api)[0].Provider; p != first {
		if own := p.Call(r); own.Class == call.Class {
			call = own
		}
	}
	return call, api
}

// serving returns the deployments that serve an API. If none does, it returns those with the API of
// the first one, because many providers also accept the requests of others.
func serving(all []*deployment, api dialect.Format) []*deployment {
	if !slices.ContainsFunc(all, func(d *deployment) bool { return d.serves(api) }) {
		api = all[0].APIs[0]
	}
	return slices.DeleteFunc(slices.Clone(all), func(d *deployment) bool { return !d.serves(api) })
}

// routeFor returns the first route that matches a model, or nil.
func (rt *routing) routeFor(model string) *route {
	for _, r := range rt.routes {
		if wildcard.MatchAny(r.Models, model) {
			return r
		}
	}
	return nil
}

// includes reports whether a route, which may be nil, has a deployment.
func (r *route) includes(d *deployment) bool {
	return r != nil && slices.Contains(r.deployments, d)
}

// candidates returns the deployments that may serve a request, in order of preference.
func (rt *routing) candidates(r *http.Request, c *caller) ([]*deployment, *dialect.Denial) {
	all, turn := rt.deployments, 0
	hasModel := c.model != "" || c.body != nil // the provider's default model needs a route too
	if hasModel {
		route := rt.routeFor(c.model)
		if route == nil {
			return nil, &dialect.Denial{Reason: dialect.NotFound,
				Message: fmt.Sprintf("the gateway has no route for model %.200q", c.model)}
		}
		if all = route.deployments; route.RoundRobin {
			turn = c.nextTurn(route)
		}
	}
	if name := r.Header.Get(DeploymentHeader); name != "" {
		if d := rt.named(name); slices.Contains(all, d) {
			return []*deployment{d}, nil
		}
		return nil, &dialect.Denial{Reason: dialect.Malformed, Message: fmt.Sprintf(
			"%s is %.100q: no deployment of that name serves this request", DeploymentHeader, name)}
	}
	if home := c.homeDeployments(all); home != nil {
		return home, nil
	}
	found := serving(all, c.api)
	switch {
	case hasModel && (c.body != nil || r.ContentLength == 0): // it can be sent again
		turn = c.firstChoice(found, turn)
		return slices.Concat(found[turn:], found[:turn]), nil
	case !hasModel && !found[0].serves(c.api) && len(found) < len(all):
		return nil, &dialect.Denial{Reason: dialect.NotFound,
			Message: fmt.Sprintf("the gateway has no deployment for the %s API", c.api)}
	case r.ContentLength == 0 && (namesObject(r.URL.Path) || listsModels(r)):
		return found, nil
	}
	return found[:1], nil // so that a batch job finds the files that were uploaded for it
}

// collections are the path segments that are followed by the ID of an object stored at a provider.
var collections = []string{
	"responses", "completions", "conversations", "files", "uploads", "batches", "vector_stores",
	"videos", "containers", "skills", "jobs", "models", "cachedContents", "operations",
	"interactions", "batchPredictionJobs", "model-invocation-job",
}

// namesObject reports whether a path addresses an object that only one deployment may have.
func namesObject(path string) bool {
	segments := strings.Split(strings.Trim(path, "/"), "/")
	return slices.ContainsFunc(segments[:len(segments)-1], func(s string) bool {
		return slices.Contains(collections, s)
	})
}

// upstreamModel returns the deployment's name for a caller's model.
func (d *deployment) upstreamModel(model string) string { return cmp.Or(d.Rename[model], model) }
