# The gateways' prices. The provider's own are in api_test.go.
prices:
  - {model: claude-opus-4-6, input: 5, output: 25, cache_read: 1, cache_write: 5,
     context_window: 200_000, max_output: 128_000}
  - {model: gpt-4o, input: 3, output: 17, cache_read: 2,
     context_window: 200_000, max_output: 128_000}
  - {model: gpt-5, input: 2, output: 19, cache_read: 1,
     context_window: 200_000, max_output: 128_000}
  - {model: gemini-2.5-pro, input: 4, output: 13, cache_read: 1,
     context_window: 200_000, max_output: 128_000}
  - {model: claude-sonnet-4-6, input: 8, output: 16, cache_read: 1, cache_write: 10,
     context_window: 100_000, max_output: 64_000, tiers: {batch: {multiplier: 0.5}}}
  - {model: gpt-5-mini, input: 6, output: 14, cache_read: 1,
     context_window: 100_000, max_output: 64_000}
  - {model: gpt-4o-mini, input: 4, output: 12, cache_read: 2,
     context_window: 100_000, max_output: 2_048, tiers: {batch: {multiplier: 0.5}}}
  - {model: claude-haiku-4-5, input: 4, output: 20, cache_read: 1,
     context_window: 30_000, max_output: 6_000}
  - {model: gpt-4.1, input: 5, output: 15, cache_read: 2,
     context_window: 20_000, max_output: 10_000}
  - {model: o4-mini, input: 3, output: 15, cache_read: 1,
     context_window: 40_000, max_output: 8_000}
  - {model: gemini-2.5-flash, input: 2, output: 10, cache_read: 1,
     context_window: 50_000, max_output: 12_000}
  - {model: claude-opus-4-5, input: 10, output: 50, cache_read: 1,
     context_window: 20_000, max_output: 10_000}
  - {model: o3, input: 10, output: 100, cache_read: 5,
     context_window: 200_000, max_output: 100_000}
  - {tools: {web_search: 0.01}}
