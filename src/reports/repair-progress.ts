/**
 * The time up to which repair has found the replicas of a keyspace equal, for the ranges of one
 * node. Shown in status and metrics; an operator can trigger a repair to advance it.
 *
 * The field names are part of the public API, so they cannot be renamed.
 */
import type { WallMillis } from '../base/machine.ts'
import type { HostId } from '../gossip/identity.ts'
import type { Range } from '../ring/range.ts'

export interface RepairProgress {
  /** The keyspace's label in the ring record. */
  readonly keyspace: string
  /**
   * The lowest repair watermark of this node's ranges, in epoch milliseconds: every write up to
   * then is on all replicas. Null if some range has never been repaired.
   */
  readonly upTo: WallMillis | null
  /**
   * If `upTo` is null, when this node began waiting for the first repair, in epoch milliseconds.
   */
  readonly since: WallMillis
  /** Number of tombstones that this node keeps until the watermark passes them. */
  readonly marks: number
  /** Members that hold back the lowest watermark, such as replicas that are down. */
  readonly waitsFor: readonly HostId[]
}

/** A data plane's interface for reporting and triggering repair. */
export interface RepairControl {
  /** One entry for each keyspace of which this node has a range, sorted by label. */
  readonly progress: readonly RepairProgress[]
  /**
   * Triggers a repair soon: of everything, of one keyspace (by label), or of one range of that
   * keyspace.
   */
  triggerRepair(keyspace?: string, range?: Range): void
}
