/** The entries of each table of a client. */
const MAX_ENTRIES = 4_096;

/** A map that drops the entry that was written longest ago when it is full. */
export class Table<V> extends Map<string, V> {
  override set(key: string, value: V): this {
    if (!this.delete(key) && this.size >= MAX_ENTRIES) {
      const [oldest = ""] = this.keys();
      this.delete(oldest);
    }
    return super.set(key, value);
  }
}
