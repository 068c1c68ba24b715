import type { ConnectionOptions } from "node:tls";

import { Agents } from "./agents.js";
import { Batch } from "./batch.js";
import { Budget } from "./budget.js";
import { type Check, type CombinedDecision, decideAll } from "./checks.js";
import { Claims } from "./claims.js";
import type { Decision } from "./decision.js";
import { Endpoint } from "./endpoint.js";
import { checkBoolean, checkInteger, checkOptions, invalid } from "./errors.js";
import type { ClientEvent } from "./events.js";
import { Fallback } from "./fallback.js";
import { Registry } from "./registry.js";
import { type BudgetOptions, type Context, Session } from "./session.js";
import { Transport } from "./transport.js";

/** Options of a `Client`. */
export interface ClientOptions {
  /**
   * The agents' URLs, in order of preference, as an array or separated by commas. The default is
   * `LEASED_URL`, or else `http://127.0.0.1:8080`.
   */
  endpoints?: string | readonly string[];
  /** The access token. The default is `LEASED_TOKEN`. */
  token?: string;
  /** Instead of `token`, a file that is read for each request. */
  tokenFile?: string;
  /** Options for `https://` endpoints, such as `ca`, `cert` and `key`. */
  tls?: ConnectionOptions;
  /** The deadline of a call, with its retries, beyond its time in the queue. 5,000 by default. */
  timeoutMs?: number;
  /** How often a failed call tries each endpoint again, if that is safe. 2 by default. */
  retries?: number;
  /** After how long without a response waiting calls are in an outage. 10,000 by default. */
  outageAfterMs?: number;
  /** Allows requests during an outage, and marks them `failedOpen`. */
  failOpen?: boolean;
  /** Receives events, for logs and metrics. */
  onEvent?: (event: ClientEvent) => unknown;
}

/** Options of `Client.local()`. */
export type LocalOptions = Omit<ClientOptions, "endpoints" | "token" | "tokenFile" | "tls">;

const LOCAL_OPTIONS = ["timeoutMs", "retries", "outageAfterMs", "failOpen", "onEvent"];
const OPTIONS = ["endpoints", "token", "tokenFile", "tls", ...LOCAL_OPTIONS];
const DEFAULT_URL = "http://127.0.0.1:8080";
const DEFAULT_TIMEOUT_MS = 5_000;
const DEFAULT_OUTAGE_AFTER_MS = 10_000;
const MAX_TIMEOUT_MS = 3_600_000;

/** A client of `leased agent`. It connects on first use, and does not keep the process alive. */
export class Client implements AsyncDisposable {
  readonly #context: Context;
  readonly #agents: Agents;

  constructor(options: ClientOptions = {}) {
    checkOptions(options, OPTIONS);
    const { tokenFile, tls, timeoutMs = DEFAULT_TIMEOUT_MS, failOpen = false, onEvent } = options;
    const given =
      options.endpoints ?? (process.env.LEASED_URL?.trim() ? process.env.LEASED_URL : DEFAULT_URL);
    const urls = (typeof given === "string" ? given.split(",") : given).map((url) => url.trim());
    const endpoints = urls.filter(Boolean).map((url) => new Endpoint(url, tls));
    if (endpoints.length === 0) throw invalid("endpoints", "", "one or more URLs");
    if (tls && endpoints.some((endpoint) => /^http:/i.test(endpoint.url))) {
      throw invalid("endpoints", urls.join(","), "https:// URLs if tls is given");
    }
    if (options.token !== undefined && tokenFile !== undefined) {
      throw invalid("tokenFile", tokenFile, "omitted if token is given");
    }
    checkBoolean("failOpen", failOpen);
    checkInteger("timeoutMs", timeoutMs, 1, MAX_TIMEOUT_MS);
    const retries = checkInteger("retries", options.retries ?? 2, 0, 100);
    const { outageAfterMs = DEFAULT_OUTAGE_AFTER_MS } = options;
    checkInteger("outageAfterMs", outageAfterMs, 1, MAX_TIMEOUT_MS);
    const token = options.token ?? process.env.LEASED_TOKEN;
    const agents = new Agents(endpoints, timeoutMs, { token, tokenFile });
    this.#agents = agents;
    const transport = new Transport(agents, { timeoutMs, retries, outageAfterMs });
    const registry = new Registry(transport, new Claims(agents));
    this.#context = { transport, fallback: new Fallback(), failOpen, onEvent, registry };
  }

  /**
   * Starts or joins this user's agent on this host, and returns a client of it. It blocks until the
   * agent is ready, and throws a LeasedError if that cannot start. The agent exits when it is idle,
   * and a later call starts it again. `LEASED_URL` and `LEASED_TOKEN` are ignored. Hosts do not
   * share these limits.
   */
  static local(options: LocalOptions = {}): Client {
    checkOptions(options, LOCAL_OPTIONS);
    const client = new Client({ ...options, endpoints: DEFAULT_URL, token: "" });
    client.#agents.useLocal();
    return client;
  }

  /** Returns a budget. One with limits in `options` is created on first use, if it is missing. */
  budget(name: string, options: BudgetOptions = {}): Budget {
    return new Budget(new Session(this.#context, name, options));
  }

  /** Charges 1 to 16 costs if all are within their limits, and otherwise none. */
  async decideAll(
    checks: readonly Check[],
    options: { signal?: AbortSignal } = {},
  ): Promise<CombinedDecision> {
    checkOptions(options, ["signal"]);
    return decideAll(this.#context, checks, options.signal);
  }

  /**
   * Decides any number of checks independently, and returns their decisions in order. A check that
   * fails is not allowed, and has the error's `code` and `detail`. If all fail, the call rejects.
   */
  async decideMany(
    checks: readonly Check[],
    options: { signal?: AbortSignal } = {},
  ): Promise<Decision[]> {
    checkOptions(options, ["signal"]);
    return new Batch(this.#context, options.signal).decide(checks);
  }

  /** Rejects pending calls, waits for settlements and refunds in flight, and frees held slots. */
  close(): Promise<void> {
    this.#context.registry.claims.close();
    return this.#context.transport.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
