/**
 * Prints the ownership imbalance of a ring as it grows and after it is halved, for the token
 * allocator and for random tokens.
 *
 *   node --import tsx bench/ring-balance.ts [--seeds N] [--json]
 */
import { parseArgs } from 'node:util'
import { Random } from '../src/base/random.js'
import { allocateTokens, randomTokens } from '../src/ring/allocate.js'
import type { Member } from '../src/ring/member.js'
import { getImbalance } from '../src/ring/ownership.js'
import { Placement } from '../src/ring/placement.js'
import { rebalance } from '../src/ring/rebalance.js'
import { networkTopologyStrategy, type Replication } from '../src/ring/replication.js'
import { Ring } from '../src/ring/ring.js'

const RF3 = networkTopologyStrategy({ dc1: 3 })
const MAX_NODES = 100
const REPORTED_SIZES = [6, 12, 24, 50, 100]

const { values } = parseArgs({
  options: { seeds: { type: 'string', default: '3' }, json: { type: 'boolean', default: false } },
})
const seeds = Number(values.seeds)
/** With --json only the worst figures are printed, by number of racks. */
const worstFigures: { racks: number; grown: number; halved: number; cost: number }[] = []
const print = (line: string): void => {
  if (!values.json) console.log(line)
}

/** Returns a ring of every size up to `MAX_NODES`, each grown from the previous one. */
function growRings(racks: number, seed: number, tokensFor: typeof allocateBalanced): Ring[] {
  const rings = [Ring.of([])]
  for (let n = 1; n <= MAX_NODES; n++) {
    const ring = rings[n - 1] ?? Ring.of([])
    const joiner = { id: `n${String(n).padStart(3, '0')}`, dc: 'dc1', rack: `r${n % racks}` }
    rings.push(ring.with({ ...joiner, tokens: tokensFor(ring, joiner, seed) }))
  }
  return rings
}

function allocateBalanced(
  ring: Ring,
  joiner: Member,
  seed: number,
): ReturnType<typeof allocateTokens> {
  return allocateTokens(ring, RF3, { joiner }, `seed ${seed}`)
}

function allocateRandomly(
  ring: Ring,
  joiner: Member,
  seed: number,
): ReturnType<typeof allocateTokens> {
  return randomTokens(ring, 16, `seed ${seed} ${joiner.id}`)
}

function imbalance(ring: Ring, replication: Replication = RF3): number {
  return getImbalance(new Placement(ring, replication))
}

/** Removes a seeded random half of each rack. */
function removeHalf(ring: Ring, seed: number): Ring {
  const racks = [...new Set(ring.members.map(({ rack }) => rack))]
  const random = Random.from(seed).fork('who leaves')
  let result = ring
  for (const rack of racks) {
    const rackMembers = ring.members.filter((member) => member.rack === rack)
    for (const { id } of random.sample(rackMembers, Math.floor(rackMembers.length / 2)))
      result = result.without(id)
  }
  return result
}

interface Worst {
  size: number
  ratio: number
}

function findWorstImbalance(rings: readonly Ring[]): Worst {
  const worst = { size: 0, ratio: 0 }
  for (let size = 6; size <= MAX_NODES; size++) {
    const ratio = imbalance(rings[size] ?? Ring.of([]))
    if (ratio > worst.ratio) Object.assign(worst, { size, ratio })
  }
  return worst
}

const fixed = (value: number): string => value.toFixed(3)
const mean = (list: readonly number[]): number => list.reduce((a, b) => a + b, 0) / list.length

for (const racks of [1, 3]) {
  const name = racks === 1 ? 'no racks' : `${racks} racks`
  const all: Ring[][] = []
  for (let seed = 1; seed <= seeds; seed++) all.push(growRings(racks, seed, allocateBalanced))
  const randomRings = Array.from({ length: seeds }, (_, i) =>
    growRings(racks, i + 1, allocateRandomly),
  )
  const formatCells = (list: readonly Ring[][]): string[] =>
    REPORTED_SIZES.map((n) => {
      const ratios = list.map((rings) => imbalance(rings[n] ?? Ring.of([])))
      return `${fixed(mean(ratios))} (${fixed(Math.max(...ratios))})`
    })
  print(
    `\n${name}, RF 3, 16 tokens: mean (worst) of ${seeds} seeds, largest share over its rack's mean`,
  )
  print(`| nodes | ${REPORTED_SIZES.join(' | ')} | worst of all sizes 6..${MAX_NODES} |`)
  print(`|${'---|'.repeat(REPORTED_SIZES.length + 2)}`)
  const worst = all.map(findWorstImbalance).sort((a, b) => b.ratio - a.ratio)[0]
  print(
    `| ours | ${formatCells(all).join(' | ')} | ${fixed(worst?.ratio ?? 0)} at ${worst?.size ?? 0} |`,
  )
  print(`| random | ${formatCells(randomRings).join(' | ')} | |`)
  print(`\n${name}, halved and rebalanced`)
  print(
    '| nodes | before | after | moved over unavoidable | moved, share of all data | token moves |',
  )
  print('|---|---|---|---|---|---|')
  const figures = { racks, grown: worst?.ratio ?? 0, halved: 0, cost: 0 }
  worstFigures.push(figures)
  for (const size of [6, 12, 18, 24, 36, 48, 60, 78, 96]) {
    const plans = all.flatMap((rings) =>
      [1, 2, 3, 4].map((seed) => rebalance(removeHalf(rings[size] ?? Ring.of([]), seed), RF3)),
    )
    const maxOver = (pick: (plan: (typeof plans)[number]) => number): number =>
      Math.max(...plans.map(pick))
    const cost = plans.map((plan) => (plan.unavoidable > 0 ? plan.moved / plan.unavoidable : 1))
    figures.halved = Math.max(
      figures.halved,
      maxOver((p) => p.after),
    )
    figures.cost = Math.max(figures.cost, ...cost)
    print(
      `| ${size} to ${size / 2} | ${fixed(maxOver((p) => p.before))} | ${fixed(maxOver((p) => p.after))} | ` +
        `${fixed(Math.max(...cost))} | ${fixed(maxOver((p) => p.moved / 3))} | ${maxOver((p) => p.moves.length)} |`,
    )
  }
}
if (values.json) console.log(JSON.stringify({ racks: worstFigures }))
