package servecmd

import (
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

// envoyVariables match the environment variables of envoyproxy/ratelimit. An entry that ends with
// an underscore is a prefix.
var envoyVariables = []string{
	"BACKEND_TYPE", "CACHE_KEY_PREFIX", "CONFIG_GRPC_XDS_", "CONFIG_TYPE", "DEBUG_HOST", "DEBUG_PORT",
	"DISABLE_STATS", "DOG_STATSD_MOGRIFIER_", "EXPIRATION_JITTER_MAX_SECONDS", "EXTRA_TAGS",
	"FORCE_START_WITHOUT_INITIAL_CONFIG", "GRPC_MAX_", "HEALTHY_WITH_AT_LEAST_ONE_CONFIG_LOADED",
	"LIMIT_PER_UNIT_", "LIMIT_REQUEST_", "LOCAL_CACHE_SIZE_IN_BYTES", "MEMCACHE_",
	"MERGE_DOMAIN_CONFIG", "PROMETHEUS_MAPPER_YAML", "PROMETHEUS_PATH", "PROMETHEUS_RESPONSE_TIME_",
	"REDIS_", "RUNTIME_", "SANITIZE_DESCRIPTOR_METRIC_DOTS", "STATSD_", "STATS_FLUSH_INTERVAL",
	"TRACING_", "USE_CALENDAR_", "USE_DOG_STATSD", "USE_DOG_STATSD_MOGRIFIERS", "USE_STATSD",
	"WEEK_RATE_LIMIT_RESET_DAY", "XDS_CLIENT_", "YEAR_RATE_LIMIT_START_MONTH",
}

// throttleKitVariables are like envoyVariables, for ThrottleKit's server.
var throttleKitVariables = []string{"THROTTLEKIT_"}

// envoyPrerequisites has, for each switch, the variables that have no effect unless it is true.
var envoyPrerequisites = map[string][]string{
	"GRPC_SERVER_USE_TLS": {"GRPC_SERVER_TLS_CERT", "GRPC_SERVER_TLS_KEY", "GRPC_CLIENT_TLS_CACERT",
		"GRPC_CLIENT_TLS_SAN"},
	"LIMIT_RESPONSE_HEADERS_ENABLED": {"LIMIT_LIMIT_HEADER", "LIMIT_REMAINING_HEADER",
		"LIMIT_RESET_HEADER"},
	"USE_PROMETHEUS": {"PROMETHEUS_ADDR"},
}

// warnOfIgnoredVariables logs the names of the variables that are set for a server that the agent
// replaces, and that have no effect. Their values may be secrets.
func (f *agentFlags) warnOfIgnoredVariables() {
	var patterns, names []string
	if f.cfg.ThrottleKitFile != "" {
		patterns = throttleKitVariables
	}
	if f.cfg.EnvoyDir != "" {
		patterns = slices.Concat(patterns, envoyVariables)
		for name, dependents := range envoyPrerequisites {
			if !new(envoyEnvironment).isTrue(name) {
				names = append(names, dependents...)
			}
		}
	}
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); isUnread(name, patterns) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	for _, name := range names {
		if os.Getenv(name) != "" {
			f.cfg.Logger.Warn("an environment variable is ignored", "variable", name)
		}
	}
}

// warnOfIgnoredFlags logs the flags for ThrottleKit that are set although it is not served.
func (f *agentFlags) warnOfIgnoredFlags(flags *pflag.FlagSet) {
	for _, name := range []string{"fail", "fleet-secret", "monitor-secret", "lease-margin"} {
		if f.cfg.ThrottleKitFile == "" && flags.Changed(name) {
			f.cfg.Logger.Warn("a flag is ignored without --throttlekit-config", "flag", "--"+name)
		}
	}
}

// isUnread reports whether a variable matches one of the patterns, and is not in EnvVars.
func isUnread(name string, patterns []string) bool {
	for _, read := range EnvVars {
		if read.Name == name {
			return false
		}
	}
	return slices.ContainsFunc(patterns, func(p string) bool {
		return name == p || strings.HasSuffix(p, "_") && strings.HasPrefix(name, p)
	})
}
