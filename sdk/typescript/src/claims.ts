import type { Agents } from "./agents.js";
import type { Request } from "./call.js";
import type { Declaration } from "./declaration.js";

/** The time between two claims. The agent forgets one after 7 seconds. */
const CLAIM_INTERVAL_MS = 3_000;
const MAX_CLAIMS = 16_384;
/** So many of the longest names fit into a request. */
const CLAIMS_PER_REQUEST = 1_024;

/** Returns a request for `/v1/declare`. @internal */
export function declareRequest(own: Declaration, mode: string, update: boolean): Request {
  const headers = { "x-leased-declare": mode };
  return { path: "/v1/declare", body: { budget: own.body, update }, headers };
}

/**
 * Tells the agent the latest declaration of each budget, so that a rollout converges. It does not
 * keep the process alive. @internal
 */
export class Claims {
  readonly #declared = new Map<string, { version: string; declaration: Declaration }>();
  #timer: NodeJS.Timeout | undefined;
  #closed = false;

  constructor(private readonly agents: Agents) {}

  /** Claims a version of a budget, if `replace` is set or no other version is claimed. */
  add(version: string, declaration: Declaration, replace: boolean): void {
    const { name } = declaration;
    if (this.#declared.has(name) ? replace : this.#declared.size < MAX_CLAIMS) {
      this.#declared.set(name, { version, declaration });
    }
    if (!this.#timer) Claims.#schedule(new WeakRef(this));
  }

  close(): void {
    this.#closed = true;
    this.#declared.clear();
    clearTimeout(this.#timer);
  }

  /** The reference is weak, so that the claims end with a client that nobody has closed. */
  static #schedule(reference: WeakRef<Claims>): void {
    const claims = reference.deref();
    if (!claims || claims.#closed) return;
    claims.#timer = setTimeout(() => {
      const live = reference.deref();
      if (live) void live.#send().finally(() => Claims.#schedule(reference));
    }, CLAIM_INTERVAL_MS).unref();
  }

  /** Sends the claims, and declares again where the stored version's processes have stopped. */
  async #send(): Promise<void> {
    const deadline = performance.now() + CLAIM_INTERVAL_MS / 2;
    const all = [...this.#declared].map(([name, { version }]) => [name, version] as const);
    const renew: string[] = [];
    for (let i = 0; i < all.length && !this.#closed; i += CLAIMS_PER_REQUEST) {
      const body = { versions: Object.fromEntries(all.slice(i, i + CLAIMS_PER_REQUEST)) };
      renew.push(...((await this.agents.notify({ path: "/v1/claim", body }))?.renew ?? []));
    }
    for (const name of renew) {
      const own = this.#declared.get(name);
      if (!own) continue;
      const body = await this.agents.notify(declareRequest(own.declaration, "renew", false));
      const refused = body && !body.version;
      if (refused && this.#declared.get(name) === own) this.#declared.delete(name);
      if (performance.now() >= deadline) break; // the next claims must not be late
    }
  }
}
