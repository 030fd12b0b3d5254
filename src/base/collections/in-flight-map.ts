/**
 * A map for the state of requests in flight, which is added and deleted thousands of times a
 * second.
 *
 * A plain `Map` or `Set` makes such state expensive to collect. V8 rebuilds the hash table every
 * few deletions, and leaves the discarded tables in the old generation with their entries intact.
 * Those keep finished requests alive until the next full collection, and each minor collection
 * copies them. Here a table refers only to a small box, which is emptied on deletion.
 */
export class InFlightMap<Key extends number | string, Value extends object> {
  private readonly boxes = new Map<Key, { value: Value | undefined }>()

  get size(): number {
    return this.boxes.size
  }

  get(key: Key): Value | undefined {
    return this.boxes.get(key)?.value
  }

  set(key: Key, value: Value): void {
    const box = this.boxes.get(key)
    if (box === undefined) this.boxes.set(key, { value })
    else box.value = value
  }

  delete(key: Key): void {
    const box = this.boxes.get(key)
    if (box === undefined) return
    box.value = undefined
    this.boxes.delete(key)
  }

  /** Returns a snapshot of the values, in insertion order. */
  values(): Value[] {
    const values: Value[] = []
    for (const { value } of this.boxes.values()) if (value !== undefined) values.push(value)
    return values
  }

  /** Returns a snapshot of the entries, in insertion order. */
  entries(): [Key, Value][] {
    return [...this.boxes].flatMap(([key, { value }]) =>
      value === undefined ? [] : [[key, value]],
    )
  }
}
