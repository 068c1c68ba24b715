package provider

import (
	"cmp"
	"maps"
	"net/http"
	"strings"
	"time"
)

// anthropic is POST /v1/messages.
type anthropic struct{ sseAPI }

func (anthropic) model(_ *http.Request, fields object) (string, bool) { return modelIn(fields) }

func (anthropic) usage(a *Answer, input, output int64) object {
	if a.NoUsage {
		return object{"input_tokens": 0, "output_tokens": 0}
	}
	return object{
		"input_tokens": input, "output_tokens": output, "cache_read_input_tokens": a.CacheRead,
		"cache_creation_input_tokens": a.CacheWrite,
	}
}

func (api anthropic) finalUsage(a *Answer) object {
	usage := api.usage(a, a.Input, a.Output)
	maps.Copy(usage, a.ExtraUsage)
	return usage
}

func (api anthropic) whole(a *Answer, req Request) any {
	content := []object{{"type": "text", "text": a.text()}}
	if a.Tool != "" {
		content = append(content, object{
			"type": "tool_use", "id": "toolu_1", "name": "tool", "input": object{"arguments": a.Tool},
		})
	}
	return object{
		"id": cmp.Or(a.ID, "msg_1"), "type": "message", "role": "assistant", "model": req.Model,
		"content": content, "stop_reason": "end_turn", "stop_sequence": nil,
		"usage": api.finalUsage(a),
	}
}

// events tell the usage twice, as running totals.
func (api anthropic) events(a *Answer, req Request) []event {
	var all []event
	add := func(kind string, rest object) {
		rest["type"] = kind
		all = append(all, event{name: kind, data: rest, text: kind == "content_block_delta"})
	}
	start := api.whole(a, req).(object)
	start["content"], start["stop_reason"] = []object{}, nil
	start["usage"] = api.usage(a, a.StartInput, 1)
	if a.StartInput != a.Input {
		start["usage"] = object{"input_tokens": a.StartInput, "output_tokens": 1}
	}
	add("message_start", object{"message": start})
	block := 0
	part := func(content object, deltas ...object) {
		add("content_block_start", object{"index": block, "content_block": content})
		for _, delta := range deltas {
			add("content_block_delta", object{"index": block, "delta": delta})
		}
		add("content_block_stop", object{"index": block})
		block++
	}
	if a.Noise {
		add("ping", object{})
		add("something_new", object{"x": 1})
	}
	if a.Thinking != "" {
		part(object{"type": "thinking", "thinking": "", "signature": ""},
			object{"type": "thinking_delta", "thinking": a.Thinking},
			object{"type": "signature_delta", "signature": strings.Repeat("x", 400)})
	}
	var text []object
	for _, piece := range a.Text {
		text = append(text, object{"type": "text_delta", "text": piece})
	}
	part(object{"type": "text", "text": ""}, text...)
	if a.Tool != "" {
		part(object{"type": "tool_use", "id": "toolu_1", "name": "tool", "input": object{}},
			object{"type": "input_json_delta", "partial_json": a.Tool})
	}
	add("message_delta", object{
		"delta": object{"stop_reason": "end_turn", "stop_sequence": nil},
		"usage": api.finalUsage(a),
	})
	add("message_stop", object{})
	return all
}

func (anthropic) encode(e event, a *Answer) []byte { return serverSent(e, a, true) }

func (anthropic) failure() event {
	return event{name: "error", data: object{
		"type": "error", "error": object{"type": "overloaded_error", "message": "Overloaded"},
	}}
}

func (anthropic) refuse(w http.ResponseWriter, _ Request, _ Limit, _ int64, after time.Duration) {
	if after > 0 {
		retryAfter(w, after)
		w.Header().Del("Retry-After-Ms")
	}
	respond(w, http.StatusTooManyRequests, object{
		"type":  "error",
		"error": object{"type": "rate_limit_error", "message": "This exceeds your limit."},
	})
}
