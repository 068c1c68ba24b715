import type { Metrics } from "./cost.js";
import { checkInteger, invalid } from "./errors.js";

/** An OpenAI or Anthropic response, the stream event that has its usage, or the usage itself. */
export type LLMResponse =
  | { readonly usage?: object | null }
  | { readonly response: { readonly usage?: object | null } }
  | { readonly prompt_tokens: number }
  | { readonly output_tokens: number };

const PROVIDER_FIELDS = [
  "usage",
  "response",
  "model",
  "prompt_tokens",
  "total_tokens",
  "cache_creation_input_tokens",
  "cache_read_input_tokens",
];

/** Tells a provider's response from credits by metric. */
export function isResponse(value: unknown, metrics: readonly string[]): value is LLMResponse {
  return PROVIDER_FIELDS.some((name) => !metrics.includes(name) && get(value, name) !== undefined);
}

/**
 * Returns the token counts of a response by metric. `input_tokens` is what the provider's rate
 * limits count, which for Anthropic excludes cache reads. A count that is missing is omitted.
 */
export function usageOf(response: LLMResponse): Metrics {
  const usage = get(get(response, "response"), "usage") ?? get(response, "usage") ?? response;
  const input = count(usage, "prompt_tokens") ?? count(usage, "input_tokens");
  const output = count(usage, "completion_tokens") ?? count(usage, "output_tokens");
  const total = count(usage, "total_tokens");
  if (input === undefined) {
    if (output !== undefined) return { output_tokens: output };
    if (total !== undefined) return { tokens: total };
    throw invalid("usage", undefined, "in the response, or in the last chunk of a stream");
  }
  const details = get(usage, "prompt_tokens_details") ?? get(usage, "input_tokens_details");
  const written = count(usage, "cache_creation_input_tokens") ?? 0;
  const cache = {
    cache_read_tokens:
      count(usage, "cache_read_input_tokens") ?? count(details, "cached_tokens") ?? 0,
    cache_write_tokens: written,
  };
  if (total !== undefined) {
    // OpenAI's format. Embeddings have no output, and some servers omit reasoning from it.
    return { ...cache, input_tokens: input, output_tokens: Math.max(output ?? 0, total - input) };
  }
  const outputs: Metrics = output === undefined ? {} : { output_tokens: output };
  return { ...cache, input_tokens: input + written, ...outputs };
}

/** Returns a model's name without publisher, region and snapshot date, as the gateway does. */
export function modelFamily(model: string): string {
  let name = model
    .toLowerCase()
    .replace(/^ft:([^:]*).*/, "$1") // ft:BASE:ORG:SUFFIX:ID
    .replace(/^.*(\/|anthropic\.|openai\.)/, "")
    .replace(/@.*/, "")
    .replace(/^([^:]*):(latest|0)$/, "$1")
    .replace(/^([^:]+-v\d):\d(:.*)?$/, "$1");
  for (const suffix of [/\B-$|-v1$/, /-latest$/, /-\d{8}-v\d$/, /-\d{8}$/, /-\d{4}-\d\d-\d\d$/]) {
    name = name.replace(suffix, "") || name;
  }
  return name || model.toLowerCase();
}

function get(value: unknown, name: string): unknown {
  return (value as Record<string, unknown> | null | undefined)?.[name];
}

function count(usage: unknown, name: string): number | undefined {
  const n = get(usage, name) ?? undefined;
  return n === undefined ? undefined : checkInteger(`usage.${name}`, n, 0);
}
