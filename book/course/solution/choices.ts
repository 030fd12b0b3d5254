/** A replication and partitioning design for each of two workloads. */

// ANCHOR: type
export interface Design {
  /** `leader`: one node orders all writes. `none`: any node writes to two of three replicas. */
  readonly writes: 'leader' | 'none'
  /** `ring`: hash partitioning. `table`: range partitioning, with a table of range owners. */
  readonly keys: 'ring' | 'table'
}
// ANCHOR_END: type

// ANCHOR: choices
export const shop: Design | undefined = { writes: 'none', keys: 'ring' }
export const theatre: Design | undefined = { writes: 'leader', keys: 'table' }
// ANCHOR_END: choices
