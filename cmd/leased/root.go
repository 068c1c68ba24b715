package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leased-io/leased/cmd/leased/internal/accesscmd"
	"github.com/leased-io/leased/cmd/leased/internal/budgetcmd"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clustercmd"
	"github.com/leased-io/leased/cmd/leased/internal/devcmd"
	"github.com/leased-io/leased/cmd/leased/internal/servecmd"
	"github.com/leased-io/leased/cmd/leased/internal/toolcmd"
)

// newRoot builds the command tree. endpoints is the default of --endpoints, comma-separated,
// or empty.
func newRoot(endpoints string) *cobra.Command {
	gateway := servecmd.NewGateway(endpoints)
	gateway.AddCommand(accesscmd.NewVirtualKey(endpoints))
	doctor := clustercmd.NewDoctor(endpoints)
	doctor.AddCommand(servecmd.NewDoctorServe())
	groups := []struct {
		title    string
		commands []*cobra.Command
	}{
		{"Try it:", []*cobra.Command{devcmd.NewDev(endpoints), toolcmd.NewDemo()}},
		{"Run a server:", []*cobra.Command{
			servecmd.NewServe(), servecmd.NewAgent(endpoints), gateway,
			servecmd.NewThrottleKit(endpoints), servecmd.NewLocal()}},
		{"Manage and use limits:", []*cobra.Command{
			budgetcmd.NewBudget(endpoints), budgetcmd.NewKey(endpoints),
			budgetcmd.NewReserve(endpoints), budgetcmd.NewSettle(endpoints)}},
		{"Inspect traffic:", []*cobra.Command{
			clustercmd.NewTop(endpoints), budgetcmd.NewUsage(endpoints),
			budgetcmd.NewShadow(endpoints), budgetcmd.NewReplay()}},
		{"Operate a cluster:", []*cobra.Command{
			clustercmd.NewCluster(endpoints), clustercmd.NewStatus(endpoints), doctor,
			accesscmd.NewAccess(endpoints), accesscmd.NewAudit(endpoints), accesscmd.NewCert()}},
		{"Verify and measure:", []*cobra.Command{toolcmd.NewTrace(), toolcmd.NewBench()}},
	}
	commands := []*cobra.Command{
		newVersion(),
		{Use: "exit-codes", Short: "Exit codes", Long: exitHelp()},
		{Use: "environment", Short: "Environment variables", Long: environmentHelp()},
	}
	for _, group := range groups {
		for _, cmd := range group.commands {
			cmd.GroupID = group.title
			commands = append(commands, cmd)
		}
	}
	root := cli.NewRoot(commands...)
	for _, group := range groups {
		root.AddGroup(&cobra.Group{ID: group.title, Title: group.title})
	}
	root.Short = "A distributed rate limiter built on Raft"
	root.Long = `leased is a distributed rate limiter built on Raft. The cluster holds global budgets
(requests, tokens) and grants short leases to limiters in your processes. Limiters admit requests
locally, and together they never admit more than the budget.

  leased dev                           run a local three-node cluster for development
  leased demo                          run a demo cluster with traffic and a failover
  leased serve --bootstrap-expect 1    run a single-node cluster`
	root.Version = buildVersion()
	root.SetVersionTemplate(versionLine())
	return root
}

// exitHelp returns the text of "leased help exit-codes".
func exitHelp() string {
	var b strings.Builder
	b.WriteString("Every command exits with one of these codes:\n")
	for _, row := range cli.ExitCodes {
		fmt.Fprintf(&b, "\n  %3d  %s", row.Code, row.Meaning)
	}
	return b.String()
}
