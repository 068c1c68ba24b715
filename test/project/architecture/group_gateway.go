package architecture

var gatewayRows = []Row{
	{Package: "internal/llm/journal",
		Purpose: "keeps unreported spend on disk during an outage",
		Imports: "internal/cluster/spend internal/limiter/wallet",
		Tests:   "client/admin client/clienttest core/budget"},
	{Package: "client/llm",
		Purpose: "rate limiting for LLM SDK requests",
		Imports: "client client/admin client/llm/dialect core/budget internal/llm/metering " +
			"internal/llm/prices",
		Tests: "client/clienttest client/internal/fake fsm internal/cluster/impact " +
			"internal/cluster/queuedepth internal/ops/summary test/provider transport/leasedv1 " +
			"transport/wire"},
	{Package: "client/llm/dialect",
		Purpose: "interprets the requests, responses and rate limit errors of LLM providers",
		Imports: "budget/yamlfile client/llm/internal/jsonscan",
		Tests:   "client/llm/tokens"},
	{Package: "client/llm/tokens",
		Purpose: "counts tokens with a built-in tokenizer"},
	{Package: "client/llm/internal/jsonscan",
		Purpose: "a streaming JSON scanner for large request and response bodies"},
	{Package: "internal/llm/metering",
		Purpose: "estimates, admits and settles LLM requests, for `client/llm` and the gateway",
		Imports: "client client/admin client/llm/dialect core/budget internal/admission " +
			"internal/base/money internal/base/timetext internal/cluster/limitname " +
			"internal/cluster/queuedepth internal/cluster/spend internal/limiter/cost " +
			"internal/limiter/recorder internal/limiter/wallet internal/llm/httpbody " +
			"internal/llm/metering/deferred internal/llm/prices internal/llm/websocket",
		Tests: "client/clienttest"},
	{Package: "internal/llm/metering/deferred",
		Purpose: "keeps batch jobs and background responses reserved until they end",
		Imports: "client client/llm/dialect core/budget internal/admission internal/cluster/spend " +
			"internal/limiter/recorder internal/limiter/verdict internal/limiter/wallet " +
			"internal/llm/httpbody internal/llm/metering/batchfile",
		Tests: "client/clienttest test/provider"},
	{Package: "internal/llm/metering/batchfile",
		Purpose: "parses the requests and results of batch jobs as a stream",
		Imports: "client/llm/dialect"},
	{Package: "internal/llm/httpbody",
		Purpose: "inspects an HTTP body without consuming it"},
	{Package: "internal/llm/websocket",
		Purpose: "finds message boundaries in a WebSocket stream without modifying it"},
	{Package: "gateway",
		Purpose: "the LLM gateway, a rate-limiting reverse proxy",
		Imports: "client client/llm client/llm/dialect core/budget internal/admission " +
			"internal/admission/authz internal/base/browserguard internal/base/money " +
			"internal/cluster/accountkey internal/limiter/hierarchy internal/llm/httpbody " +
			"internal/llm/metering internal/llm/metering/batchfile internal/llm/objects " +
			"internal/llm/prices internal/llm/spendwatch internal/llm/virtualkey " +
			"internal/llm/wildcard",
		Tests: Any},
	{Package: "internal/llm/gatewayconfig",
		Purpose: "reads and validates the gateway's configuration file",
		Imports: "budget budget/yamlfile client/llm/dialect gateway internal/llm/prices"},
	{Package: "internal/llm/objects",
		Purpose: "binds stored objects to a team and a " +
			"deployment",
		Imports: "client/admin client/llm/dialect core/access internal/llm/httpbody " +
			"internal/llm/virtualkey internal/llm/websocket internal/llm/wildcard",
		Tests: "client/clienttest"},
	{Package: "internal/llm/virtualkey",
		Purpose: "a gateway's copy of the cluster's virtual keys",
		Imports: "client/admin core/access internal/llm/wildcard",
		Tests:   "budget client internal/testing/testcluster"},
	{Package: "internal/llm/prices",
		Purpose: "reads price files, and converts LLM usage to money",
		Imports: "budget budget/yamlfile client/llm/dialect core/budget internal/llm/wildcard"},
	{Package: "internal/llm/prices/importer",
		Purpose: "converts the price lists of LiteLLM and models.dev to a price file",
		Imports: "internal/llm/prices"},
	{Package: "internal/llm/spendwatch",
		Purpose: "a key's own spend, and spend alerts",
		Imports: "client/admin core/budget internal/base/money"},
	{Package: "internal/llm/wildcard",
		Purpose: "matches model names against patterns"},
}
