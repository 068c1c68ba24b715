import { InvalidError } from "./errors.js";

/** The most characters of a request. The providers accept less. */
const MAX_SIZE = 64 << 20;
/** The deepest nesting of a request, which also ends a cycle. */
const MAX_DEPTH = 100;
const CAPS = ["max_tokens", "max_completion_tokens", "max_output_tokens", "max_tokens_to_sample"];
/** The arguments that affect the cost. Others are not sent, since any of them may be a secret. */
const FIELDS = new Set([
  ...CAPS,
  ...["model", "n", "best_of", "dimensions", "encoding_format", "stop", "stop_sequences"],
  ...["messages", "input", "prompt", "suffix", "system", "instructions", "prediction", "documents"],
  ...["tools", "tool_choice", "functions", "function_call", "web_search_options", "toolConfig"],
  ...["response_format", "text", "text_format", "output_format", "output_config"],
  ...["thinking", "reasoning", "cache_control", "inferenceConfig"],
]);
const TOOL_SECRETS = ["authorization", "headers"];
const MEDIA_FIELDS = ["url", "image_url", "data", "file_data", "bytes"];

/**
 * A snapshot of the arguments of an OpenAI or Anthropic call, as the JSON from which the agent
 * estimates. It shares their strings. No error quotes them. @internal
 */
export class LLMRequest {
  readonly body: Record<string, unknown> = {};
  readonly api: string;
  #size = 0;
  #textSize = 0;

  constructor(request: unknown) {
    if (typeof request !== "object" || request === null) {
      throw new InvalidError("invalid", `request: has type ${typeof request}, must be an object`);
    }
    for (const [name, value] of Object.entries(request)) {
      const isSet = value !== undefined && value !== null;
      if (isSet && FIELDS.has(name)) this.body[name] = this.#copy(name, value, 0);
    }
    const { previous_response_id, conversation } = request as Record<string, unknown>;
    this.api = detectApi(this.body, Boolean(previous_response_id ?? conversation));
  }

  /** Returns the counts that the outage policy uses if no agent can estimate. */
  roughTokens(): { input_tokens: number; output_tokens: number } {
    const positive = (names: string[]): number | undefined =>
      names.map((name) => Number(this.body[name])).find((n) => Number.isInteger(n) && n > 0);
    const output = Math.min((positive(CAPS) ?? 1024) * (positive(["n"]) ?? 1), MAX_SIZE);
    return {
      input_tokens: Math.floor(this.#textSize / 4) + 1,
      output_tokens: this.api === "embeddings" ? 0 : output,
    };
  }

  #copy(field: string, given: unknown, depth: number, name = ""): unknown {
    const reject = (reason: string): never => {
      throw new InvalidError("invalid", `request.${field}: ${reason}`);
    };
    const value = toJson(given);
    const size = typeof value === "string" ? value.length : 1;
    this.#size += size + 1;
    if (this.#size > MAX_SIZE) reject(`is too large, must have at most ${MAX_SIZE} characters`);
    if (depth > MAX_DEPTH) reject(`must be nested at most ${MAX_DEPTH} deep`);
    if (typeof value !== "object" || value === null) {
      this.#textSize += MEDIA_FIELDS.includes(name) ? Math.min(size, 4096) : size;
      return value;
    }
    if (Array.isArray(value)) return value.map((item) => this.#copy(field, item, depth + 1));
    if (Symbol.iterator in value || Symbol.asyncIterator in value || value instanceof Promise) {
      reject("has an iterable or a promise, must have only JSON values");
    }
    const isTool = field === "tools" && depth === 1;
    const entries = Object.entries(value).filter(([k]) => !(isTool && TOOL_SECRETS.includes(k)));
    return Object.fromEntries(entries.map(([k, v]) => [k, this.#copy(field, v, depth + 1, k)]));
  }
}

function toJson(value: unknown): unknown {
  if (typeof value === "bigint") return Number(value);
  if (value instanceof Uint8Array) return Buffer.from(value).toString("base64");
  const object = value as { toJSON?: () => unknown } | null | undefined;
  return typeof object?.toJSON === "function" ? object.toJSON() : value;
}

/** Names the API. A call that `continues` a stored conversation needs no input. */
function detectApi(body: Record<string, unknown>, continues: boolean): string {
  const has = (...names: string[]): boolean => names.some((name) => name in body);
  const model = typeof body.model === "string" ? body.model.toLowerCase() : "";
  if (has("messages")) return model.includes("claude") || has("system") ? "messages" : "chat";
  if (has("input") && (model.includes("embed") || has("dimensions", "encoding_format"))) {
    return "embeddings";
  }
  const storedPrompt = typeof body.prompt === "object" && !Array.isArray(body.prompt);
  if (has("input", "instructions") || storedPrompt || continues) return "responses";
  if (has("prompt")) return "completions";
  const expected = "must be the arguments of an OpenAI or Anthropic call";
  throw new InvalidError("invalid", `request: has no messages, input or prompt, ${expected}`);
}
