import { execFile, spawnSync } from "node:child_process";
import { existsSync } from "node:fs";

import { findBinary } from "./binary.js";
import type { Endpoint } from "./endpoint.js";
import { LeasedError, OverloadedError } from "./errors.js";
import { isExhausted } from "./failure.js";

const START = ["local", "start", "--output", "json"];
/** The timeout is longer than the command's own, whose error says more. */
const OPTIONS = { encoding: "utf8", timeout: 60_000, windowsHide: true } as const;
const EXITED = ["ENOENT", "ECONNREFUSED", "ECONNRESET", "EPIPE"];
/** How often one request starts an agent that keeps exiting. */
const MAX_RESTARTS = 3;
/** An agent that queued a request for this long is not in a crash loop. */
export const MIN_UPTIME_MS = 1_000;

/** One agent process, as `leased local start` describes it. */
interface Instance {
  url: string;
  state_dir: string;
  /** The agent removes this file before it exits, unless it is killed. */
  ready_file: string;
  /** Another program, such as a test fixture, decides when the agent runs. */
  supervised: boolean;
}

/** The agent of `Client.local()`. `leased local start` starts or joins it. */
export class LocalAgent {
  /** The restart in progress, which concurrent calls share. */
  #starting: Promise<void> | undefined;
  #instance: Instance;
  #joinedAt = performance.now();
  #exited = false;

  /** Blocks until the agent is ready, and points the endpoint to it. */
  constructor(private readonly endpoint: Endpoint) {
    const binary = findBinary();
    const { error, stdout, stderr } = spawnSync(binary, START, OPTIONS);
    this.#instance = parseOutput(binary, error, stdout, stderr);
    endpoint.moveTo(this.#instance.url);
  }

  /** Whether a request must wait for `restart`. */
  get needsStart(): boolean {
    return !this.#instance.supervised && (this.#exited || !existsSync(this.#instance.ready_file));
  }

  /** When the latest start ended, or now if one is in progress. */
  get restartedAt(): number {
    return this.#starting ? performance.now() : this.#joinedAt;
  }

  /** Starts or joins the agent again, for a request that has already done so `restarts` times. */
  async restart(restarts: number): Promise<void> {
    if (restarts >= MAX_RESTARTS) {
      throw localError(`the local agent keeps exiting: see its log in ${this.#instance.state_dir}`);
    }
    await (this.#starting ??= this.#start().finally(() => (this.#starting = undefined)));
  }

  /** Reports whether an exchange failed because of an exit, after which the agent is restarted. */
  noticeExit(error: unknown, exchangeStartedAt: number): boolean {
    const { code = "" } = error as NodeJS.ErrnoException;
    if (this.#instance.supervised || !EXITED.includes(code)) return false;
    this.#exited ||= exchangeStartedAt >= this.#joinedAt;
    return true;
  }

  async #start(): Promise<void> {
    const binary = findBinary();
    const args = [...START, "--state-dir", this.#instance.state_dir];
    const output = await new Promise<[Error | null, string, string]>((resolve) => {
      execFile(binary, args, OPTIONS, (...result) => resolve(result));
    });
    this.#instance = parseOutput(binary, ...output);
    this.endpoint.moveTo(this.#instance.url);
    [this.#joinedAt, this.#exited] = [performance.now(), false];
  }
}

/** Reports whether a local agent has certainly not read a request that was written. */
export function isUnread(error: unknown): boolean {
  const { syscall } = error as NodeJS.ErrnoException;
  // Linux resets a Unix socket only if its peer has unread data. A hang-up has no system call.
  return syscall === "write" || (syscall === "read" && process.platform === "linux");
}

function parseOutput(
  binary: string,
  cause: Error | null | undefined,
  stdout: string | null,
  stderr: string | null,
): Instance {
  if (stdout?.includes('"ready_file"')) return JSON.parse(stdout) as Instance;
  const failure = `cannot run ${binary}: ${cause?.message ?? "it printed no address"}`;
  if (cause && isExhausted(cause)) throw new OverloadedError(failure, { cause });
  throw localError(stderr ? stderr.trim().replace(/^leased: /, "") : failure);
}

/** Returns an error that is no UnavailableError, and so never fails open. */
function localError(detail: string): LeasedError {
  return new LeasedError("local_agent", detail);
}
