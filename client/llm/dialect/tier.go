package dialect

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/leased-io/leased/internal/jsonscan"
)

// TierBatch is the service tier of the requests of a batch job.
const TierBatch = "batch"

const (
	tierStandard = "standard"
	tierPriority = "priority"
)

// service holds the options that select a model's price list, as a request or a response states
// them. An option is empty if it is not stated, and tierStandard if it has its default value.
type service [serviceOptions]string

// The indexes of a service.
const (
	serviceTier   = iota
	serviceSpeed  // Anthropic's fast mode and Bedrock's optimized latency
	serviceRegion // Anthropic's inference_geo
	serviceOptions
)

// serviceHeaders are the request and response headers that state an option.
var serviceHeaders = [...]struct {
	name   string
	option int
	format Format // of the API that has the header
}{
	{"X-Amzn-Bedrock-Service-Tier", serviceTier, Bedrock},
	{"X-Amzn-Bedrock-Performanceconfig-Latency", serviceSpeed, Bedrock},
	{"X-Vertex-Ai-Llm-Shared-Request-Type", serviceTier, Gemini},
	{"X-Gemini-Service-Tier", serviceTier, Gemini},
}

func serviceOf(h http.Header) (s service) {
	for _, header := range serviceHeaders {
		for _, value := range h[header.name] {
			s.request(header.option, value)
		}
	}
	return s
}

// request records a requested option. If a request states it in two places, the provider may use
// either, so the default value does not replace another one.
func (s *service) request(option int, value string) {
	if name := optionName(option, value); name != "" && nonStandard(s[option]) == "" {
		s[option] = name
	}
}

// optionName converts a provider's value of an option to the name that price files use.
func optionName(option int, value string) string {
	name := strings.ToLower(value[:min(len(value), maxID)])
	for _, prefix := range [...]string{"service_tier_", "traffic_type_", "on_demand_"} {
		name = strings.TrimPrefix(name, prefix)
	}
	switch name {
	case "auto", "unspecified":
		return ""
	case "default", "standard_only", "on_demand", "global", "not_available":
		return tierStandard
	case "fast":
		if option == serviceTier { // OpenAI reports it as priority
			return tierPriority
		}
	}
	return name
}

func nonStandard(name string) string {
	if name == tierStandard {
		return ""
	}
	return name
}

// or returns s with the options that it does not state taken from fallback.
func (s service) or(fallback service) service {
	for i := range s {
		s[i] = cmp.Or(s[i], fallback[i])
	}
	return s
}

// limitTiers lists the options that have rate limits of their own in each API. The list is fixed,
// because a caller could otherwise evade a backoff with a name that the provider ignores.
var limitTiers = map[Format][serviceOptions][]string{
	OpenAI:    {serviceTier: {"flex", tierPriority, "scale", "ultrafast"}},
	Anthropic: {serviceSpeed: {"fast"}},
	Gemini:    {serviceTier: {"flex", tierPriority}},
	Bedrock:   {serviceTier: {"flex", tierPriority, "reserved"}, serviceSpeed: {"optimized"}},
}

// requestLimitTier records a requested option if the call's API has rate limits for it.
func (c *Call) requestLimitTier(option int, value string) {
	if slices.Contains(limitTiers[c.Format][option], optionName(option, value)) {
		c.limitTier.request(option, value)
	}
}

// readLimitTier calls requestLimitTier for the headers of the call's API.
func (c *Call) readLimitTier(h http.Header) {
	for _, header := range serviceHeaders {
		if values := h[header.name]; len(values) > 0 && header.format == c.Format {
			c.requestLimitTier(header.option, values[0])
		}
	}
}

// LimitTier names the service tier and the speed that the request asks for, to which providers give
// rate limits of their own. It is empty if both are the default, or are unknown to its API.
func (r *Request) LimitTier() string {
	return strings.TrimSpace(r.call.limitTier[serviceTier] + " " + r.call.limitTier[serviceSpeed])
}

// applyTo sets the tier and the region of a usage. A batch job keeps its tier.
func (s service) applyTo(u *Usage) {
	if u.Tier != TierBatch {
		u.Tier = cmp.Or(nonStandard(s[serviceSpeed]), nonStandard(s[serviceTier]))
	}
	u.Region = nonStandard(s[serviceRegion])
}

// reportService records an option that a response reports. Streams repeat it in every event, so
// only a change is converted.
func (a *Answer) reportService(option int, v jsonscan.Value) {
	if v.Kind == '"' && a.rawService[option] != string(v.Text) {
		a.rawService[option] = string(v.Text)
		a.result.service[option] = optionName(option, a.rawService[option])
	}
}

// usageValue reads one field of a usage block.
func (a *Answer) usageValue(field []byte, v jsonscan.Value) {
	switch string(field) {
	case "service_tier", "serviceTier", "trafficType":
		a.reportService(serviceTier, v)
	case "speed":
		a.reportService(serviceSpeed, v)
	case "inference_geo":
		a.reportService(serviceRegion, v)
	default:
		a.block.value(field, v)
	}
}
