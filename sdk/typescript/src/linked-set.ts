interface Link<T> {
  readonly value: T;
  previous: Link<T> | undefined;
  next: Link<T> | undefined;
}

/**
 * A set in insertion order whose first element is found in constant time. A `Set` scans its
 * deleted entries for that, so draining one from the front takes quadratic time.
 */
export class LinkedSet<T> {
  readonly #links = new Map<T, Link<T>>();
  #head: Link<T> | undefined;
  #tail: Link<T> | undefined;

  get size(): number {
    return this.#links.size;
  }

  get first(): T | undefined {
    return this.#head?.value;
  }

  /** Appends a value. One that is present keeps its position. */
  add(value: T): void {
    if (this.#links.has(value)) return;
    const link = { value, previous: this.#tail, next: undefined };
    if (this.#tail) this.#tail.next = link;
    else this.#head = link;
    this.#tail = link;
    this.#links.set(value, link);
  }

  /** Inserts an absent value before the first one that matches, or else at the end. */
  insertBefore(value: T, matches: (other: T) => boolean): void {
    let next = this.#head;
    while (next && !matches(next.value)) next = next.next;
    if (!next) {
      this.add(value);
      return;
    }
    const link = { value, previous: next.previous, next };
    if (next.previous) next.previous.next = link;
    else this.#head = link;
    next.previous = link;
    this.#links.set(value, link);
  }

  /** Removes a value, and reports whether it was present. */
  delete(value: T): boolean {
    const link = this.#links.get(value);
    if (!link) return false;
    if (link.previous) link.previous.next = link.next;
    else this.#head = link.next;
    if (link.next) link.next.previous = link.previous;
    else this.#tail = link.previous;
    return this.#links.delete(value);
  }

  /** Adds or removes a value. */
  toggle(value: T, present: boolean): void {
    if (present) this.add(value);
    else this.delete(value);
  }

  *[Symbol.iterator](): Iterator<T> {
    for (let link = this.#head; link; link = link.next) yield link.value;
  }
}
