/** The stages through which a range moves from its old replicas to its new ones. */

// ANCHOR: types
export interface Replicas {
  readonly old: readonly string[]
  readonly new: readonly string[]
}

export interface Stage {
  readonly name: string
  /** The replica sets that receive writes. */
  readonly writes: readonly (keyof Replicas)[]
  /** The replica set that serves reads. A read needs a majority of it. */
  readonly reads: keyof Replicas
  /** Whether the new replicas stream the existing data. The stage ends when they have finished. */
  readonly copies: boolean
}
// ANCHOR_END: types

// ANCHOR: stages
export const stages: readonly Stage[] = [
  { name: 'before', writes: ['old'], reads: 'old', copies: false },
  { name: 'prepare', writes: ['old', 'new'], reads: 'old', copies: true },
  { name: 'read new', writes: ['old', 'new'], reads: 'new', copies: false },
  { name: 'after', writes: ['new'], reads: 'new', copies: false },
]

/** Whether a write may be acknowledged to the client once the nodes in `acks` have it. */
export function isWritten(
  { writes }: Stage,
  replicas: Replicas,
  acks: ReadonlySet<string>,
): boolean {
  return writes.every((which) => {
    const group = replicas[which]
    return group.filter((node) => acks.has(node)).length > group.length / 2
  })
}
// ANCHOR_END: stages
