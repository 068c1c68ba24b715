package dialect

import (
	"fmt"
	"slices"
	"strings"
)

// costFields are the top-level fields that select a model, or determine how output is charged.
var costFields = []string{
	"model", "stream", "background", "n", "best_of", "max_tokens", "max_completion_tokens",
	"max_output_tokens", "max_tokens_to_sample", "max_gen_len",
	"service_tier", "serviceTier", "speed", "inference_geo", "quality", "size",
}

// noteField detects duplicate fields, of which JSON parsers use either the first or the last.
// Servers written in Go also ignore the case of names.
func (r *requestReader) noteField(name string) {
	same := func(field string) bool { return strings.EqualFold(field, name) }
	if i := slices.IndexFunc(costFields, same); i >= 0 {
		if r.seenFields&(1<<i) != 0 {
			r.Duplicate = costFields[i]
		}
		r.seenFields |= 1 << i
	}
}

// RejectDuplicate returns a denial if the request has a Duplicate field, and otherwise nil.
func (r *Request) RejectDuplicate() *Denial {
	if r.Duplicate == "" {
		return nil
	}
	return &Denial{Reason: Malformed,
		Message: fmt.Sprintf("the request has the field %q twice: it must have it once", r.Duplicate)}
}
