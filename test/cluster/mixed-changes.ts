/** Draws rings with joins and leaves that are requested together, and measures what they move. */
import { countOwnership, findIdealShares } from '../../simulations/swarm/ring/checkers/imbalance.ts'
import { at } from '../../src/base/assert.ts'
import type { Random } from '../../src/base/random.ts'
import type { JoiningNode, RingChange } from '../../src/cluster/change-request.ts'
import { getAffectedReplicas } from '../../src/cluster/plan/affected-ranges.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import { getTokenRing } from '../../src/cluster/plan/layout.ts'
import type { EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import { getImbalance } from '../../src/ring/imbalance.ts'
import { getPlacement, type Placement } from '../../src/ring/placement.ts'
import { applyChanges, createJoiningNode, finishMoves, withKeyspace } from './fixture.ts'

const TOKENS = 16

export const MIXES = [
  'exchange within racks',
  'exchange for larger hosts',
  'exchange for smaller hosts',
  'more joins than leaves',
  'more leaves than joins',
  'exchange between racks',
  'joins',
  'leaves',
] as const
export type Mix = (typeof MIXES)[number]

const TOKENS_BY_MIX: Partial<Record<Mix, number>> = {
  'exchange for larger hosts': 2 * TOKENS,
  'exchange for smaller hosts': TOKENS / 2,
}

interface MixedChange {
  readonly members: readonly JoiningNode[]
  /** How many of the last members have joined after the bootstrap. */
  readonly grown: number
  readonly joiners: readonly JoiningNode[]
  readonly leavers: readonly JoiningNode[]
}

export function drawMixedChange(random: Random, mix: Mix, level?: number): MixedChange {
  const isCrossRack = mix === 'exchange between racks'
  const racks = random.pick(isCrossRack ? [2, 3, 4] : [1, 2, 3, 4])
  const shrinks = isCrossRack || mix === 'leaves' || mix === 'more leaves than joins'
  // A ring that shrinks keeps three nodes and all its racks.
  const smallest = shrinks ? 4 * racks + 2 : 3
  const size = smallest + Math.floor((101 - smallest) * random.between(0, 1) ** 3)
  const createNode = (i: number, rack: string, tokens = TOKENS): JoiningNode =>
    createJoiningNode(`n${i + 1}@${rack}`, tokens, level)
  const members = Array.from({ length: size }, (_, i) => createNode(i, `r${i % racks}`))
  const picked = random.sample(members, 1 + random.int(Math.min(3, size - 1)))
  const extra = random.pick(members.filter((member) => !picked.includes(member)))
  const models = mix === 'more joins than leaves' ? [...picked, extra] : picked
  const joiners = models.map(({ rack }, i) => {
    const next = `r${(Number(rack.slice(1)) + 1) % racks}`
    return createNode(size + i, isCrossRack ? next : rack, TOKENS_BY_MIX[mix])
  })
  const hasMoreLeaves = mix === 'more leaves than joins'
  const leavers = hasMoreLeaves ? [...picked, extra].slice(-3) : picked
  return {
    members,
    grown: Math.min(random.int(4), size - 3),
    joiners: mix === 'leaves' ? [] : joiners.slice(hasMoreLeaves ? 1 - leavers.length : 0),
    leavers: mix === 'joins' ? [] : leavers,
  }
}

/**
 * Runs the requests to their end. Returns the data moved over the minimum, and the imbalance.
 * @param isInTurn whether the leaves are requested only once the joins have ended
 */
export function measureMixedChange(
  { members, grown, joiners, leavers }: MixedChange,
  isInTurn = false,
) {
  const bootstrapped = withKeyspace(createFirstRecord(members.slice(0, members.length - grown), 0))
  const before = members
    .slice(members.length - grown)
    .reduce((ring, who) => finishMoves(applyChanges(ring, [{ kind: 'join', who }])), bootstrapped)
  let pending: RingChange[] = [
    ...joiners.map((who) => ({ kind: 'join', who }) as const),
    ...leavers.map(({ hostId }) => ({ kind: 'leave', hostId, force: false }) as const),
  ]
  let ring = before
  let moved = 0
  let movements = 0
  for (; pending.length > 0 && movements < 9; movements++) {
    const joins = pending.filter(({ kind }) => kind === 'join')
    const { record } = (ring = applyChanges(ring, isInTurn && joins.length > 0 ? joins : pending))
    for (const move of record.moves) moved += getAffectedReplicas(record, move).streamedFraction
    ring = finishMoves(ring)
    const hostIds = ring.record.members.map(({ hostId }) => hostId)
    pending = pending.filter((change) =>
      change.kind === 'join'
        ? !hostIds.includes(change.who.hostId)
        : change.kind === 'leave' && hostIds.includes(change.hostId),
    )
  }
  return {
    movements,
    ratio: moved / computeMinimum(place(before), place(ring)),
    imbalanceBefore: getImbalance(place(before)),
    imbalanceAfter: getImbalance(place(ring)),
  }
}

function place({ record }: EncodedRecord): Placement {
  return getPlacement(getTokenRing(record), at(record.keyspaces, 0).replication)
}

/**
 * Each node must receive what its fair share grows by, and all that the leaving nodes hold must go
 * elsewhere. Neither depends on the tokens that the planner chose.
 */
function computeMinimum(before: Placement, after: Placement): number {
  const old = findIdealShares(before)
  const next = findIdealShares(after)
  const growth = [...next].reduce((sum, [id, it]) => sum + Math.max(0, it - (old.get(id) ?? 0)), 0)
  const released = [...countOwnership(before)].reduce(
    (sum, [id, share]) => (next.has(id) ? sum : sum + share),
    0,
  )
  return Math.max(growth, released)
}
