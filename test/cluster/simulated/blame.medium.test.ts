/** Tests that failing links and pauses make only their own nodes unstable, in the view of every node. */
import { expect, test } from '@jest/globals'
import { injectFault } from '../../../simulations/engine/fault.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { createWorldWithRing } from '../../../simulations/engine/preloaded-ring.ts'
import type { World } from '../../../simulations/engine/world.ts'
import { getRecentObservations } from '../../../simulations/swarm/ring/simulated-parts/data-agent.ts'
import { assertDefined, at } from '../../../src/base/assert.ts'
import type { Millis } from '../../../src/base/machine.ts'
import { findStopObjections } from '../../../src/reports/stop-safety.ts'
import { checkUnstableMembers } from '../../../src/reports/suspected.ts'

/** Disturbs the named nodes often enough to make them unstable. */
type Trouble = (world: World, nodes: string[]) => void

const lose =
  (share: number, way: 'in' | 'out' | 'both'): Trouble =>
  (world, nodes) => {
    injectFault(world, { kind: 'lossy', nodes, way, share, span: 600_000 })
    // Light loss takes longer to cause three incidents.
    world.run(share < 0.5 ? 240_000 : 90_000)
  }

const cut =
  (span: Millis): Trouble =>
  (world, nodes) => {
    injectFault(world, { kind: 'partition', sides: [nodes], span })
    world.run(span + 8000)
  }

const cutOneWay =
  (way: 'in' | 'out'): Trouble =>
  (world, nodes) => {
    injectFault(world, { kind: 'lossy', nodes, way, share: 1, span: 8000 })
    world.run(16_000)
  }

const pause: Trouble = (world, nodes) => {
  injectFault(world, { kind: 'stall', nodes, span: 8000 })
  world.run(20_000)
}

const repeat =
  (trouble: Trouble): Trouble =>
  (world, nodes) => {
    for (let i = 0; i < 4; i++) trouble(world, nodes)
  }

const TROUBLES = {
  '30 % loss': lose(0.3, 'both'),
  '50 % loss': lose(0.5, 'both'),
  '60 % inbound loss': lose(0.6, 'in'),
  '60 % outbound loss': lose(0.6, 'out'),
  'inbound cuts': repeat(cutOneWay('in')),
  'outbound cuts': repeat(cutOneWay('out')),
  'cuts of 3 s': repeat(cut(3000)),
  'cuts of 7 s': repeat(cut(7000)),
  'cuts of 15 s': repeat(cut(15_000)),
  pauses: repeat(pause),
}

interface Case {
  readonly size: number
  readonly faulty: number
  readonly trouble: keyof typeof TROUBLES
}

function disturbRing({ size, faulty, trouble }: Case) {
  const world = createWorldWithRing({ nodes: size, tokens: 1 })
  const names = world.hosts.slice(0, faulty).map(({ name }) => name)
  TROUBLES[trouble](world, names)
  return { world, names, healthy: world.hosts.slice(faulty) }
}

function listUnstable(world: World, host: VirtualHost): string[] {
  const node = assertDefined(host.node, host.name)
  const { evidence, now } = getRecentObservations(node, world.now)
  const observations = { evidence, getConnectResult: () => undefined }
  const findings = checkUnstableMembers(node.view(world.now), observations, now)
  return [...new Set(findings.map((each) => String(each.node)))].sort()
}

function mayStop(world: World, host: VirtualHost): boolean {
  const node = assertDefined(host.node, host.name)
  const recent = getRecentObservations(node, world.now)
  return findStopObjections(node.view(world.now), node.ringView(), recent).length === 0
}

const ALL = Object.keys(TROUBLES) as Case['trouble'][]

test.each([3, 6].flatMap((size) => ALL.map((trouble) => ({ size, faulty: 1, trouble }))))(
  'among $size nodes, the one with $trouble is unstable and may stop, and no stop relies on it',
  (scenario) => {
    const { world, names, healthy } = disturbRing(scenario)
    const faulty = at(world.hosts, 0)
    expect(listUnstable(world, faulty)).toEqual([])
    for (const host of healthy) expect(listUnstable(world, host)).toEqual(names)
    // A lossy node suspects some member at many moments, which refuses its stop until the refutation.
    expect(world.until(() => mayStop(world, faulty), 15_000, 250)).toBeDefined()
    // The next node is in another rack, and so shares ranges or the vote with it.
    expect(world.until(() => mayStop(world, at(healthy, 0)), 20_000, 1000)).toBeUndefined()
  },
)

test.each<Case>([
  { size: 5, faulty: 2, trouble: 'cuts of 3 s' },
  { size: 5, faulty: 2, trouble: 'cuts of 15 s' },
  { size: 9, faulty: 2, trouble: '50 % loss' },
  { size: 9, faulty: 3, trouble: 'cuts of 7 s' },
  { size: 9, faulty: 3, trouble: 'pauses' },
])('among $size nodes, only the $faulty with $trouble are unstable', (scenario) => {
  const { world, names, healthy } = disturbRing(scenario)
  for (const host of world.hosts)
    expect(names).toEqual(expect.arrayContaining(listUnstable(world, host)))
  for (const host of healthy) expect(listUnstable(world, host)).toEqual(names)
})

test.each(ALL)('of two nodes, the one with %s is unstable on the word of the other', (trouble) => {
  const { world, names, healthy } = disturbRing({ size: 2, faulty: 1, trouble })
  expect(listUnstable(world, at(healthy, 0))).toEqual(names)
})

test.each(['50 % loss', 'cuts of 7 s'] as const)(
  'a node that keeps pausing is unstable although its accusers have had trouble with a node with %s',
  (trouble) => {
    const { world, healthy } = disturbRing({ size: 6, faulty: 1, trouble })
    TROUBLES.pauses(world, ['n1'])
    for (const host of healthy.slice(1)) expect(listUnstable(world, host)).toEqual(['n0', 'n1'])
  },
)

test('a node that keeps pausing is unstable although its accusers have reported more dead members', () => {
  const world = createWorldWithRing({ nodes: 12, tokens: 1 })
  world.run(3000)
  injectFault(world, { kind: 'outage', nodes: world.hosts.slice(3).map(({ name }) => name) })
  injectFault(world, { kind: 'stall', nodes: ['n0'], span: 20_000 })
  world.run(30_000)
  TROUBLES.pauses(world, ['n0'])
  for (const name of ['n1', 'n2']) expect(listUnstable(world, world.host(name))).toEqual(['n0'])
})

test('five minutes after its link is repaired, a node is stable, and its reports count again', () => {
  const { world } = disturbRing({ size: 3, faulty: 1, trouble: 'cuts of 7 s' })
  world.run(300_000)
  for (const host of world.hosts) expect(listUnstable(world, host)).toEqual([])
  TROUBLES.pauses(world, ['n1'])
  expect(listUnstable(world, world.host('n0'))).toEqual(['n1'])
})

test('a node that one burst of packet loss has made unstable is usually stable 20 s later', () => {
  const counts = { atFirst: 0, later: 0 }
  for (let seed = 1; seed <= 8; seed++) {
    const world = createWorldWithRing({ nodes: 6, tokens: 1, seed })
    injectFault(world, { kind: 'lossy', nodes: ['n0'], way: 'both', share: 0.5, span: 10_000 })
    world.run(12_000)
    counts.atFirst += listUnstable(world, world.host('n1')).length
    world.run(20_000)
    counts.later += listUnstable(world, world.host('n1')).length
  }
  expect(counts.later).toBeLessThan(counts.atFirst / 2)
})
