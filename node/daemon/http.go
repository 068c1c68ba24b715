package daemon

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"time"
)

const (
	// maxHeaderBytes bounds a request's headers, of which API keys and cookies are the longest.
	maxHeaderBytes = 128 << 10
	// headerTimeout and idleTimeout bound connections without a request. Requests have no timeout: a
	// model can take a quarter of an hour to produce its first token.
	headerTimeout = 30 * time.Second
	idleTimeout   = 3 * time.Minute
	// maxStreams bounds the requests of one HTTP/2 connection. Many clients queue the others instead
	// of opening a second connection, and an LLM response takes minutes.
	maxStreams = 10_000
	// pingInterval is after how long a silent HTTP/2 connection is checked, so that the requests of a
	// vanished client end.
	pingInterval = time.Minute
)

// HTTPHandler is the handler of an HTTP front end.
type HTTPHandler interface {
	http.Handler
	// Drain is called for Server.Drain.
	Drain()
	// InFlight returns the number of requests in progress. It includes hijacked connections, such as
	// WebSockets, which net/http does not track.
	InFlight() int64
}

type httpServer struct {
	HTTPHandler
	server *http.Server
	log    *slog.Logger

	aborted context.Context //nolint:containedctx // ends when the server aborts its connections
	abort   context.CancelFunc
}

// NewHTTPServer returns a Server for a handler. The configure functions may change the defaults of
// the http.Server except ConnContext, and enable TLS by setting its TLSConfig.
func NewHTTPServer(h HTTPHandler, log *slog.Logger, configure ...func(*http.Server)) Server {
	server := &http.Server{
		Handler: h, ReadHeaderTimeout: headerTimeout, IdleTimeout: idleTimeout,
		MaxHeaderBytes: maxHeaderBytes, ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}
	for _, f := range configure {
		f(server)
	}
	trackUnreadBodies(server)
	aborted, abort := context.WithCancel(context.Background())
	return &httpServer{h, server, log, aborted, abort}
}

// NewMetricsServer returns a Server for metrics and probes, which has nothing to drain.
func NewMetricsServer(h http.Handler, log *slog.Logger) Server {
	return NewHTTPServer(metricsHandler{h}, log)
}

type metricsHandler struct{ http.Handler }

func (metricsHandler) Drain()          {}
func (metricsHandler) InFlight() int64 { return 0 }

// EnableHTTP2 is an option of NewHTTPServer that also accepts HTTP/2 without TLS, from clients that
// begin with it ("prior knowledge"). AWS's SDK for JavaScript does.
func EnableHTTP2(s *http.Server) {
	s.Protocols = new(http.Protocols)
	s.Protocols.SetHTTP1(true)
	s.Protocols.SetHTTP2(true)
	s.Protocols.SetUnencryptedHTTP2(true)
	s.HTTP2 = &http.HTTP2Config{MaxConcurrentStreams: maxStreams, SendPingTimeout: pingInterval}
}

// Serve implements Server.
func (s *httpServer) Serve(l net.Listener) error {
	serve := s.server.Serve
	if s.server.TLSConfig != nil {
		serve = func(l net.Listener) error { return s.server.ServeTLS(l, "", "") }
	}
	if err := serve(lingerListener{l, s.aborted}); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// Shutdown implements Server.
func (s *httpServer) Shutdown(ctx context.Context) error {
	err := s.server.Shutdown(ctx)
	for err == nil && s.InFlight() > 0 {
		select {
		case <-time.After(pollInterval):
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	switch {
	case err != nil && errors.Is(context.Cause(ctx), context.DeadlineExceeded):
		s.log.Warn("aborting in-flight requests: --stop-timeout expired", "open", s.InFlight())
	case !errors.Is(err, context.Canceled):
		return err
	}
	s.abort()
	return s.server.Close()
}
