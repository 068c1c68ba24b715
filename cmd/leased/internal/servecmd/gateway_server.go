package servecmd

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/spf13/pflag"

	"github.com/leased-io/leased/client"
	clientmetrics "github.com/leased-io/leased/client/metrics"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/gateway/gatewayconfig"
	"github.com/leased-io/leased/node/daemon"
)

// gatewayServer configures a gateway's TLS, metrics listener and access log.
type gatewayServer struct {
	tlsCert, tlsKey string
	metricsListen   string // empty: no metrics
	accessLog       string // stdout or a file; empty or off: none

	tls      *tls.Config          // set by check; nil: plaintext
	registry *prometheus.Registry // set by open; nil: no metrics
	gateway  *gateway.Gateway     // set by newHTTPServer
}

func (s *gatewayServer) addFlags(flags *pflag.FlagSet) {
	flags.StringVar(&s.tlsCert, "tls-cert", "",
		"certificate `file` for callers' connections, reloaded on change")
	flags.StringVar(&s.tlsKey, "tls-key", "", "private key `file` of --tls-cert")
	flags.StringVar(&s.metricsListen, "metrics-listen", "",
		"listen `address` for /metrics, /readyz and /livez (default: none)")
	flags.StringVar(&s.accessLog, "access-log", "",
		"write one JSON line per request to stdout or this `file` (default: off)")
}

// applyFileSettings takes the settings that no flag has set from the configuration file.
func (s *gatewayServer) applyFileSettings(file gatewayconfig.Server) {
	if s.tlsCert == "" && s.tlsKey == "" {
		s.tlsCert, s.tlsKey = file.TLSCert, file.TLSKey
	}
	s.metricsListen = cmp.Or(s.metricsListen, file.MetricsListen)
	s.accessLog = cmp.Or(s.accessLog, file.AccessLog)
}

// check validates the settings and reads the certificate. It writes no file.
func (s *gatewayServer) check(log *slog.Logger) (err error) {
	if _, _, err := net.SplitHostPort(s.metricsListen); err != nil && s.metricsListen != "" {
		return cli.UsageErrorf("--metrics-listen is %q: want host:port, such as 127.0.0.1:9090",
			s.metricsListen)
	}
	if _, err := os.Stat(filepath.Dir(s.accessLog)); err != nil {
		return cli.UsageErrorf("access log: %w", err)
	}
	if (s.tlsCert == "") != (s.tlsKey == "") {
		return cli.UsageErrorf("TLS for callers needs both --tls-cert and --tls-key")
	}
	if s.tls, err = (daemon.TLSFiles{Cert: s.tlsCert, Key: s.tlsKey}).Config(log); err != nil {
		return cli.UsageErrorf("TLS: %w", err)
	}
	return nil
}

// open sets the Registerer and AccessLog of cfg. The caller must call closeLog after the last
// request.
func (s *gatewayServer) open(cfg *gateway.Config, stdout io.Writer) (closeLog func(), err error) {
	if s.metricsListen != "" {
		s.registry = prometheus.NewRegistry()
		s.registry.MustRegister(collectors.NewGoCollector(),
			collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
		cfg.Registerer = s.registry
	}
	switch s.accessLog {
	case "", "off":
	case "stdout", "-":
		cfg.AccessLog = daemon.NewLogger(stdout, slog.LevelInfo, true)
	default:
		file, err := daemon.OpenLogFile(s.accessLog, cfg.Logger)
		if err != nil {
			return nil, cli.UsageErrorf("access log: %w", err)
		}
		cfg.AccessLog = daemon.NewLogger(file, slog.LevelInfo, true)
		return func() { _ = file.Close() }, nil // failed writes have been logged
	}
	return func() {}, nil
}

// scheme returns the URL scheme of the listener for callers.
func (s *gatewayServer) scheme() string {
	if s.tls != nil {
		return "https"
	}
	return "http"
}

// newHTTPServer returns the server for callers, which speaks HTTP/1 and HTTP/2.
func (s *gatewayServer) newHTTPServer(g *gateway.Gateway, log *slog.Logger) daemon.Server {
	s.gateway = g
	return daemon.NewHTTPServer(gatewayHandler{g}, log, daemon.EnableHTTP2,
		func(h *http.Server) { h.TLSConfig = s.tls })
}

// metricsFrontends returns the metrics listener, if there is one. It must follow the listener for
// callers.
func (s *gatewayServer) metricsFrontends(log *slog.Logger) []daemon.Frontend {
	if s.registry == nil {
		return nil
	}
	newServer := func(_ context.Context, c *client.Client) (daemon.Server, error) {
		mux := http.NewServeMux()
		mux.Handle("GET /metrics", promhttp.HandlerFor(s.registry, promhttp.HandlerOpts{}))
		mux.HandleFunc("GET /readyz", s.serveReady)
		mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintln(w, "ok")
		})
		return daemon.NewMetricsServer(mux, log), s.registry.Register(clientmetrics.Of(c))
	}
	return []daemon.Frontend{
		{Name: "--metrics-listen", Address: s.metricsListen, StopLast: true, NewServer: newServer},
	}
}

func (s *gatewayServer) serveReady(w http.ResponseWriter, r *http.Request) {
	if err := s.gateway.Ready(r.Context()); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	fmt.Fprintln(w, "ok")
}
