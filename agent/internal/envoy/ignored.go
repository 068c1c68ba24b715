package envoy

import (
	"bytes"
	"maps"
	"slices"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"go.yaml.in/yaml/v4"
)

// This file reports what envoyproxy/ratelimit accepts, and what has no effect here.

// warnOfIgnored checks the fields of a descriptor that are at their proper level.
func (p *parser) warnOfIgnored(d *descriptorEntry, place string) {
	warnIf := func(isSet bool, field, why string) {
		if isSet {
			p.ignored.Addf(place, "%s has no effect%s", field, why)
		}
	}
	warnIf(d.DetailedMetric, "detailed_metric", ": metrics are by rule")
	warnIf(d.ValueToMetric, "value_to_metric", ": metrics are by rule")
	limit := d.RateLimit
	if limit == nil || limit.Unlimited {
		const why = " without a limit in the same descriptor"
		warnIf(d.ShadowMode, "shadow_mode", why)
		warnIf(d.QuotaMode, "quota_mode", why)
		warnIf(len(d.Metadata) > 0, "metadata", why)
	} else if len(d.Metadata) > 0 && p.config.metadataAt == "" {
		p.config.metadataAt = place
	}
	if limit == nil {
		return
	}
	if limit.Unlimited {
		const why = " with unlimited"
		warnIf(limit.Unit != "", "unit", why)
		warnIf(limit.UnitMultiplier != 0, "unit_multiplier", why)
		warnIf(limit.RequestsPerUnit != 0, "requests_per_unit", why)
	}
	for _, replaced := range limit.Replaces {
		for _, name := range slices.Sorted(maps.Keys(replaced.Other)) {
			p.ignored.Addf(place, "%.64q has no effect in replaces", name)
		}
	}
}

// warnOfFurtherDocuments checks that a file has only one YAML document.
func (p *parser) warnOfFurtherDocuments(data []byte) {
	if !bytes.Contains(data, []byte("\n---")) {
		return
	}
	var first, next yaml.Node
	documents := yaml.NewDecoder(bytes.NewReader(data))
	if documents.Decode(&first) == nil && documents.Decode(&next) == nil && len(next.Content) > 0 &&
		next.Content[0].Kind == yaml.MappingNode {
		p.ignored.Addf(p.place(next.Line), "a further YAML document has no effect: use another file")
	}
}

// Ignored returns c.Warnings, and those that depend on the settings.
func (c *Config) Ignored(s Settings) []string {
	if c.metadataAt == "" || s.DynamicMetadata {
		return c.Warnings
	}
	return append(slices.Clone(c.Warnings),
		c.metadataAt+": metadata has no effect without RESPONSE_DYNAMIC_METADATA")
}

// noteIgnored reports the fields of a request that have no effect.
func (s *Server) noteIgnored(request *rlsv3.RateLimitRequest) {
	fields := s.settings.Ignored
	fields.NoteUnknown(request)
	for _, d := range request.GetDescriptors() {
		fields.NoteUnknown(d)
		fields.NoteIf(d.GetIsNegativeHits(), d, "is_negative_hits")
		if limit := d.GetLimit(); limit != nil {
			fields.NoteUnknown(limit)
		}
		for _, e := range d.GetEntries() {
			fields.NoteUnknown(e)
		}
	}
}
