/** Stands in for ring consensus in checks that must control when each node learns of a ring. */
import { chosen, firstRing, ringFrom, wordOf } from './given/agreed.ts'
import type { Subject } from './chapter.ts'
import type { Cluster } from './given/cluster.ts'
import { Part } from './given/node.ts'
import type * as stagesModule from './solution/stages.ts'

/** Install it as the module `ballot`. */
export class RingFeed extends Part {
  override command([kind, ring = '']: readonly string[]): void {
    if (kind === 'adopt') this.tell(chosen(ringFrom(ring)))
  }
}

export interface FedRing {
  readonly epoch: number
  readonly members: readonly string[]
  /** The nodes that learn of the ring. */
  readonly to: readonly string[]
  /** The previous members and the index of a stage, if the ranges are moving. */
  readonly move?: { readonly from: readonly string[]; readonly stage: number }
}

/** Makes some nodes adopt a ring. */
export function feedRing({ file }: Subject, nodes: Cluster, fed: FedRing): void {
  const { epoch, members, to, move } = fed
  // Both layouts of `mine/` understand the index of the last stage. Only one knows 'settled'.
  const stage = move?.stage ?? (file('stages') as typeof stagesModule).stages.length - 1
  const ring = { ...firstRing(members.map(nodes.addressOf)), epoch, stage }
  const old = move === undefined ? ring.old : firstRing(move.from.map(nodes.addressOf)).members
  for (const name of to) nodes.ask(name, 'ballot', 'adopt', wordOf({ ...ring, old }))
}
