/** Chapter 22: token allocation and rebalancing that move as little data as possible. */
import type * as solution from '../solution/balance.ts'
import type { Member } from '../solution/ring.ts'
import { listBoundaries, RING_SIZE } from '../boundaries.ts'
import { chapterOf, type Check, type Draft, type Subject, type Verdict } from '../chapter.ts'
import { halveWidestRanges, moveBoundaries, rejoinAll } from '../drafts/balance.ts'
import { Random } from '../../../src/base/random.ts'
import { allocateTokens } from '../../../src/ring/allocate.ts'
import { getImbalance } from '../../../src/ring/imbalance.ts'
import { getOwnership } from '../../../src/ring/ownership.ts'
import { getPlacement, type Placement } from '../../../src/ring/placement.ts'
import { rebalance } from '../../../src/ring/rebalance.ts'
import { simpleStrategy } from '../../../src/ring/replication.ts'
import { Ring } from '../../../src/ring/ring.ts'
import { totalTransferFraction, computeTransfers } from '../../../src/ring/transfer.ts'
import { shippedRing } from './21.ts'

const JOINS = 12
const LEAVES = 4
/** How many random sets of leaving nodes are tried. */
const DRAWS = 10
/** The book's solution is blocked in about one draw in a hundred, so more than this is no bad luck. */
const MAX_EXCUSED = 3

const written = ({ file }: Subject): typeof solution => file('balance') as typeof solution

/** The imbalance at a replication factor: the fullest node's share divided by the mean. */
const imbalanceOf = (ring: Ring, replicationFactor = 1): number =>
  getImbalance(getPlacement(ring, simpleStrategy(replicationFactor)))

const shown = (ratio: number): string => ratio.toFixed(2)

/** The total ownership that nodes gained, which is a lower bound on the data moved. */
function gained(before: Placement, after: Placement): number {
  const had = getOwnership(before).effective
  const has = getOwnership(after).effective
  return has.reduce((sum, share, i) => sum + Math.max(0, share - (had[i] ?? 0)), 0)
}

/** Describes the first member without tokens, or the first token that is not an unused position. */
function findInvalidToken(members: readonly Member[]): string | undefined {
  const taken = new Set<number>()
  for (const { name, tokens } of members) {
    if (tokens.length === 0) return `${name} gets no tokens`
    for (const token of tokens) {
      if (taken.has(token)) return `${name} gets the token ${token}, which is taken`
      if (!Number.isInteger(token) || token < 0 || token >= 2 ** 32)
        return `${name} gets the token ${token}, which is not a position on the ring`
      taken.add(token)
    }
  }
  return undefined
}

/** Returns the ring after each join, or an error message if a node's tokens are invalid. */
function joinAll({ tokensFor }: typeof solution): readonly Member[][] | string {
  const rings: Member[][] = [[]]
  for (let i = 1; i <= JOINS; i++) {
    const before = rings.at(-1) ?? []
    const tokens = tokensFor(before)
    const problem = findInvalidToken([...before, { name: `n${i}`, rack: 'r1', tokens }])
    if (problem !== undefined) return problem
    if (tokens.length > 16) return `n${i} gets ${tokens.length} tokens, more than 16`
    rings.push([...before, { name: `n${i}`, rack: 'r1', tokens }])
  }
  return rings.slice(1)
}

/** The reference's ring after the same joins, computed once. */
let theirs: Ring | undefined
function getReferenceRing(): Ring {
  if (theirs !== undefined) return theirs
  let ring = Ring.of([])
  for (let i = 1; i <= JOINS; i++) {
    const joiner = { id: `n${i}`, dc: 'dc1', rack: 'r1' }
    ring = ring.with({ ...joiner, tokens: allocateTokens(ring, simpleStrategy(3), { joiner }) })
  }
  return (theirs = ring)
}

const joins: Check = {
  promise: 'twelve nodes join, and the imbalance never exceeds 1.1',
  question: 'From which nodes should a joining node take data, and how much?',
  shipped: false,
  run: (subject) => {
    const rings = joinAll(written(subject))
    if (typeof rings === 'string') return { ok: false, saw: rings }
    const ratios = rings.map((members) => imbalanceOf(shippedRing(members)))
    const worst = Math.max(...ratios)
    const last = shippedRing(rings.at(-1) ?? [])
    const replicated = `${shown(imbalanceOf(last, 3))} with three replicas, and in the reference ${shown(imbalanceOf(getReferenceRing(), 3))}`
    const when = worst > 1.1 ? ` when n${ratios.indexOf(worst) + 1} has joined` : ''
    return { ok: worst <= 1.1, saw: `${shown(worst)} at most${when}; ${replicated}` }
  },
}

interface RebalanceResult {
  readonly before: number
  readonly after: number
  /** The data moved, and its lower bound, as fractions of the ring. */
  readonly moved: number
  readonly least: number
  readonly theirs: number
  readonly isBlocked: boolean
}

/**
 * Whether the fullest node has no neighbour that could take even 1 % of a share from it. That is the
 * luck of the draw, provided that the rebalancing has not filled this node itself.
 */
function isBlocked(members: readonly Member[], before: Placement, after: Placement): boolean {
  const had = getOwnership(before).effective
  const has = getOwnership(after).effective
  const largest = Math.max(...has)
  const least = (0.01 * RING_SIZE) / members.length
  return (
    largest <= (had[has.indexOf(largest)] ?? 0) &&
    listBoundaries(members).every(({ deficit, width }) => Math.min(deficit, width) < least)
  )
}

/** Removes four random nodes of twelve and rebalances, once per draw. */
function runRebalances(subject: Subject, seed: number): RebalanceResult[] | string {
  const file = written(subject)
  const rings = joinAll(file)
  if (typeof rings === 'string') return rings
  const random = Random.from(seed)
  const all = rings.at(-1) ?? []
  const results: RebalanceResult[] = []
  for (let draw = 0; draw < DRAWS; draw++) {
    const left = random.sample(all, JOINS - LEAVES)
    const balanced = file.rebalance(left)
    const kept = left.map((member) => ({
      ...member,
      tokens: balanced.find(({ name }) => name === member.name)?.tokens ?? [],
    }))
    const problem = findInvalidToken(kept)
    if (problem !== undefined) return problem
    const [before, after] = [left, balanced].map((members) =>
      getPlacement(shippedRing(members), simpleStrategy(1)),
    ) as [Placement, Placement]
    results.push({
      before: getImbalance(before),
      after: getImbalance(after),
      moved: totalTransferFraction(computeTransfers(before, after)),
      least: gained(before, after),
      theirs: rebalance(before.ring, simpleStrategy(1)).after,
      isBlocked: isBlocked(kept, before, after),
    })
  }
  return results
}

const worstOf = (all: readonly RebalanceResult[], which: 'before' | 'after' | 'theirs'): number =>
  Math.max(...all.map((each) => each[which]))

const leaves: Check = {
  promise: 'four nodes leave, and rebalancing brings the imbalance down to 1.1',
  question: 'Which nodes inherited the ranges? Which nodes could take keys from them?',
  shipped: false,
  run: (subject, seed): Verdict => {
    const all = runRebalances(subject, seed)
    if (typeof all === 'string') return { ok: false, saw: all }
    const before = worstOf(all, 'before')
    const judged = all.filter(({ after, isBlocked }) => after <= 1.1 || !isBlocked)
    const excused = DRAWS - judged.length
    const after = worstOf(excused > MAX_EXCUSED ? all : judged, 'after')
    const note = excused === 0 ? '' : `; in ${excused} of ${DRAWS} rings, no neighbour had room`
    const plan = worstOf(all, 'theirs')
    return {
      ok: after <= 1.1,
      saw: `from ${shown(before)} to ${shown(after)}, and in the reference to ${shown(plan)}${note}`,
    }
  },
}

const moves: Check = {
  promise: 'rebalancing moves at most 1.3 times the minimum',
  question: 'Which keys change their owner, although no share is the better for it?',
  shipped: false,
  run: (subject, seed): Verdict => {
    const all = runRebalances(subject, seed)
    if (typeof all === 'string') return { ok: false, saw: all }
    const moved = all.reduce((sum, each) => sum + each.moved, 0)
    const least = all.reduce((sum, each) => sum + each.least, 0)
    if (moved === 0) return { ok: false, saw: 'nothing was moved' }
    const share = `${((100 * moved) / DRAWS).toFixed(1)} % of all data`
    return { ok: moved <= 1.3 * least, saw: `${shown(moved / least)} times, ${share}` }
  },
}

const drafts: readonly Draft<typeof solution>[] = [
  {
    bug: 'a joining node halves the widest ranges',
    section: 'From whom to take',
    breaks: joins.promise,
    sees: /1\.50 at most/,
    plant: () => ({ tokensFor: halveWidestRanges, rebalance: rejoinAll(halveWidestRanges) }),
  },
  {
    bug: 'all tokens are reallocated after a leave',
    violates: 'Little movement',
    section: 'Rebalancing',
    breaks: moves.promise,
    sees: /14\.81 times, 87\.9 % of all data/,
    plant: (file) => ({ ...file, rebalance: rejoinAll(file.tokensFor) }),
  },
  {
    bug: 'the fullest node gives its excess to any neighbour',
    section: 'Keys that move for nothing',
    breaks: moves.promise,
    sees: /2\.65 times/,
    plant: (file) => ({
      ...file,
      rebalance: moveBoundaries(({ direction, excess }) => (direction === -1 ? excess : 0)),
    }),
  },
  {
    bug: 'only the tokens of the fullest node move',
    section: 'No neighbour has room',
    breaks: leaves.promise,
    sees: /from 1\.39 to 1\.11/,
    plant: (file) => ({
      ...file,
      rebalance: moveBoundaries(({ direction, excess, deficit }) =>
        direction === -1 ? Math.min(excess, deficit) : 0,
      ),
    }),
  },
]

export const chapter = chapterOf<typeof solution>({
  number: 22,
  title: 'Token allocation and rebalancing',
  file: 'balance',
  checks: [joins, leaves, moves],
  omission: {
    idea: 'tokens are chosen to even out the ring',
    section: 'From whom to take',
    bug: 'tokens are random',
    violates: 'Balance',
    breaks: 'twelve nodes join',
    plant: (file) => ({
      ...file,
      tokensFor: (members: readonly Member[]) => {
        const random = Random.from(members.length)
        return Array.from({ length: 16 }, () => random.bits())
      },
    }),
  },
  drafts,
  planted: [
    {
      bug: 'the ring is not rebalanced',
      violates: 'Balance',
      breaks: 'four nodes leave',
      plant: (file) => ({ ...file, rebalance: (members: readonly Member[]) => members }),
    },
    {
      bug: 'a moved token does not wrap around',
      violates: 'Valid tokens',
      breaks: 'four nodes leave',
      plant: (file) => ({
        ...file,
        rebalance: (members: readonly Member[]) =>
          file.rebalance(members).map((member) => ({
            ...member,
            tokens: member.tokens.map((token, i) => (i === 0 ? token - 2 ** 32 : token)),
          })),
      }),
    },
    {
      bug: 'tokens do not wrap around',
      breaks: 'twelve nodes join',
      plant: (file) => ({
        ...file,
        tokensFor: (members: readonly Member[]) =>
          file.tokensFor(members).map((token, i) => (i === 15 ? token + 2 ** 32 : token)),
      }),
    },
    {
      bug: 'tokens are not integers',
      breaks: 'twelve nodes join',
      plant: (file) => ({
        ...file,
        tokensFor: (members: readonly Member[]) =>
          file.tokensFor(members).map((each) => each + 0.5),
      }),
    },
    {
      bug: 'a joining node takes whole ranges',
      violates: 'Valid tokens',
      breaks: 'twelve nodes join',
      plant: (file) => ({
        ...file,
        tokensFor: (members: readonly Member[]) =>
          members.length === 0
            ? file.tokensFor(members)
            : members.flatMap(({ tokens }) => tokens.slice(0, 1)),
      }),
    },
    {
      bug: 'a neighbour below the mean gets more than it lacks',
      breaks: 'four nodes leave',
      plant: (file) => ({
        ...file,
        rebalance: moveBoundaries(({ direction, excess, deficit }) =>
          direction === -1 && deficit > 0 ? excess : 0,
        ),
      }),
    },
  ],
})
