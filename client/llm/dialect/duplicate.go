package dialect

import "slices"

// costFields are the top-level fields that determine how output is reserved and settled.
var costFields = []string{
	"stream", "background", "n", "best_of", "max_tokens", "max_completion_tokens",
	"max_output_tokens", "max_tokens_to_sample", "max_gen_len",
}

// noteField detects duplicate fields, of which JSON parsers use either the first or the last.
func (r *requestReader) noteField(name string) {
	if i := slices.Index(costFields, name); i >= 0 {
		if r.seenFields&(1<<i) != 0 {
			r.Duplicate = name
		}
		r.seenFields |= 1 << i
	}
}
