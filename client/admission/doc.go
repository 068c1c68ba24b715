// Package admission is the service that all front ends call. A front end decodes a request into a
// Request and encodes the Decision. The service authorizes the caller, finds the limiter and
// decides, so the guarantee of package client holds through every front end.
//
//	Check    decides within one round trip, and charges the cost if it is admitted
//	Peek     reports what Check would decide, and charges nothing
//	Wait     is Check, but waits for credits
//	Take     charges as much of a cost as is left
//	Enter    is Wait, and holds a slot while the caller works if the budget has slots
//	CheckAll and EnterAll are Check and Enter for several limits, all or nothing
//	Reserve  charges an estimate and returns a handle, for Settle or Release
//	Acquire  takes slots of a concurrency limit and returns a handle, for Renew and Release
//	Hold     keeps the slots of a handle while its caller is connected
//	Status   reports every limit of an account, and its queue depth
//
// A front end that keeps its reservations in its own process, as the LLM gateway does, needs no
// handles and uses an Account.
//
// # Authorization
//
// The service authorizes each caller itself, with package authz.
//
// The cluster's quotas per program, and sharing by client, count all callers as one program. To
// share a budget between callers, a front end passes the label "client".
//
// Package admissiontest has the conformance suite for front ends.
//
// The Go API of this package may change in any release.
package admission
