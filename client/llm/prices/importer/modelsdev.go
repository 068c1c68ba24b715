package importer

import (
	"slices"
	"strings"
)

// modelsDevTokens maps models.dev's prices per million tokens to the fields of a price file.
var modelsDevTokens = map[string]string{
	"input": "input", "output": "output", "cache_read": "cache_read", "cache_write": "cache_write",
	"input_audio": "audio_input", "output_audio": "audio_output",
}

// openAIModeration is a free model that models.dev does not list.
const openAIModeration = "omni-moderation-latest"

// member returns the value at a path of member names, or nil.
func member(value any, path ...string) any {
	for _, name := range path {
		members, _ := value.(object)
		value = members[name]
	}
	return value
}

func fromModelsDev(provider, name string, model object) entry {
	e := newEntry(provider, name)
	e.setLimit("context_window", member(model, "limit", "input"), member(model, "limit", "context"))
	if !strings.Contains(name, "embed") { // for which the list has the length of a vector
		e.setLimit("max_output", member(model, "limit", "output"))
	}
	e.setCosts("", "cost.", model["cost"])
	modes, _ := member(model, "experimental", "modes").(object)
	for _, mode := range sortedKeys(modes) {
		field, cost := "experimental.modes."+mode+".cost", member(modes[mode], "cost")
		if tier := tierOf(member(modes[mode], "provider", "body")); tier != "" {
			e.setCosts("tiers."+tier+".", field+".", cost)
		} else if cost != nil {
			e.unsupported(field)
		}
	}
	inputs, _ := member(model, "modalities", "input").([]any)
	if slices.Contains(inputs, "audio") {
		e.inheritAudioInput()
	}
	outputs, _ := member(model, "modalities", "output").([]any)
	if slices.Contains(outputs, "image") && e.prices["output"] > 0 {
		e.inherit("image_output", "output") // the list has the price of images there
	}
	for _, medium := range []string{"image", "video"} {
		if len(e.prices) > 0 && slices.Contains(outputs, any(medium)) {
			e.notes = append(e.notes, "the list has no separate price for "+medium+" output")
		}
	}
	e.complete()
	return e
}

// tierOf returns the tier that the fields of a request body select, or "".
func tierOf(body any) string {
	tier, _ := member(body, "service_tier").(string)
	if tier == "fast" {
		return "priority"
	} else if speed, ok := member(body, "speed").(string); ok {
		tier = speed
	}
	if !optionName.MatchString(tier) || tier == "default" || tier == "standard" || tier == "auto" {
		return ""
	}
	return tier
}

// setCosts converts a cost object. group and source are its paths in the price file and the list.
func (e *entry) setCosts(group, source string, value any) {
	costs, _ := value.(object)
	tiers, _ := costs["tiers"].([]any)
	isLong := strings.HasSuffix(group, longContext)
	for _, field := range sortedKeys(costs) {
		switch value := costs[field]; {
		case value == nil, field == "tier" && isLong:
		case field != "input" && field != "output" && sameNumber(value, 0.0): // it does not apply
		case field == "reasoning" && sameNumber(value, costs["output"]):
		case modelsDevTokens[field] != "":
			e.set(group+modelsDevTokens[field], source+field, value, 1)
		case field == "context_over_200k" && !isLong:
			if len(tiers) == 0 { // otherwise it repeats a tier, which has the exact length
				e.setThreshold(200_000)
				e.setCosts(group+longContext, source+field+".", value)
			}
		case field == "tiers" && tiers != nil && !isLong:
			for _, tier := range tiers {
				size, _ := member(tier, "tier", "size").(float64)
				if member(tier, "tier", "type") != "context" || size < 1 || size > maxTokens {
					e.unsupported(source + field)
					continue
				}
				e.setThreshold(int64(size))
				e.setCosts(group+longContext, source+field+".", tier)
			}
		default:
			e.unsupported(source + field)
		}
	}
}
