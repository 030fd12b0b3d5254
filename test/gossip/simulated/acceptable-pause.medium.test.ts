/** Tests that no silence shorter than `phiAcceptablePause` marks a running member down. */
import { describe, expect, test } from '@jest/globals'
import { injectFault } from '../../../simulations/engine/fault.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import type { InstanceId } from '../../../src/gossip/identity.ts'
import { SELF } from '../../../src/gossip/table/members.ts'
import { formCluster, listMarkedDown, nth, readCounter } from './cluster-helpers.ts'
import { encodeCraftedMessage } from './crafted-messages.ts'

function getInstanceId({ node }: VirtualHost): InstanceId {
  return assertDefined(node, 'a running node').table.identity(SELF).tag
}

const PAUSE_MS = 20_000
const settings = { phiAcceptablePause: PAUSE_MS }

describe.each([2, 3, 5, 12])('among %i nodes that accept a pause of 20 s', (size) => {
  const others = Array.from({ length: size - 1 }, (_, i) => `n${i + 2}`)

  test.each([
    { kind: 'stall', nodes: ['n1'], span: PAUSE_MS - 1 },
    { kind: 'partition', sides: [['n1'], others], span: PAUSE_MS - 1 },
  ] as const)('a slightly shorter $kind marks nobody down', (fault) => {
    const { world } = formCluster(size, { seed: size, settings })
    injectFault(world, fault)
    world.run(3 * PAUSE_MS)
    expect(listMarkedDown(world)).toEqual([])
  })

  test('a dead host is marked down soon after the pause', () => {
    const { world } = formCluster(size, { seed: size, settings })
    injectFault(world, { kind: 'outage', nodes: ['n2'] })
    world.run(PAUSE_MS + 4000)
    expect(listMarkedDown(world)).toEqual(['n2'])
  })

  test('a crashed process is marked down within a second', () => {
    const { world, hosts } = formCluster(size, { seed: size, settings })
    world.crash(nth(hosts, 1))
    world.run(1000)
    expect(listMarkedDown(world)).toEqual(['n2'])
  })
})

test('a down report from a node that accepts shorter pauses waits for the pause (seed 1)', () => {
  const { world, hosts } = formCluster(5, { seed: 1, settings })
  const observer = nth(hosts, 0)
  const victim = nth(hosts, 1)
  const reporter = nth(hosts, 2)
  const sender = getInstanceId(reporter)
  const about = getInstanceId(victim)
  const accusers = [{ by: sender, phi: 8 }]
  const rumor = { kind: 'member-update', about, state: 'down', incarnation: 0, accusers } as const
  world.stall(victim, PAUSE_MS - 1)
  world.run(3000)
  world.inject(
    observer.address,
    reporter.address,
    encodeCraftedMessage({ sender, rumors: [rumor] }),
  )
  world.run(2 * PAUSE_MS)
  expect(readCounter(world, observer, 'verdicts.heard')).toBe(1)
  expect(listMarkedDown(world)).toEqual([])
})
