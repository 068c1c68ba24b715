import { abortable } from "./abort.js";
import type { Request, StartedCall } from "./call.js";
import { type Claims, declareRequest } from "./claims.js";
import { type Body, errorOf } from "./decision.js";
import type { Declaration } from "./declaration.js";
import { LeasedError, UnavailableError } from "./errors.js";
import { describeMismatch, type Schema } from "./schema.js";
import type { Transport } from "./transport.js";

/** What a client remembers with `overwrite`, and again without. A budget never forgets its own. */
const MAX_DECLARATIONS = 16_384;

/** The registrations of a client, which its budgets share. @internal */
export class Registry {
  readonly #plain = new Map<string, Registration>();
  readonly #overwriting = new Map<string, Registration>();

  constructor(
    readonly transport: Transport,
    readonly claims: Claims,
  ) {}

  /** Returns a declaration's registration, and evicts the least recently used one. */
  get(declaration: Declaration, overwrite: boolean, onMismatch: () => void): Registration {
    const table = overwrite ? this.#overwriting : this.#plain;
    const key = declaration.fingerprint;
    const found = table.get(key) ?? new Registration(this, declaration, overwrite, onMismatch);
    // The program may have returned to an earlier definition.
    if (found.version) this.claims.add(found.version, declaration, true);
    table.delete(key);
    table.set(key, found);
    if (table.size > MAX_DECLARATIONS) table.delete(table.keys().next().value ?? "");
    return found;
  }
}

/** What a client knows about one declaration. @internal */
export class Registration {
  /** The number of declarations that have succeeded. */
  generation = 0;
  schema: Schema | undefined;
  /** What the agent has given to claim. */
  version: string | undefined;
  #matches = true;
  #inFlight: Promise<void> | undefined;
  /** Whether the cluster was down at the latest declaration, so that calls do not wait for it. */
  #inBackground = false;

  constructor(
    private readonly registry: Registry,
    readonly declaration: Declaration,
    /** The overwrite is still to be done. */
    private overwrite: boolean,
    private readonly onMismatch: () => void,
  ) {}

  /**
   * Declares the budget unless the generation is past `seen`. An agent can decide without the
   * cluster, so only a `required` declaration fails if that is down.
   */
  async ensure(call: StartedCall, seen: number, required = false): Promise<void> {
    for (;;) {
      const request = this.refresh(seen);
      try {
        if (this.#inBackground && !required) request.catch(() => undefined);
        else await abortable(request, call.signal);
        return;
      } catch (error) {
        if (!(error instanceof UnavailableError) || call.signal?.aborted) throw error;
        // During an election the declaration may time out, which must not end a waiting call.
        const skipped = error.outage === "cluster" || (call.waitMs && error.code === "overloaded");
        if (skipped && !required) return;
        const waiting = this.registry.transport.keepWaiting(call, error);
        if (!(await abortable(waiting, call.signal))) throw error;
      }
    }
  }

  /** Is one attempt of `ensure`, which callers share. It reports whether this one started it. */
  async refresh(seen: number): Promise<boolean> {
    if (this.generation !== seen) return false;
    const first = !this.#inFlight;
    await (this.#inFlight ??= this.#declare());
    return first;
  }

  /** Sets the limits with these indexes. Without any, it overwrites. */
  async update(indexes: readonly number[], signal: AbortSignal | undefined): Promise<void> {
    await this.#send(indexes.length > 0 ? `limits=${indexes.join(",")}` : "start", true, signal);
    this.generation++;
  }

  async #declare(): Promise<void> {
    try {
      await this.#write();
      this.#inBackground = false;
      this.generation++;
    } catch (error) {
      this.#inBackground = error instanceof UnavailableError && error.outage === "cluster";
      throw error;
    } finally {
      this.#inFlight = undefined;
    }
  }

  async #write(): Promise<void> {
    // Only the first declaration writes, or two releases would keep replacing each other's.
    const mode = this.generation || this.declaration.updated ? "compare" : "start";
    const matched = this.#matches;
    let advice: string;
    try {
      advice = (await this.#send(mode, this.overwrite)).reason ?? "overwrite replaces them";
    } catch (error) {
      if (!this.overwrite || !isRefusal(error)) throw error;
      advice = `the overwrite was refused: ${error.message}`;
      await this.#send(mode, false);
    }
    if (this.#matches || !matched) return;
    this.onMismatch();
    const detail = describeMismatch(this.declaration, this.schema);
    this.#warn(`exists with other limits, which stay in effect (${detail}); ${advice}`);
  }

  async #send(mode: string, update: boolean, signal?: AbortSignal): Promise<Body> {
    const own = this.declaration;
    const request = declareRequest(own, mode, update);
    const body = await this.#post(request, signal);
    if (body.version && !own.updated) {
      this.version = body.version;
      this.registry.claims.add(body.version, own, mode === "start");
    }
    this.#matches = body.matches !== false;
    this.overwrite = false;
    this.schema = body.schema;
    return body;
  }

  async #post(request: Request, signal?: AbortSignal): Promise<Body> {
    const policy = { failOpen: false, mayFailOpen: true };
    const { transport } = this.registry;
    const result = await transport.call({ ...request, retry: "any-agent", signal, policy });
    if (result.status !== 200) throw errorOf(result);
    return result.body;
  }

  #warn(text: string): void {
    process.emitWarning(`budget "${this.declaration.name}" ${text}`, "LeasedWarning");
  }
}

function isRefusal(error: unknown): error is LeasedError {
  return error instanceof LeasedError && !(error instanceof UnavailableError);
}
