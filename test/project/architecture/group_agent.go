package architecture

var agentRows = []Row{
	{Package: "internal/agent/httpapi",
		Purpose: "the HTTP API and its OpenAPI document",
		Imports: "budget budget/yamlfile client client/llm/dialect core/budget internal/admission " +
			"internal/admission/authz internal/admission/errs internal/admission/overload " +
			"internal/admission/ratelimithttp " +
			"internal/cluster/queuedepth internal/limiter/cost internal/llm/metering",
		Tests: "client/admin client/clienttest client/llm core/access " +
			"internal/admission/admissiontest internal/admission/grpcapi " +
			"internal/cluster/accountkey"},
	{Package: "internal/agent/forwardauth",
		Purpose: "forward authentication for reverse proxies",
		Imports: "client client/middleware core/budget internal/admission internal/admission/authz " +
			"internal/admission/exemption internal/admission/ratelimithttp internal/cluster/accountkey",
		Tests: "budget client/clienttest internal/admission/admissiontest"},
	{Package: "internal/agent/ignored",
		Purpose: "reports the fields of files and requests that have no effect"},
	{Package: "internal/agent/envoy/latecost",
		Purpose: "retries the costs that Envoy has reported after a response",
		Imports: "core/budget internal/admission internal/admission/authz"},
	{Package: "internal/agent/envoy",
		Purpose: "Envoy's rate limit service: configuration files, " +
			"descriptor matching and responses",
		Imports: "budget budget/spelling budget/yamlfile core/budget internal/admission " +
			"internal/admission/authz internal/admission/grpcapi internal/admission/overload " +
			"internal/agent/envoy/latecost internal/agent/ignored internal/cluster/accountkey",
		Tests: "client/clienttest internal/admission/admissiontest internal/cluster/keyname " +
			"internal/ops/summary"},
	{Package: "internal/agent/throttlekit",
		Purpose: "ThrottleKit's protocol and policy files",
		Imports: "budget budget/yamlfile internal/admission internal/admission/authz " +
			"internal/admission/grpcapi internal/admission/ratelimithttp internal/agent/ignored " +
			"internal/agent/throttlekit/throttlekitv1",
		Tests: "client/clienttest internal/admission/admissiontest internal/admission/overload"},
	{Package: "internal/agent/throttlekit/throttlekitv1",
		Purpose: "ThrottleKit's protobuf definitions and generated code"},
	{Package: "internal/agent/configsync",
		Purpose: "keeps the cluster's budgets in line with an agent's " +
			"files",
		Imports: "budget client/admin core/budget fsm internal/admission internal/cluster/claims " +
			"internal/cluster/ownership internal/ops/keylookup internal/ops/plan"},
	{Package: "internal/agent/localagent",
		Purpose: "starts, finds and stops a user's local agent",
		Imports: "fsm node"},
	{Package: "internal/agent",
		Purpose: "the agent: serves the front ends, with TLS, health " +
			"checks and metrics",
		Imports: "budget client client/metrics internal/admission internal/admission/authz " +
			"internal/admission/errs internal/admission/overload internal/admission/ratelimithttp " +
			"internal/agent/configsync internal/agent/envoy internal/agent/forwardauth " +
			"internal/agent/httpapi internal/agent/ignored internal/agent/throttlekit " +
			"internal/agent/throttlekit/throttlekitv1 internal/base/browserguard " +
			"internal/ops/daemon internal/ops/keycsv",
		Tests: "client/admin client/clienttest core/access core/budget internal/admission/inline " +
			"internal/cluster/certs internal/cluster/claims internal/ops/plan " +
			"internal/testing/testcluster"},
}
