package dialect

// bearer is how most providers take their keys.
var bearer = Key{Header: "Authorization", Prefix: "Bearer "}

// googleAPIKey is how Gemini's native API takes its keys.
var googleAPIKey = Key{Header: "X-Goog-Api-Key"}

// bedrockWeights are Bedrock's burndown rates: how many tokens of quota one output token uses.
// https://docs.aws.amazon.com/bedrock/latest/userguide/quotas-token-burndown.html
var bedrockWeights = map[string]int64{
	"claude-3-7-sonnet*": 5, "claude-opus-4*": 5, "claude-sonnet-4*": 5, "claude-haiku-4*": 5,
	"claude-opus-4-8*": 15, "claude-sonnet-4-8*": 15, "claude-haiku-4-8*": 15,
	"claude-opus-5*": 10, "claude-sonnet-5*": 10, "claude-fable-5-1*": 10, "gpt-5.6*": 10,
}

// providers returns those that are built in, anew for each caller. Where a provider does not say
// what it does, the entry reserves more rather than less: settling gives it back.
func providers() []Provider {
	return []Provider{
		{
			Name: "openai", Key: bearer, AsksUsage: true,
			Charge: Charge{CapAhead: true, CacheReads: true},
		},
		{
			// Azure sums its estimates, including the cap, over the minute and never corrects them.
			// https://learn.microsoft.com/azure/ai-foundry/openai/how-to/quota
			Name: "azure", Key: Key{Header: "Api-Key"}, AsksUsage: true,
			Charge: Charge{CapAhead: true, Keeps: true, CacheReads: true},
		},
		{
			// The output limit counts tokens as they are made; the cap counts for nothing. Input from
			// the cache is free. https://platform.claude.com/docs/api/rate-limits
			Name: "anthropic", Key: Key{Header: "X-Api-Key"}, AsksUsage: true,
		},
		{
			// Admission deducts the input and the unweighted cap. The final charge is the uncached input
			// and the weighted output.
			Name: "bedrock", Key: bearer, AsksUsage: true, BillsAbandoned: true,
			Charge: Charge{CapAhead: true, OutputWeights: bedrockWeights},
		},
		{
			// Only input counts against the tokens of a minute.
			// https://ai.google.dev/gemini-api/docs/rate-limits
			Name: "gemini", Key: googleAPIKey, AsksUsage: true,
			Charge: Charge{CacheReads: true, InputOnly: true, Items: true},
		},
		{
			Name: "vertex", Key: bearer, AsksUsage: true,
			Charge: Charge{CacheReads: true},
		},
		{
			Name: "groq", Key: bearer, AsksUsage: true,
			Charge: Charge{CapAhead: true},
		},
		{
			// Streams always tell their usage, and a request that asks for it is refused.
			Name: "mistral", Key: bearer,
			Charge: Charge{CapAhead: true, CacheReads: true},
		},
		{
			// Any server with an API like OpenAI's: vLLM, llama.cpp, OpenRouter, LiteLLM and others.
			Name: "compatible", Key: bearer, AsksUsage: true,
			Charge: Charge{CapAhead: true, CacheReads: true},
		},
	}
}
