package gatewayconfig

import (
	"net/url"

	"go.yaml.in/yaml/v4"

	"github.com/leased-io/leased/client/llm/dialect"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/internal/yamlfile"
)

// Deployment is a gateway.Deployment without its Provider, Key and AWS, which the other fields
// describe.
type Deployment struct {
	gateway.Deployment
	ProviderName    string
	KeyFile, KeyEnv string
	AWSCredentials  string // default, env or a path; empty without signing
	AWSRegion       string
}

var apis = map[string]dialect.Format{
	"openai": dialect.OpenAI, "anthropic": dialect.Anthropic, "gemini": dialect.Gemini,
	"bedrock": dialect.Bedrock,
}

func (r reader) deployment(n *yaml.Node, path string) {
	f, ok := r.mapping(n, path, "name", "upstream", "provider", "apis", "key_file", "key_env", "aws",
		"forward_key", "headers", "budget", "rename", "response_timeout")
	if !ok {
		return
	}
	var d Deployment
	d.Name, d.Budget = r.Text(f, "name", true), r.exact(f, "budget", false)
	d.ProviderName = r.Text(f, "provider", false)
	d.ResponseTimeout = r.duration(f, "response_timeout")
	var err error
	if d.Upstream, err = url.Parse(r.exact(f, "upstream", true)); err != nil {
		// The value is not shown, because it may contain a password.
		r.Refuse(f.PosOf("upstream"), f.At("upstream"), "this value",
			"a URL such as https://api.openai.com")
	} else if d.ProviderName == "" {
		d.ProviderName = gateway.ProviderOf(d.Upstream)
	}
	r.each(f, "apis", false, func(n *yaml.Node, path string) {
		api, known := apis[n.Value]
		if d.APIs = append(d.APIs, api); !known {
			r.Refuse(r.Position(n), path, yamlfile.Shown(n), "openai, anthropic, gemini or bedrock")
		}
	})
	if n, given := f.Values["rename"]; given {
		d.Rename = map[string]string{}
		r.Names(n, f.At("rename"), "model names", func(from string, to *yaml.Node) {
			r.checkExact(to, f.At("rename"), from)
			d.Rename[from] = r.exactOf(to, f.At("rename"))
		})
	}
	if n, given := f.Values["headers"]; given {
		d.Headers = map[string]string{}
		r.Names(n, f.At("headers"), "header names to values", func(name string, value *yaml.Node) {
			d.Headers[name] = r.TextOf(value, f.At("headers"))
		})
	}
	r.credentials(f, &d)
	r.file.Deployments = append(r.file.Deployments, d)
}

func (r reader) credentials(f yamlfile.Fields, d *Deployment) {
	d.KeyFile, d.KeyEnv = r.resolve(r.Text(f, "key_file", false)), r.Text(f, "key_env", false)
	d.ForwardKey = r.Boolean(f, "forward_key")
	if d.KeyFile != "" && d.KeyEnv != "" {
		r.Refuse(f.PosOf("key_env"), f.At("key_env"), "a second key", "key_file or key_env")
	}
	n, given := f.Values["aws"]
	if !given {
		return
	}
	if aws, ok := r.mapping(n, f.At("aws"), "credentials", "region"); ok {
		switch d.AWSCredentials = r.Text(aws, "credentials", false); d.AWSCredentials {
		case "":
			d.AWSCredentials = "default"
		case "default", "env":
		default:
			d.AWSCredentials = r.resolve(d.AWSCredentials)
		}
		d.AWSRegion = r.exact(aws, "region", false)
	}
}

func (r reader) route(n *yaml.Node, path string) {
	if f, ok := r.mapping(n, path, "models", "deployments", "strategy"); ok {
		strategy := yamlfile.Choice(r.Reader, f, "strategy", "ordered", "round-robin")
		r.file.Routes = append(r.file.Routes, gateway.Route{
			Models:      r.texts(f, "models", true, r.exactOf),
			Deployments: r.texts(f, "deployments", true, r.TextOf),
			RoundRobin:  strategy == "round-robin",
		})
	}
}

func (r reader) limit(n *yaml.Node, path string) {
	f, ok := r.mapping(n, path, "budget", "models", "missing_label")
	if !ok {
		return
	}
	l := gateway.Limit{Budget: r.exact(f, "budget", true),
		Models: r.texts(f, "models", false, r.exactOf)}
	switch yamlfile.Choice(r.Reader, f, "missing_label", "reject", "share", "skip") {
	case "share":
		l.MissingLabel = gateway.MissingLabelShare
	case "skip":
		l.MissingLabel = gateway.MissingLabelSkip
	}
	r.file.Limits = append(r.file.Limits, l)
}
