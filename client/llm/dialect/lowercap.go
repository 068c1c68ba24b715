package dialect

import (
	"errors"
	"fmt"
	"strconv"
)

// minResponse is the smallest output per choice, beyond reasoning, that is worth a request.
const minResponse = 256

// minReasoningBudget returns the smallest reasoning budget that all models accept at path, or 0 if
// path is not that of a reasoning budget.
func minReasoningBudget(path []byte) int64 {
	switch string(path) {
	case "thinking/budget_tokens", "reasoning/max_tokens",
		"additionalModelRequestFields/thinking/budget_tokens",
		"additionalModelRequestFields/reasoning_config/budget_tokens":
		return 1024
	case "generationConfig/thinkingConfig/thinkingBudget",
		"generationConfig/thinkingConfig/thinking_budget",
		"generationConfig/thinking_config/thinking_budget",
		"generation_config/thinkingConfig/thinkingBudget",
		"generation_config/thinking_config/thinking_budget",
		"extra_body/google/thinking_config/thinking_budget":
		return 512
	}
	return 0
}

// MinCap returns the smallest total for LowerCap that leaves a useful response. It is at most
// MaxOutput, and equals MaxOutput if the body cannot be edited.
func (r Request) MinCap() int64 {
	if r.checkEditable() != nil {
		return r.MaxOutput
	}
	return min((r.minThinking()+minResponse)*r.caps.choices, r.MaxOutput)
}

// minThinking returns the lowest reasoning budget that the request can be given. Anthropic discards
// cached messages when the budget changes, so lowering it would raise the cost.
func (r *Request) minThinking() int64 {
	if r.prompt.marked || r.Continues != "" && r.call.Format != Gemini {
		return r.caps.thinking.value
	}
	return r.caps.minThinking
}

// LowerCap returns the edit that lowers the request's own output cap to at most total for all
// choices together, and the resulting MaxOutput. A reasoning budget that would leave no room for a
// response is lowered too, unless the request uses a prompt cache. The edit is zero if the cap
// already fits. LowerCap fails if the request has no cap, its body cannot be edited, or total is
// too small for a valid request.
func (r Request) LowerCap(total int64) (Edit, int64, error) {
	if r.MaxOutput == 0 {
		return Edit{}, 0, errors.New("it has no output cap")
	}
	if r.MaxOutput <= total {
		return Edit{}, r.MaxOutput, nil
	}
	if err := r.checkEditable(); err != nil {
		return Edit{}, 0, err
	}
	caps, minThinking := r.caps, r.minThinking()
	perChoice := total / caps.choices
	if perChoice <= minThinking {
		return Edit{}, 0, fmt.Errorf("an output cap of %d is too small: it must be at least %d",
			total, (minThinking+1)*caps.choices)
	}
	var edit Edit
	for _, site := range caps.sites {
		if site.isCap {
			edit = edit.With(site.lower(perChoice))
		}
	}
	if caps.thinking.value > perChoice-minResponse {
		edit = edit.With(caps.thinking.lower(max(perChoice/2, minThinking)))
	}
	return edit, perChoice * caps.choices, nil
}

// lower returns the edit that makes the number at the site at most n.
func (s capSite) lower(n int64) Edit {
	if s.value <= n {
		return Edit{}
	}
	return Edit{At: s.start, Drop: s.end - s.start, Insert: strconv.FormatInt(n, 10)}
}
