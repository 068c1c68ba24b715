package architecture

var commandRows = []Row{
	{Package: "cmd/leased",
		Purpose: "`main` and the command tree",
		Imports: "cmd/leased/internal/accesscmd cmd/leased/internal/budgetcmd " +
			"cmd/leased/internal/cli cmd/leased/internal/clustercmd cmd/leased/internal/devcmd " +
			"cmd/leased/internal/servecmd cmd/leased/internal/toolcmd internal/ops/daemon",
		Tests: Any},
	{Package: "cmd/leased/internal/cli",
		Purpose: "runs a command line; exit codes, and the flags and output formats that command " +
			"groups share",
		Imports: "budget budget/spelling client client/admin cmd/leased/internal/display core/budget " +
			"internal/agent/localagent internal/cluster/certs internal/ops/daemon internal/ops/keycsv " +
			"transport/wire",
		Tests: "cmd/leased/internal/clitest internal/testing/testcluster"},
	{Package: "cmd/leased/internal/servecmd",
		Purpose: "`leased serve`, `agent`, `throttlekit` and `gateway`: turns flags and files into a " +
			"daemon configuration",
		Imports: "budget budget/spelling client client/llm client/llm/dialect client/llm/tokens " +
			"client/metrics cmd/leased/internal/cli cmd/leased/internal/display " +
			"cmd/leased/internal/doctor gateway internal/admission internal/admission/authz " +
			"internal/admission/errs " +
			"internal/agent internal/agent/configsync internal/agent/localagent " +
			"internal/agent/throttlekit internal/base/browserguard " +
			"internal/base/listenpolicy internal/cluster/certs " +
			"internal/limiter/wallet internal/llm/gatewayconfig internal/llm/journal " +
			"internal/llm/prices/importer internal/ops/daemon internal/ops/keycsv " +
			"internal/ops/nodeproc internal/ops/plan node trace",
		Tests: "client/tracing cmd/leased/internal/accesscmd cmd/leased/internal/budgetcmd " +
			"cmd/leased/internal/clitest internal/agent/envoy " +
			"internal/agent/throttlekit/throttlekitv1 internal/testing/testcluster " +
			"test/provider transport/leasedv1"},
	{Package: "cmd/leased/internal/budgetcmd",
		Purpose: "the commands `budget`, `key`, `usage`, `replay`, `shadow`, `reserve` and `settle`",
		Imports: "budget budget/spelling budget/zones client client/admin cmd/leased/internal/cli " +
			"cmd/leased/internal/display cmd/leased/internal/impactview core/budget fsm " +
			"internal/admission/firsthit " +
			"internal/base/money internal/base/timetext internal/cluster/accountkey " +
			"internal/cluster/errtext internal/cluster/impact internal/cluster/keymatch " +
			"internal/cluster/keyname internal/cluster/limitname internal/cluster/ownership " +
			"internal/limiter/hierarchy internal/ops/keycsv internal/ops/keylookup " +
			"internal/ops/plan internal/ops/replay internal/ops/summary internal/ops/trafficlog " +
			"transport/wire",
		Tests: "cmd/leased/internal/clitest core/access internal/cluster/overview " +
			"internal/testing/fakenode internal/testing/testcluster transport/leasedv1"},
	{Package: "cmd/leased/internal/accesscmd",
		Purpose: "the commands `access`, `audit`, `cert` and `gateway key`",
		Imports: "budget budget/spelling client client/admin cmd/leased/accessfile " +
			"cmd/leased/internal/cli cmd/leased/internal/display core/access core/budget fsm " +
			"internal/cluster/certs internal/cluster/keymatch internal/cluster/keyname transport/wire",
		Tests: "cmd/leased/internal/budgetcmd cmd/leased/internal/clitest " +
			"cmd/leased/internal/clustercmd internal/testing/testcluster node " +
			"transport/leasedv1"},
	{Package: "cmd/leased/internal/clustercmd",
		Purpose: "`leased cluster`, `status`, `top` and `doctor`, and the backup files",
		Imports: "client client/admin client/admin/restorecheck client/llm/dialect " +
			"cmd/leased/internal/cli cmd/leased/internal/display cmd/leased/internal/doctor " +
			"cmd/leased/internal/nodestatus cmd/leased/internal/top core/backup core/budget " +
			"fsm internal/base/money internal/base/syncwriter internal/base/timetext " +
			"internal/cluster/limitname " +
			"internal/cluster/overview internal/ops/backupschedule internal/ops/daemon " +
			"internal/ops/plan node",
		Tests: "budget cmd/leased/internal/accesscmd cmd/leased/internal/budgetcmd " +
			"cmd/leased/internal/clitest internal/testing/testcluster"},
	{Package: "cmd/leased/internal/devcmd",
		Purpose: "`leased dev`: supervises local node processes behind fixed addresses",
		Imports: "budget client client/admin cmd/leased/internal/cli cmd/leased/internal/display " +
			"core/budget internal/agent internal/base/filelock internal/base/listenpolicy " +
			"internal/ops/daemon internal/ops/keycsv internal/ops/nodeproc internal/ops/plan trace",
		Tests: "cmd/leased/internal/clitest internal/testing/testcluster"},
	{Package: "cmd/leased/internal/toolcmd",
		Purpose: "the commands `demo`, `bench` and `trace`",
		Imports: "client cmd/leased/bench cmd/leased/demo cmd/leased/internal/cli " +
			"cmd/leased/internal/display spec/twin spec/twin/timeline trace",
		Tests: "cmd/leased/internal/budgetcmd cmd/leased/internal/clitest " +
			"cmd/leased/internal/clustercmd fsm internal/testing/testcluster node"},
	{Package: "cmd/leased/internal/impactview",
		Purpose: "prints an impact report as a table, as JSON or as an HTML page",
		Imports: "cmd/leased/internal/cli cmd/leased/internal/display core/budget " +
			"internal/base/money internal/cluster/impact"},
	{Package: "cmd/leased/internal/display",
		Purpose: "escapes text for terminals, and prints tables and progress",
		Imports: "internal/cluster/errtext internal/cluster/impact"},
	{Package: "cmd/leased/internal/nodestatus",
		Purpose: "queries the status of every node",
		Imports: "client/admin cmd/leased/internal/display internal/base/timetext " +
			"internal/cluster/overview"},
	{Package: "cmd/leased/internal/doctor",
		Purpose: "the checks of `leased doctor`, and their report",
		Imports: "client/admin cmd/leased/internal/cli cmd/leased/internal/display " +
			"cmd/leased/internal/nodestatus core/budget internal/admission/inline " +
			"internal/base/timetext internal/cluster/certs internal/cluster/limitname " +
			"internal/cluster/overview node",
		Tests: "client internal/testing/testcluster"},
	{Package: "cmd/leased/internal/top",
		Purpose: "the view of `leased top`",
		Imports: "client/admin cmd/leased/internal/display cmd/leased/internal/nodestatus " +
			"internal/base/money internal/base/timetext internal/cluster/overview"},
	{Package: "cmd/leased/accessfile",
		Purpose: "reads access control files",
		Imports: "budget/yamlfile core/access"},
	{Package: "cmd/leased/demo",
		Purpose: "`leased demo`: a cluster, a fleet, a failover and a trace check in one process",
		Imports: "budget client core/budget internal/ops/trafficlog node spec/twin trace",
		Tests:   "internal/testing/testcluster"},
	{Package: "cmd/leased/bench",
		Purpose: "`leased bench`: an open-loop load generator",
		Imports: "client cmd/leased/demo core/budget internal/ops/nodeproc spec/twin trace",
		Tests:   "client/admin internal/testing/testcluster"},
}
