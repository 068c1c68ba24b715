package dialect

import "cmp"

// Usage is the usage of a request, in non-overlapping token categories, regardless of the
// provider's own convention. The zero value means no usage.
type Usage struct {
	Requests   int64 // 1, or the number of items where a provider counts those
	Input      int64 // uncached input tokens
	CacheRead  int64 // input tokens read from the provider's cache
	CacheWrite int64 // input tokens written to the cache
	Output     int64 // reasoning included
	Seconds    int64 // seconds of audio, if charged by duration
	Counts     int64 // 1 for a token counting request, which uses nothing else

	WebSearches int64 // searches by the provider's own tool, which are billed per search

	// Tier is the service tier that the request is billed at, such as TierBatch; empty if unknown.
	Tier string

	// The remaining fields are subsets of the categories above that have their own prices.
	CacheWriteHour int64 // of CacheWrite: cached for an hour or more instead of minutes
	AudioInput     int64 // of Input
	AudioOutput    int64 // of Output
	Delegated      Delegated
}

// Delegated is the part of a request's tokens that another model used, such as an advisor or a
// fallback model. The provider bills it at that model's prices.
type Delegated struct {
	Model                                                string // the first one, if there are several
	Input, CacheRead, CacheWrite, CacheWriteHour, Output int64
}

func (d *Delegated) add(model string, u Usage) {
	d.Model = cmp.Or(d.Model, model)
	d.Input += u.Input
	d.CacheRead += u.CacheRead
	d.CacheWrite += u.CacheWrite
	d.CacheWriteHour += u.CacheWriteHour
	d.Output += u.Output
}

// InputTokens returns the input tokens of all kinds.
func (u Usage) InputTokens() int64 { return u.Input + u.CacheRead + u.CacheWrite }

// Tokens returns the tokens of all kinds.
func (u Usage) Tokens() int64 { return u.InputTokens() + u.Output }

// atLeast raises input, output and duration to those of o. Input is compared as a whole, because an
// estimate may count the same tokens in another category.
func (u Usage) atLeast(o Usage) Usage {
	u.Requests = max(u.Requests, o.Requests)
	u.Input += max(o.InputTokens()-u.InputTokens(), 0)
	u.Output = max(u.Output, o.Output)
	u.Seconds = max(u.Seconds, o.Seconds)
	return u
}

// update applies a later usage report of the same response. Reports are running totals that may
// omit fields. Later input replaces all categories of earlier input at once, because a provider may
// report the same tokens as uncached first and as cached later.
func (u *Usage) update(later Usage) {
	if later.InputTokens() > 0 {
		u.Input, u.CacheRead, u.CacheWrite = later.Input, later.CacheRead, later.CacheWrite
	}
	u.Output = cmp.Or(later.Output, u.Output)
	u.CacheWriteHour = min(cmp.Or(later.CacheWriteHour, u.CacheWriteHour), u.CacheWrite)
	u.AudioInput = min(cmp.Or(later.AudioInput, u.AudioInput), u.Input)
	u.AudioOutput = min(cmp.Or(later.AudioOutput, u.AudioOutput), u.Output)
	u.Seconds = max(u.Seconds, later.Seconds)
	u.WebSearches = max(u.WebSearches, later.WebSearches)
	u.Requests = 1
}
