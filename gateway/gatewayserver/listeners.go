package gatewayserver

import (
	"context"
	"errors"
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

	"github.com/leased-io/leased/client"
	clientmetrics "github.com/leased-io/leased/client/metrics"
	"github.com/leased-io/leased/gateway"
	"github.com/leased-io/leased/internal/listenpolicy"
	"github.com/leased-io/leased/node/daemon"
)

// checkListeners validates the server settings and reads the certificate.
func (s *Server) checkListeners() (err error) {
	c := s.cfg.Server
	if _, _, err := net.SplitHostPort(c.MetricsListen); err != nil && c.MetricsListen != "" {
		return fmt.Errorf("--metrics-listen is %q: want host:port, such as 127.0.0.1:9090",
			c.MetricsListen)
	}
	if _, err := os.Stat(filepath.Dir(c.AccessLog)); err != nil {
		return fmt.Errorf("access log: %w", err)
	}
	if (c.TLSCert == "") != (c.TLSKey == "") {
		return errors.New("TLS for callers needs both --tls-cert and --tls-key")
	}
	if s.tls, err = (daemon.TLSFiles{Cert: c.TLSCert, Key: c.TLSKey}).Config(s.log); err != nil {
		return fmt.Errorf("TLS: %w", err)
	}
	return nil
}

// PolicyListener describes the listener for callers to the listener policy. Even if callers send
// their own provider keys, an anonymous one could exhaust the budget that they share.
func (s *Server) PolicyListener() listenpolicy.Listener {
	return listenpolicy.Listener{
		Name: "--listen", Address: s.cfg.Listen, Authenticated: s.GatewayConfig().VirtualKeys,
		Remedy: "use virtual keys, with a --config that does not have 'authentication: none'",
	}
}

// URL returns the base URL of a started server.
func (s *Server) URL() string {
	if s.tls != nil {
		return "https://" + s.daemon.Addr(0).String()
	}
	return "http://" + s.daemon.Addr(0).String()
}

func (s *Server) openAccessLog(stdout io.Writer) (err error) {
	switch s.cfg.AccessLog {
	case "", "off":
	case "stdout", "-":
		s.cfg.Gateway.AccessLog = daemon.NewLogger(stdout, slog.LevelInfo, true)
	default:
		if s.logFile, err = daemon.OpenLogFile(s.cfg.AccessLog, s.log); err != nil {
			return err
		}
		s.cfg.Gateway.AccessLog = daemon.NewLogger(s.logFile, slog.LevelInfo, true)
	}
	return nil
}

// frontends returns the listener for callers, and then the one for metrics, if there is one.
func (s *Server) frontends() []daemon.Frontend {
	all := []daemon.Frontend{{Name: "--listen", Address: s.cfg.Listen, NewServer: s.newHTTPServer}}
	if s.cfg.MetricsListen == "" {
		return all
	}
	s.registry = prometheus.NewRegistry()
	s.registry.MustRegister(collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	s.cfg.Gateway.Registerer = s.registry
	return append(all, daemon.Frontend{Name: "--metrics-listen", Address: s.cfg.MetricsListen,
		StopLast: true, NewServer: s.newMetricsServer})
}

// newHTTPServer creates the gateway and its server, which speaks HTTP/1 and HTTP/2.
func (s *Server) newHTTPServer(ctx context.Context, c *client.Client) (daemon.Server, error) {
	if err := s.openGateway(ctx, c); err != nil {
		return nil, err
	}
	return daemon.NewHTTPServer(gatewayHandler{s.gateway}, s.log, daemon.EnableHTTP2,
		func(h *http.Server) { h.TLSConfig = s.tls }), nil
}

func (s *Server) newMetricsServer(_ context.Context, c *client.Client) (daemon.Server, error) {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(s.registry, promhttp.HandlerOpts{}))
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		if err := s.gateway.Ready(r.Context()); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "ok")
	})
	mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintln(w, "ok")
	})
	return daemon.NewMetricsServer(mux, s.log), s.registry.Register(clientmetrics.Of(c))
}

// gatewayHandler adapts a gateway to daemon.HTTPHandler.
type gatewayHandler struct{ *gateway.Gateway }

func (h gatewayHandler) Drain() { h.Stop() }

func (h gatewayHandler) InFlight() int64 {
	s := h.Status()
	return s.Open + s.Draining
}
