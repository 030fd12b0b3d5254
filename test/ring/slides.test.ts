/**
 * Checks the token slider, which caches the widest boundaries, against a naive version that scans
 * every range boundary at each step.
 */
import { expect, test } from '@jest/globals'
import { at } from '../../src/base/assert.js'
import { Random } from '../../src/base/random.js'
import { Ring } from '../../src/ring/ring.js'
import { Slides } from '../../src/ring/slides.js'
import { type Zone, zoneOf } from '../../src/ring/zone.js'

const BAR = 1.02
/**
 * The slider's own constants: the fraction of a range that must remain, and the smallest
 * significant amount.
 */
const [KEPT, TRIFLE] = [0.1, 1e-7]

function zone(seed: number): Zone {
  const random = Random.from(seed)
  const nodes = Array.from({ length: 5 + random.int(8) }, (_, i) => {
    return { id: `n${100 + i}`, dc: '', rack: '', weight: 1 }
  })
  const claims = nodes.map((node) => {
    const tokens = Array.from({ length: 4 + random.int(30) }, () => {
      return { hi: random.bits() | 0, lo: 0 }
    })
    return { ...node, tokens }
  })
  return zoneOf(Ring.of(claims), { dc: '', rack: undefined, nodes, copies: 1 + random.int(3) })
}

/**
 * Repeatedly shifts load from the most loaded node to its least loaded neighbour, across the
 * boundary with the most movable width.
 */
function slideDumbly(zone: Zone, due: number): void {
  const { widths, loads, size } = zone
  const kept = widths.map((width) => width * KEPT)
  const found = zone.borders()
  const borders = Array.from({ length: size }, (_, position) => position).flatMap((position) => {
    const [leaves, comes] = [at(found.leaves, position), at(found.comes, position)]
    if (leaves < 0 || comes < 0) return []
    const next = (position + 1) % size
    return [
      { from: leaves, to: comes, narrows: position, widens: next },
      { from: comes, to: leaves, narrows: next, widens: position },
    ]
  })
  const stuck = new Set<number>()
  for (;;) {
    const heavy = [...loads.keys()]
      .filter((node) => at(loads, node) / due > BAR + TRIFLE * 2 && !stuck.has(node))
      .sort((a, b) => at(loads, b) - at(loads, a))[0]
    if (heavy === undefined) return
    const room = (narrows: number): number => at(widths, narrows) - at(kept, narrows)
    const [best] = borders
      .filter(({ from, to }) => from === heavy && at(loads, to) / due < 1 - TRIFLE)
      .filter(({ narrows }) => room(narrows) > due * TRIFLE)
      .sort((a, b) => at(loads, a.to) - at(loads, b.to) || room(b.narrows) - room(a.narrows))
    if (best === undefined) {
      stuck.add(heavy)
      continue
    }
    const { to, narrows, widens } = best
    const excess = at(loads, heavy) - BAR * due
    const amount = Math.min(room(narrows), excess, due - at(loads, to))
    const slid = Math.max(amount, due * TRIFLE)
    widths[narrows] = at(widths, narrows) - slid
    widths[widens] = at(widths, widens) + slid
    loads[heavy] = at(loads, heavy) - amount
    loads[to] = at(loads, to) + amount
  }
}

test.each(Array.from({ length: 60 }, (_, i) => i))(
  'the token slider matches the naive implementation on random ring %d',
  (seed) => {
    const [quick, dumb] = [zone(seed), zone(seed)]
    const due = quick.loads.reduce((sum, load) => sum + load, 0) / quick.loads.length
    new Slides(quick, new Float64Array(quick.loads.length).fill(due), BAR).run(1)
    slideDumbly(dumb, due)
    const closeTo = (values: ArrayLike<number>) =>
      Array.from(values, (each) => expect.closeTo(each, 9))
    expect([...quick.loads]).toEqual(closeTo(dumb.loads))
    expect([...quick.widths]).toEqual(closeTo(dumb.widths))
    expect(quick.widths).not.toEqual(zone(seed).widths)
  },
)
