package main

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/leased-io/leased/internal/certs"
	"github.com/leased-io/leased/internal/overview"
)

// conditions returns what a node reports about itself. Earlier releases have only warnings, all of
// which are about TLS.
func (p patient) conditions() (all []overview.Condition) {
	if p.shown != nil && p.shown.Conditions != nil {
		return p.shown.Conditions
	}
	for _, warning := range p.Warnings {
		message, action, split := strings.Cut(warning, ": ")
		if !split {
			action = "see docs/tls.md"
		}
		all = append(all, overview.Condition{Check: "tls", Message: message, Action: action})
	}
	return all
}

func isCritical(c overview.Condition) bool { return c.Summary() != "" }

// reported returns the nodes' conditions that belong to a check, as findings.
func reported(patients []patient, name string) (checks []check) {
	// Once a node is known to have diverged, the others' mismatches with it add nothing.
	explained := slices.ContainsFunc(patients, func(p patient) bool {
		return overview.Has(p.conditions(), overview.ReplicaDiverged)
	})
	for _, p := range patients {
		for _, c := range p.conditions() {
			if c.Check == name && (!explained || c.Type != overview.DigestMismatch) {
				checks = append(checks, found(name, p.Node, c.Message, c.Action))
			}
		}
	}
	return checks
}

// checkReplicas reports the nodes' own comparisons of digests. It also compares the digests of
// nodes that happen to be at the same index, which covers earlier releases and nodes that cannot
// reach each other.
func checkReplicas(patients []patient) []check {
	if checks := reported(patients, "replicas"); len(checks) > 0 {
		return checks
	}
	for i, a := range patients {
		for _, b := range patients[:i] {
			if a.Digest != "" && b.Digest != "" && a.State != stateRemoved && b.State != stateRemoved &&
				a.ClusterID == b.ClusterID && a.Applied == b.Applied && a.Digest != b.Digest {
				return []check{found("replicas", "", fmt.Sprintf(
					"%s and %s have different digests at log index %d", b.Node, a.Node, a.Applied),
					"replace the node that differs from the majority in 'leased status' (docs/failures.md)")}
			}
		}
	}
	return []check{well("replicas", "no digests differ")}
}

func checkFreeSpace(patients []patient) []check {
	if checks := reported(patients, "space"); len(checks) > 0 {
		return checks
	}
	return []check{well("space", "no node reports a nearly full disk")}
}

// checkTLS reports the nodes' conditions, and looks at the certificates of this command.
func checkTLS(patients []patient, dir string) []check {
	checks := reported(patients, "tls")
	if dir != "" {
		if store, err := certs.Open(dir, false, slog.New(slog.DiscardHandler)); err == nil {
			if warning := store.Warning(); warning != "" {
				text, fix, _ := strings.Cut(warning, ": ")
				checks = append(checks, found("tls", "", text, fix))
			}
		}
	}
	if len(checks) == 0 {
		return []check{well("tls",
			"no certificate expires soon, and no plaintext traffic leaves a machine")}
	}
	return checks
}
