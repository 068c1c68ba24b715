package main

import (
	"cmp"
	"errors"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/leased-io/leased/internal/agent"
)

// envoyVariables are the environment variables of envoyproxy/ratelimit that --envoy-config reads.
var envoyVariables = []variable{
	{"HOST", "With --envoy-config, the host of --http-listen."},
	{"PORT", "With --envoy-config, the port of --http-listen."},
	{"GRPC_HOST", "With --envoy-config, the host of --listen."},
	{"GRPC_PORT", "With --envoy-config, the port of --listen."},
	{"GRPC_UDS", "With --envoy-config, a Unix socket for --listen."},
	{"GRPC_MAX_CONNECTION_AGE",
		"With --envoy-config, the age at which gRPC connections are closed; 24h by default."},
	{"GRPC_SERVER_USE_TLS", "With --envoy-config, true enables TLS for gRPC."},
	{"GRPC_SERVER_TLS_CERT", "With --envoy-config, the certificate file for gRPC."},
	{"GRPC_SERVER_TLS_KEY", "With --envoy-config, the private key file for gRPC."},
	{"GRPC_CLIENT_TLS_CACERT", "With --envoy-config, the CA file of gRPC clients' certificates."},
	{"GRPC_CLIENT_TLS_SAN",
		"With --envoy-config, a DNS name that gRPC clients' certificates must have."},
	{"SHADOW_MODE", "With --envoy-config, true allows every request, and still counts it."},
	{"QUOTA_MODE", "With --envoy-config, true puts every rule in quota mode."},
	{"STOP_CACHE_KEY_INCREMENT_WHEN_OVERLIMIT",
		"With --envoy-config, true refunds a rejected request's other descriptors."},
	{"LIMIT_RESPONSE_HEADERS_ENABLED",
		"With --envoy-config, true adds three RateLimit headers to responses."},
	{"LIMIT_LIMIT_HEADER", "With --envoy-config, another name for RateLimit-Limit."},
	{"LIMIT_REMAINING_HEADER", "With --envoy-config, another name for RateLimit-Remaining."},
	{"LIMIT_RESET_HEADER", "With --envoy-config, another name for RateLimit-Reset."},
	{"RESPONSE_DYNAMIC_METADATA", "With --envoy-config, true adds dynamic metadata to responses."},
	{"NEAR_LIMIT_RATIO",
		"With --envoy-config, the threshold of the near_limit metric; 0.8 by default."},
	{"USE_PROMETHEUS", "With --envoy-config, true serves /metrics on PROMETHEUS_ADDR too."},
	{"PROMETHEUS_ADDR",
		"With --envoy-config, the address for USE_PROMETHEUS; 127.0.0.1:9090 by default."},
	{"LOG_LEVEL", "With --envoy-config, the default of --log-level."},
	{"LOG_FORMAT", "With --envoy-config, the default of --log-format."},
}

// envoyEnvironment reads variables, and collects their problems.
type envoyEnvironment struct{ problems []error }

// parseEnv returns the value of a variable, or fallback if it is not set.
func parseEnv[T any](
	e *envoyEnvironment, name, want string, fallback T, parse func(string) (T, error),
) T {
	text := os.Getenv(name)
	if text == "" {
		return fallback
	}
	value, err := parse(text)
	if err != nil {
		e.problems = append(e.problems, failf(exitUsage, "%s is %q: want %s", name, text, want))
	}
	return value
}

func (e *envoyEnvironment) isTrue(name string) bool {
	return parseEnv(e, name, "true or false", false, strconv.ParseBool)
}

// address replaces the host and the port of a default address by the variables that are set.
func (e *envoyEnvironment) address(fallback, hostVariable, portVariable string) string {
	host, port, _ := net.SplitHostPort(fallback)
	port = parseEnv(e, portVariable, "a port number", port, func(text string) (string, error) {
		_, err := strconv.ParseUint(text, 10, 16)
		return text, err
	})
	return net.JoinHostPort(cmp.Or(os.Getenv(hostVariable), host), port)
}

// readEnvoyEnvironment applies envoyVariables. Flags take precedence.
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
	if e.isTrue("GRPC_SERVER_USE_TLS") && f.tls == (agent.TLSFiles{}) {
		grpcListener.TLS = agent.TLSFiles{
			Cert: os.Getenv("GRPC_SERVER_TLS_CERT"), Key: os.Getenv("GRPC_SERVER_TLS_KEY"),
			ClientCA: os.Getenv("GRPC_CLIENT_TLS_CACERT"), ClientName: os.Getenv("GRPC_CLIENT_TLS_SAN")}
		if grpcListener.TLS.Cert == "" {
			return failf(exitUsage, "GRPC_SERVER_USE_TLS is true, but GRPC_SERVER_TLS_CERT is not set")
		}
	}
	if e.isTrue("USE_PROMETHEUS") {
		f.metricsListen = cmp.Or(f.metricsListen, os.Getenv("PROMETHEUS_ADDR"), "127.0.0.1:9090")
	}
	if level := strings.ToLower(os.Getenv("LOG_LEVEL")); level != "" && !flags.Changed("log-level") {
		f.logLevel = cmp.Or(logrusLevels[level], level)
	}
	if !flags.Changed("log-format") {
		f.logFormat = cmp.Or(strings.ToLower(os.Getenv("LOG_FORMAT")), f.logFormat)
	}
	f.cfg.MaxConnectionAge = parseEnv(&e, "GRPC_MAX_CONNECTION_AGE", "a duration such as 24h",
		24*time.Hour, time.ParseDuration)
	s := &f.cfg.Envoy
	s.ShadowMode, s.QuotaMode = e.isTrue("SHADOW_MODE"), e.isTrue("QUOTA_MODE")
	s.RefundOthers = e.isTrue("STOP_CACHE_KEY_INCREMENT_WHEN_OVERLIMIT")
	s.Headers = e.isTrue("LIMIT_RESPONSE_HEADERS_ENABLED")
	s.LimitHeader = cmp.Or(os.Getenv("LIMIT_LIMIT_HEADER"), s.LimitHeader)
	s.RemainingHeader = cmp.Or(os.Getenv("LIMIT_REMAINING_HEADER"), s.RemainingHeader)
	s.ResetHeader = cmp.Or(os.Getenv("LIMIT_RESET_HEADER"), s.ResetHeader)
	s.DynamicMetadata = e.isTrue("RESPONSE_DYNAMIC_METADATA")
	s.NearLimitRatio = parseEnv(&e, "NEAR_LIMIT_RATIO", "a number such as 0.8", s.NearLimitRatio,
		func(text string) (float64, error) { return strconv.ParseFloat(text, 64) })
	return errors.Join(e.problems...)
}

// logrusLevels has the log levels of envoyproxy/ratelimit that have another name here.
var logrusLevels = map[string]string{
	"trace": "debug", "warning": "warn", "fatal": "error", "panic": "error",
}
