package architecture

var admissionRows = []Row{
	{Package: "internal/admission/exemption",
		Purpose: "matches the networks, paths and methods to which no limit applies",
		Imports: "internal/cluster/accountkey"},
	{Package: "internal/admission/overload",
		Purpose: "bounds the requests that block in the agent",
		Imports: "client"},
	{Package: "internal/admission",
		Purpose: "the admission service",
		Imports: "client client/admin core/access core/budget internal/admission/authz " +
			"internal/admission/errs internal/admission/firsthit internal/admission/inline " +
			"internal/admission/overload internal/cluster/accountkey internal/cluster/blocks " +
			"internal/cluster/certs internal/cluster/claims internal/cluster/errtext " +
			"internal/cluster/queuedepth " +
			"internal/cluster/ownership internal/cluster/shadow internal/limiter/confirmed " +
			"internal/limiter/cost internal/limiter/hierarchy internal/limiter/recorder " +
			"internal/limiter/verdict internal/limiter/wallet transport/wire",
		Tests: "client/clienttest internal/admission/admissiontest internal/ops/summary " +
			"transport/leasedv1"},
	{Package: "internal/admission/authz",
		Purpose: "authenticates and authorizes the service's callers, with a cache of the access " +
			"control policy",
		Imports: "client core/access core/budget internal/admission/errs internal/base/timetext " +
			"internal/cluster/certs"},
	{Package: "internal/admission/errs",
		Purpose: "the errors that the service and `authz` share",
		Imports: "client"},
	{Package: "internal/admission/firsthit",
		Purpose: "upgrades first-hit windows from their emulation in older clusters",
		Imports: "client client/admin core/budget internal/admission/errs " +
			"internal/admission/inline internal/cluster/accountkey"},
	{Package: "internal/admission/inline",
		Purpose: "the budgets of limits in requests, and their counts from before an upgrade",
		Imports: "client client/admin core/budget"},
	{Package: "internal/admission/admissiontest",
		Purpose: "the conformance suite for front ends",
		Imports: "client client/clienttest core/access core/budget internal/admission " +
			"internal/admission/authz"},
	{Package: "internal/admission/ratelimithttp",
		Purpose: "encodes a decision as an HTTP status, `RateLimit` headers and a problem document",
		Imports: "client core/budget internal/admission internal/admission/authz " +
			"internal/cluster/errtext"},
	{Package: "internal/admission/grpcapi",
		Purpose: "the caller's token and the status codes of the gRPC front ends",
		Imports: "internal/admission internal/admission/authz"},
	{Package: "client/middleware",
		Purpose: "HTTP and gRPC middleware for Go servers and clients",
		Imports: "client core/budget internal/admission internal/admission/authz " +
			"internal/admission/exemption internal/admission/grpcapi " +
			"internal/admission/ratelimithttp internal/cluster/accountkey",
		Tests: "budget client/clienttest internal/admission/admissiontest"},
}
