import type { ClientRequest, IncomingMessage } from "node:http";
import type { Socket } from "node:net";

import type { ApiResponse, Body } from "./decision.js";
import type { Endpoint } from "./endpoint.js";
import {
  foreignError,
  handshakeError,
  isRefused,
  isUntrusted,
  MisconfigurationError,
} from "./failure.js";
import { afterIO, setPeerTimeout } from "./timer.js";

/** Far above the API's largest response. */
const MAX_BODY_LENGTH = 1 << 20;
/** Three of the agent's heartbeat intervals. */
const HEARTBEAT_TIMEOUT_MS = 15_000;
/** TCP keepalive detects a dead host during a long wait, and keeps NAT mappings alive. */
const KEEPALIVE_DELAY_MS = 15_000;
/** For so long after a request, no agent closes its connection to make room for others. */
const SAFE_REUSE_MS = 250;
/** After so long, a body is sent without a "100 Continue", which a proxy may not send. */
const CONTINUE_TIMEOUT_MS = 500;
/** Half of the time for which an agent waits for a request's body. */
const MAX_BODY_DELAY_MS = 5_000;
/** The response of Go's net/http to a plaintext request on a TLS port. */
const TLS_REQUIRED = "Client sent an HTTP request to an HTTPS server";
const RATE_LIMIT_HEADERS = ["ratelimit", "ratelimit-policy", "retry-after"];
/** The codes with which the agent rejects a request before it reaches an operation. */
const REJECTIONS = ["invalid", "unauthenticated", "forbidden", "overloaded", "unavailable"];

/** When the latest request was written to a connection. */
const lastSentAt = new WeakMap<Socket, number>();

/**
 * One HTTP request and its response. A response that holds slots stays open after its first line.
 */
export class Exchange {
  /** Whether the request was written. Until then, it certainly has not reached the agent. */
  sent = false;
  /** When the request was written, or else when the exchange began. */
  startedAt = performance.now();
  /** Whether the connection came from the pool, so that its failure says nothing of the agent. */
  reused = false;
  /** Resolves with the API's response, and rejects if there is none. */
  readonly response: Promise<ApiResponse>;
  /** For an open response, resolves with the reason when it ends. */
  ended: Promise<string> | undefined;

  readonly #request: ClientRequest;
  #connectTimer: NodeJS.Timeout | undefined;
  #cancelled = false;
  #background = false;

  constructor(
    readonly endpoint: Endpoint,
    path: string,
    headers: Record<string, string>,
    body: string,
    connectTimeoutMs: number,
    /** The request cannot be repeated, so an idle connection must prove to be open first. */
    private readonly unrepeatable = false,
  ) {
    const request = endpoint.post(path, { ...headers, "content-length": Buffer.byteLength(body) });
    this.#request = request;
    this.response = new Promise((resolve, reject) => {
      request.on("error", (error) => {
        if (isRefused(error)) endpoint.stoppedAt = performance.now();
        const mayHideAlert = endpoint.secure && this.sent && !this.reused && !this.#cancelled;
        this.#cancel();
        if (endpoint.secure && !this.sent && !this.reused) reject(handshakeError(error));
        else if (!mayHideAlert || isUntrusted(error)) reject(error);
        else void endpoint.checkCertificate(this.#background).then((e) => reject(e ?? error));
      });
      request.on("response", (message) => {
        if (this.sent) this.#read(message, resolve, reject);
        else reject(new Error("the response has come before the request's body"));
      });
    });
    request.on("socket", (socket) => this.#sendWhenReady(socket, body, connectTimeoutMs));
  }

  /** Closes the connection, unless the response is complete and the pool has it again. */
  close(reason?: Error): void {
    this.#cancel();
    this.#request.destroy(reason);
  }

  /** Lets the process exit during the exchange. Call it right after the constructor. */
  unref(): void {
    this.#background = true;
  }

  #cancel(): void {
    this.#cancelled = true;
    clearTimeout(this.#connectTimer);
  }

  #sendWhenReady(socket: Socket, body: string, connectTimeoutMs: number): void {
    if (this.#cancelled) return;
    if (this.#background) socket.unref();
    const send = (): void => {
      clearTimeout(this.#connectTimer);
      if (this.#cancelled || this.sent) return;
      this.sent = socket.writable && !socket.readableEnded;
      this.startedAt = performance.now();
      lastSentAt.set(socket, this.startedAt);
      if (this.sent) this.#request.end(body);
      else this.close(new Error("the connection was closed"));
    };
    this.reused = this.#request.reusedSocket;
    if (this.reused) {
      // The agent may have closed the connection while the event loop was busy. The loop polls for
      // I/O between two immediates, so that is noticed while a retry is still safe.
      afterIO(() => afterIO(() => this.#confirmOpen(socket, send)));
      return;
    }
    socket.setKeepAlive(true, KEEPALIVE_DELAY_MS);
    socket.once(this.endpoint.secure ? "secureConnect" : "connect", send);
    this.#connectTimer = setPeerTimeout(connectTimeoutMs, () => {
      if (this.sent || this.#cancelled) return;
      this.close(Object.assign(new Error("the connection timed out"), { code: "ETIMEDOUT" }));
    }).unref();
  }

  /** Calls `send`. If the agent may be closing the connection, it must first ask for the body. */
  #confirmOpen(socket: Socket, send: () => void): void {
    const recent = performance.now() - (lastSentAt.get(socket) ?? 0) < SAFE_REUSE_MS;
    if (!this.unrepeatable || recent || this.#cancelled || !socket.writable) {
      send();
      return;
    }
    const staleAt = performance.now() + MAX_BODY_DELAY_MS;
    const proceed = (): void => {
      if (this.sent || performance.now() < staleAt) send();
      else this.close(new Error("this process has stalled before the request's body"));
    };
    this.#request.setHeader("expect", "100-continue").once("continue", proceed).flushHeaders();
    this.#connectTimer = setPeerTimeout(CONTINUE_TIMEOUT_MS, proceed).unref();
  }

  #read(
    message: IncomingMessage,
    resolve: (response: ApiResponse) => void,
    reject: (error: Error) => void,
  ): void {
    const streams = message.headers["content-type"]?.startsWith("application/x-ndjson") === true;
    let text = "";
    const finish = (json: string): void => {
      const response = parseResponse(message, json);
      if (response) resolve(response);
      else reject(foreignError(message.statusCode ?? 0));
    };
    const onData = (chunk: string): void => {
      text += chunk;
      const newline = streams ? text.indexOf("\n") : -1;
      if (newline >= 0) {
        message.off("data", onData).off("end", onEnd);
        this.ended = this.#watch(message, text.slice(newline).trim());
        finish(text.slice(0, newline));
      } else if (message.statusCode === 400 && text.startsWith(TLS_REQUIRED)) {
        const detail = "the server uses TLS, so the endpoint must start with https://";
        reject(new MisconfigurationError(detail));
        this.close();
      } else if (text.length > MAX_BODY_LENGTH) {
        this.close(new Error(`the response exceeds ${MAX_BODY_LENGTH} bytes`));
      }
    };
    const onEnd = (): void => finish(text);
    message.setEncoding("utf8").on("data", onData).on("end", onEnd).on("error", reject);
  }

  /** Reads an open response, which has empty lines as heartbeats and may have a last line. */
  #watch(message: IncomingMessage, last: string): Promise<string> {
    message.socket.unref(); // only the work keeps the process alive, and an exit frees the slot
    return new Promise((resolve) => {
      let heard = false;
      const timer = setTimeout(() => {
        // After a blocked event loop, the heartbeats are read before the immediate runs.
        heard = false;
        afterIO(() => {
          if (heard) return;
          resolve(`no heartbeat from the agent for ${HEARTBEAT_TIMEOUT_MS} ms`);
          this.close();
        });
      }, HEARTBEAT_TIMEOUT_MS).unref();
      message.on("data", (chunk: string) => {
        heard = true;
        timer.refresh();
        last = (last + chunk).trimStart().slice(0, MAX_BODY_LENGTH);
      });
      message.on("close", () => {
        clearTimeout(timer);
        resolve(parseBody(last)?.detail ?? "the connection to the agent was closed");
      });
    });
  }
}

function parseBody(json: string): Body | undefined {
  try {
    const body: unknown = JSON.parse(json);
    return typeof body === "object" && body !== null ? body : undefined;
  } catch {
    return undefined;
  }
}

/** Returns undefined for a response from something other than the API, such as a proxy. */
function parseResponse(message: IncomingMessage, json: string): ApiResponse | undefined {
  const body = parseBody(json);
  const status = message.statusCode ?? 0;
  const recognized =
    status === 200
      ? body?.allowed !== undefined || body?.waiting !== undefined
      : body?.allowed === false
        ? typeof body.code === "string"
        : body?.allowed === undefined && REJECTIONS.includes(body?.code ?? "");
  if (!body || !recognized) return undefined;
  const headers: Record<string, string> = {};
  for (const name of RATE_LIMIT_HEADERS) {
    const value = message.headers[name];
    if (typeof value === "string") headers[name] = value;
  }
  return { status, headers, body };
}
