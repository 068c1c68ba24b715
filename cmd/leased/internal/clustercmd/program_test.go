package clustercmd

import (
	"github.com/spf13/cobra"

	"github.com/leased-io/leased/cmd/leased/internal/accesscmd"
	"github.com/leased-io/leased/cmd/leased/internal/budgetcmd"
	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
)

const budgetsFile = "../../testdata/budgets.yaml"

var (
	program = clitest.Program(func(endpoints string) *cobra.Command {
		return cli.NewRoot(NewCluster(endpoints), NewStatus(endpoints), NewDoctor(endpoints),
			budgetcmd.NewBudget(endpoints), budgetcmd.NewKey(endpoints), budgetcmd.NewUsage(endpoints),
			budgetcmd.NewShadow(endpoints),
			budgetcmd.NewReserve(endpoints), budgetcmd.NewSettle(endpoints), accesscmd.NewAudit(endpoints))
	})
	leased = program.Run
)
