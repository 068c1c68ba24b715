import { closeSync, openSync } from "node:fs";
import { devNull } from "node:os";

import type { ApiResponse } from "./decision.js";
import { OverloadedError, UnavailableError } from "./errors.js";

/** The errors of a host that is out of descriptors, memory or ports, or has a full backlog. */
const EXHAUSTED = ["EMFILE", "ENFILE", "ENOBUFS", "ENOMEM", "EAGAIN", "EADDRNOTAVAIL"];

/** Only one side uses TLS, or a proxy or another server has responded in the agent's place. */
export class MisconfigurationError extends Error {}

/** Returns the error for a response that is not the agent's. Only a proxy without one is down. */
export function foreignError(status: number): Error {
  const message = `HTTP ${status} is not a response of the leased API`;
  return status >= 500 || status === 408 ? new Error(message) : new MisconfigurationError(message);
}

/** Returns the error of a TLS handshake, which is misconfiguration if the protocols differ. */
export function handshakeError(cause: Error): Error {
  // The text depends on the version of OpenSSL.
  const pattern = /wrong version number|record layer failure|packet length too long/;
  const text = pattern.exec(cause.message);
  if (text) return new MisconfigurationError(`the server does not use TLS: ${text[0]}`, { cause });
  // OpenSSL's error has the code EPROTO only if it has interrupted a write.
  const { code = "" } = cause as NodeJS.ErrnoException;
  const isProtocolError = code === "EPROTO" || code.startsWith("ERR_SSL_");
  return isProtocolError ? new MisconfigurationError(cause.message, { cause }) : cause;
}

/** Returns the error for an agent that does not respond. */
export function outageError(detail: string, options?: ErrorOptions): UnavailableError {
  const error = new UnavailableError("unavailable", detail, options);
  error.outage = "agent";
  return error;
}

/** Returns a copy of an error that has turned out to be no outage. */
export function withoutOutage(error: UnavailableError): UnavailableError {
  const { code, subcode, message, cause } = error;
  return Object.assign(new UnavailableError(code, message, { cause }), { subcode });
}

/** Returns the error for a response with a 5xx status. */
export function responseError({ body }: ApiResponse): UnavailableError {
  const { code = "unavailable", detail = code, subcode = "other" } = body;
  if (code === "overloaded") return Object.assign(new OverloadedError(detail), { subcode });
  const outage: UnavailableError["outage"] = subcode === "shutting_down" ? "agent" : "cluster";
  return Object.assign(new UnavailableError(code, detail), { subcode, outage });
}

/** Returns the error for a request that got no response of the API. */
export function connectionError(url: string, cause: unknown): UnavailableError {
  const { message, code } = cause as NodeJS.ErrnoException;
  const detail = `${url}: ${message || (code ?? "the request failed")}`;
  if (isExhausted(cause)) return new OverloadedError(detail, { cause });
  if (isUntrusted(cause)) return new UnavailableError("unavailable", detail, { cause });
  return outageError(detail, { cause });
}

/**
 * Reports whether TLS, a proxy or another server has refused a request before the agent read it.
 * That is misconfiguration. An expired certificate is too: the cause may be a CA file or a clock.
 */
export function isUntrusted(error: unknown): boolean {
  if (error instanceof MisconfigurationError) return true;
  const { code = "" } = (error ?? {}) as Partial<NodeJS.ErrnoException>;
  if (code === "HPE_INVALID_CONSTANT") return true; // the response is not HTTP
  return /CERT|UNKNOWN_CA|UNABLE_TO_VERIFY|INVALID_(CA|PURPOSE)|PATH_LENGTH/.test(code);
}

/** Reports whether a connection failed because its port or Unix socket has no listener. */
export function isRefused(error: unknown): boolean {
  if (error instanceof AggregateError) return error.errors.every(isRefused);
  const { code } = error as NodeJS.ErrnoException;
  return code === "ECONNREFUSED" || code === "ENOENT";
}

/** Reports whether a system call failed for lack of a resource. */
export function isExhausted(error: unknown): boolean {
  if (error instanceof AggregateError) return error.errors.some(isExhausted);
  const { code = "", syscall, address } = error as NodeJS.ErrnoException & { address?: string };
  if (code === "EADDRNOTAVAIL" && address?.includes(":")) return false; // a host without IPv6
  if (syscall !== "getaddrinfo") return EXHAUSTED.includes(code);
  // Without a descriptor, a resolver reports that the name does not exist.
  try {
    closeSync(openSync(devNull, "r"));
    return EXHAUSTED.includes(code);
  } catch (cause) {
    return isExhausted(cause);
  }
}

/** Reports whether a waiting call outlasts an error: an interruption, or a lack of descriptors. */
export function isTransient(error: UnavailableError): boolean {
  return error.outage !== undefined || (error.cause !== undefined && isExhausted(error.cause));
}

/**
 * Reports whether a waiting call outlasts an overload: too many requests at the agent, a full
 * listen backlog, or a slow cluster. A poll outlasts every overload.
 */
export function isCongestion(error: UnavailableError, poll: boolean): boolean {
  if (error.code !== "overloaded") return false;
  const slowCluster = error.subcode === "cluster_slow";
  return poll || error.cause !== undefined || slowCluster || isAgentFull(error);
}

/** Reports whether the agent has too many requests to queue another one. */
export function isAgentFull({ subcode }: UnavailableError): boolean {
  return subcode === "queue_full";
}

/**
 * Of the errors of several endpoints, returns the one that rules out most of an outage. An
 * untrusted certificate counts only at a majority, because a minority must not hide an outage.
 */
export function mildest(errors: readonly UnavailableError[]): UnavailableError | undefined {
  const untrusted = errors.filter((error) => isUntrusted(error.cause));
  if (2 * untrusted.length > errors.length) return untrusted[0];
  const others = errors.filter((error) => !untrusted.includes(error)).reverse();
  const find = (outage?: string): UnavailableError | undefined =>
    others.find((error) => error.outage === outage);
  return find(undefined) ?? find("cluster") ?? find("agent");
}
