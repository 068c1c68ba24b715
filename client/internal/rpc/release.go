package rpc

import (
	"slices"

	"github.com/leased-io/leased/transport/leasedv1"
)

// oldestRelease is the oldest release whose clusters this client supports.
const oldestRelease = "0.5.0"

// ErrOldCluster is returned for a cluster that is older than oldestRelease.
var ErrOldCluster = &Refusal{Err: ErrUnsupported, Message: "this client needs cluster version 9: " +
	"every node must run leased " + oldestRelease + " or later, and be reachable. Stop all " +
	"nodes of an older cluster to upgrade it, and use its own release's commands until then"}

// checkRelease returns ErrOldCluster if a response shows that the cluster is too old.
// Such a cluster ignores fields that the client relies on. The protocol has no handshake, but these
// responses have a field that every supported cluster sets. A node's status is never refused, so
// that an operator can see the versions.
func checkRelease(response any) error {
	isOld := false
	switch r := response.(type) {
	case *leasedv1.OpenSessionsResponse:
		isOld = slices.ContainsFunc(r.GetResults(), func(r *leasedv1.OpenSessionResult) bool {
			return r.GetResponse() != nil && !r.GetResponse().GetDirect()
		})
	case *leasedv1.CheckChangesResponse:
		isOld = !r.GetHasSources()
	case *leasedv1.ReportClaimsResponse:
		isOld = !r.GetHasSources()
	case *leasedv1.GetKeyResponse:
		isOld = r.GetEffective() == nil
	}
	if isOld {
		return ErrOldCluster
	}
	return nil
}
