package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/servecmd"
)

// environmentTable documents every environment variable that the command reads. It is the source
// of "leased help environment" and of docs/reference/cli.md.
var environmentTable = slices.Concat([]cli.EnvVar{
	{cli.EndpointsEnv, "The default of --endpoints, separated by commas. 'leased bench' ignores it."},
	{cli.TLSDirEnv, "The default of --tls-dir."},
	{cli.TLSClusterEnv, "The default of --tls-cluster."},
	{cli.TokenEnv, "The access token itself. --token-file takes precedence."},
	{cli.InsecureEnv, "The default of --insecure: true or false."},
	{"AWS_ACCESS_KEY_ID", "The access key ID, for the gateway's --aws-credentials env or default."},
	{"AWS_SECRET_ACCESS_KEY", "The secret access key that belongs to AWS_ACCESS_KEY_ID."},
	{"AWS_SESSION_TOKEN", "The session token that belongs to AWS_ACCESS_KEY_ID."},
	{"AWS_PROFILE", "The profile for --aws-credentials default, which reads all AWS SDK variables."},
	{"HTTPS_PROXY", "The proxy for an https --upstream of the gateway. The cluster API uses none."},
	{"HTTP_PROXY", "The proxy for an http --upstream of the gateway."},
	{"NO_PROXY", "The hosts to reach without a proxy. Loopback addresses never use one."},
	{"OTEL_BSP_MAX_EXPORT_BATCH_SIZE",
		"With --otlp-endpoint, the maximum number of spans in one export."},
	{"OTEL_BSP_SCHEDULE_DELAY", "With --otlp-endpoint, the milliseconds between exports."},
	{"OTEL_EXPORTER_OTLP_HEADERS", "With --otlp-endpoint, the headers to send to the collector."},
	{"OTEL_RESOURCE_ATTRIBUTES", "With --otlp-endpoint, additional resource attributes."},
	{"NO_COLOR", "Any value turns off colors in 'leased top'."},
	{"GOGC", "The garbage collection target. If unset, leased lowers it as the heap grows."},
	{"GOMEMLIMIT", "The runtime's soft memory limit. If it and GOGC are unset, an agent sets one."},
	{"TERM", "With the value dumb, commands do not treat their output as a terminal."},
}, servecmd.LocalEnvVars, servecmd.EnvVars)

// environmentHelp is the text of "leased help environment".
func environmentHelp() string {
	var b strings.Builder
	b.WriteString("leased reads these environment variables:\n")
	for _, row := range environmentTable {
		fmt.Fprintf(&b, "\n  %s\n      %s", row.Name, row.Meaning)
	}
	return b.String()
}
