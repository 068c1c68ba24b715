package metrics

import "github.com/leased-io/leased/internal/overview"

// tellHealth emits the gauges of a node's health. Every condition has a series, also while it is 0.
func tellHealth(tell func(name, help string, value float64, labels ...string), l Look) {
	for _, t := range overview.ConditionTypes() {
		tell("health_condition", "Whether this node has the health condition (1) or not (0).",
			one(overview.Has(l.Conditions, t)), "condition", string(t))
	}
	tell("digest_verified_index", "Latest log index at which this node's state digest matched a "+
		"majority's.",
		float64(l.Verified))
	tell("disk_stall_seconds", "How long the oldest unfinished disk write has been pending.",
		l.DiskStall.Seconds())
	if l.Free >= 0 {
		tell("disk_free_bytes", "Free disk space available to the data directory.", float64(l.Free))
	}
	if !l.CertificateExpiry.IsZero() {
		tell("tls_certificate_expiry_timestamp_seconds",
			"Earliest expiry time of the certificates in the active "+
				"chain.", float64(l.CertificateExpiry.Unix()))
	}
}
