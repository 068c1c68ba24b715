package servecmd

import (
	"cmp"
	"errors"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"golang.org/x/net/http/httpguts"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/node/daemon"
)

// envoyEnvironment parses environment variables and collects the errors.
type envoyEnvironment struct{ errs []error }

// parseEnv returns the value of a variable, or fallback if it is not set.
func parseEnv[T any](
	e *envoyEnvironment, name, want string, fallback T, parse func(string) (T, bool),
) T {
	text := os.Getenv(name)
	if text == "" {
		return fallback
	}
	value, ok := parse(text)
	if !ok {
		e.errs = append(e.errs, cli.UsageErrorf("%s is %q: want %s", name, text, want))
	}
	return value
}

func (e *envoyEnvironment) isTrue(name string) bool {
	return parseEnv(e, name, "true or false", false, func(text string) (bool, bool) {
		value, err := strconv.ParseBool(text)
		return value, err == nil
	})
}

// choice returns the entry of values for the variable, ignoring case.
func (e *envoyEnvironment) choice(name, want, fallback string, values map[string]string) string {
	return parseEnv(e, name, want, fallback, func(text string) (string, bool) {
		value, ok := values[strings.ToLower(text)]
		return value, ok
	})
}

func (e *envoyEnvironment) header(name, fallback string) string {
	return parseEnv(e, name, "an HTTP header name", fallback, func(text string) (string, bool) {
		return text, httpguts.ValidHeaderFieldName(text)
	})
}

// tlsFiles returns the TLS files for gRPC. A flag replaces only its own variable, so --tls-cert
// does not switch off the verification of clients.
func (e *envoyEnvironment) tlsFiles(flags daemon.TLSFiles) daemon.TLSFiles {
	files := daemon.TLSFiles{
		Cert:       cmp.Or(flags.Cert, os.Getenv("GRPC_SERVER_TLS_CERT")),
		Key:        cmp.Or(flags.Key, os.Getenv("GRPC_SERVER_TLS_KEY")),
		ClientCA:   cmp.Or(flags.ClientCA, os.Getenv("GRPC_CLIENT_TLS_CACERT")),
		ClientName: os.Getenv("GRPC_CLIENT_TLS_SAN"),
	}
	if files.Cert == "" || files.Key == "" {
		e.errs = append(e.errs, cli.UsageErrorf(
			"GRPC_SERVER_USE_TLS needs both GRPC_SERVER_TLS_CERT and GRPC_SERVER_TLS_KEY"))
	}
	if files.ClientName != "" && files.ClientCA == "" {
		e.errs = append(e.errs, cli.UsageErrorf("GRPC_CLIENT_TLS_SAN needs GRPC_CLIENT_TLS_CACERT"))
	}
	return files
}

// address replaces the host and the port of a default address by the variables that are set.
func (e *envoyEnvironment) address(fallback, hostVariable, portVariable string) string {
	host, port, _ := net.SplitHostPort(fallback)
	port = parseEnv(e, portVariable, "a port number", port, func(text string) (string, bool) {
		_, err := strconv.ParseUint(text, 10, 16)
		return text, err == nil
	})
	return net.JoinHostPort(cmp.Or(os.Getenv(hostVariable), host), port)
}

// readEnvoyEnvironment applies the variables of envoyproxy/ratelimit. Flags take precedence.
func (f *agentFlags) readEnvoyEnvironment(flags *pflag.FlagSet) error {
	var e envoyEnvironment
	httpListener, grpcListener := &f.cfg.Listeners[0], &f.cfg.Listeners[1]
	if !flags.Changed("http-listen") {
		httpListener.Address = e.address(defaultAgentHTTP, "HOST", "PORT")
	}
	if socket := os.Getenv("GRPC_UDS"); socket != "" && !flags.Changed("listen") {
		grpcListener.Address = "unix:" + socket
	} else if !flags.Changed("listen") {
		grpcListener.Address = e.address(defaultAgentGRPC, "GRPC_HOST", "GRPC_PORT")
	}
	if e.isTrue("GRPC_SERVER_USE_TLS") {
		grpcListener.TLS = e.tlsFiles(f.tls)
	}
	if e.isTrue("USE_PROMETHEUS") && f.metricsListen == "" {
		f.metricsListen = cmp.Or(os.Getenv("PROMETHEUS_ADDR"), "127.0.0.1:9090")
		e.errs = append(e.errs, cli.CheckListenAddress("PROMETHEUS_ADDR", f.metricsListen))
	}
	if !flags.Changed("log-level") {
		f.LogLevel = e.choice("LOG_LEVEL", "debug, info, warn or error", f.LogLevel, logrusLevels)
	}
	if !flags.Changed("log-format") {
		f.LogFormat = e.choice("LOG_FORMAT", "text or json", f.LogFormat,
			map[string]string{"text": "text", "json": "json"})
	}
	f.cfg.MaxConnectionAge = parseEnv(&e, "GRPC_MAX_CONNECTION_AGE", "a duration such as 24h",
		24*time.Hour, func(text string) (time.Duration, bool) {
			age, err := time.ParseDuration(text)
			return age, err == nil && age >= 0
		})
	s := &f.cfg.Envoy
	s.ShadowMode, s.QuotaMode = e.isTrue("SHADOW_MODE"), e.isTrue("QUOTA_MODE")
	s.RefundOthers = e.isTrue("STOP_CACHE_KEY_INCREMENT_WHEN_OVERLIMIT")
	s.Headers = e.isTrue("LIMIT_RESPONSE_HEADERS_ENABLED")
	s.LimitHeader = e.header("LIMIT_LIMIT_HEADER", s.LimitHeader)
	s.RemainingHeader = e.header("LIMIT_REMAINING_HEADER", s.RemainingHeader)
	s.ResetHeader = e.header("LIMIT_RESET_HEADER", s.ResetHeader)
	s.DynamicMetadata = e.isTrue("RESPONSE_DYNAMIC_METADATA")
	s.NearLimitRatio = parseEnv(&e, "NEAR_LIMIT_RATIO", "a number from 0 to 1", s.NearLimitRatio,
		func(text string) (float64, bool) {
			ratio, err := strconv.ParseFloat(text, 64)
			return ratio, err == nil && ratio >= 0 && ratio <= 1
		})
	return errors.Join(e.errs...)
}

// logrusLevels maps the log levels of envoyproxy/ratelimit to those of --log-level.
var logrusLevels = map[string]string{
	"trace": "debug", "debug": "debug", "info": "info", "warn": "warn", "warning": "warn",
	"error": "error", "fatal": "error", "panic": "error",
}
