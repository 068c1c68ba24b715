import { readFileSync } from "node:fs";

import type { Request } from "./call.js";
import type { Body } from "./decision.js";
import type { Endpoint } from "./endpoint.js";
import {
  InvalidError,
  OverloadedError,
  UnauthorizedError,
  type UnavailableError,
} from "./errors.js";
import { Exchange } from "./exchange.js";
import { connectionError, isExhausted, mildest, responseError } from "./failure.js";
import { LocalAgent } from "./local.js";
import { setPeerTimeout } from "./timer.js";

/** A longer `timeoutMs` does not delay the detection of an agent that hangs. */
const MAX_PROBE_TIMEOUT_MS = 10_000;
const JSON_HEADERS = { "content-type": "application/json", "user-agent": "leased-typescript" };

/** The endpoints of a client in order of preference, and the credentials for them. */
export class Agents {
  /** Set for a client of `Client.local()`. */
  local: LocalAgent | undefined;
  /** The endpoint that is tried first. It changes when that endpoint fails. */
  #preferred = 0;
  /** The token that was read last. Probes use it, because they must not fail for a local reason. */
  #authorization: Record<string, string> = {};

  constructor(
    private readonly endpoints: readonly Endpoint[],
    private readonly timeoutMs: number,
    private readonly credentials: { token?: string; tokenFile?: string },
  ) {}

  get count(): number {
    return this.endpoints.length;
  }

  /** Starts or joins the local agent, and makes the only endpoint follow it. */
  useLocal(): void {
    const [endpoint] = this.endpoints;
    this.local = endpoint && new LocalAgent(endpoint);
  }

  /** Returns the endpoints, starting with the preferred one. */
  inOrder(): Endpoint[] {
    return [...this.endpoints.slice(this.#preferred), ...this.endpoints.slice(0, this.#preferred)];
  }

  /** Prefers the next endpoint to one that has failed. */
  demote(endpoint: Endpoint): void {
    if (this.endpoints[this.#preferred] !== endpoint) return;
    this.#preferred = (this.#preferred + 1) % this.count;
  }

  /** Starts a request. */
  post(endpoint: Endpoint, request: Request, unrepeatable = false): Exchange {
    const { path, body, headers: extra } = request;
    this.#authorization = this.#readToken();
    const headers = { ...JSON_HEADERS, ...this.#authorization, ...extra };
    // An endpoint that drops packets leaves time for the others.
    const connectMs = this.timeoutMs / this.count;
    return new Exchange(endpoint, path, headers, JSON.stringify(body), connectMs, unrepeatable);
  }

  /**
   * Sends one request to the preferred endpoint, and returns the response if it has succeeded. The
   * request does not keep the process alive, and its failure is no evidence of an outage.
   */
  async notify(request: Request): Promise<Body | undefined> {
    const endpoint = this.endpoints[this.#preferred];
    if (!endpoint) return undefined;
    let timer: NodeJS.Timeout | undefined;
    try {
      const exchange = this.post(endpoint, request);
      exchange.unref();
      timer = setPeerTimeout(MAX_PROBE_TIMEOUT_MS, () => exchange.close()).unref();
      const { status, body } = await exchange.response;
      return status === 200 ? body : undefined;
    } catch {
      return undefined;
    } finally {
      clearTimeout(timer);
    }
  }

  /** Probes every endpoint at once, and resolves with undefined as soon as one responds. */
  probeAll(): Promise<UnavailableError | undefined> {
    return new Promise((resolve) => {
      const failures: UnavailableError[] = [];
      const probes = this.endpoints.map(async (endpoint) => {
        const error = await this.probe(endpoint);
        if (error) {
          failures.push(error);
          this.demote(endpoint);
        } else resolve(undefined);
      });
      void Promise.all(probes).then(() => resolve(mildest(failures)));
    });
  }

  /**
   * Returns why an agent does not respond, or undefined if it does. The request is invalid, so the
   * agent rejects it without the cluster. A probe does not keep the process alive.
   */
  async probe(endpoint: Endpoint): Promise<UnavailableError | undefined> {
    const timeoutMs = Math.min(this.timeoutMs, MAX_PROBE_TIMEOUT_MS);
    const headers = { ...JSON_HEADERS, ...this.#authorization };
    for (;;) {
      const exchange = new Exchange(endpoint, "/v1/peek", headers, "{}", timeoutMs);
      exchange.unref();
      const timer = setPeerTimeout(timeoutMs, () => {
        exchange.close(new Error(`no response within ${timeoutMs} ms`));
      }).unref();
      try {
        const response = await exchange.response;
        const error = response.status < 500 ? undefined : responseError(response);
        return error?.outage === "agent" ? error : undefined;
      } catch (cause) {
        exchange.close();
        // The exit of a local agent is no outage, because the next request starts it.
        if (this.local?.noticeExit(cause, exchange.startedAt)) return undefined;
        if (exchange.sent || !exchange.reused) return connectionError(endpoint.url, cause);
      } finally {
        clearTimeout(timer);
      }
    }
  }

  /** Closes all connections. */
  close(): void {
    for (const endpoint of this.endpoints) endpoint.close();
  }

  /** Reads the token file for each request, so that a rotated token takes effect at once. */
  #readToken(): Record<string, string> {
    const { tokenFile } = this.credentials;
    let { token } = this.credentials;
    try {
      if (tokenFile !== undefined) token = readFileSync(tokenFile, "utf8");
    } catch (cause) {
      const detail = `tokenFile: ${String(cause)}`;
      if (isExhausted(cause)) throw new OverloadedError(detail, { cause });
      throw new UnauthorizedError("unauthenticated", detail, { cause });
    }
    if (!(token = token?.trim())) return {};
    if (/[^!-~]/.test(token)) {
      throw new InvalidError("invalid", "token: must have only printable ASCII and no spaces");
    }
    return { authorization: `Bearer ${token}` };
  }
}
