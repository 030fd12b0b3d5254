/**
 * Counts the busiest keys of a stream in bounded memory (Misra and Gries, 1982). Each key has a weight
 * that grows with its usage. When there are too many keys, the lightest are dropped, and the highest
 * dropped weight is subtracted from the others. So a count is never too high, and the ranked one is too
 * low by at most the total divided by the number of keys that fit. Counts of several streams can be added.
 */
import type { KeyMeasure } from '../../../base/settings/key-sample-limits.ts'

export const MAX_COUNTED_KEYS = 1000
/** Only keys of more than 500 bytes reach this limit first. */
export const MAX_COUNTED_BYTES = 512 * 1024
/** The table grows to this multiple of its limits, so that many additions share the cost of a sort. */
const SLACK = 2

export type Usage = Readonly<Record<KeyMeasure, number>>

export const NO_USAGE: Usage = { requests: 0, reads: 0, writes: 0, bytes: 0 }

export function addUsage(a: Usage, b: Usage): Usage {
  return {
    requests: a.requests + b.requests,
    reads: a.reads + b.reads,
    writes: a.writes + b.writes,
    bytes: a.bytes + b.bytes,
  }
}

export interface KeyCount {
  readonly keyspace: string
  readonly key: Uint8Array
  /** Since the key was last dropped. */
  readonly usage: Usage
}

export class KeyCounts {
  private readonly by: KeyMeasure
  /** By keyspace and key, with one character for each byte. */
  private readonly entries = new Map<string, { weight: number; usage: Usage }>()
  private idBytes = 0

  constructor(by: KeyMeasure) {
    this.by = by
  }

  add(keyspace: string, key: Uint8Array, usage: Usage): void {
    const id = `${keyspace}/${String.fromCharCode(...key)}`
    const entry = this.entries.get(id)
    if (entry !== undefined) {
      entry.weight += usage[this.by]
      entry.usage = addUsage(entry.usage, usage)
      return
    }
    this.entries.set(id, { weight: usage[this.by], usage })
    this.idBytes += id.length
    if (this.entries.size > SLACK * MAX_COUNTED_KEYS || this.idBytes > SLACK * MAX_COUNTED_BYTES)
      this.dropLightest()
  }

  /** Returns the busiest key first, and none that has no weight. */
  list(): KeyCount[] {
    this.dropLightest()
    return [...this.entries]
      .sort(([, a], [, b]) => b.usage[this.by] - a.usage[this.by])
      .map(([id, { usage }]) => {
        const end = id.indexOf('/')
        const key = Uint8Array.from(id.slice(end + 1), (character) => character.charCodeAt(0))
        return { keyspace: id.slice(0, end), key, usage }
      })
  }

  private dropLightest(): void {
    let bytes = 0
    const [, firstDropped] =
      [...this.entries]
        .sort(([, a], [, b]) => b.weight - a.weight)
        .find(([id], i) => i >= MAX_COUNTED_KEYS || (bytes += id.length) > MAX_COUNTED_BYTES) ?? []
    const droppedWeight = firstDropped?.weight ?? 0
    for (const [id, entry] of this.entries) {
      entry.weight -= droppedWeight
      if (entry.weight > 0) continue
      this.entries.delete(id)
      this.idBytes -= id.length
    }
  }
}
