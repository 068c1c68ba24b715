package metrics

import "github.com/leased-io/leased/internal/overview"

// tellHealth emits the gauges of a node's health. Every condition has a series, also while it is 0.
func tellHealth(tell func(name, help string, value float64, labels ...string), l Look) {
	for _, t := range overview.ConditionTypes() {
		tell("health_condition", "1 while this node has the condition.",
			one(overview.Has(l.Conditions, t)), "condition", string(t))
	}
	tell("digest_verified_index", "Latest log index at which a majority had this node's digest.",
		float64(l.Verified))
	tell("disk_stall_seconds", "How long the oldest unfinished disk write has been pending.",
		l.DiskStall.Seconds())
	if l.Free >= 0 {
		tell("disk_free_bytes", "What the node may still write in its data directory.", float64(l.Free))
	}
	if !l.CertificateExpiry.IsZero() {
		tell("tls_certificate_expiry_timestamp_seconds",
			"When the first certificate of the chain in use expires.", float64(l.CertificateExpiry.Unix()))
	}
}
