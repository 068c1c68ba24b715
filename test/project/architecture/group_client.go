package architecture

var clientRows = []Row{
	{Package: "sizing",
		Purpose: "chooses how many credits to request; safety does not depend on it",
		Imports: "core/budget",
		Tests:   "lease"},
	{Package: "client",
		Purpose: "limiters",
		Imports: "client/admin client/internal/amounts client/internal/assumed " +
			"client/internal/debts client/internal/denials client/internal/inside " +
			"client/internal/outage client/internal/pipeline client/internal/recent " +
			"client/internal/rpc client/internal/tentative core/budget internal/base/money " +
			"internal/base/timetext internal/cluster/autonomy internal/cluster/certs " +
			"internal/cluster/blocks internal/cluster/direct internal/cluster/keymatch " +
			"internal/cluster/limitname internal/cluster/queuedepth internal/cluster/shadow " +
			"internal/cluster/shadow/shadowwire internal/cluster/spend " +
			"internal/cluster/spend/spendwire internal/limiter/confirmed " +
			"internal/limiter/cost internal/limiter/hierarchy internal/limiter/recorder " +
			"internal/limiter/verdict internal/limiter/wallet lease sizing trace " +
			"transport/leasedv1 transport/wire",
		Tests: "budget client/clienttest client/internal/fake internal/admission"},
	{Package: "client/admin",
		Purpose: "administration of budgets, members and backups",
		Imports: "client/internal/rpc core/access core/backup core/budget internal/base/timetext " +
			"internal/cluster/claims internal/limiter/confirmed lease transport/leasedv1 " +
			"transport/wire",
		Tests: "budget client/clienttest client/internal/machine"},
	{Package: "client/admin/restorecheck",
		Purpose: "restores a backup in memory, for `leased cluster verify`",
		Imports: "client/admin client/internal/machine fsm lease"},
	{Package: "internal/limiter/cost",
		Purpose: "resolves a request's cost against a budget's limits and weights",
		Imports: "core/budget internal/cluster/blocks"},
	{Package: "internal/limiter/hierarchy",
		Purpose: "reads a budget's ancestors and their accounts",
		Imports: "client/admin core/budget",
		Tests:   "client client/clienttest"},
	{Package: "client/metrics",
		Purpose: "Prometheus metrics of limiters",
		Imports: "client client/internal/inside core/budget",
		Tests:   "budget client/clienttest"},
	{Package: "client/tracing",
		Purpose: "OpenTelemetry tracing of callers' waits",
		Imports: "client client/internal/inside"},
	{Package: "client/clienttest",
		Purpose: "a coordinator for users' tests: the state machine behind the gRPC server, without " +
			"Raft",
		Imports: "client client/internal/inside client/internal/machine core/budget " +
			"internal/limiter/confirmed",
		Tests: "budget client/admin client/internal/scenarios"},
	{Package: "client/internal/rpc",
		Purpose: "connections to the cluster: leader discovery, retries and streams",
		Imports: "client/internal/inside client/internal/outage core/budget " +
			"internal/base/listenpolicy internal/cluster/certs internal/cluster/direct " +
			"internal/cluster/errtext internal/cluster/keymatch internal/limiter/confirmed lease " +
			"transport/leasedv1 transport/wire",
		Tests: "client/internal/fake core/backup fsm"},
	{Package: "client/internal/pipeline",
		Purpose: "sends one session's direct decisions in batches: serials, retries and refunds",
		Imports: "client/internal/inside client/internal/rpc core/budget internal/cluster/direct " +
			"lease trace transport/leasedv1 transport/wire"},
	{Package: "client/internal/recent",
		Purpose: "the latest direct decision of recent keys: cached denials, quotas and busy keys",
		Imports: "core/budget internal/cluster/direct"},
	{Package: "client/internal/amounts",
		Purpose: "the ids and the open limiters of the different amounts of a key",
		Imports: "core/budget"},
	{Package: "client/internal/tentative",
		Purpose: "the reservations of requests with several limits, which may yet be refunded"},
	{Package: "internal/limiter/wallet",
		Purpose: "the client side of the spend ledger: reserves money and reports costs",
		Imports: "core/budget internal/base/money internal/cluster/queuedepth internal/cluster/spend " +
			"lease",
		Tests: "client/admin internal/testing/testcluster"},
	{Package: "internal/limiter/recorder",
		Purpose: "collects and sends a client's shadow reports",
		Imports: "core/budget internal/cluster/shadow internal/limiter/cost"},
	{Package: "internal/limiter/verdict",
		Purpose: "applies shadow mode and the outage policy to the result of enforcement"},
	{Package: "internal/limiter/confirmed",
		Purpose: "the changes that a client has made, which its next decision must see",
		Imports: "core/budget"},
	{Package: "client/internal/outage",
		Purpose: "detects an outage of the cluster once for each client, and probes for its end"},
	{Package: "client/internal/denials",
		Purpose: "the latest denial of each account, which holds during an outage",
		Imports: "core/budget internal/cluster/direct"},
	{Package: "client/internal/assumed",
		Purpose: "the configured budgets from which a client decides without the cluster",
		Imports: "core/budget internal/cluster/keymatch internal/cluster/shadow transport/wire"},
	{Package: "client/internal/debts",
		Purpose: "the debts of a keyed limiter's evicted keys, and their repayment timer"},
	{Package: "client/internal/inside",
		Purpose: "gives `clienttest`, `metrics` and `tracing` access to a client's limiters",
		Imports: "core/budget lease"},
	{Package: "client/internal/machine",
		Purpose: "the state machine and the gRPC server in memory",
		Imports: "budget/zones core/access core/budget fsm internal/base/memnet lease transport"},
	{Package: "client/internal/fake",
		Purpose: "a fault-injecting proxy in front of `machine`, for the client's tests",
		Imports: "client/internal/machine core/budget fsm internal/base/memnet lease transport " +
			"transport/leasedv1 transport/wire"},
	{Package: "client/internal/scenarios",
		Purpose: "reservation scenarios that run against every coordinator",
		Imports: "client core/budget",
		Tests: "client/admin client/internal/fake client/internal/machine client/llm/dialect " +
			"core/access gateway internal/cluster/spend internal/limiter/wallet " +
			"internal/ops/summary internal/testing/testcluster lease node spec/twin " +
			"test/jepsen-lite/sim/hosts test/provider trace"},
}
