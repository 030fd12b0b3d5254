/**
 * Disk and clock faults that affect stored rows. They must be invisible to clients, and must not
 * lose a write.
 */
import type { Millis } from '../../src/base/machine.js'
import type { HostId } from '../../src/gossip/identity.js'
import { TIMESTAMP_BOUND_KEY } from '../../src/rows/store/latest-timestamp.js'
import type { World } from '../world.js'
import { DataNode } from './data-node.js'
import type { RowStore } from './row-store.js'

export type RowFault =
  /** A node's disk corrupts one in `oneIn` rows. */
  | { readonly kind: 'rot'; readonly node: string; readonly oneIn: number }
  /** A node's disk loses one in `oneIn` of the rows that all replicas had. */
  | { readonly kind: 'lose'; readonly node: string; readonly oneIn: number }
  /** A node restarts with its rows restored from a backup. */
  | { readonly kind: 'recall'; readonly node: string }
  /** The disks of these nodes are full for a while. */
  | { readonly kind: 'full'; readonly nodes: readonly string[]; readonly span: Millis }
  /** The disks of these nodes block all writes for a while, and then complete them. */
  | { readonly kind: 'hang'; readonly nodes: readonly string[]; readonly span: Millis }
  /**
   * A coordinator with a fast clock rewrites one in `oneIn` rows of these nodes, with timestamps
   * that are `by` later.
   */
  | {
      readonly kind: 'ahead'
      readonly nodes: readonly string[]
      readonly oneIn: number
      readonly by: Millis
    }

/** A `Record`, so that the compiler reports a missing kind. */
const KINDS: Readonly<Record<RowFault['kind'], true>> = {
  rot: true,
  lose: true,
  recall: true,
  full: true,
  hang: true,
  ahead: true,
}

export function isRowFault(act: { readonly kind: string }): act is RowFault {
  return Object.hasOwn(KINDS, act.kind)
}

/** The hosts' row stores, and the callbacks that notify the checks of row faults. */
export interface Stores {
  rowsOf(hostId: HostId): RowStore
  /** Called when a row is rewritten with a later timestamp. */
  restamped(key: Uint8Array, version: Uint8Array): void
  rotted(rows: number): void
  /** Called when a disk loses rows or is restored from a backup. */
  setBack(what: 'rows lost' | 'rows recalled', rows: number): void
}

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
            // A store holds no timestamp above its stored upper bound. Deleting the bound makes it
            // rescan all rows, as on a disk from an older release.
            storeOf(name).write([{ key: TIMESTAMP_BOUND_KEY, value: null }])
          }
        }
  }
}
