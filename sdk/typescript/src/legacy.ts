// Agents of 0.4.0 and earlier send no `subcode`. This is the only module that matches the text of
// an agent's error. Those texts no longer change.

/** The first match counts. The last three are requests that only those agents reject. */
const SUBCODES = [
  ["unavailable", /shutting down|context canceled|service is closed/, "shutting_down"],
  ["overloaded", /too many requests are (waiting|in flight)/, "queue_full"],
  ["overloaded", /has not decided in time/, "cluster_slow"],
  ["invalid", /cost: is incomplete/, "incomplete_cost"],
  ["invalid", /concurrency limit|no slots/, "slot_mismatch"],
  ["invalid", /invalid cost/, "invalid_cost"],
  ["invalid", /^timeout_ms/, "wait_too_long"],
  ["invalid", /unknown field "first_hit"/, "first_hit_unsupported"],
  ["invalid", /unknown field "(align|zone)"/, "align_unsupported"],
] as const;

/** Returns the subcode of an error response, also if the agent has sent none. */
export function subcodeOf(body: { code?: string; subcode?: string; detail?: string }): string {
  const { code, subcode, detail = "" } = body;
  return subcode ?? SUBCODES.find(([of, text]) => of === code && text.test(detail))?.[2] ?? "other";
}

/** Reports whether `leased local` has failed because the binary is too old to have it. */
export function lacksLocalCommand(stderr: string): boolean {
  return stderr.includes("see 'leased --help'");
}
