package budgetcmd

import (
	"github.com/spf13/cobra"

	"github.com/leased-io/leased/cmd/leased/internal/cli"
	"github.com/leased-io/leased/cmd/leased/internal/clitest"
)

const budgetsFile = "../../testdata/budgets.yaml"

var (
	program = clitest.Program(func(endpoints string) *cobra.Command {
		return cli.NewRoot(NewBudget(endpoints), NewKey(endpoints), NewUsage(endpoints),
			NewReserve(endpoints), NewSettle(endpoints), NewReplay(), NewShadow(endpoints))
	})
	leased = program.Run
	expect = program.Expect
)
