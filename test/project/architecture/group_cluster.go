package architecture

var clusterRows = []Row{
	{Package: "core/budget",
		Purpose: "budgets, limits and accounts: integer arithmetic and validation",
		Imports: "internal/base/money internal/base/quote",
		Tests:   "budget/zones"},
	{Package: "internal/cluster/errtext",
		Purpose: "rewords the state machine's error messages, whose text digests cover",
		Imports: "core/budget internal/cluster/limitname"},
	{Package: "internal/cluster/limitname",
		Purpose: "the names of limits in output for people",
		Imports: "core/budget internal/base/money"},
	{Package: "core/access",
		Purpose: "access control: permissions and authorization decisions",
		Imports: "core/budget"},
	{Package: "core/backup",
		Purpose: "the records of a backup beside its budgets: credits, " +
			"debts, usage history and audit log",
		Imports: "core/budget"},
	{Package: "internal/cluster/parts",
		Purpose: "parts of a rate, which regional limiters spend without " +
			"the cluster",
		Imports: "core/budget"},
	{Package: "lease",
		Purpose: "the lease lifecycle, and `Holder`, the core of a limiter",
		Imports: "core/budget internal/base/money internal/cluster/parts trace"},
	{Package: "internal/cluster/direct",
		Purpose: "direct decisions: the batch, its answers and their packed encoding",
		Imports: "core/budget lease"},
	{Package: "internal/cluster/spend",
		Purpose: "the messages of the spend ledger",
		Imports: "core/budget internal/base/money"},
	{Package: "internal/cluster/shadow",
		Purpose: "the messages and stored series of shadow mode",
		Imports: "core/budget"},
	{Package: "internal/cluster/blocks",
		Purpose: "decides whether a block denies a request that draws on no blocked limit",
		Imports: "core/budget"},
	{Package: "internal/cluster/compaction",
		Purpose: "the bounds at which the charges of an account are packed and rounded",
		Imports: "core/budget"},
	{Package: "internal/cluster/impact",
		Purpose: "the report of a replay or of shadow mode, and the smallest amount that denies " +
			"nothing",
		Imports: "core/budget"},
	{Package: "trace",
		Purpose: "trace events: schema, writer and reader",
		Imports: "internal/base/filelock internal/base/hostclock"},
	{Package: "fsm",
		Purpose: "the replicated state machine: commands, results, sessions, version gates, " +
			"snapshots and the Raft adapter",
		Imports: "core/access core/backup core/budget fsm/internal/... internal/base/quote " +
			"internal/cluster/blocks " +
			"internal/cluster/compaction internal/cluster/direct internal/cluster/keymatch " +
			"internal/cluster/parts internal/cluster/shadow internal/cluster/spend " +
			"internal/cluster/unreplicated lease trace",
		Tests: "budget/zones client/admin internal/cluster/impact internal/testing/fakenode " +
			"spec/twin"},
	{Package: "fsm/internal/ledger",
		Purpose: "limits and their accounts: grants, refunds, debts, credits and retired limits",
		Imports: "core/backup core/budget fsm/internal/accounts fsm/internal/calendar " +
			"fsm/internal/codec fsm/internal/cow fsm/internal/keys fsm/internal/usage " +
			"internal/cluster/compaction internal/cluster/direct internal/cluster/parts lease trace"},
	{Package: "fsm/internal/holds",
		Purpose: "the spend ledger's reporters, holds and waiting requests",
		Imports: "core/budget fsm/internal/codec fsm/internal/cow fsm/internal/ledger " +
			"internal/cluster/spend lease"},
	{Package: "fsm/internal/demand",
		Purpose: "merges shadow reports into the peak demand on each account",
		Imports: "core/budget fsm/internal/codec internal/cluster/impact internal/cluster/shadow"},
	{Package: "fsm/internal/batches",
		Purpose: "decided batches of direct decisions, until their clients confirm them",
		Imports: "core/budget fsm/internal/codec fsm/internal/cow fsm/internal/ledger " +
			"internal/cluster/direct lease"},
	{Package: "fsm/internal/accounts",
		Purpose: "the accounts of one window by key, packed without pointers",
		Imports: "core/budget fsm/internal/cow"},
	{Package: "fsm/internal/cow",
		Purpose: "containers: copy-on-write lists, a list of keys with a hash index, and a heap"},
	{Package: "fsm/internal/codec",
		Purpose: "canonical CBOR: encoding options, the fast path and snapshot streams",
		Imports: "core/budget"},
	{Package: "fsm/internal/audit",
		Purpose: "the audit log: its bounded queues, its queries and the text of its records",
		Imports: "core/access core/backup core/budget internal/base/money " +
			"internal/base/quote internal/cluster/keymatch"},
	{Package: "fsm/internal/usage",
		Purpose: "the usage history: credits granted by budget, key, metric and hour",
		Imports: "core/backup core/budget fsm/internal/codec fsm/internal/cow " +
			"internal/cluster/shadow",
		Tests: "budget/zones"},
	{Package: "fsm/internal/keys",
		Purpose: "the plans, blocks and overrides of keys, with their timers and capacity",
		Imports: "core/budget fsm/internal/codec fsm/internal/cow internal/cluster/keymatch"},
	{Package: "fsm/internal/calendar",
		Purpose: "the calendar clock, its corrections and the rules of time zones",
		Imports: "core/budget"},
	{Package: "fsm/internal/objectowners",
		Purpose: "the index with which LLM gateways filter lists of stored objects",
		Imports: "core/access fsm/internal/codec"},
	{Package: "fsm/internal/virtualkeys",
		Purpose: "the API keys of the LLM gateway, and their recent revocations",
		Imports: "core/access core/budget fsm/internal/codec"},
	{Package: "internal/cluster/unreplicated",
		Purpose: "a node's local state beside the state machine: budget watches, queues of waiting " +
			"sessions, recalls and recent digests",
		Imports: "core/budget lease"},
	{Package: "transport/leasedv1",
		Purpose: "the wire protocol: protobuf definitions and generated code"},
	{Package: "transport/wire",
		Purpose: "converts between messages and Go types, for servers and clients",
		Imports: "core/access core/budget internal/cluster/direct internal/cluster/parts lease " +
			"transport/leasedv1"},
	{Package: "internal/cluster/shadow/shadowwire",
		Purpose: "converts shadow reports to and from protobuf",
		Imports: "core/budget internal/cluster/shadow transport/leasedv1"},
	{Package: "internal/cluster/spend/spendwire",
		Purpose: "converts the spend ledger's messages to and from protobuf",
		Imports: "core/budget internal/cluster/spend transport/leasedv1 transport/wire"},
	{Package: "transport/internal/revision",
		Purpose: "keeps older clients from losing newer " +
			"fields",
		Imports: "transport/wire",
		Tests:   "transport/leasedv1"},
	{Package: "internal/cluster/queuedepth",
		Purpose: "counts the calls that wait for each " +
			"account",
		Imports: "core/budget transport/leasedv1"},
	{Package: "internal/cluster/autonomy",
		Purpose: "tells the leader how long regional " +
			"limiters could serve alone",
		Imports: "core/budget lease transport/leasedv1"},
	{Package: "internal/cluster/claims",
		Purpose: "the leader's table of the budgets and definitions that running agents use"},
	{Package: "internal/cluster/ownership",
		Purpose: "merges a source's settings with those of others",
		Imports: "core/budget"},
	{Package: "transport",
		Purpose: "the gRPC server: identifies callers, validates and forwards requests, and makes no " +
			"grant decisions",
		Imports: "budget/zones core/access core/backup core/budget fsm internal/base/money " +
			"internal/cluster/autonomy internal/cluster/certs internal/cluster/claims " +
			"internal/cluster/direct internal/cluster/errtext internal/cluster/keymatch " +
			"internal/cluster/keyname " +
			"internal/cluster/queuedepth internal/cluster/shadow internal/cluster/shadow/shadowwire " +
			"internal/cluster/spend internal/cluster/spend/spendwire lease " +
			"transport/internal/revision transport/leasedv1 transport/wire"},
	{Package: "node",
		Purpose: "one cluster member: Raft, gossip, cluster clock and group commit",
		Imports: "budget/zones core/access core/budget fsm internal/base/browserguard " +
			"internal/base/hostclock internal/base/listenpolicy internal/base/timetext " +
			"internal/cluster/autonomy internal/cluster/certs internal/cluster/direct " +
			"internal/cluster/overview internal/cluster/spend lease node/internal/gossipio " +
			"node/internal/metrics node/internal/page node/internal/raftio node/internal/search " +
			"trace transport",
		Tests: "client client/admin client/metrics internal/cluster/accountkey " +
			"internal/cluster/certs/certstest internal/cluster/keyname internal/testing/cputime " +
			"internal/testing/testcluster node/internal/gossipio/gossiptest " +
			"transport/leasedv1 transport/wire"},
	{Package: "node/internal/raftio",
		Purpose: "the transport, log store and snapshot store for hashicorp/raft, and workarounds " +
			"for that library",
		Imports: "internal/base/syncwriter internal/cluster/certs",
		Tests:   "internal/ops/nodeproc"},
	{Package: "node/internal/gossipio",
		Purpose: "transports for memberlist: validation of inbound gossip, and TLS",
		Imports: "internal/cluster/certs",
		Tests:   "node/internal/gossipio/gossiptest"},
	{Package: "node/internal/gossipio/gossiptest",
		Purpose: "malformed gossip messages for tests"},
	{Package: "node/internal/metrics",
		Purpose: "the Prometheus metrics of a node and its cluster",
		Imports: "core/budget fsm internal/cluster/direct internal/cluster/overview transport"},
	{Package: "node/internal/age",
		Purpose: "applies months of traffic to stopped nodes, for the sizing benchmark",
		Imports: "core/budget fsm internal/cluster/direct node/internal/raftio"},
	{Package: "node/internal/metricsdoc",
		Purpose: "generates the metrics reference",
		Imports: Any},
	{Package: "node/internal/search",
		Purpose: "reads the web UI's lists from the state machine, filtered by the caller's " +
			"permissions",
		Imports: "core/access core/budget fsm internal/base/money internal/cluster/keymatch " +
			"internal/cluster/keyname internal/cluster/overview lease"},
	{Package: "node/internal/page",
		Purpose: "the web UI",
		Imports: "internal/base/listenpolicy internal/base/look internal/cluster/certs " +
			"internal/cluster/keyname internal/cluster/overview",
		Tests: "core/budget"},
	{Package: "internal/cluster/overview",
		Purpose: "a node's view of its cluster, as one JSON document",
		Imports: "core/budget internal/base/money internal/base/timetext internal/cluster/keymatch " +
			"internal/cluster/limitname"},
	{Package: "internal/cluster/accountkey",
		Purpose: "derives an account's key from a header, token, cookie, host or address",
		Imports: "core/budget internal/cluster/keymatch"},
	{Package: "internal/cluster/keymatch",
		Purpose: "decides which keys' settings apply to an account: its name's, and its networks'",
		Imports: "core/budget"},
	{Package: "internal/cluster/keyname",
		Purpose: "lists the keys of a caller whom a person names by address, secret or descriptor",
		Imports: "core/budget internal/cluster/accountkey internal/cluster/keymatch"},
	{Package: "budget",
		Purpose: "the public API of `core/budget`, and budget files",
		Imports: "budget/yamlfile core/budget internal/cluster/errtext"},
	{Package: "budget/yamlfile",
		Purpose: "YAML parsing: text encodings, size limits, and errors with position and cause",
		Imports: "budget/spelling core/budget internal/cluster/errtext"},
	{Package: "budget/spelling",
		Purpose: "suggests a known name for a misspelled one"},
	{Package: "budget/zones",
		Purpose: "the embedded time zone database, for code that proposes budgets",
		Imports: "budget/spelling core/budget"},
	{Package: "internal/cluster/certs",
		Purpose: "certificates, certificate files and TLS handshakes",
		Imports: "internal/base/quote"},
	{Package: "internal/cluster/directleases",
		Purpose: "rewrites the trace events of direct decisions as those of leases, for reports",
		Imports: "trace"},
	{Package: "internal/cluster/certs/certstest",
		Purpose: "generates certificates for tests",
		Imports: "internal/cluster/certs"},
}
