// Package llm rate limits the requests of an LLM SDK against a budget that a fleet shares. It
// provides an http.RoundTripper that reserves a request's estimated usage before sending it, and
// settles with the usage that the provider reports.
//
//	tokens, err := c.Limiter(ctx, "llm") // a budget with requests and tokens
//	...
//	api := openai.NewClient(option.WithHTTPClient(&http.Client{
//		Transport: &llm.Transport{Limiter: tokens},
//	}))
//
// The SDK otherwise behaves as before: streams are not buffered, provider errors pass through
// unchanged, and a denial by the budget looks like the provider's own rate limit error. Package
// dialect contains the provider-specific code.
package llm
