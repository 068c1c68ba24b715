package servecmd

import (
	"net"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/leased-io/leased/agent"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
)

const (
	fleetSecretEnv   = "THROTTLEKIT_FLEET_SECRET"
	monitorSecretEnv = "THROTTLEKIT_MONITOR_SECRET"
)

// NewThrottleKit returns the "throttlekit" command. endpoints is the default of --endpoints.
func NewThrottleKit(endpoints string) *cobra.Command {
	f := agentFlags{cfg: agent.DefaultConfig()}
	var host, httpAddress string
	var port int
	cmd := &cobra.Command{
		Use:   "throttlekit --config FILE",
		Short: "Run an agent in place of ThrottleKit's server",
		Long: `Run an agent with the policy file and the flags of ThrottleKit's server. With --endpoints,
any number of agents share all counts and concurrency limits. Otherwise the agent runs an embedded
node, which keeps its counts in --data-dir.`,
		Example:           "  leased throttlekit --config policies.yaml --host 127.0.0.1 --port 50051",
		Args:              cli.NoArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if f.cfg.ThrottleKitFile == "" {
				return cli.UsageErrorf("--config is required: the policy file")
			}
			if port < 0 || port > 65535 {
				return cli.UsageErrorf("--port is %d: it must be in 0..65535", port)
			}
			f.cfg.Listeners = []agent.Listener{{Flag: "the address of --host and --port",
				Kind: agent.GRPC, TLS: f.tls, Address: net.JoinHostPort(host, strconv.Itoa(port))}}
			if httpAddress != "" {
				f.cfg.Listeners = append(f.cfg.Listeners,
					agent.Listener{Flag: "--http-listen", Kind: agent.HTTP, TLS: f.tls, Address: httpAddress})
			}
			return f.run(cmd)
		},
	}
	flags := cmd.Flags()
	flags.StringVarP(&f.cfg.ThrottleKitFile, "config", "c", "", "policy `file`, in YAML or JSON")
	flags.StringVar(&host, "host", "127.0.0.1", "`host` to listen on")
	flags.IntVarP(&port, "port", "p", 50051, "`port` to listen on")
	flags.StringVar(&httpAddress, "http-listen", "",
		"`address` for the HTTP decision API, metrics and probes (default: none)")
	f.addFlags(flags, endpoints, cli.ThrottleKitDataDir)
	return cmd
}

func (f *agentFlags) addThrottleKitFlags(flags *pflag.FlagSet) {
	s := &f.cfg.ThrottleKit
	flags.StringVar(&s.Fail, "fail", "",
		"ThrottleKit's `decision` in an outage: open or closed (default: status UNAVAILABLE)")
	flags.StringVar(&s.FleetSecret, "fleet-secret", "",
		"`secret` of ThrottleKit's Fleet service (env "+fleetSecretEnv+")")
	flags.StringVar(&s.MonitorSecret, "monitor-secret", "",
		"`secret` of ThrottleKit's Monitor service (env "+monitorSecretEnv+")")
	cli.DurationFlag(flags, &s.LeaseMargin, "lease-margin",
		"end ThrottleKit's leases this much before their window, to cover clock offsets")
}
