/**
 * Allocates tokens for all nodes of an empty datacenter at once. It divides the ring into equal
 * gaps and deals them round-robin to the racks, and within each rack to its nodes. Adjacent gaps go
 * to different nodes, so every token adds the same ownership. No data has to move yet, and this is
 * much faster than calling `allocate` for each node.
 */
import { at } from '../base/assert.js'
import { grouped } from '../base/grouped.js'
import type { Random } from '../base/random.js'
import { memberOf, type TokenClaim, type Member } from './member.js'
import { MIN_TOKEN, stepFrom, type Token } from './token.js'

export interface FoundingMember {
  readonly member: Member
  /** '' if the replication strategy ignores racks. */
  readonly rack: string
  /** The number of tokens, at least 1. */
  readonly count: number
}

/** If nearby gaps would go to the same node, a gap to swap with is searched this far ahead. */
const LOOK_AHEAD = 64
/**
 * Each slot in the sequence is packed into one number, so that sorting needs no comparator: its
 * position in units of 1 / `TIMES`, multiplied by `OWNERS`, plus its owner's index.
 */
const OWNERS = 2 ** 20
const TIMES = 2 ** 32

/** @param copies the replication factor of this datacenter */
export function spread(
  founders: readonly FoundingMember[],
  copies: number,
  random: Random,
): TokenClaim[] {
  const racks = grouped([...founders.keys()], (i) => at(founders, i).rack)
  const near = Math.ceil(copies / racks.size) - 1
  const queues = [...racks.values()].map((members) => {
    const counts = members.map((i) => at(founders, i).count)
    const turns = inTurn(counts, () => random.between(0, 1))
    return separated(turns, near).map((turn) => at(members, turn))
  })
  // A random offset, so that two datacenters do not get the same tokens.
  const phase = random.between(0, 1)
  const tokens = founders.map((): Token[] => [])
  const put = (founder: number, gap: number, gaps: number): void => {
    at(tokens, founder).push(stepFrom(MIN_TOKEN, gap / gaps))
  }
  if (queues.length === copies) {
    // Each rack stores one replica of all data, so each divides the ring independently.
    queues.forEach((queue, rack) => {
      const first = (rack + phase) / queues.length
      queue.forEach((founder, turn) => {
        put(founder, turn + first, queue.length)
      })
    })
  } else {
    const order = merged(queues)
    order.forEach((founder, turn) => {
      put(founder, turn + phase, order.length)
    })
  }
  return founders.map(({ member }, i) => ({ ...memberOf(member), tokens: at(tokens, i) }))
}

/** Merges the racks' sequences so that the racks alternate. */
function merged(queues: readonly (readonly number[])[]): number[] {
  const lengths = queues.map(({ length }) => length)
  const next = queues.map(() => 0)
  return inTurn(lengths, (rack) => (rack + 0.5) / queues.length).map((rack) => {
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
function inTurn(counts: readonly number[], offset: (index: number) => number): number[] {
  const turns = counts.flatMap((count, index) =>
    Array.from({ length: count }, (_, turn) => {
      return Math.floor(((turn + offset(index)) / count) * TIMES) * OWNERS + index
    }),
  )
  return Array.from(Float64Array.from(turns).sort(), (turn) => turn % OWNERS)
}

/** Swaps entries with later ones so that, if possible, no index recurs within `near` positions. */
function separated(turns: readonly number[], near: number): readonly number[] {
  const order = [...turns]
  const isNear = (turn: number, place: number): boolean => {
    for (let back = 1; back <= near; back++) if (order[place - back] === turn) return true
    return false
  }
  for (let place = 1; place < order.length; place++) {
    const turn = at(order, place)
    if (!isNear(turn, place)) continue
    const end = Math.min(place + LOOK_AHEAD, order.length)
    for (let later = place + 1; later < end; later++) {
      const other = at(order, later)
      if (isNear(other, place)) continue
      order[place] = other
      order[later] = turn
      break
    }
  }
  return order
}
