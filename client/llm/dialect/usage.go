package dialect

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

	// The remaining fields are subsets of the categories above that have their own prices.
	CacheWriteHour int64 // of CacheWrite: cached for one hour instead of five minutes
	AudioInput     int64 // of Input
	AudioOutput    int64 // of Output
}

// InputTokens returns the input tokens of all kinds.
func (u Usage) InputTokens() int64 { return u.Input + u.CacheRead + u.CacheWrite }

// Tokens returns the tokens of all kinds.
func (u Usage) Tokens() int64 { return u.InputTokens() + u.Output }

// atLeast returns the larger of both in each kind.
func (u Usage) atLeast(o Usage) Usage {
	u.Requests = max(u.Requests, o.Requests)
	u.Input = max(u.Input, o.Input)
	u.CacheRead = max(u.CacheRead, o.CacheRead)
	u.CacheWrite = max(u.CacheWrite, o.CacheWrite)
	u.Output = max(u.Output, o.Output)
	u.Seconds = max(u.Seconds, o.Seconds)
	return u
}
