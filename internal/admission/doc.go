// Package admission is the service that all front ends call. A front end decodes a request into a
// Request and encodes the Decision. The service authorizes the caller, finds the limiter and
// decides, so the guarantee of package client holds through every front end.
//
//	Check    decides within one round trip, and charges the cost if it is admitted
//	Peek     reports what Check would decide, and charges nothing
//	Wait     is Check, but waits for credits
//	Reserve  charges an estimate and returns a handle, for Settle or Release
//	Acquire  takes slots of a concurrency limit and returns a handle, for Renew and Release
//
// A front end that keeps its reservations in its own process, as the LLM gateway does, needs no
// handles and uses an Account.
//
// # Authorization
//
// The cluster sees only the service's client, so the service authorizes each Caller itself, with a
// copy of the cluster's access control policy. Reading the policy requires the operate permission.
// The copy is refreshed every PolicyInterval, which bounds the delay of a revocation. During an
// outage the copy stays in use for Config.MaxPolicyAge; after that, every caller but Self gets
// Unavailable.
//
// The cluster's quotas per program, and sharing by client, count all callers as one program. To
// share a budget between callers, a front end passes the label "client".
//
// Package admissiontest has the conformance suite for front ends.
package admission
