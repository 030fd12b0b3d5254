/** What the nodes of a `DataCluster` know of each other. The test sets it, in place of gossip. */
import type { Millis } from '../../../../../src/base/machine.ts'
import type { EncodedRecord } from '../../../../../src/cluster/record/record-codec.ts'
import { hostIdFor } from '../../../../cluster/fixture.ts'

/** The wall-clock time at the start of a test. */
export const START_TIME: Millis = 1_800_000_000_000

/** The inverse of `hostIdFor`. */
export const nameOf = (hostId: string): string => `n${Number(hostId.slice(-12))}`

export type Membership = ReturnType<Gossip['createMembership']>

export class Gossip {
  /** The nodes that are reported as down. The network may still reach them. */
  readonly down = new Set<string>()
  /** The nodes that have not caught up, which reads therefore contact last. */
  readonly behind = new Set<string>()
  readonly clockOffsets = new Map<string, Millis>()
  /** Whether nodes see the metadata that has been published. */
  spreadsMetadata = true
  /** Whether the failure detector of `observer` reports the node as down. */
  isDown = (_observer: string, name: string): boolean => this.down.has(name)
  /** Whether `from` sends its requests for `to` through other nodes. */
  usesRelays: (from: string, to: string) => boolean = () => false
  /** The published values, by key and host ID. */
  readonly metadata = new Map<string, Map<string, Uint8Array>>()

  publish(hostId: string, key: string, value: Uint8Array | null): void {
    const values = this.metadata.get(key) ?? new Map<string, Uint8Array>()
    this.metadata.set(key, values)
    if (value === null) values.delete(hostId)
    else values.set(hostId, value)
  }

  /** Creates what a node's `ClusterView` reads. A test may assign `records` and `trusted`. */
  createMembership(self: string, records: readonly EncodedRecord[], listNames: () => string[]) {
    return {
      records,
      trusted: true,
      addressOf: nameOf,
      isPresent: (hostId: string) => !this.isDown(self, nameOf(hostId)),
      isUpToDate: (hostId: string) => !this.behind.has(nameOf(hostId)),
      findRelays: (hostId: string) => {
        const to = nameOf(hostId)
        if (!this.usesRelays(self, to)) return undefined
        const others = listNames().filter((name) => name !== self && name !== to)
        return others.slice(0, 2).map(hostIdFor)
      },
      getMetadata: (key: string) => new Map(this.spreadsMetadata ? this.metadata.get(key) : []),
      time: (now: Millis) => Math.round(START_TIME + now + (this.clockOffsets.get(self) ?? 0)),
    }
  }
}
