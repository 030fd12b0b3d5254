/** Tests process pauses: a node that misses its own deadlines must not suspect its peers for it. */
import { describe, expect, test } from '@jest/globals'
import { seeds } from '../../harness/soak.ts'
import {
  listMarkedDown,
  formCluster,
  listHostNames,
  nth,
  findEvents,
  getGossipView,
  hasGossipConverged,
} from './cluster-helpers.ts'

test('no healthy node is suspected if 8 of 32 nodes repeatedly pause for 8 s (seed 1)', () => {
  const { world, hosts } = formCluster(32, { seed: 1 })
  const slow = hosts.slice(3, 11)
  const since = world.now
  for (let cycle = 0; cycle < 2; cycle++) {
    for (const host of slow) world.after(cycle * 8500, () => world.stall(host, 8000))
  }
  world.run(17_000)
  const names = listHostNames(slow)
  const isHealthy = (name: string): boolean => !names.includes(name)
  expect(listMarkedDown(world, since).filter(isHealthy)).toEqual([])
  const suspected = findEvents(world, 'member.suspect', since).map(({ event }) => event.member.name)
  expect(suspected.filter(isHealthy)).toEqual([])
  expect(world.until(() => hasGossipConverged(world), 10_000, 500)).toBeDefined()
})

describe.each(seeds(2, 3, 4))('a node that pauses for 5 s (seed %i)', (seed) => {
  const { world, hosts } = formCluster(10, { seed })
  const paused = nth(hosts, 6)
  world.stall(paused, 5000)
  world.run(5000)
  const stalls = world.now
  world.run(8000)

  test('reports the pause and worsens its local health', () => {
    const [stall] = findEvents(world, 'node.stalled')
    expect(stall?.by).toBe(paused.name)
    expect(stall?.event.millis).toBeGreaterThan(3500)
    const [health] = findEvents(world, 'health.changed', stalls)
    expect(health?.event.score).toBeGreaterThan(0)
  })

  test('suspects no peer after resuming', () => {
    const suspected = findEvents(world, 'member.suspect', stalls).map(
      ({ event }) => event.member.name,
    )
    expect(suspected.filter((name) => name !== paused.name)).toEqual([])
    expect(listMarkedDown(world, stalls).filter((name) => name !== paused.name)).toEqual([])
  })

  test('is up again on all nodes, with the same generation', () => {
    expect(hasGossipConverged(world)).toBe(true)
    expect(getGossipView(world, paused).health).toBe(0)
    expect(findEvents(world, 'self.reborn')).toEqual([])
  })
})

test('no node is marked down if all pause together, as in a machine suspend (seed 5)', () => {
  const { world, hosts } = formCluster(8, { seed: 5 })
  for (const host of hosts) world.stall(host, 60_000)
  world.run(65_000)
  expect(listMarkedDown(world)).toEqual([])
  expect(hasGossipConverged(world)).toBe(true)
})

test('repeated one-second pauses get no node marked down (seed 6)', () => {
  const { world, hosts } = formCluster(8, { seed: 6 })
  for (let start = 0; start < 20_000; start += 1500) {
    world.after(start, () => world.stall(nth(hosts, 2), 1000))
  }
  world.run(26_000)
  expect(listMarkedDown(world)).toEqual([])
  expect(hasGossipConverged(world)).toBe(true)
})

// A probe can still span the start or the end of the isolation. It then fails although another member
// has responded meanwhile, which happens in about one run of a hundred.
test('a node that is isolated for three seconds suspects no peer in at least 17 of 20 runs, and never marks one down', () => {
  let runsWithSuspicions = 0
  for (let seed = 1; seed <= 20; seed++) {
    const { world, hosts } = formCluster(8, { seed }, 5000 + 150 * seed)
    const isolated = nth(hosts, 3)
    world.network.passes = (from, to) => from !== isolated && to !== isolated
    world.run(3000)
    world.network.passes = () => true
    world.run(8000)
    if (findEvents(world, 'member.suspect').some(({ by }) => by === isolated.name))
      runsWithSuspicions++
    expect(listMarkedDown(world).filter((name) => name !== isolated.name)).toEqual([])
    expect(getGossipView(world, isolated).counters['probes.void']).toBeGreaterThan(0)
    expect(hasGossipConverged(world)).toBe(true)
  }
  expect(runsWithSuspicions).toBeLessThanOrEqual(3)
})

test('a permanently isolated node eventually marks all peers down (seed 9)', () => {
  const { world, hosts } = formCluster(5, { seed: 9 })
  const isolated = nth(hosts, 3)
  world.network.passes = (from, to) => from !== isolated && to !== isolated
  world.run(60_000)
  expect(hasGossipConverged(world, [isolated])).toBe(true)
})

test('a node detects a crash that happened during its own pause (seed 7)', () => {
  const { world, hosts } = formCluster(6, { seed: 7 })
  const paused = nth(hosts, 1)
  const victim = nth(hosts, 4)
  world.stall(paused, 4000)
  world.crash(victim)
  world.run(14_000)
  const downs = findEvents(world, 'member.down').filter(
    ({ event }) => event.member.name === victim.name,
  )
  expect(downs.map(({ by }) => by).sort()).toEqual(listHostNames(world.live))
  expect(hasGossipConverged(world)).toBe(true)
})

test('a pause with an ack in flight does not inflate the round-trip estimate (seed 11)', () => {
  const link = { delay: { kind: 'uniform', from: 40, to: 50 } } as const
  const { world, hosts } = formCluster(2, { seed: 11, link })
  const paused = nth(hosts, 0)
  const victim = nth(hosts, 1)
  const isProbing = (): boolean =>
    paused.node?.queues().some(({ name, length }) => name === 'probes' && length > 0) === true
  expect(world.until(isProbing, 5000, 1)).toBeDefined()
  world.stall(paused, 30_000)
  world.run(32_000)
  const since = world.now
  victim.isPoweredOff = true
  world.crash(victim)
  const isDown = (): boolean => findEvents(world, 'member.down', since).length > 0
  expect(world.until(isDown, 10_000)).toBeDefined()
})

test.each(seeds(12, 13))(
  'a power failure after a 30 s pause is detected within the usual time (seed %i)',
  (seed) => {
    const { world, hosts } = formCluster(8, { seed })
    const victim = nth(hosts, 2)
    world.stall(victim, 30_000)
    world.run(40_000)
    const since = world.now
    victim.isPoweredOff = true
    world.crash(victim)
    const isMarkedDown = (): boolean => findEvents(world, 'member.down', since).length === 7
    expect(world.until(isMarkedDown, 6000)).toBeDefined()
  },
)

test('a node that paused just before a suspicion expired pings the member twice more (seed 1)', () => {
  const { world, hosts } = formCluster(2, { seed: 1, settings: { crashTimeout: 0 } })
  world.crash(nth(hosts, 1))
  world.until(() => findEvents(world, 'member.suspect').length > 0, 10_000, 1)
  world.run(1390)
  world.stall(nth(hosts, 0), 2000)
  world.run(6000)
  const stalls = findEvents(world, 'node.stalled')
  const downEvents = findEvents(world, 'member.down')
  // The pause adds two points to the local health score, and so half of the usual 1.4 s.
  expect(nth(downEvents, 0).at - nth(stalls, 0).at).toBeGreaterThanOrEqual(700)
})

test('a node without peers keeps a health score of 0 after a pause, since no ack could restore it (seed 1)', () => {
  const { world, hosts } = formCluster(2, { seed: 1 })
  const remaining = nth(hosts, 0)
  const departing = nth(hosts, 1)
  const scoreAfterStall = (): number => {
    world.stall(remaining, 5000)
    world.run(6000)
    return getGossipView(world, remaining).health
  }
  world.crash(departing)
  world.run(5000)
  expect(scoreAfterStall()).toBeGreaterThan(0)
  world.sendCommand(remaining, { kind: 'ban', hostId: departing.hostId, as: 'left' })
  expect(getGossipView(world, remaining).health).toBe(0)
  expect(scoreAfterStall()).toBe(0)
})
