/**
 * Allocates tokens for all nodes of an empty datacenter at once. It divides the ring into equal
 * gaps and deals them round-robin to the racks, and within each rack to its nodes. Adjacent gaps go
 * to different nodes, so every token adds the same ownership. No data has to move yet, and this is
 * much faster than calling `allocateTokens` for each node. Racks that need mixing take their turns
 * in a varying order (see `rack-mixing.ts`).
 */
import { at } from '../base/assert.ts'
import type { Random } from '../base/random.ts'
import { withoutTokens, type TokenAssignment, type Member } from './member.ts'
import { needsRackMixing, type AllocationRules } from './rack-mixing.ts'
import { MIN_TOKEN, offsetToken, type Token } from './token.ts'

export interface InitialMember {
  readonly member: Member
  /** '' if the replication strategy ignores racks. */
  readonly rack: string
  /** The number of tokens, at least 1. */
  readonly count: number
}

/** If nearby gaps would go to the same node, a gap to swap with is searched this far ahead. */
const MAX_SWAP_DISTANCE = 64
/**
 * Each slot in the sequence is packed into one number, so that sorting needs no comparator: its
 * position in units of 1 / `TIME_RESOLUTION`, multiplied by `OWNER_RANGE`, plus its owner's index.
 */
const OWNER_RANGE = 2 ** 20
const TIME_RESOLUTION = 2 ** 32
/** How many random orders of the racks are tried. With equal racks, about one in four is usable. */
const MAX_MIXING_ATTEMPTS = 64

/** @param replicationFactor the replication factor of this datacenter */
export function spreadTokensEvenly(
  initialMembers: readonly InitialMember[],
  replicationFactor: number,
  random: Random,
  rules: AllocationRules,
): TokenAssignment[] {
  const racks = Map.groupBy([...initialMembers.keys()], (i) => at(initialMembers, i).rack)
  const minDistance = Math.ceil(replicationFactor / racks.size) - 1
  const queues = [...racks.values()].map((members) => {
    const counts = members.map((i) => at(initialMembers, i).count)
    const turns = interleave(counts, () => random.between(0, 1))
    return separateRepeats(turns, minDistance).map((turn) => at(members, turn))
  })
  // A random offset, so that two datacenters do not get the same tokens.
  const phase = random.between(0, 1)
  const tokens = initialMembers.map((): Token[] => [])
  const addToken = (memberIndex: number, gap: number, gaps: number): void => {
    at(tokens, memberIndex).push(offsetToken(MIN_TOKEN, gap / gaps))
  }
  if (queues.length === replicationFactor) {
    // Each rack stores one replica of all data, so each divides the ring independently.
    queues.forEach((queue, rack) => {
      const first = (rack + phase) / queues.length
      queue.forEach((memberIndex, turn) => {
        addToken(memberIndex, turn + first, queue.length)
      })
    })
  } else {
    const nodes = initialMembers.length
    const tokensPerNode = initialMembers.reduce((sum, { count }) => sum + count, 0) / nodes
    const layout = { nodes, racks: queues.length, replicas: replicationFactor, tokensPerNode }
    const isMixed = rules.mixesRacks && needsRackMixing(layout)
    const mixedRacks = isMixed ? drawRackOrder(queues, replicationFactor, random) : undefined
    const order =
      mixedRacks === undefined
        ? interleaveRacks(queues)
        : dealByPredecessors(initialMembers, queues, mixedRacks, replicationFactor)
    order.forEach((memberIndex, turn) => {
      addToken(memberIndex, turn + phase, order.length)
    })
  }
  return initialMembers.map(({ member }, i) => ({
    ...withoutTokens(member),
    tokens: at(tokens, i),
  }))
}

/** Merges the racks' sequences so that the racks alternate. */
function interleaveRacks(queues: readonly (readonly number[])[]): number[] {
  const lengths = queues.map(({ length }) => length)
  const next = queues.map(() => 0)
  return interleave(lengths, (rack) => (rack + 0.5) / queues.length).map((rack) => {
    const turn = at(next, rack)
    next[rack] = turn + 1
    return at(at(queues, rack), turn)
  })
}

/**
 * Returns the rack of each gap, in a random order in which the replicas of every range are adjacent
 * tokens, so that each token still adds the same ownership. Undefined if none is found, as when a
 * rack has too many tokens.
 */
function drawRackOrder(
  queues: readonly (readonly number[])[],
  replicas: number,
  random: Random,
): readonly number[] | undefined {
  const counts = queues.map(({ length }) => length)
  if (Math.max(...counts) * replicas > counts.reduce((sum, count) => sum + count)) return undefined
  for (let attempt = 0; attempt < MAX_MIXING_ATTEMPTS; attempt++) {
    const turns = interleave(counts, () => random.between(0, 1))
    const racks = separateRepeats(turns, replicas - 1)
    if (racks.every((_, gap) => measureRepeatDistance(racks, gap) >= replicas)) return racks
  }
  return undefined
}

/**
 * Returns the member of each gap. A rack's gaps are dealt in groups that follow the same racks, so
 * that each of its nodes is the last replica equally often for each missing rack.
 *
 * If a keyspace has a replica in every rack, a token adds the distance to its rack's previous one
 * to the ownership. So of the nodes whose turn it is, the one with the lowest sum of distances gets
 * the longest.
 */
function dealByPredecessors(
  initialMembers: readonly InitialMember[],
  queues: readonly (readonly number[])[],
  racks: readonly number[],
  replicas: number,
): number[] {
  const gaps = racks.map((rack, gap) => {
    let predecessors = 0
    for (let back = 1; back < replicas; back++) predecessors |= 1 << getRackBefore(racks, gap, back)
    return { gap, rack, predecessors, distance: measureRepeatDistance(racks, gap) }
  })
  gaps.sort((a, b) => a.predecessors - b.predecessors || b.distance - a.distance || a.gap - b.gap)
  const handsByRack = queues.map((queue) =>
    Array.from(new Set(queue), (index) => {
      return { index, count: at(initialMembers, index).count, dealt: 0, distances: 0 }
    }),
  )
  const order = racks.map(() => 0)
  for (const { gap, rack, distance } of gaps) {
    const hand = at(handsByRack, rack).reduce((a, b) => {
      const lead = a.dealt * b.count - b.dealt * a.count
      return (lead || a.distances * b.count - b.distances * a.count) > 0 ? b : a
    })
    hand.dealt++
    hand.distances += distance
    order[gap] = hand.index
  }
  return order
}

/** Returns how many gaps earlier the rack of this gap had its previous one. */
function measureRepeatDistance(racks: readonly number[], gap: number): number {
  let back = 1
  while (getRackBefore(racks, gap, back) !== racks[gap]) back++
  return back
}

function getRackBefore(racks: readonly number[], gap: number, back: number): number {
  return at(racks, (gap + racks.length - back) % racks.length)
}

/**
 * Returns a sequence in which each index occurs `counts[index]` times, evenly spaced.
 *
 * @param offset returns a value from 0 to 1 that shifts an occurrence within its interval
 */
function interleave(counts: readonly number[], offset: (index: number) => number): number[] {
  const turns = counts.flatMap((count, index) =>
    Array.from({ length: count }, (_, turn) => {
      return Math.floor(((turn + offset(index)) / count) * TIME_RESOLUTION) * OWNER_RANGE + index
    }),
  )
  return Array.from(Float64Array.from(turns).sort(), (turn) => turn % OWNER_RANGE)
}

/**
 * Swaps entries with later ones so that, if possible, no index recurs within `minDistance`
 * positions.
 */
function separateRepeats(turns: readonly number[], minDistance: number): readonly number[] {
  const order = [...turns]
  const isNear = (turn: number, position: number): boolean => {
    const farthest = Math.min(minDistance, position)
    for (let back = 1; back <= farthest; back++) if (order[position - back] === turn) return true
    return false
  }
  for (let position = 1; position < order.length; position++) {
    const turn = at(order, position)
    if (!isNear(turn, position)) continue
    const end = Math.min(position + MAX_SWAP_DISTANCE, order.length)
    for (let later = position + 1; later < end; later++) {
      const other = at(order, later)
      if (isNear(other, position)) continue
      order[position] = other
      order[later] = turn
      break
    }
  }
  return order
}
