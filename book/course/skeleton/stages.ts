/** The stages through which a range moves from its old replicas to its new ones. */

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

// ANCHOR: stages
export const stages: readonly Stage[] = [
  // 1. The first stage: { name: 'before', writes: ['old'], reads: 'old', copies: false }
  // 2. The last stage uses only the new replicas.
  // 3. Add the stages between them.
]

/** Whether a write may be acknowledged to the client once the nodes in `acks` have it. */
export function isWritten(_stage: Stage, _replicas: Replicas, _acks: ReadonlySet<string>): boolean {
  // 4. Which replica sets need a majority?
  return false
}
// ANCHOR_END: stages
