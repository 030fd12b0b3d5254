/** The figures of chapter 22 that come from runs of the book's allocators and its rebalance. */
import { Random } from '../../../src/base/random.ts'
import { svgRect, svgText } from '../../../src/features/common/core/markup/svg.ts'
import { renderLessonPlot, renderSvgFrame } from '../../../simulations/lessons/plot.ts'
import { listRanges, RING_SIZE } from '../boundaries.ts'
import { getShares } from '../joins.ts'
import { getLoads, tokensForReplicas } from '../replica-tokens.ts'
import { SEED } from '../report.ts'
import { rebalance, tokensFor } from '../solution/balance.ts'
import { replicasOf, ringOf, type Member } from '../solution/ring.ts'
import { arc, centredAt, dashedLine, label } from './shapes.ts'

type Allocator = typeof tokensFor

const SIZES = [4, 5, 6, 7, 8, 9, 10, 11, 12]
const RANDOM_RINGS = 400
const REMAINING = ['n1', 'n2', 'n4', 'n6']
const RADIUS = 94
/** The length of a bar for the whole ring, and the left end of all bars. */
const BAR_SCALE = 220
const BAR_LEFT = -42

/** Returns the members in the order in which they have joined. */
export function growRing(allocate: Allocator, size: number): Member[] {
  const members: Member[] = []
  while (members.length < size)
    members.push({ name: `n${members.length + 1}`, rack: '', tokens: allocate(members) })
  return members
}

/** Returns the imbalance with three replicas, for each size from 4 to 12 nodes. */
export function compareAllocators(): Record<'random' | 'shares' | 'replicas', number[]> {
  const measure = (allocate: Allocator): number[] => {
    const members = growRing(allocate, Math.max(...SIZES))
    return SIZES.map(
      (size) => Math.max(...getLoads(members.slice(0, size)).values()) / ((3 * RING_SIZE) / size),
    )
  }
  const random = Random.from(SEED)
  const runs = Array.from({ length: RANDOM_RINGS }, () =>
    measure(() => Array.from({ length: 16 }, () => random.bits())),
  )
  const medians = SIZES.map(
    (_, i) => runs.map((run) => run[i] ?? 0).sort((a, b) => a - b)[RANDOM_RINGS / 2] ?? 0,
  )
  return { random: medians, shares: measure(tokensFor), replicas: measure(tokensForReplicas) }
}

export function drawAllocators(): string {
  const { random, shares, replicas } = compareAllocators()
  const series = { 'random, the median': random, tokensFor: shares, tokensForReplicas: replicas }
  return renderLessonPlot({
    title: 'With three replicas, tokensFor loses to random tokens, and tokensForReplicas wins',
    x: { label: 'nodes', from: 4, to: 12, ticks: SIZES },
    y: {
      label: 'imbalance with three replicas',
      from: 1,
      to: 1.5,
      ticks: [1, 1.1, 1.2, 1.3, 1.4, 1.5],
    },
    series: Object.entries(series).map(([name, values]) => ({
      name,
      points: values.map((value, i) => [SIZES[i] ?? 0, value] as const),
    })),
  })
}

/** Draws a ring of six after n3 and n5 have left, and again after the rebalance. */
export function drawRebalance(): string {
  const before = growRing(tokensFor, 6).filter(({ name }) => REMAINING.includes(name))
  const after = rebalance(before)
  return renderSvgFrame(
    'After two nodes have left, the shares are uneven. Moving a few tokens evens them out',
    460,
    256,
    [
      centredAt([110, 116], [...drawShares(before), label([0, 126], 'n3 and n5 have left')]),
      centredAt(
        [342, 116],
        [...drawShares(after), ...drawMoved(before, after), label([0, 126], 'rebalanced')],
      ),
    ],
  )
}

const getSeries = (name: string): number => REMAINING.indexOf(name)

/** Draws the ranges, and inside them a bar for each share with a line at the mean. */
function drawShares(members: readonly Member[]): string[] {
  const ranges = listRanges(members).map(({ owner, start, width }) =>
    arc(start / RING_SIZE, (start + width) / RING_SIZE, RADIUS - 6, getSeries(owner)),
  )
  const bars = [...getShares(members)].flatMap(([name, share], i) => {
    const y = i * 19 - 34
    const right = { 'text-anchor': 'end' }
    return [
      svgText(BAR_LEFT - 4, y + 12, name, right),
      svgRect(BAR_LEFT, y, Math.round(share * BAR_SCALE), 14, { class: `f${getSeries(name)}` }),
      svgText(65, y + 12, `${(100 * share).toFixed(0)} %`, right),
    ]
  })
  const mean = BAR_LEFT + BAR_SCALE / members.length
  return [...ranges, ...bars, dashedLine([mean, -40], [mean, 43]), label([mean, -51], 'mean')]
}

/** Draws the keys that have changed their owner outside the ring, in the colour of the new one. */
function drawMoved(before: readonly Member[], after: readonly Member[]): string[] {
  const getOwner = (members: readonly Member[], position: number): string =>
    replicasOf(ringOf(members), position % RING_SIZE, 1)[0] ?? ''
  return listRanges([...before, ...after]).flatMap(({ start, width }) => {
    const owner = getOwner(after, start + width)
    if (owner === getOwner(before, start + width)) return []
    return [arc(start / RING_SIZE, (start + width) / RING_SIZE, RADIUS + 11, getSeries(owner))]
  })
}
