/** Faults of disks and clocks that affect stored rows. No client may notice them, and no write may be lost. */
import type { Millis } from '../../src/base/machine.js'
import type { HostId } from '../../src/gossip/identity.js'
import { TIMESTAMP_BOUND_KEY } from '../../src/rows/store/latest-timestamp.js'
import type { World } from '../world.js'
import { DataNode } from './data-node.js'
import type { RowStore } from './row-store.js'

export type RowFault =
  /** The disk of a node damages one of so many rows. */
  | { readonly kind: 'rot'; readonly node: string; readonly oneIn: number }
  /** The disk of a node loses one of so many rows that all replicas had. */
  | { readonly kind: 'lose'; readonly node: string; readonly oneIn: number }
  /** A node restarts with an earlier copy of its rows. */
  | { readonly kind: 'recall'; readonly node: string }
  /** The disks of these nodes are full for a while. */
  | { readonly kind: 'full'; readonly nodes: readonly string[]; readonly span: Millis }
  /** The disks of these nodes write nothing for a while, and answer then. */
  | { readonly kind: 'hang'; readonly nodes: readonly string[]; readonly span: Millis }
  /** A coordinator whose clock was ahead has written one of so many rows of these nodes again. */
  | {
      readonly kind: 'ahead'
      readonly nodes: readonly string[]
      readonly oneIn: number
      readonly by: Millis
    }

/** A record, because the compiler notices a kind that is missing here. */
const KINDS: Readonly<Record<RowFault['kind'], true>> = {
  rot: true,
  lose: true,
  recall: true,
  full: true,
  hang: true,
  ahead: true,
}

/** Whether a step of a scenario is such a fault. */
export function isRowFault(act: { readonly kind: string }): act is RowFault {
  return Object.hasOwn(KINDS, act.kind)
}

/** The disks of the hosts, and the callbacks that tell the checks of such faults. */
export interface Stores {
  rowsOf(hostId: HostId): RowStore
  /** A row was written again with a later stamp. */
  restamped(key: Uint8Array, version: Uint8Array): void
  /** A disk has damaged rows. */
  rotted(rows: number): void
  /** A disk has lost rows, or was replaced by an earlier copy. */
  setBack(what: 'rows lost' | 'rows recalled', rows: number): void
}

/** Makes such a fault happen now. */
export function applyRowFault(world: World, stores: Stores, act: RowFault): void {
  const storeOf = (name: string): RowStore => stores.rowsOf(world.host(name).hostId)
  switch (act.kind) {
    case 'rot':
      return stores.rotted(storeOf(act.node).rot(act.oneIn))
    case 'lose':
      return stores.setBack('rows lost', storeOf(act.node).lose(act.oneIn))
    case 'recall': {
      const host = world.host(act.node)
      world.crash(host)
      stores.setBack('rows recalled', storeOf(act.node).recall())
      return void world.start(host, world.seedsOf(host))
    }
    case 'full':
      for (const store of act.nodes.map(storeOf)) {
        store.fills++
        world.after(act.span, () => store.fills--)
      }
      return
    case 'hang':
      for (const store of act.nodes.map(storeOf)) store.hangsUntil = world.now + act.span
      return
    case 'ahead':
      for (const name of act.nodes)
        for (const entry of storeOf(name).later(act.oneIn, act.by)) {
          stores.restamped(entry.key, entry.value)
          const { node } = world.host(name)
          if (node instanceof DataNode) node.copied(entry)
          else {
            storeOf(name).merge(entry)
            // No store takes a stamp above its bound. Without one, as older releases leave it, it looks at all rows.
            storeOf(name).write([{ key: TIMESTAMP_BOUND_KEY, value: null }])
          }
        }
  }
}
