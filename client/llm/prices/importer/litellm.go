package importer

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// liteLLMTokens maps LiteLLM's prices per token to the fields of a price file.
var liteLLMTokens = map[string]string{
	"input_cost_per_token":                      "input",
	"output_cost_per_token":                     "output",
	"cache_read_input_token_cost":               "cache_read",
	"input_cost_per_token_cache_hit":            "cache_read",
	"cache_creation_input_token_cost":           "cache_write",
	"cache_creation_input_token_cost_above_1hr": "cache_write_1h",
	"input_cost_per_audio_token":                "audio_input",
	"output_cost_per_audio_token":               "audio_output",
	"input_cost_per_image_token":                "image_input",
	"output_cost_per_image_token":               "image_output",
}

// liteLLMItems maps the other prices, by "field" or by "mode field".
var liteLLMItems = map[string]struct {
	path   string
	factor float64
}{
	"image_generation output_cost_per_image":     {"image", 1},
	"image_generation input_cost_per_image":      {"image", 1},
	"image_edit output_cost_per_image":           {"image", 1},
	"video_generation output_cost_per_second":    {"video_second", 1},
	"output_cost_per_video_per_second":           {"video_second", 1},
	"audio_speech input_cost_per_character":      {"characters", million},
	"audio_transcription input_cost_per_second":  {"audio_minute", 60},
	"audio_transcription output_cost_per_second": {"audio_minute", 60}, // the same charge again
	"file_search_cost_per_1k_calls":              {"tools.file_search", 1e-3},
	"code_interpreter_cost_per_session":          {"tools.code_execution", 1},
}

var (
	liteLLMPrice = regexp.MustCompile(`cost|pricing|multiplier|^provider_specific_entry$`)
	// liteLLMField splits a field into its name, its context length in thousands, and its tier.
	liteLLMField = regexp.MustCompile(
		`(?s)^(.*?)(?:_above_([1-9]\d{0,4})k_tokens)?(?:_(priority|flex|ultrafast|batch)(?:es)?)?$`)
	// liteLLMVariant splits the name of an image model into quality, width, height and model.
	liteLLMVariant = regexp.MustCompile(`^(?:([a-z]+)/)?(\d{1,5})-x-(\d{1,5})/([^/]+)$`)
)

func isLiteLLM(key string, fields object) bool {
	return key != "sample_spec" && (fields["litellm_provider"] != nil ||
		slices.ContainsFunc(sortedKeys(fields), liteLLMPrice.MatchString))
}

func fromLiteLLM(key string, fields object) entry {
	provider, _ := fields["litellm_provider"].(string)
	mode, _ := fields["mode"].(string)
	for _, platform := range []string{"vertex_ai", "bedrock"} { // which have a name for each API
		if strings.HasPrefix(provider, platform) {
			provider = platform
		}
	}
	if provider == "text-completion-openai" {
		provider = "openai"
	}
	e := newEntry(provider, strings.TrimPrefix(key, provider+"/"))
	e.moderates = mode == "moderation"
	e.setLimit("context_window", fields["max_input_tokens"])
	e.setLimit("max_output", fields["max_output_tokens"])
	variant := liteLLMVariant.FindStringSubmatch(e.model)
	for _, field := range sortedKeys(fields) {
		switch value := fields[field]; {
		case value == nil, !liteLLMPrice.MatchString(field):
		case field == "output_cost_per_reasoning_token" && sameNumber(value,
			fields["output_cost_per_token"]):
		case variant != nil && strings.HasSuffix(field, "_cost_per_pixel"):
			width, _ := strconv.ParseFloat(variant[2], 64)
			height, _ := strconv.ParseFloat(variant[3], 64)
			e.set("image", field, value, width*height)
		default:
			e.setLiteLLM(mode, field, value)
		}
	}
	if price := e.prices["image"]; variant != nil && price > 0 {
		delete(e.prices, "image")
		e.model = variant[4]
		e.prices["image."+strings.TrimPrefix(variant[1]+"/"+variant[2]+"x"+variant[3], "/")] = price
	}
	if media := cmp.Or(e.prices["image_output"], e.prices["audio_output"]); e.has("input") &&
		fields["output_cost_per_token"] == nil &&
		(media > 0 || mode == "embedding" || mode == "rerank" || e.moderates) {
		e.prices["output"] = media // the model generates no text
	}
	inputs, _ := fields["supported_modalities"].([]any)
	if (fields["supports_audio_input"] == true || slices.Contains(inputs, "audio")) &&
		fields["input_cost_per_audio_per_second"] == nil {
		e.inheritAudioInput()
	}
	e.complete()
	return e
}

func sameNumber(a, b any) bool {
	x, ok := a.(float64)
	return ok && b == any(x)
}

func (e *entry) setLiteLLM(mode, field string, value any) {
	parts := liteLLMField.FindStringSubmatch(field)
	item := cmp.Or(liteLLMItems[mode+" "+field], liteLLMItems[field])
	members, _ := value.(object)
	switch path := liteLLMTokens[parts[1]]; {
	case path != "input" && path != "output" && sameNumber(value, 0.0): // it does not apply
	case path != "":
		if thousands, _ := strconv.ParseInt(parts[2], 10, 64); thousands > 0 {
			e.setThreshold(thousands * 1000)
			path = longContext + path
		}
		if parts[3] != "" {
			path = "tiers." + parts[3] + "." + path
		}
		e.set(path, field, value, million)
	case item.path != "":
		e.set(item.path, field, value, item.factor)
	case field == "search_context_cost_per_query" && len(members) > 0:
		sizes := sortedKeys(members)
		for _, size := range sizes {
			e.set("web_search", field, members[size], 1)
		}
		if slices.ContainsFunc(sizes,
			func(size string) bool { return !sameNumber(members[size], members[sizes[0]]) }) {
			e.notes = append(e.notes, "used the highest price of "+field)
		}
	case field == "provider_specific_entry":
		paths := map[string]string{"us": "regions.us.multiplier", "fast": "tiers.fast.multiplier"}
		for _, name := range sortedKeys(members) {
			if paths[name] != "" {
				e.set(paths[name], field, members[name], 1)
			} else {
				e.unsupported(field + "." + name)
			}
		}
	default:
		e.unsupported(field)
	}
}

// containerModel is LiteLLM's entry for the code interpreter of all models of a provider.
const containerModel = "container"

// shareContainerPrice moves the price of each provider's containerModel to its text models.
func shareContainerPrice(entries []entry) []entry {
	const path = "tools.code_execution"
	isContainer := func(e entry) bool { return e.model == containerModel && e.has(path) }
	prices := map[string]int64{} // by provider
	for _, e := range entries {
		if isContainer(e) {
			prices[e.provider] = e.prices[path]
		}
	}
	for _, e := range entries {
		if price, ok := prices[e.provider]; ok && e.prices["output"] > 0 && !e.has(path) {
			e.prices[path] = price
		}
	}
	return slices.DeleteFunc(entries, isContainer)
}

// mergeVariants merges the entries that LiteLLM has for each quality and size of an image model.
func mergeVariants(entries []entry) (merged []entry) {
	var variants []entry
	index := map[[2]string]int{}
	for _, e := range entries {
		if paths := sortedKeys(e.prices); len(paths) == 1 && strings.HasPrefix(paths[0], "image.") {
			variants = append(variants, e)
		} else {
			index[[2]string{e.provider, e.model}] = len(merged)
			merged = append(merged, e)
		}
	}
	for _, v := range variants {
		key := [2]string{v.provider, v.model}
		if _, ok := index[key]; !ok {
			index[key] = len(merged)
			merged = append(merged, newEntry(v.provider, v.model))
		}
		e := &merged[index[key]]
		if e.has("image_output") {
			continue // the model is billed by token, which the variants only approximate
		}
		if e.has("image") {
			e.prices["image.default"] = e.prices["image"]
			delete(e.prices, "image")
		}
		maps.Copy(e.prices, v.prices)
		e.notes = slices.Compact(append(e.notes, v.notes...))
	}
	return merged
}
