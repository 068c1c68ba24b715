package servecmd

import (
	"context"
	"path/filepath"

	"github.com/leased-io/leased/agent"
	"github.com/leased-io/leased/client"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/internal/certs"
	"github.com/leased-io/leased/node/daemon"
)

// nodeMaxWaiting bounds the waiting requests of a node's HTTP API. A node has more memory than a
// sidecar.
const nodeMaxWaiting = 16_384

// addHTTPAPI makes a node serve the agent's HTTP front ends. With TLS, the node's own client has
// every permission, so the API requires a token from each caller. Without TLS, that client needs a
// token from the environment once access control is enabled.
func (f *serveFlags) addHTTPAPI(ctx context.Context, cfg *daemon.Config) error {
	log, address := cfg.Logger, f.httpAPIListen
	listener := agent.Listener{Flag: "--http-api-listen", Address: address, Kind: agent.HTTP}
	if err := cli.CheckListenAddress(listener.Flag, address); err != nil {
		return err
	}
	c, dir := agent.DefaultConfig(), cfg.Node.TLSDir
	if dir != "" {
		listener.TLS.Cert = filepath.Join(dir, certs.CertFile)
		listener.TLS.Key = filepath.Join(dir, certs.KeyFile)
		c.Admission.RequireToken = true
	}
	c.Logger, c.Listeners, c.AllowedHosts = log, []agent.Listener{listener}, cfg.Node.AllowedHosts
	c.Admission.MaxWaiting, c.Admission.CallerPermission = nodeMaxWaiting, f.callerPermission
	c.MaxHTTPConnections = c.SufficientConnections()
	c.MaxConnections = c.MaxHTTPConnections
	a, err := agent.New(c)
	if err != nil {
		return cli.UsageErrorf("%s: %w", listener.Flag, err)
	}
	cfg.DrainTimeout = defaultStopTimeout
	a.Configure(cfg)
	options := (&cli.AuthFlags{TLSDir: dir}).ClientOptions(ctx)
	cfg.NewClient = func(endpoints []string) (*client.Client, error) {
		return f.trace.newClient("agent", endpoints, append(options, client.WithLogger(log))...)
	}
	return nil
}
