/**
 * If a different instance answers at a member's address, or the connection is refused, that is
 * direct evidence against the member. It must not worsen the prober's local health.
 */
import { describe, expect, test } from '@jest/globals'
import { injectFault } from '../../../simulations/engine/fault.ts'
import { sumCounter, formCluster, nth, listObservedStates, findEvents } from './cluster-helpers.ts'

describe('hosts that restart with empty disks (seed 1)', () => {
  const { world, hosts } = formCluster(12, { seed: 1 })
  const since = world.now
  const restarted = hosts.slice(4, 10)
  const formerHostIds = restarted.map(({ hostId }) => hostId)
  injectFault(world, { kind: 'restart', nodes: restarted.map(({ name }) => name), disk: 'lost' })
  world.run(10_000)

  test('get their former instances marked down by answering probes meant for them', () => {
    expect(sumCounter(world, 'probes.displaced')).toBeGreaterThan(0)
    const down = findEvents(world, 'member.down', since).map(({ event }) => event.member.hostId)
    expect([...new Set(down)].sort()).toEqual([...formerHostIds].sort())
  })

  test("do not affect any node's local health", () => {
    expect(findEvents(world, 'health.changed', since)).toEqual([])
  })
})

test("a crash of most of the cluster does not affect the survivors' local health (seed 2)", () => {
  const { world, hosts } = formCluster(12, { seed: 2 })
  const since = world.now
  injectFault(world, { kind: 'crash', nodes: hosts.slice(2).map(({ name }) => name) })
  world.run(20_000)
  expect(findEvents(world, 'health.changed', since)).toEqual([])
  for (const dead of hosts.slice(2))
    expect(listObservedStates(world, world.live, dead)).toEqual(['down', 'down'])
})

test('an isolated node eventually marks all its peers down (seed 3)', () => {
  const { world, hosts } = formCluster(24, { seed: 3 })
  const names = hosts.map(({ name }) => name)
  injectFault(world, {
    kind: 'partition',
    sides: [names.slice(0, 1), names.slice(1)],
    span: 200_000,
  })
  world.run(150_000)
  const isolated = nth(hosts, 0)
  expect(
    new Set(hosts.slice(1).map((other) => listObservedStates(world, [isolated], other)[0])),
  ).toEqual(new Set(['down']))
})
