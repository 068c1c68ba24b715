package dialect

import "cmp"

// The metrics that Cost supports. A budget declares only those that it limits.
const (
	Requests         = "requests"
	Tokens           = "tokens"            // input and output, with the provider's weights
	InputTokens      = "input_tokens"      // as the provider counts them
	OutputTokens     = "output_tokens"     // unweighted
	CacheReadTokens  = "cache_read_tokens" // part of the input
	CacheWriteTokens = "cache_write_tokens"
	AudioSeconds     = "audio_seconds"
	CountingRequests = "counting_requests" // token counting requests, which cost nothing else
	// QueuedKilotokens counts thousands of input tokens in unfinished batch jobs. Its limit is a
	// one-day sliding window, to which a job returns the tokens when it finishes.
	QueuedKilotokens = "queued_kilotokens"
	// WebSearches counts the searches of the provider's own web search tool.
	WebSearches = "web_searches"
)

// Metrics returns the names of all metrics that requests can be charged in.
func Metrics() []string {
	return []string{
		Requests, Tokens, InputTokens, OutputTokens, CacheReadTokens, CacheWriteTokens, AudioSeconds,
		WebSearches, CountingRequests, QueuedKilotokens, Microdollars,
	}
}

// Charge describes what counts against a provider's rate limits.
type Charge struct {
	// CapAhead means that a request's output cap (max_tokens) counts on admission. Otherwise the
	// reservation uses the model's typical output, which is smaller.
	CapAhead bool
	// Keeps means that the amount counted on admission is not refunded at the end.
	Keeps bool
	// Items means that each item in a batch of embeddings counts as a request.
	Items bool
	// CacheReads means that cached input counts as input.
	CacheReads bool
	// InputOnly means that output does not count as Tokens.
	InputOnly bool
	// OutputWeights is how many Tokens each output token counts as, by family; the default is 1. A
	// name may end with *, as in Provider.Families.
	OutputWeights map[string]int64
	// Output is the assumed output of a request without a cap, until responses have been observed. 0
	// means 1,024. If set, it is also the cold-start margin and the cap that hard mode adds.
	Output int64
	// Picture and Page are the assumed tokens of an image and of a document page. 0 means 1,100 and
	// 1,500.
	Picture, Page int64
}

func (c Charge) output() int64  { return cmp.Or(c.Output, 1024) }
func (c Charge) picture() int64 { return cmp.Or(c.Picture, 1100) }
func (c Charge) page() int64    { return cmp.Or(c.Page, 1500) }

// Cost returns the cost of a request to a model of the family, in the metrics of a budget.
// Unsupported metrics cost nothing. If no metrics are named, they default to requests and tokens.
func (p *Provider) Cost(family string, u Usage, names ...string) map[string]int64 {
	if len(names) == 0 {
		names = []string{Requests, Tokens}
	}
	input, output := u.Input+u.CacheWrite, int64(0)
	if p.Charge.CacheReads {
		input += u.CacheRead
	}
	if !p.Charge.InputOnly {
		output = u.Output * p.OutputWeight(family)
	}
	all := map[string]int64{
		Requests: u.Requests, Tokens: input + output, InputTokens: input, OutputTokens: u.Output,
		CacheReadTokens: u.CacheRead, CacheWriteTokens: u.CacheWrite, AudioSeconds: u.Seconds,
		CountingRequests: u.Counts, WebSearches: u.WebSearches,
	}
	cost := make(map[string]int64, len(names))
	for _, name := range names {
		if n, known := all[name]; known {
			cost[name] = n
		}
	}
	return cost
}

// OutputWeight returns how many Tokens one output token of a model of the family counts as.
func (p *Provider) OutputWeight(family string) int64 {
	if weight, listed := lookUp(p.Charge.OutputWeights, family); listed {
		return weight
	}
	return 1
}
