/** Tests when a member is unstable, with the evidence that real gossip collects. */
import { expect, test } from '@jest/globals'
import { getRecentObservations } from '../../../simulations/swarm/ring/simulated-parts/data-agent.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { World } from '../../../simulations/engine/world.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import { findStopObjections } from '../../../src/reports/stop-safety.ts'
import { checkUnstableMembers } from '../../../src/reports/suspected.ts'
import { waitForRingRecord } from './ring-helpers.ts'

const STABLE = { findings: [], objections: [] }

function createRing() {
  const world = new World({ seed: 1, expect: 3, tokens: 4 })
  const n1 = world.add('n1')
  world.add('n2')
  const n3 = world.add('n3')
  const start = (host: VirtualHost) => world.start(host, world.seedsOf(host))
  world.hosts.forEach(start)
  waitForRingRecord(world, world.hosts, ({ epoch }) => epoch === 1)
  const assess = () => {
    const node = assertDefined(n1.node, 'n1')
    const view = node.view(world.now)
    const recent = getRecentObservations(node, world.now)
    const observations = { evidence: recent.evidence, getConnectResult: () => undefined }
    return {
      findings: checkUnstableMembers(view, observations, recent.now).map(({ code }) => code),
      objections: findStopObjections(view, node.ringView(), recent).map(({ code }) => code),
    }
  }
  const restartN3 = (downMs: number): void => {
    world.crash(n3)
    world.run(downMs)
    start(n3)
    world.run(10_000)
  }
  return { world, n3, assess, restartN3 }
}

test.each([0, 500, 5000])(
  'three crashes of %i ms make a member unstable for a finding and for stops, for five minutes',
  (downMs) => {
    const { world, assess, restartN3 } = createRing()
    restartN3(downMs)
    restartN3(downMs)
    expect(assess()).toEqual(STABLE)
    restartN3(downMs)
    world.run(240_000)
    expect(assess()).toEqual({
      findings: ['node.unstable'],
      objections: expect.arrayContaining(['ring.frozen']),
    })
    world.run(60_000)
    expect(assess()).toEqual(STABLE)
  },
)

test('a member in a crash loop is reported also while it is down', () => {
  const { world, n3, assess, restartN3 } = createRing()
  for (let i = 0; i < 3; i++) restartN3(5000)
  world.crash(n3)
  world.run(5000)
  expect(assess().findings).toEqual(['node.unstable'])
})

test.each(
  (['drain', 'leave'] as const).flatMap((kind) =>
    [0, 500, 5000].map((downMs) => ({ kind, downMs })),
  ),
)('restarts of $downMs ms after a $kind leave a member stable', ({ kind, downMs }) => {
  const { world, n3, assess, restartN3 } = createRing()
  for (let i = 0; i < 4; i++) {
    world.sendCommand(n3, { kind })
    world.run(10)
    restartN3(downMs)
  }
  expect(assess()).toEqual(STABLE)
})

test('a crash loop is reported even if each crash ends the quorum', () => {
  const { world, assess, restartN3 } = createRing()
  world.crash(world.host('n2'))
  for (let i = 0; i < 3; i++) restartN3(5000)
  expect(assess().findings).toEqual(['node.unstable'])
})
