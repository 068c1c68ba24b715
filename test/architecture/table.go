// Package architecture lists every package of the module with its purpose and the project packages
// that it may import. Its tests enforce the table, and generate the one in
// docs/internals/architecture.md.
//
// A new package, or a new import, fails the tests until its row lists it. So does a listed import
// that nothing uses. The linter bans clocks, randomness and I/O in the core: see .golangci.yml.
package architecture

// Layer is a group of related packages.
type Layer struct {
	Name string
	Rows []Row
}

// Row describes one package. Paths are relative to the module's root, and lists are separated by
// spaces. As for the go command, "dir/..." matches dir and everything below it.
type Row struct {
	// Package is the package's path. Only tests and examples share a row by a pattern.
	Package string
	// Purpose says what the package owns, in Markdown, with links relative to docs/internals.
	Purpose string
	// Imports lists what the package may import.
	Imports string
	// Tests lists what its tests may also import, besides the package itself, internal/memnet and
	// internal/testseed.
	Tests string
}

// Any allows every import.
const Any = "..."

// Layers is the table, in the order of the documentation.
var Layers = []Layer{
	{"Core", []Row{
		{Package: "core/budget",
			Purpose: "budgets, limits and accounts: integer arithmetic and validation",
			Imports: "internal/money",
			Tests:   "budget/zones"},
		{Package: "internal/money",
			Purpose: "formats microdollars as dollars"},
		{Package: "internal/timetext",
			Purpose: "formats measured durations for people"},
		{Package: "internal/errtext",
			Purpose: "rewords the state machine's error messages, whose text digests cover",
			Imports: "core/budget"},
		{Package: "core/access",
			Purpose: "access control: permissions and authorization decisions",
			Imports: "core/budget"},
		{Package: "core/backup",
			Purpose: "the records of a [backup](../operations/backup.md) beside its budgets: credits, " +
				"debts, usage " +
				"history and audit log",
			Imports: "core/budget"},
		{Package: "internal/parts",
			Purpose: "parts of a rate, which [regional limiters](../operations/regions.md) spend without " +
				"the cluster",
			Imports: "core/budget"},
		{Package: "lease",
			Purpose: "the lease lifecycle, and `Holder`, the core of a limiter",
			Imports: "core/budget internal/money internal/parts trace"},
		{Package: "internal/direct",
			Purpose: "direct decisions: the batch, its answers and their packed encoding",
			Imports: "core/budget lease"},
		{Package: "internal/spend",
			Purpose: "the messages of the spend ledger",
			Imports: "core/budget internal/money"},
		{Package: "internal/shadow",
			Purpose: "the messages and stored series of shadow mode",
			Imports: "core/budget"},
		{Package: "internal/impact",
			Purpose: "the report of a replay or of shadow mode, and the smallest amount that denies nothing",
			Imports: "core/budget"},
		{Package: "sizing",
			Purpose: "chooses how many credits to request; safety does not depend on it",
			Imports: "core/budget",
			Tests:   "lease"},
		{Package: "trace",
			Purpose: "trace events: schema, writer and reader"},
	}},
	{"State machine", []Row{
		{Package: "fsm",
			Purpose: "the replicated state machine: commands, results, sessions, version gates, snapshots " +
				"and the Raft adapter",
			Imports: "core/access core/backup core/budget fsm/internal/... " +
				"internal/direct internal/parts internal/shadow internal/spend " +
				"internal/unreplicated lease trace",
			Tests: "budget/zones client/admin internal/impact spec/twin transport"},
		{Package: "fsm/internal/ledger",
			Purpose: "limits and their accounts: grants, refunds, debts, credits and retired limits",
			Imports: "core/backup core/budget fsm/internal/accounts fsm/internal/calendar " +
				"fsm/internal/codec fsm/internal/cow fsm/internal/keys fsm/internal/usage " +
				"internal/direct internal/parts lease trace"},
		{Package: "fsm/internal/holds",
			Purpose: "the spend ledger's reporters, holds and waiting requests",
			Imports: "core/budget fsm/internal/codec fsm/internal/cow fsm/internal/ledger " +
				"internal/spend lease"},
		{Package: "fsm/internal/demand",
			Purpose: "merges shadow reports into the peak demand on each account",
			Imports: "core/budget fsm/internal/codec internal/impact internal/shadow"},
		{Package: "fsm/internal/batches",
			Purpose: "decided batches of direct decisions, until their clients confirm them",
			Imports: "core/budget fsm/internal/codec fsm/internal/cow fsm/internal/ledger " +
				"internal/direct lease"},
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
			Imports: "core/access core/backup core/budget internal/money"},
		{Package: "fsm/internal/usage",
			Purpose: "the usage history: credits granted by budget, key, metric and hour",
			Imports: "core/backup core/budget fsm/internal/codec fsm/internal/cow internal/shadow"},
		{Package: "fsm/internal/keys",
			Purpose: "the plans, blocks and overrides of keys, with their timers and capacity",
			Imports: "core/budget fsm/internal/codec fsm/internal/cow"},
		{Package: "fsm/internal/calendar",
			Purpose: "the calendar clock, its corrections and the rules of time zones",
			Imports: "core/budget"},
		{Package: "fsm/internal/objectowners",
			Purpose: "the index with which LLM gateways filter lists of stored objects",
			Imports: "core/access fsm/internal/codec"},
		{Package: "fsm/internal/virtualkeys",
			Purpose: "the API keys of the LLM gateway, and their recent revocations",
			Imports: "core/access core/budget fsm/internal/codec"},
		{Package: "internal/unreplicated",
			Purpose: "a node's local state beside the state machine: budget watches, queues of waiting " +
				"sessions, recalls and recent digests",
			Imports: "core/budget lease"},
	}},
	{"Server", []Row{
		{Package: "transport/leasedv1",
			Purpose: "the wire protocol: protobuf definitions and generated code"},
		{Package: "transport/wire",
			Purpose: "converts between messages and Go types, for servers and clients",
			Imports: "core/access core/budget internal/direct internal/parts lease transport/leasedv1"},
		{Package: "internal/shadow/shadowwire",
			Purpose: "converts shadow reports to and from protobuf",
			Imports: "core/budget internal/shadow transport/leasedv1"},
		{Package: "internal/spend/spendwire",
			Purpose: "converts the spend ledger's messages to and from protobuf",
			Imports: "core/budget internal/spend transport/leasedv1 transport/wire"},
		{Package: "transport/internal/revision",
			Purpose: "[keeps older clients from losing newer " +
				"fields](../operations/upgrade.md#older-clients)",
			Imports: "transport/wire",
			Tests:   "transport/leasedv1"},
		{Package: "internal/queuedepth",
			Purpose: "counts the calls that [wait for each " +
				"account](../reference/http-api.md#queue-depth-and-position)",
			Imports: "core/budget transport/leasedv1"},
		{Package: "internal/autonomy",
			Purpose: "tells the leader how long [regional " +
				"limiters](../operations/monitoring.md#regional-limiters) could " +
				"serve alone",
			Imports: "core/budget lease transport/leasedv1"},
		{Package: "internal/claims",
			Purpose: "the leader's table of the budgets and definitions that running agents use"},
		{Package: "transport",
			Purpose: "the gRPC server: identifies callers, validates and forwards requests, and makes no " +
				"grant decisions",
			Imports: "budget/zones core/access core/backup core/budget fsm internal/autonomy " +
				"internal/certs internal/claims internal/direct internal/errtext " +
				"internal/money internal/queuedepth internal/shadow " +
				"internal/shadow/shadowwire internal/spend internal/spend/spendwire lease " +
				"transport/internal/revision transport/leasedv1 transport/wire"},
		{Package: "internal/browserguard",
			Purpose: "rejects the HTTP requests of web pages: cross-origin ones and DNS rebinding"},
		{Package: "node",
			Purpose: "one cluster member: Raft, gossip, cluster clock and group commit",
			Imports: "budget/zones core/access core/budget fsm internal/autonomy " +
				"internal/browserguard internal/certs " +
				"internal/direct internal/keyname internal/money internal/overview internal/spend lease " +
				"node/internal/gossipio node/internal/metrics node/internal/page " +
				"node/internal/raftio trace transport",
			Tests: "client client/admin client/metrics " +
				"internal/accountkey internal/certs/certstest internal/cputime " +
				"internal/testcluster transport/leasedv1 transport/wire"},
		{Package: "node/internal/raftio",
			Purpose: "the transport, log store and snapshot store for hashicorp/raft, and workarounds for " +
				"that library",
			Imports: "internal/certs",
			Tests:   "internal/nodeproc"},
		{Package: "node/internal/gossipio",
			Purpose: "memberlist's gossip over TLS",
			Imports: "internal/certs"},
		{Package: "node/internal/metrics",
			Purpose: "the [Prometheus metrics](../reference/metrics.md) of a node and its cluster",
			Imports: "core/budget fsm internal/direct internal/overview transport"},
		{Package: "node/internal/metricsdoc",
			Purpose: "generates the [metrics reference](../reference/metrics.md)",
			Imports: Any},
		{Package: "node/internal/page",
			Purpose: "the [web UI](../operations/monitoring.md)",
			Imports: "internal/keyname internal/look internal/overview",
			Tests:   "core/budget"},
		{Package: "internal/overview",
			Purpose: "a node's view of its cluster, as one JSON document",
			Imports: "core/budget internal/money internal/timetext"},
		{Package: "internal/backupschedule",
			Purpose: "[scheduled backups](../operations/backup.md#schedule-backups): timing, retention " +
				"and metrics"},
	}},
	{"Client", []Row{
		{Package: "client",
			Purpose: "limiters",
			Imports: "client/admin client/internal/amounts client/internal/assumed " +
				"client/internal/debts client/internal/denials client/internal/inside " +
				"client/internal/outage client/internal/pipeline client/internal/recent " +
				"client/internal/rpc client/internal/tentative core/budget internal/autonomy " +
				"internal/confirmed internal/cost internal/direct internal/hierarchy " +
				"internal/money internal/queuedepth internal/shadow internal/shadow/recorder " +
				"internal/shadow/shadowwire internal/spend internal/spend/spendwire " +
				"internal/spend/wallet internal/timetext lease sizing trace " +
				"transport/leasedv1 transport/wire",
			Tests: "budget client/clienttest client/internal/fake internal/admission"},
		{Package: "client/admin",
			Purpose: "administration of budgets, members and backups",
			Imports: "client/internal/rpc core/access core/backup core/budget internal/claims " +
				"internal/confirmed internal/timetext lease transport/leasedv1 transport/wire",
			Tests: "budget client/clienttest client/internal/machine"},
		{Package: "client/admin/restorecheck",
			Purpose: "restores a backup in memory, for `leased cluster verify`",
			Imports: "client/admin client/internal/machine lease"},
		{Package: "internal/cost",
			Purpose: "resolves a request's cost against a budget's limits and weights",
			Imports: "core/budget"},
		{Package: "internal/hierarchy",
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
			Imports: "client client/internal/inside client/internal/machine core/budget",
			Tests:   "budget client/admin client/internal/scenarios"},
		{Package: "client/internal/rpc",
			Purpose: "connections to the cluster: leader discovery, retries and streams",
			Imports: "client/internal/inside client/internal/outage core/budget internal/certs " +
				"internal/confirmed internal/direct lease transport/leasedv1 transport/wire",
			Tests: "client/internal/fake"},
		{Package: "client/internal/pipeline",
			Purpose: "sends one session's direct decisions in batches: serials, retries and refunds",
			Imports: "client/internal/inside client/internal/rpc core/budget internal/direct lease " +
				"trace transport/leasedv1 transport/wire"},
		{Package: "client/internal/recent",
			Purpose: "the latest direct decision of recent keys: cached denials, quotas and busy keys",
			Imports: "core/budget internal/direct"},
		{Package: "client/internal/amounts",
			Purpose: "the ids and the open limiters of the different amounts of a key",
			Imports: "core/budget"},
		{Package: "client/internal/tentative",
			Purpose: "the reservations of requests with several limits, which may yet be refunded"},
		{Package: "internal/spend/wallet",
			Purpose: "the client side of the spend ledger: reserves money and reports costs",
			Imports: "core/budget internal/money internal/queuedepth internal/spend lease"},
		{Package: "internal/spend/journal",
			Purpose: "keeps unreported spend on disk during an outage",
			Imports: "internal/spend internal/spend/wallet",
			Tests:   "client/admin client/clienttest core/budget"},
		{Package: "internal/shadow/recorder",
			Purpose: "collects and sends a client's shadow reports",
			Imports: "core/budget internal/cost internal/shadow"},
		{Package: "internal/shadow/summary",
			Purpose: "builds the report of `leased shadow`",
			Imports: "client/admin core/budget internal/hierarchy internal/impact internal/shadow"},
		{Package: "internal/confirmed",
			Purpose: "the changes that a client has made, which its next decision must see",
			Imports: "core/budget"},
		{Package: "client/internal/outage",
			Purpose: "detects an outage of the cluster once for each client, and probes for its end"},
		{Package: "client/internal/denials",
			Purpose: "the latest denial of each account, which holds during an outage",
			Imports: "core/budget internal/direct"},
		{Package: "client/internal/assumed",
			Purpose: "the configured budgets from which a client decides without the cluster",
			Imports: "core/budget transport/wire"},
		{Package: "client/internal/debts",
			Purpose: "the debts of a keyed limiter's evicted keys, and their repayment timer"},
		{Package: "client/internal/inside",
			Purpose: "gives `clienttest`, `metrics` and `tracing` access to a client's limiters",
			Imports: "core/budget lease"},
		{Package: "client/internal/machine",
			Purpose: "the state machine and the gRPC server in memory",
			Imports: "budget/zones core/access core/budget fsm internal/memnet lease transport"},
		{Package: "client/internal/fake",
			Purpose: "a fault-injecting proxy in front of `machine`, for the client's tests",
			Imports: "client/internal/machine core/budget fsm internal/memnet lease transport " +
				"transport/leasedv1 transport/wire"},
		{Package: "client/internal/scenarios",
			Purpose: "reservation scenarios that run against every coordinator",
			Imports: "client core/budget",
			Tests: "client/admin client/internal/fake client/internal/machine client/llm/dialect " +
				"core/access gateway internal/testcluster node spec/twin test/provider trace"},
	}},
	{"Front ends", []Row{
		{Package: "internal/accountkey",
			Purpose: "derives an account's key from a header, token, cookie, host or address",
			Imports: "core/budget"},
		{Package: "internal/keyname",
			Purpose: "lists the keys of a caller whom a person names by address, secret or descriptor",
			Imports: "internal/accountkey"},
		{Package: "internal/exemption",
			Purpose: "matches the networks, paths and methods to which no limit applies",
			Imports: "internal/accountkey"},
		{Package: "internal/overload",
			Purpose: "bounds the requests that block in the agent", Imports: "client"},
		{Package: "internal/admission",
			Purpose: "the [admission service](#admission-service)",
			Imports: "client client/admin core/access core/budget internal/accountkey " +
				"internal/admission/firsthit internal/admission/inline internal/claims " +
				"internal/confirmed internal/cost internal/errtext internal/hierarchy " +
				"internal/overload internal/queuedepth internal/shadow/recorder " +
				"internal/spend/wallet internal/timetext",
			Tests: "client/clienttest internal/admission/admissiontest internal/shadow/summary"},
		{Package: "internal/admission/firsthit",
			Purpose: "fixed windows that start at a key's first hit",
			Imports: "core/budget internal/accountkey"},
		{Package: "internal/admission/inline",
			Purpose: "the budgets of limits in requests, and their counts from before an upgrade",
			Imports: "client client/admin core/budget"},
		{Package: "internal/admission/admissiontest",
			Purpose: "the conformance suite for front ends",
			Imports: "client client/clienttest core/access core/budget internal/admission"},
		{Package: "internal/ratelimithttp",
			Purpose: "encodes a decision as an HTTP status, `RateLimit` headers and a problem document",
			Imports: "client core/budget internal/admission"},
		{Package: "internal/frontend/httpapi",
			Purpose: "the [HTTP API](../reference/http-api.md) and its OpenAPI document",
			Imports: "budget client client/llm/dialect core/budget internal/admission " +
				"internal/metering internal/queuedepth internal/ratelimithttp",
			Tests: "client/admin client/clienttest client/llm core/access " +
				"internal/admission/admissiontest"},
		{Package: "internal/frontend/forwardauth",
			Purpose: "[forward authentication](../integrations/proxies.md) for reverse proxies",
			Imports: "client client/middleware core/budget internal/admission internal/exemption " +
				"internal/ratelimithttp",
			Tests: "budget client/clienttest internal/admission/admissiontest"},
		{Package: "internal/frontend/grpcapi",
			Purpose: "the caller's token and the status codes of the gRPC front ends",
			Imports: "internal/admission"},
		{Package: "internal/frontend/ignored",
			Purpose: "reports the fields of files and requests that have no effect"},
		{Package: "internal/frontend/envoy/latecost",
			Purpose: "retries the costs that Envoy has reported after a response",
			Imports: "core/budget internal/admission"},
		{Package: "internal/frontend/envoy",
			Purpose: "[Envoy's rate limit service](../integrations/envoy.md): configuration files, " +
				"descriptor matching and " +
				"responses",
			Imports: "budget budget/spelling budget/yamlfile core/budget internal/accountkey " +
				"internal/admission internal/frontend/envoy/latecost " +
				"internal/frontend/grpcapi internal/frontend/ignored internal/overload",
			Tests: "client/clienttest internal/admission/admissiontest internal/shadow/summary"},
		{Package: "internal/frontend/throttlekit",
			Purpose: "[ThrottleKit's protocol](../integrations/throttlekit.md) and policy files",
			Imports: "budget budget/yamlfile internal/admission internal/frontend/grpcapi " +
				"internal/frontend/ignored internal/frontend/throttlekit/throttlekitv1 " +
				"internal/ratelimithttp",
			Tests: "client/clienttest internal/admission/admissiontest internal/overload"},
		{Package: "internal/frontend/throttlekit/throttlekitv1",
			Purpose: "ThrottleKit's protobuf definitions and generated code"},
		{Package: "client/middleware",
			Purpose: "[HTTP and gRPC middleware](../integrations/go.md) for Go servers and clients",
			Imports: "client core/budget internal/accountkey internal/admission internal/exemption " +
				"internal/frontend/grpcapi internal/ratelimithttp",
			Tests: "budget client/clienttest internal/admission/admissiontest"},
		{Package: "internal/keylookup",
			Purpose: "finds the accounts of a [named caller](../guides/keys.md#name-a-caller) in the " +
				"cluster",
			Imports: "client/admin core/budget internal/accountkey internal/admission/inline " +
				"internal/keyname"},
		{Package: "internal/configsync",
			Purpose: "keeps the cluster's budgets in line with an [agent's files](../integrations/agent.md)",
			Imports: "budget client/admin core/budget fsm internal/admission internal/claims " +
				"internal/keylookup internal/plan"},
		{Package: "internal/localagent",
			Purpose: "starts, finds and stops a user's [local agent](../integrations/agent.md)",
			Imports: "core/budget fsm node"},
		{Package: "internal/agent",
			Purpose: "the [agent](../integrations/agent.md): serves the front ends, with TLS, health " +
				"checks and metrics",
			Imports: "budget client client/metrics internal/admission internal/browserguard " +
				"internal/configsync internal/daemon internal/frontend/envoy " +
				"internal/frontend/forwardauth internal/frontend/httpapi " +
				"internal/frontend/ignored internal/frontend/throttlekit " +
				"internal/frontend/throttlekit/throttlekitv1 internal/keycsv " +
				"internal/keylookup internal/overload internal/ratelimithttp",
			Tests: "client/admin client/clienttest core/access core/budget internal/admission/inline " +
				"internal/certs internal/claims internal/plan internal/testcluster"},
	}},
	{"LLM traffic", []Row{
		{Package: "client/llm",
			Purpose: "rate limiting for [LLM SDK requests](../llm/go-sdks.md)",
			Imports: "client client/admin client/llm/dialect core/budget internal/metering internal/prices",
			Tests: "client/clienttest client/internal/fake fsm internal/impact internal/queuedepth " +
				"internal/shadow/summary test/provider transport/leasedv1 transport/wire"},
		{Package: "client/llm/dialect",
			Purpose: "interprets the requests, responses and rate limit errors of LLM providers",
			Imports: "budget/yamlfile client/llm/internal/jsonscan"},
		{Package: "client/llm/tokens",
			Purpose: "counts tokens with a built-in tokenizer"},
		{Package: "client/llm/internal/jsonscan",
			Purpose: "a streaming JSON scanner for large request and response bodies"},
		{Package: "internal/metering",
			Purpose: "estimates, admits and settles LLM requests, for `client/llm` and the gateway",
			Imports: "client client/admin client/llm/dialect core/budget internal/admission " +
				"internal/httpbody internal/metering/deferred internal/money internal/prices " +
				"internal/queuedepth internal/shadow/recorder internal/spend " +
				"internal/spend/wallet internal/timetext internal/websocket",
			Tests: "client/clienttest"},
		{Package: "internal/metering/deferred",
			Purpose: "keeps batch jobs and background responses reserved until they end",
			Imports: "client client/llm/dialect core/budget internal/admission internal/httpbody " +
				"internal/metering/batchfile internal/shadow/recorder internal/spend internal/spend/wallet",
			Tests: "client/clienttest test/provider"},
		{Package: "internal/metering/batchfile",
			Purpose: "parses the requests and results of batch jobs as a stream",
			Imports: "client/llm/dialect"},
		{Package: "internal/httpbody",
			Purpose: "inspects an HTTP body without consuming it"},
		{Package: "internal/websocket",
			Purpose: "finds message boundaries in a WebSocket stream without modifying it"},
		{Package: "gateway",
			Purpose: "the [LLM gateway](../llm/gateway.md), a rate-limiting reverse proxy",
			Imports: "client client/llm client/llm/dialect core/budget internal/accountkey " +
				"internal/admission internal/browserguard internal/hierarchy internal/httpbody " +
				"internal/metering internal/money internal/objects internal/prices " +
				"internal/spendwatch internal/virtualkey internal/wildcard",
			Tests: Any},
		{Package: "internal/gatewayconfig",
			Purpose: "reads and validates the gateway's [configuration file](../llm/configuration.md)",
			Imports: "budget budget/yamlfile client/llm/dialect gateway internal/prices"},
		{Package: "internal/objects",
			Purpose: "binds [stored objects](../llm/teams-and-spend.md#stored-objects) to a team and a " +
				"deployment",
			Imports: "client/admin client/llm/dialect core/access internal/httpbody " +
				"internal/virtualkey internal/websocket",
			Tests: "client/clienttest"},
		{Package: "internal/virtualkey",
			Purpose: "a gateway's copy of the cluster's [virtual keys](../llm/teams-and-spend.md)",
			Imports: "client/admin core/access internal/wildcard",
			Tests:   "budget client internal/testcluster"},
		{Package: "internal/prices",
			Purpose: "reads [price files](../reference/llm-billing.md), and converts LLM usage to money",
			Imports: "budget budget/yamlfile client/llm/dialect core/budget internal/wildcard"},
		{Package: "internal/prices/importer",
			Purpose: "converts the price lists of LiteLLM and models.dev to a price file",
			Imports: "internal/prices"},
		{Package: "internal/spendwatch",
			Purpose: "[a key's own spend, and spend alerts](../llm/teams-and-spend.md)",
			Imports: "client/admin core/budget internal/money"},
		{Package: "internal/wildcard",
			Purpose: "matches model names against patterns"},
	}},
	{"Configuration", []Row{
		{Package: "budget",
			Purpose: "the public API of `core/budget`, and budget files",
			Imports: "budget/yamlfile core/budget"},
		{Package: "budget/yamlfile",
			Purpose: "YAML parsing: text encodings, size limits, and errors with position and cause",
			Imports: "budget/spelling core/budget internal/errtext"},
		{Package: "budget/spelling",
			Purpose: "suggests a known name for a misspelled one"},
		{Package: "budget/zones",
			Purpose: "the embedded time zone database, for code that proposes budgets",
			Imports: "budget/spelling core/budget"},
		{Package: "internal/plan",
			Purpose: "compares budget files with a cluster, applies the changes, and " +
				"[exports](../guides/gitops.md) " +
				"budgets",
			Imports: "budget budget/spelling budget/zones client/admin core/budget fsm internal/money " +
				"internal/timetext",
			Tests: "internal/testcluster"},
		{Package: "internal/keycsv",
			Purpose: "reads and writes [key settings as CSV](../guides/keys.md#import-keys-from-csv)",
			Imports: "budget budget/spelling budget/yamlfile core/budget internal/money internal/textfile"},
		{Package: "internal/textfile",
			Purpose: "detects file types, text encodings, line endings and summary rows"},
		{Package: "internal/trafficlog",
			Purpose: "reads [access logs](../reference/log-formats.md) as records in time order",
			Imports: "internal/textfile"},
		{Package: "internal/replay",
			Purpose: "[applies budgets to a log](../guides/try-a-limit.md), in virtual time",
			Imports: "budget budget/zones core/budget internal/accountkey internal/admission/firsthit " +
				"internal/direct internal/impact internal/money internal/trafficlog",
			Tests: "client client/admin internal/admission internal/cputime internal/testcluster"},
		{Package: "internal/certs",
			Purpose: "certificates, certificate files and TLS handshakes"},
	}},
	{"Command", []Row{
		{Package: "cmd/leased",
			Purpose: "`main` and the command tree",
			Imports: "cmd/leased/internal/accesscmd cmd/leased/internal/budgetcmd " +
				"cmd/leased/internal/cli cmd/leased/internal/clustercmd " +
				"cmd/leased/internal/servecmd cmd/leased/internal/toolcmd internal/daemon",
			Tests: Any},
		{Package: "cmd/leased/internal/cli",
			Purpose: "runs a command line; exit codes, and the flags and output formats that command " +
				"groups share",
			Imports: "budget budget/spelling client client/admin cmd/leased/internal/display " +
				"core/budget internal/certs internal/daemon internal/keycsv",
			Tests: "cmd/leased/internal/clitest internal/testcluster"},
		{Package: "cmd/leased/internal/clitest",
			Purpose: "runs commands in tests, against an in-memory cluster",
			Imports: "client cmd/leased/internal/cli internal/testcluster"},
		{Package: "cmd/leased/internal/servecmd",
			Purpose: "`leased serve`, `agent`, `throttlekit` and `gateway`: turns flags and files into a " +
				"daemon configuration",
			Imports: "budget budget/spelling client client/admin client/llm client/llm/dialect " +
				"client/llm/tokens client/metrics cmd/leased/internal/cli " +
				"cmd/leased/internal/display cmd/leased/internal/doctor gateway " +
				"internal/admission internal/agent internal/browserguard internal/certs " +
				"internal/daemon internal/frontend/throttlekit internal/gatewayconfig " +
				"internal/keycsv internal/localagent internal/plan internal/prices/importer " +
				"internal/spend/journal internal/spend/wallet lease node trace",
			Tests: "client/tracing cmd/leased/internal/accesscmd cmd/leased/internal/budgetcmd " +
				"cmd/leased/internal/clitest internal/frontend/envoy " +
				"internal/frontend/throttlekit/throttlekitv1 internal/testcluster test/provider " +
				"transport/leasedv1"},
		{Package: "cmd/leased/internal/budgetcmd",
			Purpose: "the commands `budget`, `key`, `usage`, `replay`, `shadow`, `reserve` and `settle`",
			Imports: "budget budget/spelling budget/zones client client/admin " +
				"cmd/leased/internal/cli cmd/leased/internal/display " +
				"cmd/leased/internal/impactview core/budget fsm internal/accountkey internal/errtext " +
				"internal/hierarchy internal/impact internal/keycsv internal/keylookup " +
				"internal/keyname internal/money internal/plan internal/replay " +
				"internal/shadow/summary internal/timetext internal/trafficlog transport/wire",
			Tests: "cmd/leased/internal/clitest core/access internal/overview internal/testcluster " +
				"lease transport transport/leasedv1"},
		{Package: "cmd/leased/internal/accesscmd",
			Purpose: "the commands `access`, `audit`, `cert` and `gateway key`",
			Imports: "budget budget/spelling client client/admin cmd/leased/accessfile " +
				"cmd/leased/internal/cli cmd/leased/internal/display core/access core/budget fsm " +
				"internal/certs transport/wire",
			Tests: "cmd/leased/internal/budgetcmd cmd/leased/internal/clitest " +
				"cmd/leased/internal/clustercmd internal/testcluster node transport/leasedv1"},
		{Package: "cmd/leased/internal/clustercmd",
			Purpose: "`leased cluster`, `status`, `top` and `doctor`, and the backup files",
			Imports: "client client/admin client/admin/restorecheck client/llm/dialect " +
				"cmd/leased/internal/cli cmd/leased/internal/display cmd/leased/internal/doctor " +
				"cmd/leased/internal/nodestatus cmd/leased/internal/top core/backup core/budget " +
				"fsm internal/backupschedule internal/daemon internal/money internal/overview " +
				"internal/plan internal/timetext node",
			Tests: "cmd/leased/internal/accesscmd cmd/leased/internal/budgetcmd " +
				"cmd/leased/internal/clitest internal/testcluster"},
		{Package: "cmd/leased/internal/toolcmd",
			Purpose: "the commands `demo`, `bench` and `trace`",
			Imports: "client cmd/leased/bench cmd/leased/demo cmd/leased/internal/cli " +
				"cmd/leased/internal/display spec/twin spec/twin/timeline trace",
			Tests: "cmd/leased/internal/budgetcmd cmd/leased/internal/clitest " +
				"cmd/leased/internal/clustercmd fsm internal/testcluster node"},
		{Package: "cmd/leased/internal/impactview",
			Purpose: "prints an impact report as a table, as JSON or as an HTML page",
			Imports: "cmd/leased/internal/cli cmd/leased/internal/display core/budget internal/impact " +
				"internal/money"},
		{Package: "cmd/leased/internal/display",
			Purpose: "escapes text for terminals, and prints tables"},
		{Package: "cmd/leased/internal/nodestatus",
			Purpose: "queries the status of every node",
			Imports: "client/admin cmd/leased/internal/display internal/overview internal/timetext"},
		{Package: "cmd/leased/internal/doctor",
			Purpose: "the checks of `leased doctor`, and their report",
			Imports: "client/admin cmd/leased/internal/cli cmd/leased/internal/display " +
				"cmd/leased/internal/nodestatus core/budget internal/certs internal/money " +
				"internal/overview internal/timetext node",
			Tests: "client internal/testcluster"},
		{Package: "cmd/leased/internal/top",
			Purpose: "the view of `leased top`",
			Imports: "client/admin cmd/leased/internal/display cmd/leased/internal/nodestatus " +
				"internal/money internal/overview internal/timetext"},
		{Package: "cmd/leased/accessfile",
			Purpose: "reads [access control](../operations/access-and-audit.md) files",
			Imports: "budget/yamlfile core/access"},
		{Package: "cmd/leased/demo",
			Purpose: "`leased demo`: a cluster, a fleet, a failover and a trace check in one process",
			Imports: "budget client core/budget internal/trafficlog node spec/twin trace",
			Tests:   "internal/testcluster"},
		{Package: "cmd/leased/bench",
			Purpose: "`leased bench`: an open-loop load generator",
			Imports: "client cmd/leased/demo core/budget internal/nodeproc spec/twin trace",
			Tests:   "client/admin internal/testcluster"},
		{Package: "internal/daemon",
			Purpose: "the [process runtime](#process-runtime)",
			Imports: "client node",
			Tests:   "budget internal/testcluster"},
	}},
	{"Specification", []Row{
		{Package: "spec/twin",
			Purpose: "the trace checker; it shares no code with what it checks",
			Imports: "spec/twin/calendar spec/twin/internal/legacy trace"},
		{Package: "spec/twin/calendar",
			Purpose: "the trace checker's own calendar arithmetic"},
		{Package: "spec/twin/timeline",
			Purpose: "renders a checked trace as an HTML page",
			Imports: "internal/directleases internal/look internal/timetext spec/twin trace"},
		{Package: "spec/twin/explore",
			Purpose: "the TLA+ models in Go, and a model checker"},
		{Package: "spec/twin/refine",
			Purpose: "deprecated names for parts of `spec/twin`",
			Imports: "spec/twin spec/twin/internal/legacy trace"},
		{Package: "spec/twin/internal/legacy",
			Purpose: "the hooks that `refine` uses in the trace checker",
			Imports: "trace"},
		{Package: "internal/directleases",
			Purpose: "rewrites the trace events of direct decisions as those of leases, for reports",
			Imports: "trace"},
		{Package: "internal/look",
			Purpose: "the shared style of the HTML pages"},
	}},
	{"Tests and examples", []Row{
		{Package: "examples/...",
			Purpose: "example programs, which import only what a user may",
			Imports: "client client/middleware trace"},
		{Package: "internal/testcluster",
			Purpose: "clusters for tests: in memory, on loopback sockets, or as subprocesses",
			Imports: "client client/admin core/budget internal/certs internal/memnet " +
				"internal/nodeproc node"},
		{Package: "internal/memnet",
			Purpose: "in-memory listeners and connections"},
		{Package: "internal/nodeproc",
			Purpose: "runs `leased serve` as a child process, and reserves ports"},
		{Package: "internal/certs/certstest",
			Purpose: "generates certificates for tests",
			Imports: "internal/certs"},
		{Package: "internal/testseed",
			Purpose: "the seed of randomized tests"},
		{Package: "internal/cputime",
			Purpose: "the CPU time that a process has used"},
		{Package: "test/provider/...",
			Purpose: "a fake LLM provider with its own rate limits; it shares no code with its callers",
			Imports: "test/provider"},
		{Package: "test/jepsen-lite/...",
			Purpose: "[fault injection](verification.md), mutation testing and their checkers",
			Imports: Any},
		{Package: "test/model",
			Purpose: "the [cross-feature model test](testing.md)",
			Imports: Any},
		{Package: "test/efficiency",
			Purpose: "the [efficiency sweep](performance.md): leased beside an exact central counter",
			Imports: Any},
		{Package: "test/regions",
			Purpose: "[remote regions](performance.md#regions) behind slow and cut links, in virtual time",
			Imports: Any},
		{Package: "test/compat/...",
			Purpose: "[compatibility](../operations/upgrade.md) with the APIs and data of earlier releases",
			Imports: Any},
		{Package: "test/verdicts",
			Purpose: "every verdict in every method, counter, metric and observer",
			Imports: Any},
		{Package: "test/frontends",
			Purpose: "the agent's front ends, also behind real reverse proxies",
			Imports: Any},
		{Package: "test/llm",
			Purpose: "a fleet that calls the fake provider",
			Imports: Any},
		{Package: "test/spend",
			Purpose: "a simulation that compares recorded spend with the fake provider's bill",
			Imports: Any},
		{Package: "test/sdks/...",
			Purpose: "real LLM SDKs for Go, in a separate module",
			Imports: Any},
		{Package: "test/callers",
			Purpose: "real LLM SDKs for Node and Python",
			Imports: Any},
		{Package: "test/outages",
			Purpose: "the table of [outage scenarios](../operations/outages.md), through every front end " +
				"and library",
			Imports: Any},
		{Package: "test/sdkclients",
			Purpose: "one table of scenarios for the [Python](../integrations/python.md) and " +
				"[TypeScript](../integrations/typescript.md) " +
				"clients",
			Imports: Any},
		{Package: "test/abuse",
			Purpose: "misbehaving clients that run beside a well-behaved one",
			Imports: Any},
		{Package: "test/reference/...",
			Purpose: "generates the API reference, the budget file schema and the algorithm charts",
			Imports: Any},
		{Package: "test/tutorial",
			Purpose: "runs the tutorials"},
		{Package: "test/helm",
			Purpose: "the [Helm chart](../operations/kubernetes.md), as processes and on an API server",
			Imports: Any},
		{Package: "tools/image",
			Purpose: "writes the container image without Docker, in a separate module"},
		{Package: "test/release",
			Purpose: "the release archives and the Debian package"},
		{Package: "test/architecture",
			Purpose: "this table, and the test that enforces it"},
		{Package: "docs",
			Purpose: "checks the links and code samples of the manual"},
		{Package: "bench/...",
			Purpose: "runs and reports the [benchmarks](benchmarks.md)",
			Imports: "bench/gotest"},
		{Package: "bench/peers/...",
			Purpose: "benchmarks of other systems, in separate modules",
			Imports: Any},
	}},
}
