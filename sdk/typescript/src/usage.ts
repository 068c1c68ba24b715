// Token usage in the responses of LLM providers. sdk/usage.json has the test vectors.
import { isUint8Array } from "node:util/types";

import type { Metrics } from "./cost.js";
import { checkInteger, invalid } from "./errors.js";

/**
 * An OpenAI, Anthropic, Gemini, Vertex or Bedrock response, the stream event that has its usage, an
 * array of events, or the usage itself.
 */
export type LLMResponse = object;

/** The metrics that `usageOf` returns with every input count. */
export const CACHE_METRICS = ["cache_read_tokens", "cache_write_tokens"];

const USAGE_PATHS = [
  ["amazon-bedrock-invocationMetrics"],
  ["response", "usage"],
  ["usage"],
  ["usageMetadata"],
  ["usage_metadata"],
  ["response", "usageMetadata"],
  ["metadata", "usage"],
  ["message", "usage"],
  ["interaction", "usage"],
  [],
];
const ID_PATHS = [
  ["id"],
  ["responseId"],
  ["response", "id"],
  ["response", "responseId"],
  ["message", "id"],
  ["$metadata", "requestId"],
];
const PROVIDER_FIELDS = [
  ...USAGE_PATHS.flatMap((path) => path.slice(0, 1)),
  ...["model", "candidates", "headers", "body", "chunk"],
  ...["prompt_tokens", "total_tokens", "cache_creation_input_tokens", "cache_read_input_tokens"],
  ...["promptTokenCount", "prompt_token_count"],
  ...["inputTokens", "inputTokenCount", "inputTextTokenCount"],
];

/** Tells a provider's response from credits by metric. */
export function isResponse(value: unknown, metrics: readonly string[]): value is LLMResponse {
  const has = (name: string): boolean => !metrics.includes(name) && get(value, name) !== undefined;
  return Array.isArray(value) || PROVIDER_FIELDS.some(has);
}

/**
 * Returns the token counts of a response by metric, and consumes no stream. `input_tokens` is what
 * the provider's rate limits count, which for Anthropic and Bedrock excludes cache reads. A count
 * that is missing is omitted.
 */
export function usageOf(response: LLMResponse): Metrics {
  const usage = new UsageSum().add(response);
  if (usage) return usage;
  throw invalid("usage", undefined, "in the response, or in the last chunk of a stream");
}

/** Adds up responses. The events of one response have running totals, so the last counts. */
export class UsageSum {
  #id: unknown;
  #earlier: Metrics | undefined;
  #total: Metrics | undefined;

  /** Reads what `usageOf` accepts, and returns the sum so far, or undefined without usage. */
  add(response: unknown): Metrics | undefined {
    for (const event of Array.isArray(response) ? response : [response]) {
      const body: unknown = decodeBody(event) ?? responseData(event) ?? event;
      const usage = eventUsage(body) ?? headerUsage(get(event, "headers"));
      if (!usage) continue;
      const ids = ID_PATHS.map((path) => get(body, ...path) ?? get(event, ...path));
      const id = ids.find(Boolean) ?? this.#id;
      // Embeddings have no id.
      if (id !== this.#id || get(body, "object") === "list") this.#earlier = this.#total;
      this.#id = id;
      for (const [name, n] of Object.entries(usage)) {
        this.#total = { ...this.#total, [name]: (this.#earlier?.[name] ?? 0) + n };
      }
    }
    return this.#total;
  }
}

/** Returns the body in a result of `withResponse()` of the OpenAI and Anthropic SDKs. */
function responseData(event: unknown): unknown {
  return get(event, "response", "headers") ? get(event, "data") : undefined;
}

/** Parses the bytes in which the AWS SDK returns a model's own response or chunk. */
function decodeBody(event: unknown): unknown {
  const bytes = get(event, "chunk", "bytes") ?? get(event, "body");
  if (!isUint8Array(bytes)) return undefined;
  try {
    return JSON.parse(new TextDecoder().decode(bytes));
  } catch {
    return undefined;
  }
}

function eventUsage(event: unknown): Metrics | undefined {
  for (const path of USAGE_PATHS) {
    const usage = get(event, ...path);
    const counts = usage ? (gemini(usage) ?? bedrock(usage) ?? openai(usage)) : undefined;
    if (!counts) continue;
    if (get(event, "type") !== "message_start") return counts;
    // The output is still to come.
    return Object.fromEntries(Object.entries(counts).filter(([name]) => name !== "output_tokens"));
  }
  return undefined;
}

function headerUsage(headers: unknown): Metrics | undefined {
  if (typeof headers !== "object" || headers === null) return undefined;
  const entries: [string, unknown][] =
    Symbol.iterator in headers ? [...(headers as Map<string, unknown>)] : Object.entries(headers);
  const header = (name: string): number | undefined => {
    const found = entries.find(([n]) => n.toLowerCase() === `x-amzn-bedrock-${name}-token-count`);
    return found && Number(found[1]);
  };
  return bedrock({
    inputTokens: header("input"),
    outputTokens: header("output"),
    cacheReadInputTokens: header("cache-read-input"),
    cacheWriteInputTokens: header("cache-write-input"),
  });
}

/** Reads OpenAI's format, or Anthropic's, which has no total. */
function openai(usage: unknown): Metrics | undefined {
  const input = count(usage, "prompt_tokens", "input_tokens");
  const output = count(usage, "completion_tokens", "output_tokens");
  const total = count(usage, "total_tokens");
  if (input === undefined) {
    if (output !== undefined) return { output_tokens: output };
    return total === undefined ? undefined : { tokens: total };
  }
  const details = get(usage, "prompt_tokens_details") ?? get(usage, "input_tokens_details");
  const written = count(usage, "cache_creation_input_tokens") ?? 0;
  const read = count(usage, "cache_read_input_tokens") ?? count(details, "cached_tokens");
  if (total === undefined) return metrics(input + written, output, read, written);
  // Embeddings have no output, and some servers count reasoning only in the total.
  return metrics(input, Math.max(output ?? 0, total - input), read, written);
}

function gemini(usage: unknown): Metrics | undefined {
  const tokens = (name: string, ...aliases: string[]): number => {
    const snakeCase = name.replace(/[A-Z]/g, "_$&").toLowerCase();
    return count(usage, `${name}TokenCount`, `${snakeCase}_token_count`, ...aliases) ?? 0;
  };
  const prompt = tokens("prompt", "total_input_tokens");
  if (prompt === 0) return undefined; // chunks without usage may have counts of 0
  const input = prompt + tokens("toolUsePrompt", "total_tool_use_tokens");
  // "generation" is from Llama on Bedrock, which names its input as Gemini does.
  const visible =
    tokens("candidates", "total_output_tokens") || tokens("response") || tokens("generation");
  const output = visible + tokens("thoughts", "total_thought_tokens");
  const read = tokens("cachedContent", "total_cached_tokens");
  return metrics(input, Math.max(output, tokens("total", "total_tokens") - input), read);
}

function bedrock(usage: unknown): Metrics | undefined {
  const tokens = (name: string): number | undefined =>
    count(usage, `${name}Tokens`, `${name}TokenCount`);
  const titanInput = tokens("inputText");
  if (titanInput !== undefined) {
    return metrics(titanInput, count(get(usage, "results", "0"), "tokenCount") ?? 0);
  }
  const input = tokens("input");
  if (input === undefined) return undefined;
  const written = tokens("cacheWriteInput") ?? 0;
  return metrics(input + written, tokens("output") ?? 0, tokens("cacheReadInput"), written);
}

function metrics(input: number, output: number | undefined, read = 0, written = 0): Metrics {
  const counts = { input_tokens: input, cache_read_tokens: read, cache_write_tokens: written };
  return output === undefined ? counts : { ...counts, output_tokens: output };
}

function get(value: unknown, ...path: string[]): unknown {
  return path.reduce((v, name) => (v as Record<string, unknown> | null | undefined)?.[name], value);
}

function count(usage: unknown, ...names: string[]): number | undefined {
  const name = names.find((n) => (get(usage, n) ?? undefined) !== undefined);
  return name === undefined ? undefined : checkInteger(`usage.${name}`, get(usage, name), 0);
}
