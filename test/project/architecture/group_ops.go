package architecture

var opsRows = []Row{
	{Package: "internal/ops/backupschedule",
		Purpose: "scheduled backups: timing, retention " +
			"and metrics"},
	{Package: "internal/ops/summary",
		Purpose: "builds the report of `leased shadow`",
		Imports: "client/admin core/budget internal/cluster/impact internal/cluster/keymatch " +
			"internal/cluster/shadow internal/limiter/hierarchy"},
	{Package: "internal/ops/keylookup",
		Purpose: "finds the accounts of a named caller in the " +
			"cluster",
		Imports: "client/admin core/budget internal/admission/inline internal/cluster/accountkey " +
			"internal/cluster/keymatch internal/cluster/keyname"},
	{Package: "internal/ops/plan",
		Purpose: "compares budget files with a cluster, applies the changes, and " +
			"exports budgets",
		Imports: "budget budget/spelling budget/zones client/admin core/budget fsm " +
			"internal/base/money internal/base/timetext internal/cluster/keymatch " +
			"internal/cluster/limitname internal/cluster/ownership internal/limiter/cost"},
	{Package: "internal/ops/keycsv",
		Purpose: "reads and writes key settings as CSV",
		Imports: "budget budget/spelling budget/yamlfile core/budget internal/base/money " +
			"internal/cluster/errtext internal/ops/textfile"},
	{Package: "internal/ops/textfile",
		Purpose: "detects file types, text encodings, line endings and summary rows"},
	{Package: "internal/ops/trafficlog",
		Purpose: "reads access logs as records in time order",
		Imports: "internal/ops/textfile"},
	{Package: "internal/ops/replay",
		Purpose: "applies budgets to a log, in virtual time",
		Imports: "budget budget/zones core/budget internal/base/money " +
			"internal/cluster/accountkey internal/cluster/direct internal/cluster/impact " +
			"internal/cluster/keymatch internal/cluster/keyname internal/ops/trafficlog",
		Tests: "client client/admin internal/admission internal/testing/cputime " +
			"internal/testing/testcluster"},
	{Package: "internal/ops/daemon",
		Purpose: "the process runtime",
		Imports: "client node",
		Tests:   "budget internal/testing/testcluster"},
	{Package: "internal/ops/nodeproc",
		Purpose: "runs `leased serve` as a child process, and reserves ports"},
}
