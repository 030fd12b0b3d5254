/**
 * Checks the token slider, which caches the widest boundaries, against a naive version that scans
 * every range boundary at each step.
 */
import { expect, test } from '@jest/globals'
import { at } from '../../src/base/assert.ts'
import { Random } from '../../src/base/random.ts'
import { Ring } from '../../src/ring/ring.ts'
import { TokenSlider } from '../../src/ring/token-slider.ts'
import { type Zone, createZone } from '../../src/ring/zone.ts'

const MAX_IMBALANCE = 1.02
/** The fraction of a range that must remain, as in the slider. */
const MIN_RANGE_FRACTION = 0.1
/** The smallest significant amount, as in the slider. */
const EPSILON = 1e-7

function createRandomZone(seed: number): Zone {
  const random = Random.from(seed)
  const nodes = Array.from({ length: 5 + random.int(8) }, (_, i) => {
    return { id: `n${100 + i}`, dc: '', rack: '', weight: 1 }
  })
  const assignments = nodes.map((node) => {
    const tokens = Array.from({ length: 4 + random.int(30) }, () => {
      return { hi: random.bits() | 0, lo: 0 }
    })
    return { ...node, tokens }
  })
  return createZone(Ring.of(assignments), {
    dc: '',
    rack: undefined,
    nodes,
    replicationFactor: 1 + random.int(3),
  })
}

/**
 * Repeatedly shifts load from the most loaded node to its least loaded neighbour, across the
 * boundary with the most movable width.
 */
function slideNaively(zone: Zone, targetLoad: number): void {
  const { widths, loads, size } = zone
  const minWidths = widths.map((width) => width * MIN_RANGE_FRACTION)
  const boundaryNodes = zone.findBoundaryNodes()
  const boundaries = Array.from({ length: size }, (_, position) => position).flatMap((position) => {
    const nodeBefore = at(boundaryNodes.onlyBefore, position)
    const nodeAfter = at(boundaryNodes.onlyAfter, position)
    if (nodeBefore < 0 || nodeAfter < 0) return []
    const next = (position + 1) % size
    return [
      { from: nodeBefore, to: nodeAfter, narrows: position, widens: next },
      { from: nodeAfter, to: nodeBefore, narrows: next, widens: position },
    ]
  })
  const stuck = new Set<number>()
  for (;;) {
    const mostLoaded = [...loads.keys()]
      .filter(
        (node) => at(loads, node) / targetLoad > MAX_IMBALANCE + EPSILON * 2 && !stuck.has(node),
      )
      .sort((a, b) => at(loads, b) - at(loads, a))[0]
    if (mostLoaded === undefined) return
    const movableWidth = (narrows: number): number => at(widths, narrows) - at(minWidths, narrows)
    const [best] = boundaries
      .filter(({ from, to }) => from === mostLoaded && at(loads, to) / targetLoad < 1 - EPSILON)
      .filter(({ narrows }) => movableWidth(narrows) > targetLoad * EPSILON)
      .sort(
        (a, b) =>
          at(loads, a.to) - at(loads, b.to) || movableWidth(b.narrows) - movableWidth(a.narrows),
      )
    if (best === undefined) {
      stuck.add(mostLoaded)
      continue
    }
    const { to, narrows, widens } = best
    const excess = at(loads, mostLoaded) - MAX_IMBALANCE * targetLoad
    const amount = Math.min(movableWidth(narrows), excess, targetLoad - at(loads, to))
    const shift = Math.max(amount, targetLoad * EPSILON)
    widths[narrows] = at(widths, narrows) - shift
    widths[widens] = at(widths, widens) + shift
    loads[mostLoaded] = at(loads, mostLoaded) - amount
    loads[to] = at(loads, to) + amount
  }
}

test.each(Array.from({ length: 60 }, (_, i) => i))(
  'the token slider matches the naive implementation on random ring %d',
  (seed) => {
    const optimized = createRandomZone(seed)
    const reference = createRandomZone(seed)
    const targetLoad = optimized.loads.reduce((sum, load) => sum + load, 0) / optimized.loads.length
    new TokenSlider(
      optimized,
      new Float64Array(optimized.loads.length).fill(targetLoad),
      MAX_IMBALANCE,
    ).run(1)
    slideNaively(reference, targetLoad)
    const closeTo = (values: ArrayLike<number>) =>
      Array.from(values, (each) => expect.closeTo(each, 9))
    expect([...optimized.loads]).toEqual(closeTo(reference.loads))
    expect([...optimized.widths]).toEqual(closeTo(reference.widths))
    expect(optimized.widths).not.toEqual(createRandomZone(seed).widths)
  },
)
