/** The ranges of a ring and the moves of their boundaries, for the checks and drafts of chapter 22. */
import { ringOf, type Member, type Token } from './solution/ring.ts'

export const RING_SIZE = 2 ** 32

export interface Range {
  readonly owner: string
  readonly start: Token
  readonly width: number
}

/** One end of a range of the fullest node, across which that node could give data to another. */
export interface Boundary {
  readonly token: Token
  /** The way in which the token moves to shrink the range: -1 for the range's own token. */
  readonly direction: 1 | -1
  readonly width: number
  /** What the fullest node has above the mean. */
  readonly excess: number
  /** What the node on the other side lacks, which is negative if that node is above the mean. */
  readonly deficit: number
}

export function listRanges(members: readonly Member[]): Range[] {
  return ringOf(members).map(({ name, token }, i, ring) => {
    const start = ring.at(i - 1)?.token ?? token
    return { owner: name, start, width: (token - start + RING_SIZE) % RING_SIZE || RING_SIZE }
  })
}

export function listBoundaries(members: readonly Member[]): Boundary[] {
  const ranges = listRanges(members)
  const mean = RING_SIZE / members.length
  const shares = new Map<string, number>()
  for (const { owner, width } of ranges) shares.set(owner, (shares.get(owner) ?? 0) + width)
  const largest = Math.max(...shares.values())
  const fullest = members.find(({ name }) => shares.get(name) === largest)?.name
  return ranges.flatMap(({ owner, start, width }, i) => {
    if (owner !== fullest) return []
    return ([-1, 1] as const).flatMap((direction) => {
      const neighbour = ranges.at((i - direction) % ranges.length)?.owner ?? owner
      if (neighbour === owner) return []
      const token = direction === 1 ? start : (start + width) % RING_SIZE
      const deficit = mean - (shares.get(neighbour) ?? 0)
      return [{ token, direction, width, excess: largest - mean, deficit }]
    })
  })
}
