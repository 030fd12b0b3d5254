/** A replication and partitioning design for each of two workloads. */

export interface Design {
  /** `leader`: one node orders all writes. `none`: any node writes to two of three replicas. */
  readonly writes: 'leader' | 'none'
  /** `ring`: hash partitioning. `table`: range partitioning, with a table of range owners. */
  readonly keys: 'ring' | 'table'
}

// ANCHOR: choices
export const shop: Design | undefined = undefined
export const theatre: Design | undefined = undefined
// ANCHOR_END: choices
