/**
 * Disk and clock faults that affect stored rows. They must be invisible to clients, and must not
 * lose a write.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import type { HostId } from '../../../../src/gossip/identity.ts'
import { TIMESTAMP_BOUND_KEY } from '../../../../src/features/kv/core/store/latest-timestamp.ts'
import type { World } from '../../../engine/world.ts'
import { findDataAgent } from './data-agent.ts'
import type { RowStore } from './row-store.ts'

export type RowFault =
  /** A node's disk corrupts one in `oneIn` rows. */
  | { readonly kind: 'corrupt rows'; readonly node: string; readonly oneIn: number }
  /** A node's disk loses one in `oneIn` of the rows that all replicas had. */
  | { readonly kind: 'lose rows'; readonly node: string; readonly oneIn: number }
  /** A node restarts with its rows restored from a backup. */
  | { readonly kind: 'restore rows'; readonly node: string }
  /** The disks of these nodes are full for a while. */
  | { readonly kind: 'disk full'; readonly nodes: readonly string[]; readonly span: Millis }
  /** The disks of these nodes block all writes for a while, and then complete them. */
  | { readonly kind: 'disk hang'; readonly nodes: readonly string[]; readonly span: Millis }
  /**
   * A coordinator with a fast clock rewrites one in `oneIn` rows of these nodes, with timestamps
   * that are `by` later.
   */
  | {
      readonly kind: 'future timestamps'
      readonly nodes: readonly string[]
      readonly oneIn: number
      readonly by: Millis
    }

/** A `Record`, so that the compiler reports a missing kind. */
const ROW_FAULT_KINDS: Readonly<Record<RowFault['kind'], true>> = {
  'corrupt rows': true,
  'lose rows': true,
  'restore rows': true,
  'disk full': true,
  'disk hang': true,
  'future timestamps': true,
}

export function isRowFault(action: { readonly kind: string }): action is RowFault {
  return Object.hasOwn(ROW_FAULT_KINDS, action.kind)
}

/** The hosts' row stores, and the callbacks that notify the checks of row faults. */
export interface RowFaultTarget {
  getRowStore(hostId: HostId): RowStore
  /** Called when a row is rewritten with a later timestamp. */
  onRowRestamped(key: Uint8Array, version: Uint8Array): void
  onRowsCorrupted(rows: number): void
  /** Called when a disk loses rows or is restored from a backup. */
  onRowsRolledBack(what: 'rows lost' | 'rows back from a backup', rows: number): void
}

export function applyRowFault(world: World, stores: RowFaultTarget, action: RowFault): void {
  const getStore = (name: string): RowStore => stores.getRowStore(world.host(name).hostId)
  switch (action.kind) {
    case 'corrupt rows':
      return stores.onRowsCorrupted(getStore(action.node).corruptRows(action.oneIn))
    case 'lose rows':
      return stores.onRowsRolledBack('rows lost', getStore(action.node).loseRows(action.oneIn))
    case 'restore rows': {
      const host = world.host(action.node)
      world.crash(host)
      stores.onRowsRolledBack('rows back from a backup', getStore(action.node).restoreBackup())
      return void world.start(host, world.seedsOf(host))
    }
    case 'disk full':
      for (const store of action.nodes.map(getStore)) {
        store.diskFullFaults++
        store.fullUntil = Math.max(store.fullUntil, world.now + action.span)
        world.after(action.span, () => store.diskFullFaults--)
      }
      return
    case 'disk hang':
      for (const store of action.nodes.map(getStore)) store.hangsUntil = world.now + action.span
      return
    case 'future timestamps':
      for (const name of action.nodes)
        for (const entry of getStore(name).listRestampedRows(action.oneIn, action.by)) {
          stores.onRowRestamped(entry.key, entry.value)
          if (findDataAgent(world.host(name))?.applyReplicaWrite(entry) !== true) {
            getStore(name).merge(entry)
            // A store holds no timestamp above its stored upper bound. Deleting the bound makes it
            // rescan all rows, as on a disk from an older release.
            getStore(name).write([{ key: TIMESTAMP_BOUND_KEY, value: null }])
          }
        }
  }
}
