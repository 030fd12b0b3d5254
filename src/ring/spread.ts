/**
 * Allocates tokens for all nodes of an empty datacenter at once. It divides the ring into equal
 * gaps and deals them round-robin to the racks, and within each rack to its nodes. Adjacent gaps go
 * to different nodes, so every token adds the same ownership. No data has to move yet, and this is
 * much faster than calling `allocateTokens` for each node.
 */
import { at } from '../base/assert.js'
import { groupBy } from '../base/group-by.js'
import type { Random } from '../base/random.js'
import { withoutTokens, type TokenAssignment, type Member } from './member.js'
import { MIN_TOKEN, offsetToken, type Token } from './token.js'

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

/** @param replicationFactor the replication factor of this datacenter */
export function spreadTokensEvenly(
  initialMembers: readonly InitialMember[],
  replicationFactor: number,
  random: Random,
): TokenAssignment[] {
  const racks = groupBy([...initialMembers.keys()], (i) => at(initialMembers, i).rack)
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
    const order = interleaveRacks(queues)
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
    for (let back = 1; back <= minDistance; back++) if (order[position - back] === turn) return true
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
